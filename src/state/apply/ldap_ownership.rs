//! Rejects changes to data that the LDAP directory owns.
//!
//! The check runs when the entry is applied, so every protocol gets the same refusal. Users and
//! groups that have left the directory can be deleted, and without a configured directory nothing
//! is restricted.

use std::collections::BTreeSet;

use hearth_base::jid::{BareJid, Localpart};

use crate::groups::{Command as Groups, Definition, Group, Role};
use crate::lockouts::Command as Lockouts;
use crate::users::{Changes, Command as Users, Entry, User};
use crate::vcards::{Command as Vcards, SplitVcard};
use crate::{Command, Refusal, State};

/// Refuses to change what the directory owns.
///
/// # Errors
/// [`Refusal::InDirectory`]
pub(crate) fn check(command: &Command, state: &State) -> Result<(), Refusal> {
    let owner = match command {
        Command::Groups(command) => group_owner(command, state),
        command => account(command).and_then(|name| {
            let user = state.users.get(name)?;
            let entry = user.entry.as_ref()?;
            is_owned(command, user, entry).then_some(&*entry.dn)
        }),
    };
    match owner.filter(|_| state.properties.has_directory()) {
        Some(dn) => Err(Refusal::InDirectory(dn.to_string())),
        None => Ok(()),
    }
}

/// The account that the command changes, if the directory could own it.
fn account(command: &Command) -> Option<&Localpart> {
    match command {
        Command::Users(Users::Update { username, .. } | Users::Rename { from: username, .. })
        | Command::Users(Users::Delete(username) | Users::DeleteKeepingKeys(username))
        | Command::Vcards(
            Vcards::Set { username, .. }
            | Vcards::Delete(username)
            | Vcards::SetWithItems(SplitVcard { username, .. }),
        )
        | Command::Lockouts(Lockouts::Unlock(username)) => Some(username),
        Command::PubSub(command) => command.avatar_owner(),
        _ => None,
    }
}

fn is_owned(command: &Command, user: &User, entry: &Entry) -> bool {
    match command {
        Command::Users(Users::Update { changes, .. }) => changes_owned_fields(changes, user),
        Command::Users(Users::Delete(_) | Users::DeleteKeepingKeys(_)) => {
            entry.missing_since.is_none()
        }
        Command::Vcards(Vcards::SetWithItems(new)) if new.vcard.keeps_rest() => {
            entry.photo.is_some()
        }
        Command::Vcards(_) => entry.has_vcard,
        Command::PubSub(_) => entry.photo.is_some(),
        Command::Lockouts(_) => entry.is_locked(),
        _ => true,
    }
}

/// Whether the update changes a field that the directory owns. User properties are local, and
/// clients send the unchanged name and email along with them.
fn changes_owned_fields(changes: &Changes, user: &User) -> bool {
    let differs = |new: &Option<Option<Box<str>>>, old: &Option<Box<str>>| {
        new.as_ref().is_some_and(|new| new != old)
    };
    changes.verifier.is_some()
        || differs(&changes.name, &user.name)
        || differs(&changes.email, &user.email)
}

/// The groups that a command names.
fn groups(command: &Groups) -> Box<dyn Iterator<Item = &String> + '_> {
    match command {
        Groups::Update { name, .. } | Groups::Delete(name) | Groups::Rename([name, _]) => {
            Box::new(std::iter::once(name))
        }
        Groups::Patch(patch) => Box::new(std::iter::once(&patch.name)),
        Groups::Join { groups, .. }
        | Groups::Leave { groups, .. }
        | Groups::SetMemberships { groups, .. } => Box::new(groups.iter()),
        Groups::Create { .. }
        | Groups::SyncFromDirectory(_)
        | Groups::MarkMissing(_)
        | Groups::RenameEntry(_) => Box::new(std::iter::empty()),
    }
}

fn group_owner<'s>(command: &Groups, state: &'s State) -> Option<&'s str> {
    let mut named = groups(command).filter_map(|name| state.groups.get(name));
    let is_owned = |group: &Group| {
        let entry = group.entry.as_ref()?;
        let is_owned = match command {
            Groups::Update { definition, .. } => changes_owned_definition(definition, group),
            Groups::Patch(patch) => patch.changes_definition(group),
            Groups::Delete(_) => entry.missing_since.is_none(),
            Groups::Rename(_) => true,
            Groups::Join { jid, .. } | Groups::SetMemberships { jid, .. } => {
                group.role(jid).is_none()
            }
            Groups::Leave { jid, .. } => group.role(jid).is_some(),
            _ => false,
        };
        is_owned.then_some(())
    };
    let found = named.find(|group| is_owned(group).is_some());
    let found = found.or_else(|| {
        let Groups::SetMemberships { jid, groups } = command else {
            return None;
        };
        let joined = state.groups.of(jid);
        joined
            .filter(|name| !groups.iter().any(|kept| **kept == ***name))
            .filter_map(|name| state.groups.get(name))
            .find(|group| group.entry.is_some())
    });
    found?.entry.as_ref().map(|entry| &*entry.dn)
}

/// Whether the definition changes a field that the directory owns. Sharing is local, and clients
/// send the unchanged members along with it.
fn changes_owned_definition(definition: &Definition, group: &Group) -> bool {
    let differs = |new: &Option<Vec<BareJid>>, role| {
        let new = new.as_ref().map(|new| new.iter().collect::<BTreeSet<_>>());
        new.is_some_and(|new| !new.into_iter().eq(group.with_role(role)))
    };
    let text = |text: &Option<Box<str>>| text.as_deref().unwrap_or_default().to_owned();
    text(&definition.description) != text(&group.description)
        || differs(&definition.members, Role::Member)
        || differs(&definition.admins, Role::Admin)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Arc;

    use hearth_base::secrets::Verifier;

    use super::*;
    use crate::groups::SyncedGroup;
    use crate::properties::{Command as Properties, DIRECTORY};
    use crate::pubsub::config::{AVATAR_DATA, AVATAR_METADATA};
    use crate::pubsub::{
        Actor, Address, Change, Command as PubSub, Limits, NewItem, OwnerRequest, Publication,
        Revision, Setting, Split,
    };
    use crate::testing::{World, name};
    use crate::users::{DirectoryUser, SyncBatch, VerifiedPassword};

    fn mira(entry: Entry) -> DirectoryUser {
        DirectoryUser {
            username: name("mira"),
            name: Some("Mira".into()),
            email: None,
            entry: Entry {
                dn: "uid=mira".into(),
                password_changed: "1".into(),
                ..entry
            },
            vcard: None,
        }
    }

    fn sync(world: &mut World, user: DirectoryUser) {
        let users = vec![user];
        let adopts = false;
        let user_sync = SyncBatch {
            users,
            adopts_local: adopts,
        };
        world
            .apply(Users::SyncFromDirectory(user_sync))
            .outcome
            .unwrap();
    }

    fn world() -> World {
        let mut world = World::with_users(&["bot"]);
        let changes = Changes {
            verifier: Some(Verifier::dummy(5000)),
            ..Changes::default()
        };
        let username = name("bot");
        let update = Users::Update { username, changes };
        world.apply(update).outcome.unwrap();
        let set = Properties::Set {
            key: DIRECTORY.into(),
            value: "ldap.example.org".into(),
        };
        world.apply(set).outcome.unwrap();
        sync(&mut world, mira(Entry::default()));
        let crew = SyncedGroup {
            name: "Crew".into(),
            dn: "cn=Crew".into(),
            id: None,
            description: None,
            joined: vec![BareJid::parse("mira@example.org").unwrap()],
            left: Vec::new(),
        };
        world
            .apply(Groups::SyncFromDirectory(vec![crew]))
            .outcome
            .unwrap();
        world
    }

    fn update(changes: Changes) -> Command {
        let username = name("mira");
        Users::Update { username, changes }.into()
    }

    fn new_password() -> Command {
        update(Changes {
            verifier: Some(Verifier::dummy(5000)),
            ..Changes::default()
        })
    }

    #[test]
    fn directory_owned_data_cannot_be_changed() {
        let mut world = world();
        let jid = BareJid::parse("mira@example.org").unwrap();
        let groups = vec!["Crew".to_owned()];
        for command in [
            new_password(),
            update(Changes {
                name: Some(None),
                ..Changes::default()
            }),
            Users::Delete(name("mira")).into(),
            Users::Rename {
                from: name("mira"),
                to: name("mara"),
                raw_username: "mara".into(),
                changes: Changes::default(),
            }
            .into(),
        ] {
            let refused = Refusal::InDirectory("uid=mira".into());
            assert_eq!(world.apply(command).outcome, Err(refused));
        }
        for command in [
            Groups::Delete("Crew".into()),
            Groups::Update {
                name: "Crew".into(),
                definition: Definition {
                    members: Some(Vec::new()),
                    ..Definition::default()
                },
            },
            Groups::Leave {
                jid: jid.clone(),
                groups: groups.clone(),
            },
            Groups::SetMemberships {
                jid,
                groups: Vec::new(),
            },
            Groups::Join {
                jid: BareJid::parse("bot@example.org").unwrap(),
                groups,
            },
        ] {
            let refused = Refusal::InDirectory("cn=Crew".into());
            assert_eq!(world.apply(command).outcome, Err(refused));
        }
    }

    #[test]
    fn a_directory_photo_overrides_the_users_own_avatar() {
        let mut world = world();
        let photo: Arc<str> = "1f".repeat(20).into();
        let limits = Limits {
            payload: 100,
            items: 9,
            nodes: 9,
            bytes: 1000,
            subscribers: 9,
        };
        let publish = |options| {
            PubSub::Publish(Publication {
                address: Address::of_account(&name("mira"), AVATAR_METADATA),
                by: Actor {
                    user: BareJid::parse("mira@example.org").unwrap(),
                    session: 0,
                },
                item: Some(NewItem {
                    id: "own".into(),
                    payload: "<metadata/>".into(),
                }),
                options,
                limits,
            })
        };
        let own = publish(vec![Setting::Persists(false)]);
        world.apply(own).outcome.unwrap();
        let change = |node: &str, payload: &str| Change {
            node: node.into(),
            id: Arc::clone(&photo),
            expected: Some(7), // a stale version
            payload: Some(payload.into()),
        };
        let revision = Revision {
            changes: vec![
                change(AVATAR_DATA, "<data/>"),
                change(AVATAR_METADATA, "<metadata><info/></metadata>"),
            ],
            session: 0,
            settings: Vec::new(),
            limits,
        };
        let mut user = mira(Entry {
            photo: Some(Arc::clone(&photo)),
            ..Entry::default()
        });
        user.vcard = Some(Arc::new(Split {
            rest: None,
            expected: None,
            revision: revision.into(),
        }));
        sync(&mut world, user);
        assert_eq!(world.state.vcards.photo("mira"), Some(&photo));
        let address = Address::of_account(&name("mira"), AVATAR_DATA);
        let delete = PubSub::Delete(OwnerRequest { address, by: None });
        for command in [publish(Vec::new()), delete] {
            let refused = Refusal::InDirectory("uid=mira".into());
            assert_eq!(world.apply(command).outcome, Err(refused));
        }
        sync(&mut world, mira(Entry::default()));
        world.apply(publish(Vec::new())).outcome.unwrap();
    }

    #[test]
    fn local_data_can_be_changed() {
        let mut world = world();
        let changes = Changes {
            name: Some(Some("Mira".into())),
            properties: Some(vec![("desk".into(), "4".into())]),
            ..Changes::default()
        };
        world.apply(update(changes)).outcome.unwrap();
        let definition = Definition {
            shared: true,
            ..Definition::default()
        };
        let share = Groups::Update {
            name: "Crew".into(),
            definition,
        };
        world.apply(share).outcome.unwrap();
        assert!(world.state.groups.get("Crew").unwrap().shared);
        let lock = Lockouts::Lock(name("mira"));
        world.apply(lock).outcome.unwrap();
        let unlock = Lockouts::Unlock(name("mira"));
        world.apply(unlock).outcome.unwrap();
        assert!(!world.state.lockouts.contains("mira"));
    }

    #[test]
    fn a_user_who_leaves_the_directory_is_locked_and_can_be_deleted() {
        let mut world = world();
        world
            .apply(Users::MarkMissing(vec![name("mira")]))
            .outcome
            .unwrap();
        assert!(world.state.lockouts.contains("mira"));
        let unlock = Lockouts::Unlock(name("mira"));
        assert!(world.apply(unlock).outcome.is_err());
        sync(&mut world, mira(Entry::default()));
        assert!(
            !world.state.lockouts.contains("mira"),
            "the user is back in the directory"
        );
        world
            .apply(Users::MarkMissing(vec![name("mira")]))
            .outcome
            .unwrap();
        world.apply(Users::Delete(name("mira"))).outcome.unwrap();
        assert_eq!(world.state.users.directory_count(), 0);
    }

    #[test]
    fn a_directory_password_change_invalidates_cached_credentials() {
        let mut world = world();
        let credentials = Verifier::dummy(7000);
        let verified = |password: &str| {
            Users::CacheCredentials(VerifiedPassword {
                username: name("mira"),
                password_changed: password.into(),
                verifier: Some(Verifier::dummy(7000)),
                outdated: None,
            })
        };
        let stored = |world: &World| {
            let user = Arc::clone(world.state.users.get("mira").unwrap());
            let verified = user.entry.as_ref().unwrap().verified;
            (user.verifier == Verifier::dummy(7000), verified.is_some())
        };
        world.apply(verified("1")).outcome.unwrap();
        assert_eq!(world.state.users.get("mira").unwrap().verifier, credentials);
        sync(&mut world, mira(Entry::default()));
        assert_eq!(stored(&world), (true, true), "nothing new");
        let mut user = mira(Entry::default());
        user.entry.password_changed = "2".into();
        sync(&mut world, user);
        assert_eq!(stored(&world), (false, false));
        world.apply(verified("1")).outcome.unwrap();
        assert_eq!(stored(&world), (false, false), "that was the old one");
    }

    #[test]
    fn a_local_account_keeps_its_name_and_without_a_directory_all_are_local() {
        let mut world = world();
        let mut user = mira(Entry::default());
        user.username = name("bot");
        sync(&mut world, user);
        assert!(world.state.users.get("bot").unwrap().entry.is_none());
        let delete = Properties::Delete {
            key: DIRECTORY.into(),
            lenient: true,
            refill: Vec::new(),
        };
        world.apply(delete).outcome.unwrap();
        world.apply(new_password()).outcome.unwrap();
        assert!(world.state.users.get("mira").unwrap().entry.is_none());
    }
}
