//! Lists what a restore to an earlier point undoes, and an operator may have to do again: erasures, lockouts and revocations.
//!
//! It compares two states instead of reading the entries between them, so it also sees across a gap in the log. What counts as a
//! restriction is [defined](restrictive) for undeletions too. Only rights and credentials, which those never return, are added here.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_service::archive::ArchiveIds;
use hearth_service::properties::API_SECRET;
use hearth_service::undelete::is_excluded_from_sso;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::groups::PresumedGroup;
use hearth_state::pubsub::{self, Host};
use hearth_state::rosters::Subscription;
use hearth_state::undeletions::restrictive::{self, Restriction};
use hearth_state::undeletions::{Change, Digest, Name};
use hearth_state::users::User;
use hearth_state::{State, Table};

use crate::replay::{Replay, descends_from};
use crate::timeline::{Chain, Timeline};
use crate::{Archive, ArchiveError, Goal, Restoration};

/// How many ids of messages a line has.
const NAMED_MESSAGES_MAX: usize = 100;

/// One line for each restriction that the restored state lacks, and that any cluster of the archive has imposed later.
///
/// # Errors
/// A later state cannot be read.
pub fn undone_by(
    archive: &Archive,
    restoration: &Restoration,
) -> Result<Vec<String>, ArchiveError> {
    let Replay {
        history,
        state: restored,
        domain,
        point,
        ..
    } = &restoration.replay;
    let mut undone = Vec::new();

    for timeline in archive.catalog.timelines_by_age().into_iter().rev() {
        let is_later = |chain: &Chain| match chain.history == *history {
            true => chain.end().index > point.index,
            false => chain.end_time() > point.time,
        };
        let Some(chain) = timeline.newest_chain().filter(is_later) else {
            continue;
        };

        let latest = latest_state(archive, timeline, &chain)?;
        if descends_from(&latest, restored) {
            undone.extend(compare(restored, &latest, domain));
        } else if let Some(oldest) = timeline.bases.first() {
            // It has branched off earlier, so what it has never had would look deleted.
            let first = Replay::state_at(
                archive,
                &timeline.chain(oldest),
                Goal::Index(oldest.point.index),
            )?;
            undone.extend(compare(&first.state, &latest, domain));
        }
    }

    let mut seen = HashSet::new();
    undone.retain(|line| seen.insert(line.clone()));
    Ok(undone)
}

/// If the base of the newest chain is damaged, an older one may do.
fn latest_state(
    archive: &Archive,
    timeline: &Timeline,
    newest: &Chain,
) -> Result<State, ArchiveError> {
    let replay =
        |chain: &Chain| Replay::state_at(archive, chain, Goal::Latest).map(|replay| replay.state);

    replay(newest).or_else(
        |error| match (&error, timeline.furthest(&timeline.bases).get(1)) {
            (ArchiveError::File { .. }, Some(older)) => {
                replay(&timeline.chain(older)).map_err(|_| error)
            }
            _ => Err(error),
        },
    )
}

pub(crate) fn compare(restored: &State, latest: &State, domain: &Domain) -> Vec<String> {
    let mut undone = accounts(restored, latest, domain);
    undone.extend(credentials(restored, latest));
    undone.extend(groups(restored, latest, domain));
    undone.extend(rooms(restored, latest, domain));
    undone.extend(nodes(restored, latest));
    undone.extend(deletions(restored, latest));
    undone.extend(removed_messages(restored, latest));
    undone
}

fn accounts(restored: &State, latest: &State, domain: &Domain) -> Vec<String> {
    let fates = Fates::since(restored, latest, domain);
    // An account that was already deleted can be undeleted in order to erase it.
    let erased = fates
        .erased
        .iter()
        .map(|name| format!("the erasure of the account {name}"));
    let mut undone: Vec<_> = erased.collect();

    // Only the journal tells an erasure from a deletion.
    let deletion = match restored.rules().journals_deletions() {
        true => "deletion",
        false => "deletion, erasure or renaming",
    };

    for (name, user) in restored.users.after(None) {
        let later_name = fates.renamed.get(name).unwrap_or(name);
        let later = latest
            .users
            .get(later_name)
            .filter(|later| later.created == user.created);

        match later {
            _ if fates.erased.contains(name) => {}
            None => undone.push(format!("the {deletion} of the account {name}")),
            Some(later) => {
                let changes =
                    restrictions((restored, name, user), (latest, later_name, later), domain);
                undone.extend(changes.map(|change| format!("{change} of the account {name}")));
                undone.extend(contacts(
                    (restored, name, user),
                    (latest, later_name, later),
                    domain,
                ));
            }
        }
    }
    undone
}

fn credentials(restored: &State, latest: &State) -> Vec<String> {
    let mut undone = Vec::new();
    for (name, key) in restored.keys.iter() {
        match latest.keys.get(name) {
            None => undone.push(format!("the revocation of the API key {name}")),
            Some(later) if later.without_last_used() != key.without_last_used() => {
                undone.push(format!("the rotation or change of the API key {name}"));
            }
            Some(_) => {}
        }
    }

    if API_SECRET.get(restored) != API_SECRET.get(latest) {
        undone.push("the change of the API secret".to_owned());
    }
    undone
}

/// An account that is deleted or renamed leaves everything under its old name, which is no removal.
fn remains(jid: &BareJid, latest: &State, domain: &Domain) -> bool {
    jid.local_user(domain)
        .is_none_or(|name| latest.users.contains(&name))
}

fn groups(restored: &State, latest: &State, domain: &Domain) -> Vec<String> {
    let mut undone = Vec::new();

    for (name, later) in latest.groups.iter() {
        let before = restored.groups.get(name);

        let members = before.into_iter().flat_map(|group| group.members());
        let removed =
            members.filter(|jid| later.role(jid).is_none() && remains(jid, latest, domain));
        undone.extend(removed.map(|jid| format!("the removal of {jid} from the group {name}")));

        let has_audience = |viewers: &Arc<str>| {
            later.sharing.with_groups.contains(viewers) || !latest.groups.contains(viewers)
        };
        let sharing = Vec::from_iter(restrictive::sharing_of(later));
        let is_shared_as_widely = before.is_none_or(|before| {
            restrictive::sharing_of(before).all(|fact| sharing.contains(&fact))
                && before.sharing.with_groups.iter().all(has_audience)
        });
        if !is_shared_as_widely {
            undone.push(format!("the narrower sharing of the group {name}"));
        }

        let group = PresumedGroup::Named(name.clone());
        if latest.rooms.restricts(&group) || latest.communication_rules.restricts(&group) {
            let is_new = |jid: &&BareJid| before.is_none_or(|group| group.role(jid).is_none());
            undone.extend(later.members().filter(is_new).map(|jid| {
                format!("the addition of {jid} to the banned or restricted group {name}")
            }));
        }
    }
    undone
}

fn rooms(restored: &State, latest: &State, domain: &Domain) -> Vec<String> {
    let named = |affiliate: &Affiliate| match affiliate {
        Affiliate::User(jid) => jid.to_string(),
        Affiliate::Group(name) => format!("the group {name}"),
    };
    let mut undone = Vec::new();

    for (address, room) in restored.rooms.iter() {
        let Some(later) = latest.rooms.get(&address.service, &address.room) else {
            continue;
        };
        let before = &room.affiliations;
        let after = &later.affiliations;
        let address = address.jid();

        for banned in after.list(Affiliation::Outcast) {
            if before.of(banned) != Some(Affiliation::Outcast) {
                let banned = named(banned);
                undone.push(format!("the ban of {banned} from the room {address}"));
            }
        }

        for (affiliate, affiliation) in before.in_order() {
            let has_left =
                matches!(affiliate, Affiliate::User(jid) if !remains(jid, latest, domain));
            let Some(granted) = restrictive::granted_by(affiliation)
                .next()
                .filter(|_| !has_left)
            else {
                continue;
            };

            let named = named(affiliate);
            match after.of(affiliate) {
                None => undone.push(format!("the removal of {named} from the room {address}")),
                Some(Affiliation::Outcast) => {}
                Some(now) if restrictive::granted_by(now).any(|rank| rank == granted) => {}
                Some(_) => undone.push(format!("the demotion of {named} in the room {address}")),
            }
        }

        let earlier = Restriction::all_of(&room.settings);
        let imposed = Restriction::all_of(&later.settings)
            .into_iter()
            .filter(|name| !earlier.contains(name));
        undone
            .extend(imposed.map(|name| format!("the change to \"{name}\" of the room {address}")));

        let password = later.settings.required_password();
        if password.is_some() && password != room.settings.required_password() {
            undone.push(format!("the new password of the room {address}"));
        }
    }
    undone
}

fn nodes(restored: &State, latest: &State) -> Vec<String> {
    let access = |node| restrictive::access_to(Digest::pubsub_service(), node);
    let mut undone = Vec::new();

    for (address, node) in restored.pubsub.iter() {
        let Some(later) = latest
            .pubsub
            .get(&address)
            .filter(|later| later.created == node.created)
        else {
            continue;
        };

        let has_lost_grant = node.affiliations().any(|(jid, role)| {
            role != pubsub::Affiliation::Outcast
                && !later.affiliations().any(|own| own == (jid, role))
        });
        if has_lost_grant || access(later) != access(node) {
            let host = match &address.host {
                Host::Account(name) => format!(" of the account {name}"),
                Host::Service | Host::Room(_) => String::new(),
            };
            undone.push(format!(
                "the change of access to the PubSub node {}{host}",
                address.node
            ));
        }
    }
    undone
}

/// What returns although it may give access or leak data.
fn deletions(restored: &State, latest: &State) -> Vec<String> {
    let groups = restored.groups.removed_in(&latest.groups);
    let mut undone =
        Vec::from_iter(groups.map(|name| format!("the deletion or renaming of the group {name}")));

    for (address, room) in restored.rooms.iter() {
        if room.settings.persistent && latest.rooms.get(&address.service, &address.room).is_none() {
            undone.push(format!("the deletion of the room {}", address.jid()));
        }
    }

    let webhooks = restored
        .webhooks
        .iter()
        .filter(|(id, _)| latest.webhooks.get(*id).is_none());
    undone.extend(webhooks.map(|(id, _)| format!("the deletion of the webhook {id}")));

    let files = restored
        .files
        .iter()
        .filter(|(_, file)| latest.files.with_id(&file.id).is_none());
    undone.extend(files.map(|(number, _)| format!("the deletion or expiry of the file {number}")));

    if restored.communication_rules.list() != latest.communication_rules.list() {
        undone.push("a change of the communication rules".to_owned());
    }
    undone
}

type Account<'s> = (&'s State, &'s Localpart, &'s User);

fn restrictions(
    before: Account,
    after: Account,
    domain: &Domain,
) -> impl Iterator<Item = &'static str> {
    let (restored, name, user) = before;
    let (latest, later_name, later) = after;

    let is_locked = latest.lockouts.contains(later_name) && !restored.lockouts.contains(name);
    // A login can replace the hash of the same password, which does not count as a modification.
    let has_new_password = later.verifier != user.verifier && later.modified != user.modified;
    let has_lost_role = restored.properties.is_admin(name, domain)
        && !latest.properties.is_admin(later_name, domain);
    let has_other_permissions = user.permissions.is_some() && later.permissions != user.permissions;

    let now = Timestamp::now();
    let has_lost_token = restored.login_tokens.of(name, now).any(|token| {
        !latest
            .login_tokens
            .of(later_name, now)
            .any(|later| later.id == token.id)
    });
    let has_lost_device = restored.devices.of(name).iter().any(|device| {
        device.token_expires_at() > Some(now) && latest.devices.get(later_name, device.id).is_none()
    });

    let binding = restored
        .identities
        .of(name)
        .map(|binding| &binding.identity);
    let is_unbound = binding.is_some()
        && binding
            != latest
                .identities
                .of(later_name)
                .map(|later| &later.identity);
    let is_excluded =
        is_excluded_from_sso(latest, later_name) && !is_excluded_from_sso(restored, name);

    let changes = [
        (is_locked, "the lockout"),
        (has_new_password, "the new password"),
        (has_lost_role, "the revocation of the administrator role"),
        (
            has_other_permissions,
            "the change or revocation of the permissions",
        ),
        (
            has_lost_token,
            "the revocation of an app password or login token",
        ),
        (has_lost_device, "the revocation of a device"),
        (is_unbound || is_excluded, "the end of single sign-on"),
    ];
    changes
        .into_iter()
        .filter_map(|(has_happened, text)| has_happened.then_some(text))
}

/// The blocks and the cancelled subscriptions of an account.
fn contacts(before: Account, after: Account, domain: &Domain) -> Vec<String> {
    let (restored, name, _) = before;
    let (latest, later_name, _) = after;
    let mut undone = Vec::new();

    for (jid, contact) in restored.rosters.of(name) {
        let later = latest.rosters.contact(later_name, jid);
        let subscription = later.map_or(Subscription::None, |later| later.subscription);
        let is_approved = later.is_some_and(|later| later.pre_approved) || subscription.has_from();

        if restrictive::remaining_of(contact, subscription, is_approved) != **contact
            && remains(jid, latest, domain)
        {
            undone.push(format!(
                "the end of a subscription between the account {name} and {jid}"
            ));
        }
    }

    let denials = |state: &State, name: &Localpart| {
        let lists = state
            .blocks
            .lists(name)
            .into_iter()
            .flat_map(|lists| lists.iter());
        let items = lists.flat_map(|(_, list)| list.items());
        BTreeSet::from_iter(
            items
                .filter(|item| !item.allows)
                .map(|item| item.peer.clone()),
        )
    };
    if !denials(latest, later_name).is_subset(&denials(restored, name)) {
        undone.push(format!("a new block by the account {name}"));
    }
    undone
}

fn removed_messages(restored: &State, latest: &State) -> Option<String> {
    let before = &restored.messages;
    let after = &latest.messages;
    let stored = restored.table_keys(Table::Archive);

    let erased = after
        .erased
        .iter_from(stored.start)
        .take_while(|number| *number < stored.end);
    let retracted = after
        .retracted
        .iter_from(stored.start)
        .take_while(|number| *number < stored.end);
    let only_retracted = retracted.filter(|number| !after.erased.contains(*number));

    // After a rewind, the same number can belong to another message.
    let was_readable = |number: &u64| {
        !before.erased.contains(*number)
            && !before.retracted.contains(*number)
            && before.epoch_of(*number) == after.epoch_of(*number)
    };
    let mut removed = erased.chain(only_retracted).filter(was_readable);

    let ids = ArchiveIds::new(restored.properties.cluster_key(), before);
    let named: Vec<_> = removed
        .by_ref()
        .take(NAMED_MESSAGES_MAX)
        .map(|number| ids.of(number))
        .collect();
    match (named.join(", "), removed.count()) {
        _ if named.is_empty() => None,
        (named, 0) => Some(format!("the erasure or retraction of the messages {named}")),
        (named, more) => Some(format!(
            "the erasure or retraction of the messages {named} and {more} more"
        )),
    }
}

/// What the journal says about the accounts of the restored state, by their names in that state.
#[derive(Default)]
struct Fates {
    renamed: HashMap<Localpart, Localpart>,
    erased: BTreeSet<Localpart>,
}

impl Fates {
    fn since(restored: &State, latest: &State, domain: &Domain) -> Self {
        let known = restored.audit.journal().entries_from(0).last();
        let changes = latest
            .audit
            .journal()
            .entries_from(known.map_or(0, |(number, _)| number + 1));

        let mut fates = Self::default();
        let mut original_names = HashMap::new();
        let mut deleted = HashMap::new();
        for (_, entry) in changes {
            match &entry.change {
                Change::Renamed(Name::User(from), Name::User(to)) => {
                    let original = original_names.remove(from).unwrap_or_else(|| from.clone());
                    fates.renamed.insert(original.clone(), to.clone());
                    original_names.insert(to.clone(), original);
                }
                Change::Deleted(name @ Name::User(user)) => {
                    let original = original_names.remove(user).unwrap_or_else(|| user.clone());
                    deleted.insert(name.digest(domain), original);
                }
                Change::Tombstone(item, part) if part.is_erasure => {
                    fates.erased.extend(deleted.remove(item))
                }
                _ => {}
            }
        }
        fates
    }
}
