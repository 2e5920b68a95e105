//! Cost estimates for changes to users, groups, rosters and privacy lists.

use hearth_base::jid::{BareJid, Domain};

use super::messages::from_server;
use super::sizes::{ENVELOPE_BYTES, text_len};
use super::{Cost, rooms};
use crate::affiliations::Affiliate;
use crate::undeletions::{self, Link};
use crate::{State, blocks, groups, rosters, users};

/// Adding one member to a group or removing one, in microseconds.
const PER_MEMBER: usize = 2;
/// Storing one group with its indexes, and notifying sessions and rooms.
const PER_GROUP: usize = 30;
/// Changing one room or roster that names a user or group.
const PER_REFERENCE: usize = 10;

pub(super) fn users(command: &users::Command, size: usize, domain: &Domain, state: &State) -> Cost {
    use users::Command::*;
    match command {
        Create(new) => {
            let welcome = match state.properties.welcome() {
                Some(text) => from_server(ENVELOPE_BYTES + text_len(text), 0),
                None => Cost::default(),
            };
            Cost::bulk(size) + welcome * new.len()
        }
        Rename { from, .. } | RenameEntry(users::EntryRename { from, .. }) => {
            // A contact at another domain also gets up to three subscription stanzas.
            let weight = |jid: &BareJid| {
                if jid.domain() == domain.as_str() {
                    1
                } else {
                    4
                }
            };
            let contacts = state.rosters.of(from).map(|(jid, _)| weight(jid));
            Cost::work(PER_REFERENCE * contacts.sum::<usize>())
        }
        SyncFromDirectory(batch) => {
            let new = batch
                .users
                .iter()
                .filter(|one| !state.users.contains(&one.username));
            Cost::bulk(size) + rooms::presumptions(new.count(), state)
        }
        Import(_) | MarkMissing(_) => Cost::bulk(size),
        // What a deleted account leaves behind is removed in slices: see `state::cleanups`.
        Delete(_)
        | DeleteKeepingKeys(_)
        | Update { .. }
        | UpgradeHash(_)
        | SetDelegation(_)
        | CacheCredentials(_)
        | ForgetCredentials(_) => Cost::default(),
    }
}

pub(super) fn undeletion(command: &undeletions::Command, size: usize, state: &State) -> Cost {
    let undeletions::Command::Undelete((new, _)) = command;
    let link = |link: &Link| match link {
        Link::Affiliation { room, .. } => {
            let occupants = room
                .find(&state.rooms)
                .map_or(0, |room| room.occupant_count());
            Cost::work(PER_REFERENCE + occupants / 2) + Cost::sent(ENVELOPE_BYTES, occupants)
        }
        Link::Member { group, .. } if state.groups.contains(group) => Cost::work(PER_GROUP),
        Link::PrivacyItem { owner, .. } => Cost::work(
            PER_REFERENCE
                + state
                    .blocks
                    .lists(owner)
                    .map_or(0, |lists| lists.item_count()),
        ),
        _ => Cost::work(PER_REFERENCE),
    };
    Cost::bulk(size) + new.links.iter().map(link).sum()
}

pub(super) fn groups(command: &groups::Command, size: usize, state: &State) -> Cost {
    use groups::Command::*;
    let members =
        |name: &str| Cost::work(PER_MEMBER * state.groups.get(name).map_or(0, |group| group.len()));
    let each = |groups: usize| Cost::work(PER_GROUP * groups);
    let rename = |from: &str| {
        let rooms = state.rooms.of(&Affiliate::Group(from.to_owned())).count();
        // Every room is searched for occupants who are in the group.
        let search = state.rooms.len() / 10 + state.sessions.len();
        members(from) * 2 + Cost::work(PER_REFERENCE * rooms + search)
    };

    match command {
        Update { name, .. } => Cost::bulk(size) + members(name),
        Delete(name) => {
            let rooms = state.rooms.of(&Affiliate::Group(name.clone())).count();
            members(name) + Cost::work(PER_REFERENCE * rooms)
        }
        RenameEntry(entry) => rename(&entry.from),
        Rename([from, _]) => rename(from),
        MarkMissing(names) => each(names.len()) + names.iter().map(|name| members(name)).sum(),
        Join { groups, .. } | Leave { groups, .. } => each(groups.len()),
        SetMemberships { jid, groups } => each(groups.len() + state.groups.of(jid).count()),
        SyncFromDirectory(groups) => each(groups.len()) + Cost::bulk(size),
        Create { .. } => Cost::bulk(size),
        Patch(_) => each(1) + Cost::bulk(size),
    }
}

pub(super) fn rosters(command: &rosters::Command, size: usize, state: &State) -> Cost {
    use rosters::Command::*;
    match command {
        Replace(lists) => {
            let old = lists
                .iter()
                .map(|list| state.rosters.of(&list.owner).count());
            Cost::bulk(size) + Cost::work(PER_MEMBER * old.sum::<usize>())
        }
        Add { .. } | Update { .. } | Remove { .. } | Set { .. } | Send { .. } | Receive(_) => {
            Cost::default()
        }
    }
}

pub(super) fn blocks(command: &blocks::Command, domain: &Domain, state: &State) -> Cost {
    use blocks::Command::*;
    // Every change compares the account's lists before and after.
    let stored = command
        .owner(domain)
        .and_then(|name| state.blocks.lists(&name));
    let stored = Cost::work(stored.map_or(0, |lists| lists.item_count()));
    let items = match command {
        Block { jids, .. } | Unblock { jids, .. } => jids.len(),
        Change(request) => match &request.change {
            blocks::Change::Put(_, list) => list.items().len(),
            blocks::Change::SetDefault(_) | blocks::Change::Activate(_) => 0,
        },
        Import((_, lists)) => lists.item_count(),
        UnblockAll(_) => 0,
    };
    stored + Cost::work(5 * items)
}
