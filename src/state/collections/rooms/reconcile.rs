//! Applies a room's affiliations and settings to its occupants: at once, or at the end of an atomic change.

use imbl::OrdMap;

use super::event::{Cause, RoomEvent};
use super::room::{Address, Room};
use super::{Rooms, occupants};
use crate::Output;

/// The occupied rooms that an atomic change has changed so far, with their events and the cause of those. The events wait
/// too, because an occupant who is removed must not hear of the new subject. `None` outside such a change.
pub(super) type Deferred = Option<OrdMap<Address, (Vec<RoomEvent>, Cause)>>;

impl Rooms {
    /// Leaves all occupants as they are until [`Self::reconcile_occupants`].
    pub(crate) fn defer_occupants(&mut self) {
        self.deferred = Some(OrdMap::new());
    }

    pub(crate) fn reconcile_occupants(&mut self) -> Output {
        let mut output = Output::default();

        for (address, (events, cause)) in self.deferred.take().unwrap_or_default() {
            if let Some(room) = self.copy(&address) {
                self.insert_reconciled(&address, room, events, &cause, &mut output);
            }
        }
        output
    }

    /// Stores a changed room, and emits `events` and those of its occupants.
    pub(super) fn insert_reconciled(
        &mut self,
        address: &Address,
        mut room: Room,
        mut events: Vec<RoomEvent>,
        cause: &Cause,
        output: &mut Output,
    ) {
        if let Some(deferred) = self
            .deferred
            .as_mut()
            .filter(|_| !room.occupants.is_empty())
        {
            let (waiting, common_cause) = deferred
                .entry(address.clone())
                .or_insert_with(|| (Vec::new(), cause.clone()));
            waiting.append(&mut events);

            // An occupant's final affiliation can follow from any of the commands, so the reason of one would mislead.
            if common_cause != cause {
                *common_cause = Cause::default();
            }
            return self.insert(address, room);
        }

        events.extend(occupants::refresh_occupants(&mut room));
        for event in &events {
            if let RoomEvent::Left(occupant, _) = event {
                self.by_session.remove(&occupant.serial, address);
            }
        }

        self.insert(address, room);
        self.push_events(address, events, cause, output);
    }
}
