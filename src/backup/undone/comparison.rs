//! The restrictions that a later state has, and a restored one lacks. Accounts have the names of the restored one.
//!
//! What counts as a restriction is [defined](restrictive) for undeletions too. Only rights and credentials, which those never
//! return, are added here.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{Domain, Localpart};
use hearth_service::archive::ArchiveIds;
use hearth_service::properties::API_SECRET;
use hearth_service::undelete::is_excluded_from_sso;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::blocks::Peer;
use hearth_state::communication_rules::{Party, Rule};
use hearth_state::groups::PresumedGroup;
use hearth_state::pubsub::{self, Host};
use hearth_state::rosters::Subscription;
use hearth_state::undeletions::Digest;
use hearth_state::undeletions::restrictive::{self, Restriction};
use hearth_state::users::User;
use hearth_state::{CollectionId, State, Table};

use super::fates::Fates;

/// How many ids of messages a line has.
const NAMED_MESSAGES_MAX: usize = 100;

/// In the order of the list.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Topic {
    Accounts,
    Credentials,
    Components,
    Groups,
    Rooms,
    Nodes,
    Deletions,
    CommunicationRules,
    FederationRules,
    Messages,
}

fn topic_of(collection: CollectionId) -> Option<Topic> {
    use CollectionId::*;

    match collection {
        Users | Lockouts | Rosters | Blocks | Devices | LoginTokens | Identities => {
            Some(Topic::Accounts)
        }
        Keys | Properties => Some(Topic::Credentials),
        Components => Some(Topic::Components),
        Groups => Some(Topic::Groups),
        Rooms => Some(Topic::Rooms),
        PubSub => Some(Topic::Nodes),
        Webhooks | Files => Some(Topic::Deletions),
        CommunicationRules => Some(Topic::CommunicationRules),
        Federation => Some(Topic::FederationRules),
        Messages => Some(Topic::Messages),

        // They give no access.
        Vcards | Private | Services | SharedBookmarks | Certificates => None,
        // They end or expire by themselves.
        Sessions | Logins | KnownNetworks => None,
        // Records of the cluster's operation. The restore itself lists the jobs that it stops.
        Audit | Nodes | Changes | Jobs | Cleanups | Undeletions | Atomic => None,
    }
}

pub(crate) fn compare(restored: &State, latest: &State, domain: &Domain) -> Vec<String> {
    let fates = Fates::since(restored, latest, domain);

    let mut undone = Vec::new();
    for topic in CollectionId::parts(topic_of) {
        match topic {
            Topic::Accounts => undone.extend(accounts(restored, latest, &fates, domain)),
            Topic::Credentials => undone.extend(credentials(restored, latest)),
            Topic::Components => undone.extend(components(restored, latest)),
            Topic::Groups => undone.extend(groups(restored, latest, &fates)),
            Topic::Rooms => undone.extend(rooms(restored, latest, &fates)),
            Topic::Nodes => undone.extend(nodes(restored, latest, &fates)),
            Topic::Deletions => undone.extend(deletions(restored, latest)),
            Topic::CommunicationRules => undone.extend(rules(restored, latest, &fates)),
            Topic::FederationRules => undone.extend(federation_rules(restored, latest)),
            Topic::Messages => undone.extend(removed_messages(restored, latest)),
        }
    }
    undone
}

fn accounts(restored: &State, latest: &State, fates: &Fates, domain: &Domain) -> Vec<String> {
    // An account that was already deleted can be undeleted in order to erase it.
    let erased = fates
        .erased
        .iter()
        .map(|name| format!("the erasure of the account {name}"));
    let mut undone: Vec<_> = erased.collect();

    // Only the journal tells an erasure from a deletion.
    let deletion = match restored.has_deletion_journal() {
        true => "deletion",
        false => "deletion, erasure or renaming",
    };

    for (name, user) in restored.users.after(None) {
        let later_name = fates.later_name(name);
        match later_name.and_then(|name| Some((latest, name, &**latest.users.get(name)?))) {
            _ if fates.erased.contains(name) => {}
            None => undone.push(format!("the {deletion} of the account {name}")),
            Some(later) => {
                let changes = restrictions((restored, name, user), later, domain);
                undone.extend(changes.map(|change| format!("{change} of the account {name}")));
                undone.extend(contacts((restored, name, user), later, fates));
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

    // The upgrade to format 8 may have hashed it in between.
    let secret =
        API_SECRET
            .get(restored)
            .map(|stored| match restored.properties.has_hashed_secret() {
                true => stored.to_owned(),
                false => latest
                    .properties
                    .stored_form(API_SECRET.key, stored.to_owned()),
            });
    if secret.as_deref() != API_SECRET.get(latest) {
        undone.push("the change of the API secret".to_owned());
    }
    undone
}

fn components(restored: &State, latest: &State) -> Vec<String> {
    let mut undone = Vec::new();
    for (domain, component) in restored.components.iter() {
        match latest.components.get(domain) {
            None => undone.push(format!("the deletion of the component {domain}")),
            Some(later) if later.secret != component.secret => {
                undone.push(format!("the new secret of the component {domain}"));
            }
            Some(_) => {}
        }
    }
    undone
}

fn groups(restored: &State, latest: &State, fates: &Fates) -> Vec<String> {
    let mut undone = Vec::new();

    for (name, later) in latest.groups.iter() {
        let before = restored.groups.get(name);

        let members = before.into_iter().flat_map(|group| group.members());
        let removed = members.filter(|jid| {
            fates
                .later_jid(jid)
                .is_some_and(|jid| later.role(&jid).is_none())
        });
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
            let members = later.members().map(|jid| fates.earlier_jid(jid));
            let added = members.filter(|jid| before.is_none_or(|group| group.role(jid).is_none()));
            undone.extend(added.map(|jid| {
                format!("the addition of {jid} to the banned or restricted group {name}")
            }));
        }
    }
    undone
}

fn rooms(restored: &State, latest: &State, fates: &Fates) -> Vec<String> {
    let named = |affiliate: &Affiliate| match affiliate {
        Affiliate::User(jid) => jid.to_string(),
        Affiliate::Group(name) => format!("the group {name}"),
    };
    let mut undone = Vec::new();

    for (address, room) in restored.rooms.iter() {
        let later = latest.rooms.get(&address.service, &address.room);
        let Some(later) = later.filter(|later| later.since == room.since) else {
            continue;
        };
        let before = &room.affiliations;
        let after = &later.affiliations;
        let address = address.jid();

        for banned in after.list(Affiliation::Outcast) {
            let banned = match banned {
                Affiliate::User(jid) => Affiliate::User(fates.earlier_jid(jid)),
                group => group.clone(),
            };
            if before.of(&banned) != Some(Affiliation::Outcast) {
                undone.push(format!(
                    "the ban of {} from the room {address}",
                    named(&banned)
                ));
            }
        }

        for (affiliate, affiliation) in before.in_order() {
            let remaining = match affiliate {
                Affiliate::User(jid) => fates.later_jid(jid).map(Affiliate::User),
                group => Some(group.clone()),
            };
            let Some((remaining, granted)) =
                remaining.zip(restrictive::granted_by(affiliation).next())
            else {
                continue;
            };

            let named = named(affiliate);
            match after.of(&remaining) {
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

fn nodes(restored: &State, latest: &State, fates: &Fates) -> Vec<String> {
    let access = |node| restrictive::access_to(Digest::pubsub_service(), node);
    let mut undone = Vec::new();

    for (address, node) in restored.pubsub.iter() {
        let mut later_address = address.clone();
        let mut name = format!("the PubSub node {}", address.node);
        match &address.host {
            Host::Service => {}
            // Its nodes follow the room's own affiliations, and end with it.
            Host::Room(_) => continue,
            Host::Account(owner) => {
                let Some(later) = fates.later_name(owner) else {
                    continue;
                };
                later_address.host = Host::Account(later.clone());
                name += &format!(" of the account {owner}");
            }
        }

        let Some(later) = latest
            .pubsub
            .get(&later_address)
            .filter(|later| later.created == node.created)
        else {
            undone.push(format!("the deletion of {name}"));
            continue;
        };

        let roles = BTreeMap::from_iter(later.affiliations());
        let mut grants = node
            .affiliations()
            .filter(|(_, role)| *role != pubsub::Affiliation::Outcast);
        let has_lost_grant = grants.any(|(jid, role)| {
            fates
                .later_jid(jid)
                .is_some_and(|jid| roles.get(&jid) != Some(&role))
        });
        if has_lost_grant || access(later) != access(node) {
            undone.push(format!("the change of access to {name}"));
        }
    }
    undone
}

fn rules(restored: &State, latest: &State, fates: &Fates) -> Option<String> {
    let earlier = |party: &Party| match party {
        Party::User(jid) => Party::User(fates.earlier_jid(jid)),
        other => other.clone(),
    };
    let later = latest.communication_rules.list().iter().map(|(id, rule)| {
        let rule = Rule {
            from: earlier(&rule.from),
            to: earlier(&rule.to),
            ..Rule::clone(rule)
        };
        (*id, Arc::new(rule))
    });

    let is_unchanged = later.eq(restored.communication_rules.list().iter().cloned());
    (!is_unchanged).then(|| "a change of the communication rules".to_owned())
}

fn federation_rules(restored: &State, latest: &State) -> Option<String> {
    let is_unchanged = restored.federation.rules().eq(latest.federation.rules());
    (!is_unchanged).then(|| "a change of the federation rules".to_owned())
}

/// What returns although it may give access or leak data.
fn deletions(restored: &State, latest: &State) -> Vec<String> {
    let groups = restored.groups.removed_in(&latest.groups);
    let mut undone =
        Vec::from_iter(groups.map(|name| format!("the deletion or renaming of the group {name}")));

    for (address, room) in restored.rooms.iter() {
        let later = latest.rooms.get(&address.service, &address.room);
        if room.settings.persistent && later.is_none_or(|later| later.since != room.since) {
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
fn contacts(before: Account, after: Account, fates: &Fates) -> Vec<String> {
    let (restored, name, _) = before;
    let (latest, later_name, _) = after;
    let mut undone = Vec::new();

    for (jid, contact) in restored.rosters.of(name) {
        let Some(later_jid) = fates.later_jid(jid) else {
            continue;
        };
        let later = latest.rosters.contact(later_name, &later_jid);
        let subscription = later.map_or(Subscription::None, |later| later.subscription);
        let is_approved = later.is_some_and(|later| later.pre_approved) || subscription.has_from();

        if restrictive::remaining_of(contact, subscription, is_approved) != **contact {
            undone.push(format!(
                "the end of a subscription between the account {name} and {jid}"
            ));
        }
    }

    let known = BTreeSet::from_iter(denied_by(restored, name));
    let is_new = |mut peer: Peer| {
        if let Peer::Jid(jid) = &mut peer {
            jid.bare = fates.earlier_jid(&jid.bare);
        }
        !known.contains(&peer)
    };
    if denied_by(latest, later_name).any(is_new) {
        undone.push(format!("a new block by the account {name}"));
    }
    undone
}

fn denied_by(state: &State, name: &Localpart) -> impl Iterator<Item = Peer> {
    let lists = state
        .blocks
        .lists(name)
        .into_iter()
        .flat_map(|lists| lists.iter());
    let items = lists.flat_map(|(_, list)| list.items());
    items
        .filter(|item| !item.allows)
        .map(|item| item.peer.clone())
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
