//! Applies message retraction and moderation to a room (XEP-0424, XEP-0425).

use std::sync::Arc;

use hearth_base::clock::Timestamp;

use super::occupants::push_history;
use super::{Address, GroupchatMessage, Occupant, Role, Room, RoomEvent, Rooms};
use crate::{Output, Refusal};

impl Room {
    /// The occupant, if it may remove the messages of others.
    ///
    /// # Errors
    /// [`Refusal::NotPrivileged`]
    pub fn moderator(&self, serial: u64) -> Result<&Arc<Occupant>, Refusal> {
        let occupant = self.occupant(serial);
        let moderator = occupant.filter(|one| one.role == Role::Moderator);
        moderator.ok_or(Refusal::NotPrivileged)
    }
}

impl Rooms {
    /// Replaces the text of messages in the history, and removes the subject if it was set at one of
    /// the times in `subjects`.
    pub(super) fn redact(
        &mut self,
        address: &Address,
        messages: &[u64],
        subjects: &[Timestamp],
        placeholder: &str,
    ) -> Output {
        let Some(mut room) = self.copy(address) else {
            return Output::default();
        };
        for entry in room.history.iter_mut() {
            if messages.contains(&entry.id) {
                Arc::make_mut(entry).body = placeholder.into();
            }
        }
        let removed = room.subject.take_if(|one| subjects.contains(&one.at));
        self.insert(address, room);
        self.events(address, removed.map(|_| RoomEvent::SubjectChanged(None)))
    }

    /// Sends a moderation notice to the occupants, and keeps it in the history for users who join
    /// later.
    pub(super) fn record_moderation(
        &mut self,
        address: &Address,
        notice: &Arc<GroupchatMessage>,
        stanza: Arc<str>,
        history_limit: u32,
    ) -> Output {
        let Some(mut room) = self.copy(address) else {
            return Output::default();
        };
        push_history(&mut room, Some(notice), history_limit);
        self.insert(address, room);
        let message = notice.id;
        self.events(address, [RoomEvent::Moderated { message, stanza }])
    }
}
