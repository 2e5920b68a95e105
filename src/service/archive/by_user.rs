//! Finds all archived data of a user: the messages in the user's own archive, and those that the
//! user wrote elsewhere. All functions block.

use std::collections::VecDeque;
use std::io;
use std::iter;
use std::ops::Range;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Localpart};
use hearth_state::messages::{Archived, room_mark};
use hearth_state::{Ledger, Mark, State};
use hearth_store::{FindByMark, Order};

use super::reader::decode;

/// How many messages are looked up at a time.
const STEP: usize = 256;

/// An archived message with its index keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    pub id: u64,
    pub archived: Archived,
    pub marks: Vec<Mark>,
}

/// The archive at one log index.
#[derive(Clone)]
pub struct Archive {
    pub index: Arc<dyn FindByMark>,
    pub state: Arc<State>,
}

impl Archive {
    /// The messages in a user's archive, oldest first.
    pub fn of(&self, username: &Localpart) -> impl Iterator<Item = io::Result<Found>> {
        let mark = self.state.messages.archives.mark(username, None);
        self.with(mark, self.state.ledger_keys(Ledger::Archive))
    }

    /// The messages in a user's archive that were exchanged with one contact.
    pub fn conversation(
        &self,
        username: &Localpart,
        contact: &BareJid,
    ) -> impl Iterator<Item = io::Result<Found>> {
        let mark = self.state.messages.archives.mark(username, Some(contact));
        self.with(mark, self.state.ledger_keys(Ledger::Archive))
    }

    /// The messages that a user wrote but that are not in the user's own archive: messages to
    /// rooms, and those that no archive may list.
    pub fn written_elsewhere(
        &self,
        username: &Localpart,
        jid: &BareJid,
    ) -> impl Iterator<Item = io::Result<Found>> {
        let all = self.state.ledger_keys(Ledger::Archive);
        let messages = &self.state.messages;
        // Format 1 had no index key for authors. Such messages can only be found per room, by the
        // sender's JID.
        let border = messages.first_signed().clamp(all.start, all.end);
        let (old, new) = (all.start..border, border..all.end);
        let rooms = self.state.rooms.iter().filter(move |_| !old.is_empty());
        let said = rooms.flat_map(move |(address, room)| {
            let mark = room_mark(&address.jid(), room.since, Some(jid));
            self.with(mark, all.start..border)
        });
        said.chain(self.with(messages.archives.written(username), new))
    }

    /// The public messages of a room. `since` distinguishes it from an earlier room with the same
    /// JID.
    pub fn of_room(
        &self,
        room: &BareJid,
        since: u64,
    ) -> impl Iterator<Item = io::Result<Found>> + use<'_> {
        let mark = room_mark(room, since, None);
        self.with(mark, self.state.ledger_keys(Ledger::Archive))
    }

    /// A message, unless it is erased or purged.
    pub fn get(&self, id: u64) -> io::Result<Option<Found>> {
        if self.state.messages.erased.contains(id) {
            return Ok(None);
        }
        let stored = self.index.read(id)?;
        let found = stored.map(|(value, marks)| {
            let archived = decode(id, &value)?;
            Ok(Found {
                id,
                archived,
                marks,
            })
        });
        found.transpose()
    }

    fn with(&self, mark: Mark, ids: Range<u64>) -> impl Iterator<Item = io::Result<Found>> {
        let ids = marked(Arc::clone(&self.index), mark, ids);
        ids.filter_map(|id| id.and_then(|id| self.get(id)).transpose())
    }
}

/// The ids of the messages with an index key, fetched in batches.
fn marked(
    index: Arc<dyn FindByMark>,
    mark: Mark,
    mut ids: Range<u64>,
) -> impl Iterator<Item = io::Result<u64>> {
    let mut found = VecDeque::new();
    iter::from_fn(move || {
        if found.is_empty() && !ids.is_empty() {
            match index.find(mark, ids.clone(), Order::Ascending, STEP) {
                Ok(more) => found.extend(more),
                Err(error) => {
                    ids = 0..0;
                    return Some(Err(error));
                }
            }
            ids.start = match found.back() {
                Some(last) if found.len() == STEP => last + 1,
                _ => ids.end,
            };
        }
        found.pop_front().map(Ok)
    })
}
