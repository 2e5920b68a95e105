//! Finds messages that were archived in format 1, which had no index key for authors.

use std::io;
use std::ops::Range;

use hearth_base::jid::BareJid;
use hearth_state::messages::room_index_key;

use super::by_user::{Archive, IndexedMessage};

impl Archive {
    /// A user's messages to rooms. They can only be found per room, by the sender's JID.
    pub(super) fn room_messages_of_format_1(
        &self,
        jid: &BareJid,
        ids: Range<u64>,
    ) -> impl Iterator<Item = io::Result<IndexedMessage>> {
        let has_any = !ids.is_empty();
        let rooms = self.state.rooms.iter().filter(move |_| has_any);
        rooms.flat_map(move |(address, room)| {
            let index_key = room_index_key(&address.jid(), room.since, Some(jid));
            self.by_index_key(index_key, ids.clone())
        })
    }
}
