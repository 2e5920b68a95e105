//! The last message and the unread count of one conversation, from the archive. All functions block.

use std::collections::VecDeque;
use std::io;
use std::iter;
use std::ops::Range;

use hearth_base::jid::{BareJid, Jid};
use hearth_state::IndexKey;
use hearth_state::messages::{Purpose, Segment, room_index_key, room_texts_key};
use hearth_store::Order;

use super::progress::ReadProgress;
use super::summariser::{Rank, Summariser};
use crate::chat::archive::stored::Stored;
use crate::chat::archive::viewer::room_of;

/// Counting unread messages stops here.
const UNREAD_MAX: usize = 100;
/// How many private messages in a room are examined. One occupant's can be unread behind any number that are read.
const PRIVATE_MESSAGES_MAX: usize = 1_000;
/// How many numbers are fetched from the index at a time: few at first, because most conversations are read.
const FETCHED: Range<usize> = 4..256;

#[derive(Clone, Debug)]
pub(super) struct Summary {
    pub last: Rank,
    pub unread: u32,
    /// The numbers that it depends on.
    pub examined: Range<u64>,
}

impl Summariser<'_> {
    /// The numbers of a conversation's messages, newest first. In a room, most markers and reactions are left out.
    fn newest_first(
        &self,
        key: IndexKey,
        is_room: bool,
    ) -> io::Result<impl Iterator<Item = io::Result<u64>>> {
        let archive = self.resolver.archive;
        let (archived, backfill) = (
            archive.state.messages.archived(),
            &archive.state.messages.backfill,
        );
        let texts = is_room.then(|| room_texts_key(key));
        let first = texts.map(|texts| {
            archive
                .index
                .find(texts, archived.clone(), Order::Ascending, 1)
        });
        let border = first
            .transpose()?
            .and_then(|mut first| first.pop())
            .unwrap_or(archived.end);
        let mut parts = Vec::new();
        for Segment { ids, is_backfill } in backfill.segments(archived) {
            let part = |ids| Segment { ids, is_backfill };
            parts.push((key, part(ids.start..ids.end.min(border))));
            parts.extend(texts.map(|texts| (texts, part(ids.start.max(border)..ids.end))));
        }
        let (mut fetched, mut limit) = (VecDeque::new(), FETCHED.start);
        Ok(iter::from_fn(move || {
            while fetched.is_empty() {
                let (key, mut part) = parts.pop()?;
                let found =
                    match archive
                        .index
                        .find(key, backfill.trim(&part), Order::Descending, limit)
                    {
                        Ok(found) => found,
                        Err(error) => return Some(Err(error)),
                    };
                fetched.extend(found.iter().filter(|id| backfill.is_in(&part, **id)));
                if let Some(oldest) = found.last().filter(|_| found.len() == limit) {
                    part.ids.end = *oldest;
                    parts.push((key, part));
                }
                limit = FETCHED.end.min(4 * limit);
            }
            fetched.pop_front().map(Ok)
        }))
    }

    /// The newest private message that was exchanged with this occupant JID.
    pub(super) fn last_with(&self, occupant: &Jid) -> io::Result<Option<Stored>> {
        let mut texts = 0;
        for id in self.newest_first(self.chat_key(&occupant.bare), false)? {
            match self
                .resolver
                .get(id?)?
                .filter(|one| one.purpose() == Purpose::Text)
            {
                Some(one) if self.contact(&one) == *occupant => return Ok(Some(one)),
                Some(_) if texts == PRIVATE_MESSAGES_MAX => break,
                Some(_) => texts += 1,
                None => {}
            }
        }
        Ok(None)
    }

    /// Counts back to the user's own last message, or to the newest one that a marker names (XEP-0333,
    /// XEP-0490). `None` if the conversation has no message to list.
    pub(super) fn summarise(
        &self,
        key: IndexKey,
        room: Option<&BareJid>,
    ) -> io::Result<Option<Summary>> {
        let (mut last, mut unread, mut examined) = (
            None,
            Vec::new(),
            Range {
                start: u64::MAX,
                end: 0,
            },
        );
        let mut examine = |id: u64| examined = examined.start.min(id)..examined.end.max(id + 1);
        let (mut progress, mut read) = (ReadProgress::new(self), 0);
        for id in self.newest_first(key, room.is_some())? {
            let Some(one) = self.resolver.get(id?)? else {
                continue;
            };
            examine(one.id());
            let is_text = match one.purpose() {
                Purpose::Text => true,
                Purpose::Correction(_) => false,
                _ => {
                    progress.note_signal(&one)?;
                    continue;
                }
            };
            if last.is_none() {
                let original = (!is_text).then(|| self.resolver.original(&one));
                match original.transpose()?.flatten() {
                    Some(original) => examine(original.id()),
                    None => last = Some(one.id()),
                }
            }
            let is_read = progress.note_message(&one)?;
            read += usize::from(is_text && is_read);
            if is_text
                && !is_read
                && !self
                    .resolver
                    .archive
                    .state
                    .messages
                    .retracted
                    .contains(one.id())
            {
                unread.push(one.id());
            }
            let is_at_limit =
                unread.len() == UNREAD_MAX || read + unread.len() >= PRIVATE_MESSAGES_MAX;
            if last.is_some() && (progress.is_complete_at(one.id()) || is_at_limit) {
                break;
            }
        }
        if let Some(room) = room {
            self.apply_room_markers(room, &mut unread)?;
        }
        Ok(last.map(|last| Summary {
            last: self.rank(last),
            unread: u32::try_from(unread.len()).unwrap_or(u32::MAX),
            examined,
        }))
    }

    /// Removes the messages that the user has marked as displayed, in the room or through the API.
    fn apply_room_markers(&self, room: &BareJid, unread: &mut Vec<u64>) -> io::Result<()> {
        let (archive, ids) = (self.resolver.archive, &self.resolver.ids);
        let messages = &archive.state.messages;
        let jid = BareJid::new(Some(self.user), self.resolver.domain);
        let in_room = room_of(&archive.state, room)
            .map(|one| room_index_key(room, one.since, Some(jid.as_str())));
        for key in in_room.into_iter().chain([self.chat_key(room)]) {
            let Some(oldest) = unread.iter().min() else {
                break;
            };
            for own in archive.by_index_key(key, *oldest..messages.archived().end) {
                let own = Stored::from(own?);
                if own.message().to.bare == *room
                    && own.message().to.resource.is_none()
                    && own.purpose() == Purpose::Other
                    && self.is_own(&own)
                    && let Some(read) = own.content().displayed().and_then(|id| ids.number(id))
                {
                    unread.retain(|id| self.rank(*id) > self.rank(read));
                }
                if unread.is_empty() {
                    break;
                }
            }
        }
        Ok(())
    }
}
