//! Finds a user's messages in the histories and subjects of rooms, and removes erased ones.

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Localpart};

use super::{Address, GroupchatMessage, RoomEvent, Rooms};
use crate::messages::MessageLocation;
use crate::{Output, State};

/// A text of a user that a room holds. It may have left the archive.
#[derive(Debug)]
pub struct RoomText<'s> {
    pub room: Address,
    /// Its number in the archive. A subject does not know it.
    pub message: Option<u64>,
    pub location: MessageLocation,
    pub at: Timestamp,
    pub text: &'s str,
}

impl State {
    /// What a user has written in the histories and subjects of all rooms.
    pub fn room_texts_by<'s>(
        &'s self,
        user: &Localpart,
        jid: &'s BareJid,
    ) -> impl Iterator<Item = RoomText<'s>> + use<'s> {
        let key = self.messages.archives.author_key(user);
        let created = self.users.get(user).map(|user| user.created);
        // Older formats have only the JID, which an earlier account may have had.
        let is_own = move |one: &GroupchatMessage| match one.author {
            Some(author) => author == key,
            None => one.from.bare == *jid && created.is_some_and(|created| created <= one.at),
        };
        self.rooms.iter().flat_map(move |(address, room)| {
            let subject = room
                .subject
                .iter()
                .filter(|subject| subject.author == Some(key));
            let subject = subject.map(|one| {
                (
                    None,
                    MessageLocation::Subject(address.clone(), one.at),
                    one.at,
                    &*one.text,
                )
            });
            let history = room.history.iter().filter(|one| is_own(one));
            let history = history.map(|one| {
                (
                    Some(one.id),
                    MessageLocation::History(address.clone()),
                    one.at,
                    &*one.body,
                )
            });
            let text = |(message, location, at, text)| RoomText {
                room: address.clone(),
                message,
                location,
                at,
                text,
            };
            Vec::from_iter(subject.chain(history).map(text))
        })
    }
}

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
