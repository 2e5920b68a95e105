//! The chains of one history, according to the names of its files. A restore and the follower's check both ask here.
//!
//! A chain is a base and the log segments after it. Two followers cut the log at different points, so the segments form a graph.
//! A linked segment continues only the very entry that its name gives, so no chain can join two histories. Segments that are not
//! linked continue any entry that they overlap.

use std::collections::HashMap;
use std::fmt;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use uuid::Uuid;

use crate::names::{Base, History, Name, Point, Segment, SegmentKind, Successor, UploadedFile};

/// The clocks of healthy nodes differ by less.
pub(crate) const MAX_CLOCK_SKEW: Duration = Duration::from_secs(5);

/// A stretch of a history in which every point can be restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    pub history: History,
    pub from: Timestamp,
    pub to: Timestamp,
    pub first_index: u64,
    pub last_index: u64,
    pub bases: usize,
}

impl fmt::Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let from = self.from.to_stamp();
        let to = self.to.to_stamp();
        let Self {
            history,
            first_index,
            last_index,
            ..
        } = self;
        write!(
            f,
            "{from} to {to} (log index {first_index} to {last_index} of {history})"
        )
    }
}

/// A base, and the segments that continue it without a hole.
#[derive(Clone, Debug)]
pub(crate) struct Chain {
    pub history: History,
    pub base: Base,
    pub segments: Vec<Segment>,
}

impl Chain {
    pub(crate) fn end(&self) -> Point {
        self.segments
            .last()
            .map_or(self.base.point, |last| last.end)
    }

    /// Not the highest time, which may come from a clock that was wrong for a moment.
    pub(crate) fn end_time(&self) -> Timestamp {
        self.segments
            .last()
            .map_or(self.base.time, |last| last.time)
    }

    pub(crate) fn has_writes(&self) -> bool {
        let mut segments = self.segments.iter();
        segments.any(|segment| segment.kind == SegmentKind::Writes)
    }
}

/// The first segment of the longest way on from a point.
#[derive(Clone, Copy, Debug)]
struct Continuation {
    segment: usize,
    end: Point,
}

/// The files of one history, each list in the order of the log.
#[derive(Clone, Debug)]
pub(crate) struct Timeline {
    pub history: History,
    pub bases: Vec<Base>,
    pub segments: Vec<Segment>,
    pub files: Vec<UploadedFile>,
    pub successors: Vec<Successor>,
    /// Through linked segments.
    continuations: HashMap<Point, Continuation>,
    /// The time of its last file.
    pub end_time: Timestamp,
}

impl Timeline {
    pub(crate) fn new(history: History, names: impl IntoIterator<Item = Name>) -> Self {
        let mut bases = Vec::new();
        let mut marks = Vec::new();
        let mut segments = Vec::new();
        let mut files = Vec::new();
        let mut successors = Vec::new();
        for name in names {
            match name {
                Name::Base(base) if base.is_complete => bases.push(base),
                Name::Base(mark) => marks.push(mark),
                Name::Segment(segment) => segments.push(segment),
                Name::File(file) => files.push(file),
                Name::Successor(successor) => successors.push(successor),
            }
        }

        for base in &mut bases {
            let is_own = |mark: &Base| (mark.point, mark.time) == (base.point, base.time);
            base.is_complete = !marks.iter().any(is_own);
        }

        bases.sort_unstable();
        segments.sort_unstable();
        files.sort_unstable();
        Self {
            successors,
            ..Self::of_sorted(history, bases, segments, files)
        }
    }

    fn of_sorted(
        history: History,
        bases: Vec<Base>,
        segments: Vec<Segment>,
        files: Vec<UploadedFile>,
    ) -> Self {
        let base_ends = bases.iter().map(|base| (base.point.index, base.time));
        let segment_ends = segments.iter().map(|one| (one.last(), one.time));
        let last = base_ends
            .chain(segment_ends)
            .max_by_key(|(index, _)| *index);

        Self {
            history,
            continuations: continuations(&segments),
            end_time: last.map(|(_, time)| time).unwrap_or_default(),
            bases,
            segments,
            files,
            successors: Vec::new(),
        }
    }

    /// As it was when the log ended at this index.
    pub(crate) fn up_to(&self, index: u64) -> Self {
        let bases = self.bases.iter().filter(|base| base.point.index <= index);
        let segments = self.segments.iter().filter(|one| one.last() <= index);

        let files = self.files.clone();
        Self::of_sorted(
            self.history,
            bases.copied().collect(),
            segments.copied().collect(),
            files,
        )
    }

    /// The segments that are not linked and continue `start`, and the point where linked ones can take over.
    fn unlinked_part(&self, start: Point) -> (Vec<Segment>, Point) {
        if start.is_linked() {
            return (Vec::new(), start);
        }

        let mut segments = Vec::new();
        let mut end = start.index;
        let mut links = Vec::new();
        for segment in self.segments.iter().filter(|one| one.has_entries()) {
            if segment.before.is_linked()
                || segment.before.index > end
                || segment.last() <= start.index
            {
                continue;
            }

            if segment.end.is_linked() {
                links.push(segment.before);
            } else if segment.last() > end {
                end = segment.last();
                segments.push(*segment);
            }
        }

        let reach = |point: &Point| self.continuations.get(point).map(|next| next.end);
        let longest = links.into_iter().max_by_key(reach);
        let handover = longest.filter(|point| reach(point).is_some_and(|far| far.index >= end));
        let handover = handover.unwrap_or(Point::unlinked(end));

        segments.retain(|segment| segment.before.index < handover.index);
        (segments, handover)
    }

    /// The longest run of segments after `start`.
    pub(crate) fn segments_after(&self, start: Point) -> Vec<Segment> {
        let (mut segments, mut end) = self.unlinked_part(start);
        while let Some(next) = self.continuations.get(&end) {
            let segment = self.segments[next.segment];
            end = segment.end;
            segments.push(segment);
        }
        segments
    }

    /// Where the chain of a base ends.
    pub(crate) fn end_of(&self, base: &Base) -> Point {
        let (_, handover) = self.unlinked_part(base.point);
        self.continuations
            .get(&handover)
            .map_or(handover, |next| next.end)
    }

    /// Continues past later bases.
    pub(crate) fn chain(&self, base: &Base) -> Chain {
        Chain {
            history: self.history,
            base: *base,
            segments: self.segments_after(base.point),
        }
    }

    /// Those of these bases whose chains get furthest, the newest first.
    pub(crate) fn furthest<'b>(&self, bases: impl IntoIterator<Item = &'b Base>) -> Vec<&'b Base> {
        let ends = Vec::from_iter(bases.into_iter().map(|base| (self.end_of(base), base)));
        let furthest = ends.iter().map(|(end, _)| *end).max();

        let reaching = ends.into_iter().filter(|(end, _)| Some(*end) == furthest);
        reaching.map(|(_, base)| base).rev().collect()
    }

    /// The shortest chain to the latest state.
    pub(crate) fn newest_chain(&self) -> Option<Chain> {
        self.furthest(&self.bases)
            .first()
            .map(|base| self.chain(base))
    }

    /// Like [`Self::segments_after`], but it ends before a segment that names an uploaded file which is missing.
    pub(crate) fn restorable_after(&self, start: Point) -> Vec<Segment> {
        let has_uploads = |segment: &Segment| {
            let first = self
                .files
                .partition_point(|file| file.index < segment.first());
            let end = self
                .files
                .partition_point(|file| file.index <= segment.last());
            let stored = self.files[first..end].chunk_by(|one, next| one.index == next.index);

            // The uploads before a base may have expired.
            segment.before.index < start.index || stored.count() >= segment.uploads as usize
        };

        self.segments_after(start)
            .into_iter()
            .take_while(has_uploads)
            .collect()
    }

    /// The end of the log, whether or not a chain reaches it.
    pub(crate) fn tip(&self) -> Option<Point> {
        // A base that is not linked can be ahead of the log, which is then continued up to it.
        let bases = self
            .bases
            .iter()
            .map(|base| base.point)
            .filter(|point| point.is_linked());
        let ends = self.segments.iter().map(|segment| segment.end).chain(bases);
        ends.max().or(self.bases.first().map(|base| base.point))
    }

    /// The clusters that were first followed after this history had ended.
    pub(crate) fn later_clusters(&self) -> Vec<Uuid> {
        let end = self.tip().map_or(0, |tip| tip.index);
        let since_end = self.successors.iter().filter(|next| next.index >= end);
        since_end.map(|next| next.cluster).collect()
    }

    /// The uploads after an index of which there is only the mark that the cluster did not supply them.
    pub(crate) fn gone_after(&self, index: u64) -> Vec<UploadedFile> {
        let uploads = self
            .files
            .chunk_by(|one, next| (one.index, one.hash) == (next.index, next.hash));

        // The content sorts before the mark.
        let firsts = uploads.filter_map(|files| files.first());
        let gone = firsts.filter(|file| file.is_gone && file.index > index);
        gone.map(|file| UploadedFile::content((file.index, file.hash)))
            .collect()
    }

    /// The time of a base, corrected by the segments around it. In doubt it is the later one, which makes a restore to a time
    /// start from an older base.
    pub(crate) fn time_of(&self, base: &Base) -> Timestamp {
        let index = base.point.index;
        let plausible = self.segments.iter().filter(|one| one.time <= self.end_time);

        let mut time = base.time;
        if self.end_time.later(MAX_CLOCK_SKEW) < time {
            let next = plausible.clone().find(|segment| segment.last() >= index);
            time = next.map_or(self.end_time, |segment| segment.time);
        }

        let earlier = plausible.filter(|segment| segment.last() <= index);
        match earlier.map(|segment| segment.time).max() {
            Some(latest) if time.later(MAX_CLOCK_SKEW) < latest => latest,
            _ => time,
        }
    }

    pub(crate) fn periods(&self) -> Vec<Period> {
        let mut periods: Vec<Period> = Vec::new();
        for base in &self.bases {
            let index = base.point.index;
            let time = self.time_of(base);
            if periods.last().is_none_or(|last| last.last_index < index) {
                periods.push(Period {
                    history: self.history,
                    from: time,
                    to: time,
                    first_index: index,
                    last_index: index,
                    bases: 0,
                });
            }

            if let Some(period) = periods.last_mut() {
                period.bases += 1;
                period.to = period.to.max(time);
                if self.end_of(base).index > period.last_index {
                    let chain = self.chain(base);
                    period.last_index = chain.end().index;
                    period.to = chain.end_time().max(time);
                }
            }
        }
        periods
    }
}

fn continuations(segments: &[Segment]) -> HashMap<Point, Continuation> {
    let mut found = HashMap::<Point, Continuation>::new();

    // Backwards, so that the way on from each segment's end is known already.
    for (at, segment) in segments.iter().enumerate().rev() {
        if !segment.has_entries() || !segment.end.is_linked() {
            continue;
        }

        let end = found.get(&segment.end).map_or(segment.end, |next| next.end);
        if found
            .get(&segment.before)
            .is_none_or(|other| other.end < end)
        {
            found.insert(segment.before, Continuation { segment: at, end });
        }
    }
    found
}
