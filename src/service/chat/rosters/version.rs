//! Roster versions (RFC 6121 §2.6).

use std::collections::BTreeSet;

use data_encoding::BASE64URL_NOPAD;
use hearth_base::jid::{BareJid, Domain};
use hearth_state::State;
use hearth_state::groups::Viewer;
use hearth_state::rosters::{Contact, Subscription};
use sha2::{Digest, Sha256};

use super::{EffectiveContact, contact};

/// The roster version: a hash of the stored contacts and the cached digests of the shared groups. It depends only on the
/// contents of `state`, and differs for different rosters. It can also change while the roster stays the same, for
/// example with the owner's own display name.
///
/// `None` if there are more than `max_items` stored contacts, or members of one group in the roster.
pub fn version(
    state: &State,
    domain: &Domain,
    owner: &BareJid,
    max_items: usize,
) -> Option<String> {
    let groups = state.groups.seen_by(Viewer::user(owner));
    let stored = || state.rosters.of_jid(domain, owner);
    if groups.iter().any(|(_, group)| group.len() > max_items) || stored().nth(max_items).is_some()
    {
        return None;
    }
    let mut digest = Sha256::new();
    for (jid, _) in stored() {
        add_item(&mut digest, jid, &contact(state, domain, owner, jid)?);
    }
    for (name, group) in &groups {
        digest.update([SHARED_GROUP]);
        add_text(&mut digest, group.display_name(name));
        digest.update(group.members_digest(&state.users, domain));
    }
    if groups.iter().any(|(_, group)| group.role(owner).is_none()) {
        add_audience(&mut digest, state, domain, owner);
    }
    Some(BASE64URL_NOPAD.encode(&digest.finalize()[..15]))
}

// Tags in the hash input. A text begins with the zero byte of its length, so it cannot be taken for one.
const SHARED_GROUP: u8 = 1;
const SEEN_BY_EVERYBODY: u8 = 2;
const SEEN_BY_GROUP: u8 = 3;

/// Adds who sees the owner, which decides between `to` and `both` for contacts outside the owner's groups.
fn add_audience(digest: &mut Sha256, state: &State, domain: &Domain, owner: &BareJid) {
    let sharings = || {
        state
            .groups
            .shared_of(owner)
            .map(|(_, group)| &group.sharing)
    };
    if sharings().any(|sharing| sharing.with_everybody) {
        digest.update([SEEN_BY_EVERYBODY]);
    }
    let names: BTreeSet<_> = sharings()
        .flat_map(|sharing| &sharing.with_groups)
        .collect();
    for group in names.into_iter().filter_map(|name| state.groups.get(name)) {
        digest.update([SEEN_BY_GROUP]);
        digest.update(group.members_digest(&state.users, domain));
    }
}

fn add_item(digest: &mut Sha256, jid: &BareJid, item: &EffectiveContact) {
    let Contact {
        nickname,
        groups,
        subscription,
        pending_out,
        pre_approved,
    } = &item.contact;
    let subscription = version_label(*subscription);
    let flags = format!(
        "{subscription} {pending_out} {pre_approved} {}",
        groups.len()
    );
    let own = groups.iter().map(|group| &**group);
    let groups = own.chain(item.shared_groups.iter().map(|title| &**title));
    let nickname = nickname.as_deref().unwrap_or_default();
    for part in [jid.as_str(), &flags, nickname].into_iter().chain(groups) {
        add_text(digest, part);
    }
}

fn add_text(digest: &mut Sha256, text: &str) {
    digest.update((text.len() as u64).to_be_bytes());
    digest.update(text);
}

/// Part of the hash input of a roster version. Changing a label makes clients download their
/// rosters again.
fn version_label(subscription: Subscription) -> &'static str {
    match subscription {
        Subscription::None => "None",
        Subscription::To => "To",
        Subscription::From => "From",
        Subscription::Both => "Both",
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::collections::BTreeMap;

    use hearth_state::testing::{World, arbitrary, domain, name};
    use hearth_state::{Command, groups, rosters, users};
    use proptest::prelude::*;

    use super::*;
    use crate::chat::rosters::contacts;

    const USERS: [&str; 3] = ["ann", "bob", "cyd"];

    fn jid(user: &str) -> BareJid {
        BareJid::new(Some(&name(user)), &domain())
    }

    fn version_of(state: &State, user: &str) -> String {
        version(state, &domain(), &jid(user), usize::MAX).unwrap()
    }

    fn command() -> impl Strategy<Value = Command> {
        let user = || prop::sample::select(USERS.to_vec());
        let set_name = |(user, full_name): (&str, Option<String>)| {
            let changes = users::Changes {
                name: Some(full_name.map(Into::into)),
                ..users::Changes::default()
            };
            Command::from(users::Command::Update {
                username: name(user),
                changes,
            })
        };
        prop_oneof![
            12 => groups::arbitrary::command().prop_map(Command::from),
            2 => rosters::arbitrary::command().prop_map(Command::from),
            2 => (user(), prop::option::of("[AB]")).prop_map(set_name),
            2 => user().prop_map(arbitrary::create),
            1 => user().prop_map(|user| Command::from(users::Command::Delete(name(user)))),
        ]
    }

    proptest! {
        #[test]
        fn a_version_stands_for_one_roster_on_every_node(commands in prop::collection::vec(command(), 0..50)) {
            let mut world = World::with_users(&USERS);
            let (mut known, mut history) = (BTreeMap::new(), Vec::new());
            for command in commands {
                world.apply(command);
                for user in USERS {
                    let roster: Vec<_> = contacts(&world.state, &domain(), &jid(user)).collect();
                    let first = known.entry((user, version_of(&world.state, user)));
                    prop_assert_eq!(&*first.or_insert_with(|| roster.clone()), &roster);
                }
                history.push(world.state.clone());
            }
            for older in history.iter().step_by(5) {
                let mut restored = State::default();
                for (collection, record) in older.records() {
                    restored.restore(collection, &record).unwrap();
                }
                for user in USERS {
                    prop_assert_eq!(version_of(older, user), version_of(&restored, user));
                }
            }
        }
    }

    #[test]
    fn the_version_changes_when_a_contact_begins_to_see_the_owner() {
        let mut world = World::with_users(&USERS);
        let join = |user, group: &str| groups::Command::Join {
            jid: jid(user),
            groups: vec![group.into()],
        };
        world.apply(join("cyd", "Audience")).outcome.unwrap();
        for (group, member, audience) in [("Crew", "ann", "Audience"), ("Help", "bob", "Crew")] {
            let sharing = groups::Sharing {
                with_groups: [audience.into()].into(),
                ..groups::Sharing::default()
            };
            let definition = groups::Definition {
                shared: true,
                members: Some(vec![jid(member)]),
                sharing: Some(sharing),
                ..groups::Definition::default()
            };
            world
                .apply(groups::Command::Create {
                    name: group.into(),
                    definition,
                })
                .outcome
                .unwrap();
        }
        let before = version_of(&world.state, "ann");
        world.apply(join("bob", "Unrelated")).outcome.unwrap();
        world.apply(arbitrary::create("dan")).outcome.unwrap();
        assert_eq!(version_of(&world.state, "ann"), before);
        world.apply(join("bob", "Audience")).outcome.unwrap();
        assert_ne!(version_of(&world.state, "ann"), before);
    }

    #[test]
    fn the_labels_in_roster_versions_are_stable() {
        assert_eq!(version_label(Subscription::None), "None");
        assert_eq!(version_label(Subscription::To), "To");
        assert_eq!(version_label(Subscription::From), "From");
        assert_eq!(version_label(Subscription::Both), "Both");
    }
}
