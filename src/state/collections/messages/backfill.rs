//! Tracks imported messages that were appended after newer ones.
//!
//! The archive is append-only, so they have high numbers and old times. Readers use these ranges to
//! list them before the live messages, and to keep both kinds apart when they search by time.

use std::ops::Range;

use hearth_base::clock::Timestamp;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

/// How often backfilled times can go back. Beyond that, messages get the latest time so far.
const RUNS_MAX: usize = 256;

#[derive(Clone, Debug, Default)]
pub struct Backfill {
    pub(super) summary: Summary,
    /// The numbers of backfilled messages, as start and exclusive end. Ranges are never adjacent.
    pub(super) ranges: OrdMap<u64, u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Summary {
    /// The archive starts with this many imported messages, in order.
    head: u64,
    /// Where each run starts. Times never go back within a run.
    runs: Vec<u64>,
    last_time: Timestamp,
}

/// The messages of one kind, backfilled or not, within a range of numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    pub ids: Range<u64>,
    pub is_backfill: bool,
}

impl Backfill {
    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    pub fn contains(&self, id: u64) -> bool {
        self.range_of(id).is_some()
    }

    /// Whether the message is backfilled, or one of the imported ones with which the archive starts.
    pub fn is_imported(&self, id: u64) -> bool {
        id <= self.summary.head || self.contains(id)
    }

    fn range_of(&self, id: u64) -> Option<Range<u64>> {
        let (start, end) = self.ranges.get_prev(&id)?;
        (id < *end).then_some(*start..*end)
    }

    /// Splits the archive into segments, in the order in which clients read them: the start of the
    /// import, the backfilled runs, and the live messages.
    pub fn segments(&self, archived: Range<u64>) -> Vec<Segment> {
        let segment = |ids: Range<u64>, is_backfill| Segment {
            ids: ids.start.max(archived.start)..ids.end.min(archived.end),
            is_backfill,
        };
        if self.is_empty() {
            return vec![segment(archived.clone(), false)];
        }
        let Summary { head, runs, .. } = &self.summary;
        let ends = runs.iter().copied().skip(1).chain([archived.end]);
        let mut segments = vec![segment(0..head + 1, false)];
        segments.extend((runs.iter().zip(ends)).map(|(start, end)| segment(*start..end, true)));
        segments.push(segment(head + 1..archived.end, false));
        segments.retain(|segment| !segment.ids.is_empty());
        segments
    }

    /// Whether the message with this number belongs to the segment.
    pub fn is_in(&self, segment: &Segment, id: u64) -> bool {
        segment.ids.contains(&id) && self.contains(id) == segment.is_backfill
    }

    /// The numbers of a segment without the messages of the other kind at both ends.
    pub fn trim(&self, segment: &Segment) -> Range<u64> {
        let Range { start, end } = segment.ids;
        if start >= end {
            return start..start;
        }
        let last = end - 1;
        let (first, after) = if segment.is_backfill {
            let next = || self.ranges.get_next(&start).map_or(end, |(next, _)| *next);
            let previous = self.ranges.get_prev(&last);
            (
                self.range_of(start).map_or_else(next, |_| start),
                previous.map_or(start, |(_, after)| end.min(*after)),
            )
        } else {
            (
                self.range_of(start).map_or(start, |range| range.end),
                self.range_of(last).map_or(end, |range| range.start),
            )
        };
        first..after.max(first)
    }

    /// Registers the imported message that gets the number `id`. `newest` is the time of the last
    /// regular message. Returns the time to store if the message is backfilled.
    pub(super) fn register(
        &mut self,
        id: u64,
        at: Timestamp,
        newest: Timestamp,
    ) -> Option<Timestamp> {
        let summary = &mut self.summary;
        if at >= newest && self.ranges.is_empty() {
            if summary.head + 1 == id {
                summary.head = id;
            }
            return None;
        }
        let goes_back = summary.runs.is_empty() || at < summary.last_time;
        if goes_back && summary.runs.len() < RUNS_MAX {
            summary.runs.push(id);
            summary.last_time = at;
        }
        summary.last_time = summary.last_time.max(at);
        let adjacent = self.ranges.get_max().filter(|(_, end)| *end == id);
        let start = adjacent.map_or(id, |(start, _)| *start);
        self.ranges.insert(start, id + 1);
        Some(summary.last_time)
    }

    /// Drops the ranges that cover only purged messages. `first` is the oldest remaining number.
    pub(super) fn forget_before(&mut self, first: u64) {
        while let Some(&(start, end)) = self.ranges.get_min()
            && end <= first
        {
            self.ranges.remove(&start);
        }
        let runs = &mut self.summary.runs;
        let started = runs.partition_point(|start| *start <= first);
        runs.drain(..started.saturating_sub(1));
        if self.ranges.is_empty() {
            runs.clear();
        }
    }
}
