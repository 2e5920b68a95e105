//! Tells occupants when a group changes the affiliation of a user who is not in the room.
//!
//! The notices come from the states around a batch of log entries, so they cover every way in which a group or its affiliation
//! can change. One change can affect many users in many rooms. Beyond the limits here, a room gets status 104 instead.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use hearth_base::jid::BareJid;
use hearth_service::rooms::affiliation;
use hearth_state::State;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::{Address, Cause, Occupant, Room};
use hearth_xml::{Element, ns};

use super::affiliation_lists::Reader;
use super::events::{RoomEventContext, Rooms, status_message};
use super::occupant::actor_and_reason;
use crate::foundations::delivery::outbox::Outgoing;

const MAX_NOTICES_PER_ROOM: usize = 100;
/// Keeps the queue of a client that is in all the rooms short.
const MAX_NOTICES_PER_BATCH: usize = 500;
/// The node applies no entries while it compares.
const MAX_COMPARISONS_PER_BATCH: usize = 50_000;

/// A user's effective affiliation before and after a batch.
type Changes<'s> = BTreeMap<&'s BareJid, [Option<Affiliation>; 2]>;

/// What is left of a batch's limits.
struct Allowance {
    notices: usize,
    comparisons: usize,
}

/// The message about the new affiliation of a user who is not in the room (XEP-0045 §9.3).
pub(super) fn notice(
    at: &RoomEventContext,
    user: &BareJid,
    affiliation: Option<Affiliation>,
) -> Element {
    let item = Element::new("item", ns::MUC_USER)
        .with_attr(
            "affiliation",
            affiliation.map_or("none", Affiliation::as_str),
        )
        .with_attr("jid", user.to_string())
        .with_attr("role", "none")
        .with_children(actor_and_reason(at.cause));

    Element::new("message", ns::CLIENT)
        .with_attr("from", at.address.jid().to_string())
        .with_child(Element::new("x", ns::MUC_USER).with_child(item))
}

pub(crate) fn are_due(before: &State, after: &State) -> bool {
    affected(before, after).next().is_some()
}

pub(crate) fn send(rooms: &Rooms, before: &State, after: &State) {
    let mut groups_by_room = BTreeMap::<Address, BTreeSet<&str>>::new();
    for (address, group) in affected(before, after) {
        groups_by_room.entry(address).or_default().insert(group);
    }

    let mut allowance = Allowance {
        notices: MAX_NOTICES_PER_BATCH,
        comparisons: MAX_COMPARISONS_PER_BATCH,
    };
    for (address, groups) in &groups_by_room {
        let [Some(old), Some(new)] =
            [before, after].map(|state| state.rooms.get(&address.service, &address.room))
        else {
            continue;
        };
        let served = new
            .iter()
            .filter(|one| rooms.serves(one) && reader(one).sees_groups(new));
        let recipients = Vec::from_iter(served);
        if recipients.is_empty() {
            continue;
        }

        let at = RoomEventContext {
            before,
            state: after,
            address,
            room: new,
            cause: &Cause::default(),
            index: after.index,
            later: &[],
        };
        let tell = |stanza: Element, lists: &[Option<Affiliation>]| {
            let outgoing = Outgoing::from(stanza);
            for one in &recipients {
                if lists
                    .iter()
                    .flatten()
                    .any(|list| reader(one).may_read(new, *list))
                {
                    rooms.push(&at, one, outgoing.clone());
                }
            }
        };

        match changes([before, after], [old, new], groups, &mut allowance) {
            Some(changes) => changes
                .into_iter()
                .for_each(|(user, lists)| tell(notice(&at, user, lists[1]), &lists)),
            None => tell(status_message(address, 104), &Affiliation::ALL.map(Some)),
        }
    }
}

fn reader(occupant: &Occupant) -> Reader {
    Reader {
        affiliation: occupant.affiliation,
        is_occupant: true,
    }
}

/// The occupied rooms, each with a group that has changed or whose affiliation there has.
fn affected<'s>(before: &'s State, after: &'s State) -> impl Iterator<Item = (Address, &'s str)> {
    let by_members = before.groups.changed_in(&after.groups).flat_map(|group| {
        let affiliate = Affiliate::Group(group.to_string());
        let rooms = Vec::from_iter(
            after
                .rooms
                .of(&affiliate)
                .map(|(address, _)| address.clone()),
        );
        rooms.into_iter().map(move |address| (address, &**group))
    });

    let by_affiliation = before
        .rooms
        .updated_in(&after.rooms)
        .flat_map(|(address, [old, new])| {
            let affiliates = old.affiliations.changed_in(&new.affiliations);
            affiliates.filter_map(move |affiliate| match affiliate {
                Affiliate::Group(group) => Some((address.clone(), group.as_str())),
                Affiliate::User(_) => None,
            })
        });

    let is_occupied = |address: &Address| {
        let room = after.rooms.get(&address.service, &address.room);
        room.is_some_and(|room| room.occupant_count() > 0)
    };
    let all = (after.rooms.occupied() > 0).then_some(by_members.chain(by_affiliation));
    all.into_iter()
        .flatten()
        .filter(move |(address, _)| is_occupied(address))
}

/// What these groups have changed in a room, or `None` if that exceeds a limit.
fn changes<'s>(
    states: [&'s State; 2],
    [old, new]: [&Room; 2],
    groups: &BTreeSet<&str>,
    allowance: &mut Allowance,
) -> Option<Changes<'s>> {
    // An occupant's presence says it, and a change of the user's own entry has its own event.
    let occupants =
        HashSet::<&BareJid>::from_iter(old.iter().chain(new.iter()).map(|one| &one.session.bare));
    let is_announced = |user: &BareJid| {
        let affiliate = Affiliate::User(user.clone());
        occupants.contains(user)
            || old.affiliations.of(&affiliate) != new.affiliations.of(&affiliate)
    };

    let mut changes = Changes::new();
    for user in groups
        .iter()
        .flat_map(|group| candidates(states, [old, new], group))
    {
        allowance.comparisons = allowance.comparisons.checked_sub(1)?;

        let lists = [
            affiliation(states[0], old, user),
            affiliation(states[1], new, user),
        ];
        if lists[0] != lists[1] && !is_announced(user) {
            changes.insert(user, lists);
        }
        if changes.len() > MAX_NOTICES_PER_ROOM.min(allowance.notices) {
            return None;
        }
    }

    allowance.notices -= changes.len();
    Some(changes)
}

/// The users whose affiliation with a room one group may have changed.
fn candidates<'s>(
    states: [&'s State; 2],
    rooms: [&Room; 2],
    group: &str,
) -> Box<dyn Iterator<Item = &'s BareJid> + 's> {
    let affiliate = Affiliate::Group(group.to_owned());
    let [old, new] = rooms.map(|room| room.affiliations.of(&affiliate));

    match states.map(|state| state.groups.get(group)) {
        [Some(before), Some(after)] if old == new => Box::new(before.changed_in(after)),
        versions => Box::new(
            versions
                .into_iter()
                .flatten()
                .flat_map(|group| group.members()),
        ),
    }
}
