//! Reads the archive table in order for one step of a search. All functions block.
//!
//! The index is of no use here: it cannot find the messages of a deleted account or of a remote user.

use std::io;
use std::time::{Duration, Instant};

use hearth_base::clock::Timestamp;
use hearth_state::messages::{Audience, Messages, Segment, archives_with};
use hearth_store::ArchiveIndex;

use super::FoundMessage;
use super::criteria::{Accounts, Filter};
use super::cursor::Cursor;
use super::parties::Parties;
use crate::chat::archive::record::decode;
use crate::chat::archive::timeline::Timeline;
use crate::chat::archive::{IndexedMessage, Resolver, Stored};

/// A step ends after this time, or when the records of its results have this many bytes.
const STEP_TIME: Duration = Duration::from_millis(250);
const STEP_BYTES: usize = 512 << 10;
/// How many records are read at a time. Each may have the size of the largest stanza.
const BATCH_SIZE: usize = 64;
/// How many records with the same time are compared to find a copy.
const SAME_TIME_MAX: usize = 1024;

pub(super) struct Scanner<'a> {
    /// It sees the listed and the recorded messages.
    pub resolver: Resolver<'a>,
    pub index: &'a ArchiveIndex,
    pub timeline: Timeline<'a>,
    pub filter: &'a Filter,
}

impl Scanner<'_> {
    fn messages(&self) -> &Messages {
        &self.resolver.archive.state.messages
    }

    /// The cursor of a new search. It ends at the current end of the archive.
    pub(super) fn start(&self) -> io::Result<Cursor> {
        let accounts = self
            .filter
            .accounts(&self.resolver.archive.state, self.resolver.domain);
        let segments = self.segments(self.filter.start, self.filter.end)?;
        Ok(Cursor::new(Timestamp::now(), accounts, segments))
    }

    fn segments(
        &self,
        start: Option<Timestamp>,
        end: Option<Timestamp>,
    ) -> io::Result<Vec<Segment>> {
        let all = self
            .messages()
            .backfill
            .segments(self.messages().retained());
        all.iter()
            .map(|one| self.timeline.between(one, start, end))
            .collect()
    }

    /// Finds up to `limit` messages, and moves the cursor past what it has read.
    pub(super) fn step(&self, cursor: &mut Cursor, limit: usize) -> io::Result<Vec<FoundMessage>> {
        let (messages, started) = (self.messages(), Instant::now());
        let (mut results, mut bytes) = (Vec::new(), 0);
        while let Some((ids, is_backfill)) = cursor.segments.front_mut() {
            let segment = Segment {
                ids: ids.start.max(messages.retained().start)..ids.end,
                is_backfill: *is_backfill,
            };
            *ids = messages.backfill.trim(&segment);
            let batch = match ids.start < ids.end {
                true => self.index.read_range(ids.clone(), BATCH_SIZE)?,
                false => Vec::new(),
            };
            if batch.is_empty() {
                cursor.segments.pop_front();
                continue;
            }
            for (id, record, index_keys) in batch {
                ids.start = id + 1;
                if messages.is_visible(id, Audience::Compliance)
                    && messages.backfill.is_in(&segment, id)
                {
                    let archived = decode(id, &record)?.with_original();
                    let one = Stored::from(IndexedMessage {
                        id,
                        archived,
                        index_keys,
                    });
                    if let Some(found) = self.examine(&one, &cursor.accounts)? {
                        bytes += record.len();
                        results.push(found);
                    }
                }
                if results.len() >= limit || bytes >= STEP_BYTES || started.elapsed() >= STEP_TIME {
                    return Ok(results);
                }
            }
        }
        Ok(results)
    }

    fn examine(&self, one: &Stored, accounts: &Accounts) -> io::Result<Option<FoundMessage>> {
        let Some(mut found) = self.matching(one, accounts)? else {
            return Ok(None);
        };
        if self.has_matching_import(one, accounts)? {
            return Ok(None);
        }
        if found.correction {
            let original = self.resolver.original(one)?;
            found.corrects = original.map(|original| self.resolver.ids.of(original.id()));
        }
        Ok(Some(found))
    }

    fn matching(&self, one: &Stored, accounts: &Accounts) -> io::Result<Option<FoundMessage>> {
        if !self.filter.may_match(&one.found.archived) {
            return Ok(None);
        }
        let words = self.filter.text.as_ref();
        Ok(Parties::of(one, &self.resolver)?
            .filter(|parties| self.filter.matches_parties(parties, accounts))
            .and_then(|parties| FoundMessage::of(one, parties, &self.resolver))
            .filter(|found| {
                words.is_none_or(|words| words.filter.matches_parts(&found.searchable_parts()))
            }))
    }

    /// Whether the search also finds an earlier record of this message. An import stores a second one for a user whose
    /// account was missing in its first run.
    fn has_matching_import(&self, one: &Stored, accounts: &Accounts) -> io::Result<bool> {
        let (message, archived) = (one.message(), &one.found.archived);
        let is_local = [&message.from, &message.to]
            .iter()
            .all(|jid| jid.bare.local_name(self.resolver.domain).is_some());
        if !is_local || archived.feed.is_some() || archives_with(&one.found.index_keys).count() != 1
        {
            return Ok(false);
        }
        let same_time = self.segments(Some(archived.at), Some(archived.at))?;
        let earlier = same_time
            .iter()
            .flat_map(|segment| self.messages().backfill.trim(segment));
        for number in earlier
            .take(SAME_TIME_MAX)
            .filter(|number| *number < one.id())
        {
            if let Some(other) = self.resolver.get(number)?
                && other.found.archived == *archived
                && other.found.index_keys != one.found.index_keys
                && self.matching(&other, accounts)?.is_some()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
