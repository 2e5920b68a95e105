//! Finds the occupants whom the rules deny their room.
//!
//! The verdict depends on the rules, the groups and the presumed members, which one entry can change in several steps.
//! The transaction therefore only notes who may be affected, and has them checked once, against the final state.

use std::collections::BTreeSet;

use hearth_base::jid::{BareJid, Domain};

use super::CommunicationRules;
use crate::groups::Groups;
use crate::rooms::{Address, Room, Rooms};
use crate::{Context, Effect, State};

/// The occupants who may have lost access to their rooms.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AffectedOccupants {
    /// By the serials of their sessions.
    Sessions(BTreeSet<u64>),
    All,
}

impl AffectedOccupants {
    pub(crate) fn by(cx: &Context, effect: &Effect) -> Option<Self> {
        if !cx.rules().removes_denied_occupants() {
            return None;
        }

        match effect {
            // Leaving a group counts too, because it can end an exception to a deny rule.
            Effect::SessionsRegrouped { joined, left, .. } => {
                Some(Self::Sessions(joined.iter().chain(left).copied().collect()))
            }
            // A member at another domain has no session here. It can be a remote occupant, or a room.
            Effect::GroupChanged { joined, left, .. } => {
                let is_foreign = |jid: &BareJid| jid.domain() != cx.domain.as_str();
                joined
                    .iter()
                    .chain(left)
                    .any(is_foreign)
                    .then_some(Self::All)
            }
            Effect::CommunicationRulesChanged
            | Effect::MembershipsUnknown(..)
            | Effect::Undeleted(_)
            | Effect::FormatRaised { .. } => Some(Self::All),
            _ => None,
        }
    }

    pub(crate) fn union(self, other: Self) -> Self {
        match (self, other) {
            (Self::Sessions(mut own), Self::Sessions(other)) => {
                own.extend(other);
                Self::Sessions(own)
            }
            _ => Self::All,
        }
    }
}

/// What decides whether occupants may stay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OccupantCheck {
    pub(crate) rules: CommunicationRules,
    pub(crate) groups: Groups,
    pub(crate) affected: AffectedOccupants,
}

impl OccupantCheck {
    /// `None` if there are no rules.
    pub(crate) fn new(state: &State, affected: AffectedOccupants) -> Option<Self> {
        let rules = &state.communication_rules;
        (!rules.list.is_empty()).then(|| Self {
            rules: rules.clone(),
            groups: state.groups.clone(),
            affected,
        })
    }

    /// The rooms with occupants who are denied, and their serials.
    pub(crate) fn denied(&self, rooms: &Rooms, own: &Domain) -> Vec<(Address, Vec<u64>)> {
        let in_room = |address: Address, room: &Room| {
            let serials = self.denied_in(&address, room, own);
            (!serials.is_empty()).then_some((address, serials))
        };

        match &self.affected {
            AffectedOccupants::All => rooms
                .iter()
                .filter(|(_, room)| room.occupant_count() > 0)
                .filter_map(|(address, room)| in_room(address, room))
                .collect(),
            AffectedOccupants::Sessions(serials) => {
                let entered = serials.iter().flat_map(|serial| rooms.entered_by(serial));
                BTreeSet::from_iter(entered)
                    .into_iter()
                    .filter_map(|address| {
                        let room = rooms.at(address)?;
                        in_room(address.clone(), room)
                    })
                    .collect()
            }
        }
    }

    fn denied_in(&self, address: &Address, room: &Room, own: &Domain) -> Vec<u64> {
        let jid = address.jid();
        let Some(is_denied) = self.rules.room_denial(&self.groups, own, &jid) else {
            return Vec::new();
        };

        let is_affected = |serial: &u64| match &self.affected {
            AffectedOccupants::Sessions(serials) => serials.contains(serial),
            AffectedOccupants::All => true,
        };
        room.iter()
            .filter(|one| is_affected(&one.serial) && is_denied(&one.session.bare))
            .map(|one| one.serial)
            .collect()
    }
}
