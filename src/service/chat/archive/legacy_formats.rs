//! Finds messages that were archived in format 1, which had no index key for authors.

use std::io;
use std::ops::Range;

use hearth_base::jid::BareJid;

use super::by_user::{Archive, IndexedMessage};

impl Archive {
    /// A user's messages to rooms. The index has them only per room, and those rooms may be gone, so all
    /// messages of that time are read.
    pub(super) fn room_messages_of_format_1(
        &self,
        jid: &BareJid,
        ids: Range<u64>,
    ) -> impl Iterator<Item = io::Result<IndexedMessage>> {
        let is_own = |found: &IndexedMessage| {
            found
                .archived
                .publisher
                .as_ref()
                .is_some_and(|one| one.bare == *jid)
        };
        ids.filter_map(move |id| self.get(id).map(|found| found.filter(is_own)).transpose())
    }
}
