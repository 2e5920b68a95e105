//! Lists the histories of an archive, and chooses the chains that can restore a point.

use std::cmp::{Ordering, Reverse};
use std::collections::BTreeMap;
use std::{fmt, io};

use hearth_base::clock::Timestamp;
use uuid::Uuid;

use crate::names::{self, Base, Folder, History, Name};
use crate::storage::Listed;
use crate::timeline::{Period, Timeline};
use crate::{ArchiveError, Target};

/// The point to restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    Latest,
    /// Before the first entry that was proposed later.
    Time(Timestamp),
    Index(u64),
}

/// What the operator has chosen among the histories of an archive.
#[derive(Clone, Copy, Debug, Default)]
pub struct Choice {
    pub cluster: Option<Uuid>,
    /// See [`History::number`].
    pub history: Option<u16>,
}

impl Choice {
    fn includes(self, history: History) -> bool {
        self.cluster
            .is_none_or(|cluster| cluster == history.cluster)
            && self.history.is_none_or(|number| number == history.number)
    }
}

/// A base, as an operator sees it.
pub struct ListedBase {
    pub history: History,
    pub index: u64,
    pub time: Timestamp,
    pub is_complete: bool,
    pub is_encrypted: bool,
    /// The path within the archive.
    pub file: String,
}

#[derive(Default)]
struct Listing(BTreeMap<History, Vec<Name>>);

impl Listing {
    fn add(&mut self, file: &Listed) {
        if let Some((history, name)) = names::parse(&file.key, file.size) {
            self.0.entry(history).or_default().push(name);
        }
    }

    fn has_uploads(&self) -> bool {
        let mut names = self.0.values().flatten();
        names.any(|name| matches!(name, Name::Segment(segment) if segment.uploads > 0))
    }

    fn finish(self) -> Catalog {
        let timelines = self
            .0
            .into_iter()
            .map(|(history, names)| Timeline::new(history, names));

        // Uploads are stored before their segment, and alone they restore nothing.
        Catalog(
            timelines
                .filter(|timeline| timeline.tip().is_some())
                .collect(),
        )
    }
}

/// Sorted by [`History`].
#[derive(Clone, Debug, Default)]
pub struct Catalog(Vec<Timeline>);

impl Catalog {
    pub(crate) fn list(target: &Target) -> Result<Self, ArchiveError> {
        let mut listing = Listing::default();
        let listed = target.storage.list(&mut |file| listing.add(&file));

        listed.map_err(|error| cannot_list(target, &error))?;
        Ok(listing.finish())
    }

    /// Lists the bases of a history, its other files after an index, and the later histories of its cluster.
    pub(crate) fn list_after(
        target: &Target,
        history: History,
        index: u64,
    ) -> Result<Self, ArchiveError> {
        let list = |listing: &mut Listing, folder, first| {
            let visit = &mut |file| listing.add(&file);
            let listed =
                target
                    .storage
                    .list_after(&history.folder(folder), &history.prefix(first), visit);
            listed.map_err(|error| cannot_list(target, &error))
        };

        let mut listing = Listing::default();
        list(&mut listing, Folder::Base, 0)?;
        list(&mut listing, Folder::Log, index + 1)?;
        if listing.has_uploads() {
            list(&mut listing, Folder::Files, index + 1)?;
        }
        Ok(listing.finish())
    }

    pub(crate) fn timelines(&self) -> impl DoubleEndedIterator<Item = &Timeline> + Clone {
        self.0.iter()
    }

    /// The history of this cluster that was followed last.
    pub(crate) fn last_of(&self, cluster: Uuid) -> Option<&Timeline> {
        self.timelines()
            .rfind(|timeline| timeline.history.cluster == cluster)
    }

    /// The order in which two histories were followed, if the archive records it.
    pub(crate) fn order(&self, one: History, other: History) -> Option<Ordering> {
        let precedes = |first: History, second: History| {
            let last = self.last_of(first.cluster);
            last.is_some_and(|last| last.later_clusters().contains(&second.cluster))
        };

        match (
            one.cluster == other.cluster,
            precedes(one, other),
            precedes(other, one),
        ) {
            (true, ..) => Some(one.number.cmp(&other.number)),
            (false, true, false) => Some(Ordering::Less),
            (false, false, true) => Some(Ordering::Greater),
            _ => None,
        }
    }

    /// The one that was followed last comes first. A clock may have gone back, so it decides only what the archive does not record.
    pub(crate) fn timelines_by_age(&self) -> Vec<&Timeline> {
        let mut timelines = Vec::from_iter(self.timelines());
        timelines.sort_by_cached_key(|timeline| {
            let last = self.last_of(timeline.history.cluster).unwrap_or(timeline);
            let later = last.later_clusters().into_iter();
            let listed = later.filter(|cluster| self.last_of(*cluster).is_some());
            (listed.count(), Reverse((last.end_time, timeline.history)))
        });
        timelines
    }

    /// The oldest first.
    pub fn periods(&self) -> Vec<Period> {
        let timelines = self.timelines_by_age().into_iter().rev();
        timelines.flat_map(Timeline::periods).collect()
    }

    /// The oldest first.
    pub fn bases(&self) -> Vec<ListedBase> {
        let mut bases = Vec::new();
        for timeline in self.timelines_by_age().into_iter().rev() {
            bases.extend(timeline.bases.iter().map(|base| ListedBase {
                history: timeline.history,
                index: base.point.index,
                time: timeline.time_of(base),
                is_complete: base.is_complete,
                is_encrypted: base.recipients.is_some(),
                file: base.key(timeline.history),
            }));
        }
        bases
    }

    /// Of the chosen histories, the one that was followed last.
    pub(crate) fn newest_timeline(&self, choice: Choice) -> Result<&Timeline, ArchiveError> {
        let mut chosen = self.timelines_by_age();
        chosen.retain(|timeline| choice.includes(timeline.history));
        let Some(newest) = chosen.first() else {
            return Err(self.unreachable(match (choice.cluster, choice.history) {
                (None, None) => "the archive is empty".to_owned(),
                (Some(cluster), None) => format!("the archive has nothing of cluster {cluster}"),
                (_, Some(number)) => format!("the archive has nothing for --history {number}"),
            }));
        };

        // A successor begins after its predecessor has ended. Otherwise one of them may be a drill.
        let began = newest.bases.first().map(|base| newest.time_of(base));
        let rival = chosen
            .iter()
            .find(|other| self.order(other.history, newest.history).is_none());
        match rival.filter(|rival| began.is_some_and(|began| began < rival.end_time)) {
            Some(rival) => Err(ArchiveError::Ambiguous(format!(
                "the clusters {} and {} were followed at the same time: {}",
                rival.history.cluster,
                newest.history.cluster,
                join(&[rival.periods(), newest.periods()].concat())
            ))),
            None => Ok(newest),
        }
    }

    /// The history that has the goal, and the bases from which its log leads there, the newest first. There is at least one.
    pub(crate) fn find(
        &self,
        goal: Goal,
        choice: Choice,
    ) -> Result<(&Timeline, Vec<&Base>), ArchiveError> {
        let (asked, contains_goal): (_, &dyn Fn(&Period) -> bool) = match goal {
            Goal::Latest => return self.find_latest(choice),
            Goal::Time(time) => (time.to_stamp(), &move |period| {
                (period.from..=period.to).contains(&time)
            }),
            Goal::Index(index) => (format!("log index {index}"), &move |period| {
                (period.first_index..=period.last_index).contains(&index)
            }),
        };

        let mut periods = self.periods();
        periods.retain(|period| contains_goal(period) && choice.includes(period.history));
        if periods
            .iter()
            .any(|period| period.history.cluster != periods[0].history.cluster)
        {
            let periods = join(&periods);
            return Err(ArchiveError::Ambiguous(format!(
                "{asked} is in the history of several clusters: {periods}"
            )));
        }

        let found = periods.last().and_then(|period| {
            let timeline = self
                .timelines()
                .find(|timeline| timeline.history == period.history)?;
            let precedes_goal = |base: &&Base| match goal {
                Goal::Index(index) => base.point.index <= index,
                Goal::Time(time) => {
                    base.point.index <= period.last_index && timeline.time_of(base) <= time
                }
                Goal::Latest => true,
            };
            Some((
                timeline,
                timeline.furthest(timeline.bases.iter().filter(precedes_goal)),
            ))
        });
        found.ok_or_else(|| self.unreachable(format_args!("{asked} cannot be restored")))
    }

    /// Fails rather than return an older state than the archive once had.
    fn find_latest(&self, choice: Choice) -> Result<(&Timeline, Vec<&Base>), ArchiveError> {
        let timeline = self.newest_timeline(choice)?;
        let history = timeline.history;
        let bases = timeline.furthest(&timeline.bases);
        let Some(reached) = bases.first().map(|base| timeline.end_of(base).index) else {
            let option = if history.number == 1 {
                "--cluster"
            } else {
                "--history"
            };
            return Err(self.unreachable(format_args!(
                "there is no base backup of {history}, which was followed last; choose another with {option}"
            )));
        };

        match timeline.tip().is_some_and(|tip| tip.index > reached) {
            true => Err(self.unreachable(format_args!(
                "log entries are missing from {} on, in {}, and no later base backup exists; `--to-index {reached}` restores what precedes them",
                reached + 1,
                history.folder(Folder::Log)
            ))),
            false => Ok((timeline, bases)),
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

fn cannot_list(target: &Target, error: &io::Error) -> ArchiveError {
    ArchiveError::Unavailable(format!("{target}: {error}"))
}

fn join(periods: &[Period]) -> String {
    let texts: Vec<_> = periods.iter().map(Period::to_string).collect();
    texts.join(", and ")
}
