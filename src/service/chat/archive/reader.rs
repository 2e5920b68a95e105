//! Reads the archive of one user or room from disk. All functions block.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::thread;

use hearth_base::jid::Jid;
use hearth_state::IndexKey;
use hearth_state::messages::{
    ArchiveClock, Archived, Archives, Backfill, Erased, Segment, room_index_key,
};
use hearth_store::{FindByIndexKey, Keyspace, Order, TableReader};

use super::record::decode;
use super::timeline::Timeline;
use super::{ArchiveBound, ArchiveError, Content, Owner, PAGE_MAX, Page, Query, Selection};

/// A page ends when its messages have this many bytes.
const PAGE_BYTES: usize = 256 * 1024;
/// How many messages a query that filters by a contact's full JID may read.
const READ_MAX: usize = 5_000;
/// A query that filters by content stops after this many messages, or this many bytes.
const SCAN_MAX: (usize, usize) = (100_000, 128 << 20);
/// Each further batch of such a query is this many times what it has read so far, up to the maximum. A
/// frequent word then takes few reads, and a rare one few batches.
const SCAN_GROWTH: usize = 4;
const SCAN_BATCH_MAX: usize = 16_384;
/// How many threads read a large batch. The messages of one user are scattered over the disk.
const SCAN_THREADS: usize = 8;
/// Counting stops at this many messages.
const COUNTED_MAX: usize = 10_000;

/// Runs queries on the archive of one owner.
pub(crate) struct Reader {
    pub table: Arc<dyn TableReader>,
    pub index: Arc<dyn FindByIndexKey>,
    /// The id range of all archived messages, across all users.
    pub archived: Range<u64>,
    pub erased: Erased,
    pub unlisted: Erased,
    pub hidden: Erased,
    pub times: ArchiveClock,
    pub backfill: Backfill,
    pub archives: Archives,
    pub owner: Owner,
}

impl Reader {
    pub(crate) fn page(&self, query: &Query) -> Result<Page, ArchiveError> {
        // An erased, unlisted or hidden message is still a valid paging cursor.
        let cursors = query.after.iter().chain(&query.before);
        let cursors = cursors.filter(|id| {
            !self.erased.contains(**id)
                && !self.unlisted.contains(**id)
                && !self.hidden.contains(**id)
        });
        for id in cursors.chain(&query.ids) {
            self.check(*id)?;
        }
        let segments = self.segments(query)?;
        if !query.ids.is_empty() {
            return self.by_ids(query, &segments);
        }
        if query.limit == 0 && query.text.is_some() {
            // Counting the results would take the whole search.
            return Ok(Page::default());
        }
        if query.limit == 0 {
            let index_key = self.index_key(query.with.as_ref());
            let all = self.find(index_key, segments, Order::Ascending, COUNTED_MAX + 1)?;
            return Ok(Page {
                is_complete: all.is_empty(),
                count: (all.len() <= COUNTED_MAX).then_some(all.len()),
                ..Page::default()
            });
        }
        let mut page = self.collect(query, segments)?;
        if query.from_end {
            page.messages.reverse();
        }
        let is_whole = page.is_complete && query.after.is_empty() && query.before.is_empty();
        page.count = is_whole.then_some(page.messages.len());
        Ok(page)
    }

    /// The oldest and the newest message.
    pub(crate) fn bounds(&self) -> Result<Option<(ArchiveBound, ArchiveBound)>, ArchiveError> {
        let end = |order| -> Result<Option<ArchiveBound>, ArchiveError> {
            let all = self.backfill.segments(self.archived.clone());
            let found = self.find(self.index_key(None), all, order, 1)?;
            let Some(id) = found.first() else {
                return Ok(None);
            };
            Ok(self.message(*id)?.map(|message| (*id, message.at)))
        };
        Ok(end(Order::Ascending)?.zip(end(Order::Descending)?))
    }

    /// The first messages in the direction of the query.
    fn collect(&self, query: &Query, mut segments: Vec<Segment>) -> Result<Page, ArchiveError> {
        let index_key = self.index_key(query.with.as_ref());
        let limit = query.limit.min(PAGE_MAX);
        let order = match query.from_end {
            true => Order::Descending,
            false => Order::Ascending,
        };
        let (mut page, mut bytes) = (Page::default(), 0);
        let (mut read, mut read_bytes) = (0, 0);
        let is_scan = query.text.is_some() || query.selection != Selection::All;
        loop {
            let wanted = match is_scan && read > 0 {
                true => (read * SCAN_GROWTH)
                    .min(SCAN_BATCH_MAX)
                    .min(SCAN_MAX.0 - read),
                false => limit + 1 - page.messages.len(),
            };
            let ids = self.find(index_key, segments.clone(), order, wanted)?;
            let mismatches = self.mismatches(query, &ids);
            for (at, id) in ids.iter().enumerate() {
                if page.messages.len() == limit || bytes >= PAGE_BYTES {
                    return Ok(page);
                }
                read += 1;
                if read > READ_MAX && !is_scan {
                    return Err(ArchiveError::TooMany);
                }
                if let Some(Some(size)) = mismatches.get(at) {
                    read_bytes += size;
                } else if let Some(message) = self.message(*id)? {
                    let size = message.message.stanza.len();
                    read_bytes += size;
                    if query.wants(&message) {
                        bytes += size;
                        page.messages.push((*id, message));
                    }
                }
                if is_scan && (read >= SCAN_MAX.0 || read_bytes >= SCAN_MAX.1) {
                    page.resume = Some(*id);
                    return Ok(page);
                }
            }
            match ids.last() {
                Some(last) if ids.len() == wanted => match order {
                    Order::Ascending => self.keep_after(&mut segments, *last),
                    Order::Descending => self.keep_before(&mut segments, *last),
                },
                _ => {
                    page.is_complete = true;
                    return Ok(page);
                }
            }
        }
    }

    /// Reads a large batch of a text search in parallel. Has the size of each message that is known
    /// not to match. The caller reads the others, and so finds their errors.
    fn mismatches(&self, query: &Query, ids: &[u64]) -> Vec<Option<usize>> {
        if query.text.is_none() || ids.len() <= PAGE_MAX + 1 {
            return Vec::new();
        }
        let mut sizes = vec![None; ids.len()];
        let share = ids.len().div_ceil(SCAN_THREADS);
        thread::scope(|scope| {
            for (ids, sizes) in ids.chunks(share).zip(sizes.chunks_mut(share)) {
                let read = move || {
                    let mut bytes = 0;
                    for (id, size) in ids.iter().zip(sizes) {
                        let Ok(Some(found)) = self.message(*id) else {
                            continue;
                        };
                        let length = found.message.stanza.len();
                        *size = (!query.wants(&found)).then_some(length);
                        bytes += length;
                        if bytes > SCAN_MAX.1 / SCAN_THREADS {
                            break;
                        }
                    }
                };
                // Without a thread, the caller reads these messages itself.
                drop(thread::Builder::new().spawn_scoped(scope, read));
            }
        });
        sizes
    }

    /// The messages whose ids the query lists, subject to its other filters.
    fn by_ids(&self, query: &Query, segments: &[Segment]) -> Result<Page, ArchiveError> {
        let mut ids = query.ids.clone();
        ids.sort_unstable();
        ids.dedup();
        ids.retain(|id| self.segment_of(segments, *id).is_some());
        ids.sort_by_key(|id| self.segment_of(segments, *id));
        let mut page = Page {
            is_complete: true,
            ..Page::default()
        };
        for id in ids {
            if let Some(message) = self.message(id)?.filter(|archived| query.wants(archived)) {
                page.messages.push((id, message));
            }
        }
        page.count = Some(page.messages.len());
        Ok(page)
    }

    fn index_key(&self, with: Option<&Jid>) -> IndexKey {
        let contact = with.map(|with| &with.bare);
        match &self.owner {
            Owner::User(username) => self.archives.index_key(username, contact),
            Owner::Room(room, since) => {
                let by = with.and_then(|with| match (with.bare == *room, &with.resource) {
                    (true, None) => None,
                    (true, Some(_)) => Some(with.to_string()),
                    (false, _) => Some(with.bare.to_string()),
                });
                room_index_key(room, *since, by.as_deref())
            }
        }
    }

    /// Checks that the message is in the owner's archive.
    fn check(&self, id: u64) -> Result<(), ArchiveError> {
        let exists = self.archived.contains(&id) && !self.erased.contains(id) && {
            let found = self
                .index
                .find(self.index_key(None), id..id + 1, Order::Ascending, 1)?;
            !found.is_empty()
        };
        exists.then_some(()).ok_or(ArchiveError::Unknown)
    }

    /// As [`FindByIndexKey::find`], segment by segment and without erased messages.
    fn find(
        &self,
        index_key: IndexKey,
        mut segments: Vec<Segment>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<u64>> {
        if matches!(order, Order::Descending) {
            segments.reverse();
        }
        let mut kept = Vec::new();
        for mut segment in segments {
            loop {
                let (ids, wanted) = (self.backfill.trim(&segment), limit - kept.len());
                if ids.is_empty() || wanted == 0 {
                    break;
                }
                let found = self.index.find(index_key, ids, order, wanted)?;
                let is_kept =
                    |id: &u64| self.backfill.is_in(&segment, *id) && !self.erased.contains(*id);
                kept.extend(found.iter().copied().filter(is_kept));
                match (found.last().filter(|_| found.len() == wanted), order) {
                    (Some(last), Order::Ascending) => segment.ids.start = last + 1,
                    (Some(last), Order::Descending) => segment.ids.end = *last,
                    (None, _) => break,
                }
            }
        }
        Ok(kept)
    }

    /// The segments of the global archive that the query covers, oldest first.
    fn segments(&self, query: &Query) -> io::Result<Vec<Segment>> {
        let timeline = Timeline {
            table: &*self.table,
            times: &self.times,
            backfill: &self.backfill,
        };
        let all = self.backfill.segments(self.archived.clone());
        let mut segments = all.clone();
        for id in &query.after {
            // A message that is in no segment was purged, so it is older than everything.
            if let Some(at) = self.segment_of(&all, *id) {
                cut_start(&mut segments, at, id + 1);
            }
        }
        for id in &query.before {
            cut_end(&mut segments, self.segment_of(&all, *id).unwrap_or(0), *id);
        }
        for (segment, whole) in segments.iter_mut().zip(&all) {
            if !segment.ids.is_empty() {
                let in_range = timeline.between(whole, query.start, query.end)?.ids;
                segment.ids =
                    segment.ids.start.max(in_range.start)..segment.ids.end.min(in_range.end);
            }
        }
        Ok(segments)
    }

    fn segment_of(&self, segments: &[Segment], id: u64) -> Option<usize> {
        let mut segments = segments.iter();
        segments.position(|segment| self.backfill.is_in(segment, id))
    }

    fn keep_after(&self, segments: &mut [Segment], id: u64) {
        if let Some(at) = self.segment_of(segments, id) {
            cut_start(segments, at, id + 1);
        }
    }

    fn keep_before(&self, segments: &mut [Segment], id: u64) {
        if let Some(at) = self.segment_of(segments, id) {
            cut_end(segments, at, id);
        }
    }

    fn message(&self, id: u64) -> io::Result<Option<Archived>> {
        message(&*self.table, id)
    }
}

/// Empties the segments before the one at index `at`, and lets that one begin no earlier than `start`.
fn cut_start(segments: &mut [Segment], at: usize, start: u64) {
    for (index, Segment { ids, .. }) in segments.iter_mut().enumerate().take(at + 1) {
        ids.start = ids.start.max(if index == at { start } else { ids.end });
    }
}

/// Lets the segment at index `at` end no later than `end`, and empties those after it.
fn cut_end(segments: &mut [Segment], at: usize, end: u64) {
    for (index, Segment { ids, .. }) in segments.iter_mut().enumerate().skip(at) {
        ids.end = ids.end.min(if index == at { end } else { ids.start });
    }
}

fn message(table: &dyn TableReader, id: u64) -> io::Result<Option<Archived>> {
    let stored = table.get(Keyspace::Archive, id)?;
    stored.map(|stored| decode(id, &stored)).transpose()
}

impl Query {
    /// Whether the message matches the query's filters.
    fn wants(&self, archived: &Archived) -> bool {
        let message = &archived.message;
        let is_party = |with: &Jid| {
            let parties = [&message.from, &message.to].into_iter();
            parties.chain(&archived.publisher).any(|jid| {
                jid.bare == with.bare && (with.resource.is_none() || jid.resource == with.resource)
            })
        };
        self.start.is_none_or(|start| archived.at >= start)
            && self.end.is_none_or(|end| archived.at <= end)
            && self.with.as_ref().is_none_or(is_party)
            && self.text.as_ref().is_none_or(|text| text.matches(archived))
            && match self.selection {
                Selection::All => true,
                Selection::Written => Content::of(archived).is_listed(),
                Selection::Messages => Content::of(archived).is_message(),
            }
    }
}
