//! Removes erased messages from a room's history and subject.

use super::{RoomEvent, Rooms};
use crate::Output;
use crate::messages::MessageLocation;

impl Rooms {
    /// Removes a message from the history or the subject of its room.
    pub(super) fn erase_message(&mut self, message: u64, location: &MessageLocation) -> Output {
        let (MessageLocation::History(address) | MessageLocation::Subject(address, _)) = location
        else {
            return Output::default();
        };
        let Some(mut room) = self.copy(address) else {
            return Output::default();
        };
        let mut events = Vec::new();
        if let MessageLocation::Subject(_, since) = location {
            if room
                .subject
                .take_if(|subject| subject.at == *since)
                .is_some()
            {
                events.push(RoomEvent::SubjectChanged(None));
            }
        } else {
            room.history.retain(|one| one.id != message);
        }
        self.insert(address, room);
        self.events(address, events)
    }
}
