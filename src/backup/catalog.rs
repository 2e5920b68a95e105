//! What an archive can restore, according to the names of its files.
//!
//! A chain is a base and the log segments after it. Segments can overlap, because two followers may have written them.

use std::collections::BTreeMap;
use std::fmt;

use hearth_base::clock::Timestamp;
use uuid::Uuid;

use crate::names::{self, Base, Name, Segment, SegmentKind, UploadedFile};
use crate::{ArchiveError, Target};

/// The point to restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    Latest,
    /// Before the first entry that was proposed later.
    Time(Timestamp),
    Index(u64),
}

/// A stretch of a cluster's history in which every point can be restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    pub cluster: Uuid,
    pub from: Timestamp,
    pub to: Timestamp,
    pub first_index: u64,
    pub last_index: u64,
    pub bases: usize,
}

impl Period {
    fn contains(&self, goal: Goal) -> bool {
        match goal {
            Goal::Latest => true,
            Goal::Time(time) => (self.from..=self.to).contains(&time),
            Goal::Index(index) => (self.first_index..=self.last_index).contains(&index),
        }
    }
}

impl fmt::Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let from = self.from.to_stamp();
        let to = self.to.to_stamp();
        let Self {
            cluster,
            first_index,
            last_index,
            ..
        } = self;
        write!(
            f,
            "{from} to {to} (log index {first_index} to {last_index} of cluster {cluster})"
        )
    }
}

/// A base, and the segments that continue it without a hole.
#[derive(Clone, Debug)]
pub(crate) struct Chain {
    pub cluster: Uuid,
    pub base: Base,
    pub segments: Vec<Segment>,
}

impl Chain {
    pub(crate) fn last_index(&self) -> u64 {
        self.segments
            .last()
            .map_or(self.base.index, |last| last.last)
    }

    /// Not the highest time, which may come from a clock that was wrong for a moment.
    pub(crate) fn end_time(&self) -> Timestamp {
        self.segments
            .last()
            .map_or(self.base.time, |last| last.time.max(self.base.time))
    }

    pub(crate) fn has_writes(&self) -> bool {
        self.segments
            .iter()
            .any(|segment| segment.kind == SegmentKind::Writes)
    }
}

/// The files of one cluster id, each list in the order of the log.
#[derive(Clone, Debug, Default)]
pub(crate) struct Timeline {
    pub cluster: Uuid,
    pub bases: Vec<Base>,
    pub segments: Vec<Segment>,
    pub files: Vec<UploadedFile>,
}

impl Timeline {
    /// Continues past later bases.
    pub(crate) fn chain(&self, base: &Base) -> Chain {
        let mut chain = Chain {
            cluster: self.cluster,
            base: *base,
            segments: Vec::new(),
        };

        for segment in self
            .segments
            .iter()
            .filter(|one| one.kind != SegmentKind::Gap)
        {
            if (segment.first..=segment.last).contains(&(chain.last_index() + 1)) {
                chain.segments.push(*segment);
            }
        }
        chain
    }

    pub(crate) fn newest_chain(&self) -> Option<Chain> {
        self.bases.last().map(|base| self.chain(base))
    }

    /// The highest index that a segment or a gap covers.
    pub(crate) fn log_end(&self) -> Option<u64> {
        self.segments.iter().map(|segment| segment.last).max()
    }

    /// The time of its newest file.
    pub(crate) fn end_time(&self) -> Option<Timestamp> {
        let base = self.bases.last().map(|base| base.time);
        base.max(self.segments.last().map(|segment| segment.time))
    }

    /// The content that the entry at `index` has uploaded, or else the mark that it was gone.
    pub(crate) fn file_of(&self, index: u64) -> Option<&UploadedFile> {
        let at = self.files.partition_point(|file| file.index < index);
        self.files.get(at).filter(|file| file.index == index)
    }

    pub(crate) fn periods(&self) -> Vec<Period> {
        let mut periods: Vec<Period> = Vec::new();
        for base in &self.bases {
            if let Some(period) = periods
                .last_mut()
                .filter(|last| base.index <= last.last_index)
            {
                period.to = period.to.max(base.time);
                period.bases += 1;
                continue;
            }

            let chain = self.chain(base);
            periods.push(Period {
                cluster: self.cluster,
                from: base.time,
                to: chain.end_time(),
                first_index: base.index,
                last_index: chain.last_index(),
                bases: 1,
            });
        }
        periods
    }
}

#[derive(Clone, Debug, Default)]
pub struct Catalog(BTreeMap<Uuid, Timeline>);

impl Catalog {
    pub(crate) fn list(target: &Target) -> Result<Self, ArchiveError> {
        let mut catalog = Self::default();
        let listed = target.storage.list(&mut |file| {
            if let Some((cluster, name)) = names::parse(&file.key, file.size) {
                catalog.add(cluster, name);
            }
        });
        listed.map_err(|error| ArchiveError::file(target, error))?;

        for timeline in catalog.0.values_mut() {
            let (mut bases, marks): (Vec<Base>, Vec<Base>) =
                timeline.bases.iter().partition(|base| base.is_complete);
            for base in &mut bases {
                base.is_complete = !marks
                    .iter()
                    .any(|mark| (mark.index, mark.time) == (base.index, base.time));
            }

            timeline.bases = bases;
            timeline.bases.sort_unstable();
            timeline.segments.sort_unstable();
            timeline.files.sort_unstable();
        }
        Ok(catalog)
    }

    fn add(&mut self, cluster: Uuid, name: Name) {
        let timeline = self.0.entry(cluster).or_default();
        timeline.cluster = cluster;

        match name {
            Name::Base(base) => timeline.bases.push(base),
            Name::Segment(segment) => timeline.segments.push(segment),
            Name::File(file) => timeline.files.push(file),
        }
    }

    pub(crate) fn timelines(&self) -> impl Iterator<Item = &Timeline> {
        self.0.values()
    }

    pub(crate) fn timeline(&self, cluster: Uuid) -> Option<&Timeline> {
        self.0.get(&cluster)
    }

    /// The oldest first.
    pub fn periods(&self) -> Vec<Period> {
        let mut periods: Vec<_> = self.timelines().flat_map(Timeline::periods).collect();
        periods.sort_by_key(|period| period.from);
        periods
    }

    /// The one that was followed last comes first.
    pub(crate) fn timelines_by_age(&self) -> Vec<&Timeline> {
        let mut timelines: Vec<_> = self.timelines().collect();
        timelines.sort_by_key(|timeline| std::cmp::Reverse(timeline.end_time()));
        timelines
    }

    /// The chosen cluster, or else the one that was followed last.
    pub(crate) fn newest_timeline(&self, cluster: Option<Uuid>) -> Result<&Timeline, ArchiveError> {
        if let Some(cluster) = cluster {
            let timeline = self.timeline(cluster);
            return timeline.ok_or_else(|| {
                self.unreachable(format_args!("the archive has nothing of cluster {cluster}"))
            });
        }

        let newest = self.timelines().max_by_key(|timeline| timeline.end_time());
        let newest = newest.ok_or_else(|| self.unreachable("the archive is empty"))?;

        // A successor begins after its predecessor has ended. Otherwise one of them may be a drill.
        let began = newest.bases.first().map(|base| base.time);
        let is_rival = |other: &&Timeline| {
            other.cluster != newest.cluster && began.is_some() && other.end_time() > began
        };
        match self.timelines().find(is_rival) {
            Some(other) => Err(ArchiveError::Ambiguous(format!(
                "the clusters {} and {} were followed at the same time",
                other.cluster, newest.cluster
            ))),
            None => Ok(newest),
        }
    }

    /// The chain that reaches the goal with the fewest entries.
    pub(crate) fn find(&self, goal: Goal, cluster: Option<Uuid>) -> Result<Chain, ArchiveError> {
        let (asked, is_before_goal): (_, &dyn Fn(&Base) -> bool) = match goal {
            Goal::Latest => return self.latest_chain(cluster),
            Goal::Time(time) => (time.to_stamp(), &move |base| base.time <= time),
            Goal::Index(index) => (format!("log index {index}"), &move |base| {
                base.index <= index
            }),
        };

        let mut periods = self.periods();
        periods.retain(|period| {
            period.contains(goal) && cluster.is_none_or(|chosen| chosen == period.cluster)
        });
        if periods
            .iter()
            .any(|period| period.cluster != periods[0].cluster)
        {
            let periods = join(&periods);
            return Err(ArchiveError::Ambiguous(format!(
                "{asked} is in the history of several clusters: {periods}"
            )));
        }

        let timeline = periods
            .last()
            .and_then(|period| self.timeline(period.cluster));
        let chain = timeline.and_then(|timeline| {
            let base = timeline.bases.iter().rfind(|base| is_before_goal(base))?;
            Some(timeline.chain(base))
        });
        chain.ok_or_else(|| self.unreachable(format_args!("{asked} cannot be restored")))
    }

    /// Fails rather than return an older state than the archive once had.
    fn latest_chain(&self, cluster: Option<Uuid>) -> Result<Chain, ArchiveError> {
        let timeline = self.newest_timeline(cluster)?;
        let Some(chain) = timeline.newest_chain() else {
            let cluster = timeline.cluster;
            return Err(self.unreachable(format_args!(
                "there is no base backup of cluster {cluster}, which was followed last; choose another with --cluster"
            )));
        };

        let reached = chain.last_index();
        match timeline.log_end() > Some(reached) {
            true => Err(self.unreachable(format_args!(
                "log entries are missing from {} on, in {}/log, and no later base backup exists; `--to-index {reached}` restores what precedes them",
                reached + 1,
                timeline.cluster
            ))),
            false => Ok(chain),
        }
    }

    fn unreachable(&self, problem: impl fmt::Display) -> ArchiveError {
        let periods = self.periods();
        ArchiveError::Unreachable(match periods.is_empty() {
            true => format!("{problem}. Nothing can be restored yet"),
            false => format!("{problem}. The archive covers {}", join(&periods)),
        })
    }
}

fn join(periods: &[Period]) -> String {
    let texts: Vec<_> = periods.iter().map(Period::to_string).collect();
    texts.join(", and ")
}
