//! Occupants whose sessions were lost when their node went down.
//!
//! Most clients reconnect to another node within seconds, so a departure is only announced after a
//! grace period. Until then the nickname stays reserved.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Resource};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::Rooms;
use super::event::{LeaveReason, RoomEvent};
use super::room::{Address, Occupant, Room};
use crate::{Output, Refusal};

/// The maximum number of departures announced in one log entry.
const MAX_DEPARTURES_PER_ENTRY: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LostOccupant {
    pub address: Address,
    pub since: Timestamp,
    pub occupant: Arc<Occupant>,
}

/// By room and nickname.
pub(crate) type LostOccupants = OrdMap<Address, OrdMap<Resource, Arc<LostOccupant>>>;

impl Rooms {
    /// Whether other occupants would notice that this one has left.
    pub(super) fn is_departure_visible(room: &Room, occupant: &Occupant) -> bool {
        !room.occupants.is_empty() && room.with_nick(&occupant.nick).next().is_none()
    }

    pub(super) fn add_lost(&mut self, lost: LostOccupant) {
        let nick = lost.occupant.nick.clone();
        let in_room = self.lost.entry(lost.address.clone()).or_default();
        in_room.insert(nick, Arc::new(lost));
    }

    /// The lost occupant whom the others still see under this nickname.
    pub fn lost_occupant(&self, address: &Address, nick: &Resource) -> Option<&Arc<Occupant>> {
        Some(&self.lost.get(address)?.get(nick)?.occupant)
    }

    /// Checks that the nickname is not reserved for another user's lost occupant.
    pub(super) fn check_lost(&self, address: &Address, occupant: &Occupant) -> Result<(), Refusal> {
        match self.lost_occupant(address, &occupant.nick) {
            Some(lost) if lost.session.bare != occupant.session.bare => {
                Err(Refusal::NicknameTaken(occupant.nick.to_string()))
            }
            _ => Ok(()),
        }
    }

    /// Drops a lost occupant who has rejoined, or whose departure needs no further announcement.
    pub(super) fn remove_lost(&mut self, address: &Address, nick: &Resource) {
        if let Some(in_room) = self.lost.get_mut(address) {
            in_room.remove(nick);
            if in_room.is_empty() {
                self.lost.remove(address);
            }
        }
    }

    /// The earliest time at which one of the lost occupants was lost.
    pub fn lost_since(&self) -> Option<Timestamp> {
        let all = self.lost.values().flat_map(OrdMap::values);
        all.map(|lost| lost.since).min()
    }

    /// Announces the departure of a batch of occupants that were lost before this time.
    pub(super) fn expire_lost(&mut self, before: Timestamp) -> Output {
        self.announce_departures(MAX_DEPARTURES_PER_ENTRY, |lost| lost.since < before)
    }

    /// Announces the departure of the lost occupants of a deleted or renamed account.
    pub(super) fn expire_lost_of(&mut self, user: &BareJid) -> Output {
        self.announce_departures(usize::MAX, |lost| lost.occupant.session.bare == *user)
    }

    fn announce_departures(
        &mut self,
        max: usize,
        is_expired: impl Fn(&LostOccupant) -> bool,
    ) -> Output {
        let all = self.lost.values().flat_map(OrdMap::values);
        let expired = all.filter(|lost| is_expired(lost)).take(max);
        let expired: Vec<Arc<LostOccupant>> = expired.cloned().collect();
        let mut output = Output::default();
        for lost in expired {
            let occupant = Arc::clone(&lost.occupant);
            self.remove_lost(&lost.address, &occupant.nick);
            let left = RoomEvent::Left(occupant, LeaveReason::NodeGone);
            output.append(self.events(&lost.address, [left]));
        }
        output
    }
}
