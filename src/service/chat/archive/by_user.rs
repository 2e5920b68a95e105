//! Finds all archived data of a user: the messages in the user's own archive, and those that the
//! user wrote elsewhere. All functions block.

use std::collections::VecDeque;
use std::io;
use std::iter;
use std::ops::Range;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Localpart};
use hearth_state::messages::{Archived, Audience, room_index_key};
use hearth_state::{IndexKey, State, Table};
use hearth_store::{FindByIndexKey, Order};

use super::record::decode;

/// How many messages are looked up at a time.
const BATCH_SIZE: usize = 256;

/// An archived message with its index keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexedMessage {
    pub id: u64,
    pub archived: Archived,
    pub index_keys: Vec<IndexKey>,
}

/// The archive at one log index.
#[derive(Clone)]
pub struct Archive {
    pub index: Arc<dyn FindByIndexKey>,
    pub state: Arc<State>,
    pub audience: Audience,
}

impl Archive {
    /// The same archive for another audience.
    pub(crate) fn seen_by(&self, audience: Audience) -> Self {
        Self {
            audience,
            ..self.clone()
        }
    }

    /// The messages in a user's archive, oldest first.
    pub fn of(&self, username: &Localpart) -> impl Iterator<Item = io::Result<IndexedMessage>> {
        let index_key = self.state.messages.archives.index_key(username, None);
        self.by_index_key(index_key, self.state.table_keys(Table::Archive))
    }

    /// The messages in a user's archive that were exchanged with one contact.
    pub(crate) fn conversation(
        &self,
        username: &Localpart,
        contact: &BareJid,
    ) -> impl Iterator<Item = io::Result<IndexedMessage>> {
        let index_key = self
            .state
            .messages
            .archives
            .index_key(username, Some(contact));
        self.by_index_key(index_key, self.state.table_keys(Table::Archive))
    }

    /// The messages that a user wrote but that are not in the user's own archive: messages to
    /// rooms, and those that no archive may list.
    pub(crate) fn written_elsewhere(
        &self,
        username: &Localpart,
        jid: &BareJid,
    ) -> impl Iterator<Item = io::Result<IndexedMessage>> {
        let all = self.state.table_keys(Table::Archive);
        let messages = &self.state.messages;
        let border = messages.first_indexed_by_author().clamp(all.start, all.end);
        let indexed = self.by_index_key(messages.archives.author_key(username), border..all.end);
        self.room_messages_of_format_1(jid, all.start..border)
            .chain(indexed)
    }

    /// The public messages of a room. `since` distinguishes it from an earlier room with the same
    /// JID.
    pub(crate) fn of_room(
        &self,
        room: &BareJid,
        since: u64,
    ) -> impl Iterator<Item = io::Result<IndexedMessage>> + use<'_> {
        let index_key = room_index_key(room, since, None);
        self.by_index_key(index_key, self.state.table_keys(Table::Archive))
    }

    /// A message, if the audience may see it.
    pub fn get(&self, id: u64) -> io::Result<Option<IndexedMessage>> {
        if !self.state.messages.is_visible(id, self.audience) {
            return Ok(None);
        }
        let stored = self.index.read(id)?;
        let found = stored.map(|(value, index_keys)| {
            let archived = match self.audience {
                Audience::Compliance => decode(id, &value)?.with_original(),
                _ => decode(id, &value)?,
            };
            Ok(IndexedMessage {
                id,
                archived,
                index_keys,
            })
        });
        found.transpose()
    }

    pub(super) fn by_index_key(
        &self,
        index_key: IndexKey,
        ids: Range<u64>,
    ) -> impl Iterator<Item = io::Result<IndexedMessage>> {
        let ids = ids_with_key(Arc::clone(&self.index), index_key, ids);
        ids.filter_map(|id| id.and_then(|id| self.get(id)).transpose())
    }
}

/// The ids of the messages with an index key, fetched in batches.
fn ids_with_key(
    index: Arc<dyn FindByIndexKey>,
    index_key: IndexKey,
    mut ids: Range<u64>,
) -> impl Iterator<Item = io::Result<u64>> {
    let mut found = VecDeque::new();
    iter::from_fn(move || {
        if found.is_empty() && !ids.is_empty() {
            match index.find(index_key, ids.clone(), Order::Ascending, BATCH_SIZE) {
                Ok(more) => found.extend(more),
                Err(error) => {
                    ids = 0..0;
                    return Some(Err(error));
                }
            }
            ids.start = match found.back() {
                Some(last) if found.len() == BATCH_SIZE => last + 1,
                _ => ids.end,
            };
        }
        found.pop_front().map(Ok)
    })
}
