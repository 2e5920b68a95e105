//! Finds archived messages by time, with a binary search of the archive table. All functions block.

use std::io;
use std::ops::Range;

use hearth_base::clock::Timestamp;
use hearth_state::messages::{ArchiveClock, Archived, Backfill, Segment};
use hearth_store::{Keyspace, Order, TableReader};

use super::record::decode;

pub(crate) struct Timeline<'a> {
    pub table: &'a dyn TableReader,
    pub times: &'a ArchiveClock,
    pub backfill: &'a Backfill,
}

impl Timeline<'_> {
    /// Narrows a segment to the messages from `start` to `end`, both inclusive.
    pub(crate) fn between(
        &self,
        segment: &Segment,
        start: Option<Timestamp>,
        end: Option<Timestamp>,
    ) -> io::Result<Segment> {
        let mut ids = segment.ids.clone();
        if let Some(time) = start {
            ids.start = self.first_since(segment, time)?;
        }
        if let Some(Timestamp(time)) = end {
            ids.end = self.end_before(segment, Timestamp(time.saturating_add(1)))?;
        }
        Ok(Segment { ids, ..*segment })
    }

    /// The first message from that time on, or the end of the segment.
    fn first_since(&self, segment: &Segment, time: Timestamp) -> io::Result<u64> {
        for run in self.runs(segment) {
            let first = self.bisect(&run, time)?;
            if first < run.ids.end {
                return Ok(first);
            }
        }
        Ok(segment.ids.end)
    }

    /// The end of the messages before that time, or the start of the segment. A message dated by a
    /// clock that was ahead counts as being as old as the message after it.
    pub(crate) fn end_before(&self, segment: &Segment, time: Timestamp) -> io::Result<u64> {
        for run in self.runs(segment).iter().rev() {
            let end = self.bisect(run, time)?;
            if end > run.ids.start {
                return Ok(end);
            }
        }
        Ok(segment.ids.start)
    }

    /// The end of the messages that are older than `cutoff` at `now`.
    ///
    /// Where the timestamps go back, either the earlier clock was ahead or the later one behind. Only a date in the
    /// future proves the first, so any other that is recent keeps its message, and those after it.
    pub(crate) fn end_of_expired(
        &self,
        segment: &Segment,
        cutoff: Timestamp,
        now: Timestamp,
    ) -> io::Result<u64> {
        let end = self.end_before(segment, cutoff)?;

        for mut run in self.runs(segment) {
            let first_recent = self.bisect(&run, cutoff)?;
            if first_recent >= end {
                break;
            }

            run.ids.start = first_recent;
            if self
                .pop_first(&mut run)?
                .is_some_and(|(_, first)| first.at <= now)
            {
                return Ok(first_recent);
            }
        }
        Ok(end)
    }

    /// The parts of a segment within which timestamps never decrease.
    fn runs(&self, segment: &Segment) -> Vec<Segment> {
        if segment.is_backfill {
            return vec![segment.clone()];
        }
        let runs = self.times.runs(segment.ids.clone()).into_iter();
        runs.map(|ids| Segment { ids, ..*segment }).collect()
    }

    fn bisect(&self, run: &Segment, time: Timestamp) -> io::Result<u64> {
        let Range { mut start, mut end } = run.ids;
        while start < end {
            let middle = start + (end - start) / 2;
            let ids = middle..end;
            match self.pop_first(&mut Segment { ids, ..*run })? {
                Some((id, archived)) if archived.at < time => start = id + 1,
                _ => end = middle,
            }
        }
        Ok(start)
    }

    /// Reads the first message of the segment that is still on disk, and moves the segment past it.
    pub(crate) fn pop_first(&self, segment: &mut Segment) -> io::Result<Option<(u64, Archived)>> {
        loop {
            let ids = self.backfill.trim(segment);
            if ids.is_empty() {
                return Ok(None);
            }
            let found = self
                .table
                .range(Keyspace::Archive, ids, Order::Ascending, 1)?;
            let Some((id, stored)) = found.into_iter().next() else {
                return Ok(None);
            };
            let is_member = self.backfill.is_in(segment, id);
            segment.ids.start = id + 1;
            if is_member {
                return Ok(Some((id, decode(id, &stored)?)));
            }
        }
    }
}
