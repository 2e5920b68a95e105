//! The history in memory: a fixed array of records, which the history file mirrors slot by slot.
//!
//! ```text
//! the last run | restarts and upgrades | elections | 5 s tier | 1 min tier | 30 min tier
//! ```
//!
//! Each part after the first is a ring. The time of a sample selects its slot, and nothing expires
//! except by being overwritten. A clock that jumps therefore replaces one slot per step, as a
//! correct clock does, and cannot wipe the history.

use std::collections::BTreeSet;
use std::ops::Range;

use hearth_base::clock::Timestamp;
use serde::{Deserialize, Serialize};

use super::series::{Series, Summary};
use super::window::{TIERS, Window};
use super::{Event, Points, Recording};

const RUN_SLOT: usize = 0;
/// Separate from the elections and quorum events, so that a series of those does not displace the restarts.
const LIFECYCLE_SLOTS: Range<usize> = 1..129;
const ELECTION_SLOTS: Range<usize> = 129..513;
pub(crate) const SLOTS: usize = tier_slots(TIERS.len() - 1).end;

/// These texts are stored, and the last of them tells a new process whether the quorum was lost.
const QUORUM_LOST: &str = "Lost contact with a majority";
const QUORUM_REGAINED: &str = "Regained contact with a majority";

const fn tier_slots(tier: usize) -> Range<usize> {
    let start = match tier {
        0 => ELECTION_SLOTS.end,
        _ => tier_slots(tier - 1).end,
    };
    start..start + TIERS[tier].slots()
}

/// The content of one slot. The order of variants and fields is the file format.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Record {
    Empty,
    Run(Run),
    Event {
        sequence: u64,
        event: Event,
    },
    /// One step of a tier, with a summary for each of [`Series::ALL`].
    Step {
        start: Timestamp,
        summaries: Vec<Summary>,
    },
}

/// What the next process needs to know about this one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Run {
    version: String,
    is_running: bool,
    /// The last Raft term in which a leader was known.
    term: Option<u64>,
}

pub(crate) struct Store {
    records: Vec<Record>,
    /// The slots that have changed since they were last written to the file.
    unsaved: BTreeSet<usize>,
}

impl Store {
    /// Missing records are empty.
    pub(crate) fn new(mut records: Vec<Record>) -> Self {
        records.resize(SLOTS, Record::Empty);
        Self {
            records,
            unsaved: BTreeSet::new(),
        }
    }

    /// Adds a sample, which has a summary for each of [`Series::ALL`], to all tiers.
    pub(crate) fn add_sample(&mut self, time: Timestamp, sample: &[Summary]) {
        for (index, tier) in TIERS.into_iter().enumerate() {
            let number = time.0.div_euclid(tier.step);
            let slot = tier_slots(index).start + number.rem_euclid(tier.slots() as i64) as usize;
            let (start, mut summaries) = (Timestamp(number * tier.step), sample.to_vec());
            if let Record::Step {
                start: stored_start,
                summaries: stored,
            } = &self.records[slot]
                && *stored_start == start
            {
                for (summary, stored) in summaries.iter_mut().zip(stored) {
                    summary.merge(*stored);
                }
            }
            self.set(slot, Record::Step { start, summaries });
        }
    }

    /// Records the start of a process, and how it differs from the previous one.
    pub(crate) fn start_run(&mut self, time: Timestamp, version: &str) {
        let previous = self.run().cloned();
        let text = match &previous {
            None => format!("Started version {version}"),
            Some(run) if run.is_running => Event::CRASH_TEXT.to_owned(),
            Some(_) => "Restarted after a clean shutdown".to_owned(),
        };
        self.add_event(time, Event::RESTART, text);
        if let Some(run) = previous.as_ref().filter(|run| run.version != version) {
            let text = format!("Version changed from {} to {version}", run.version);
            self.add_event(time, Event::UPGRADE, text);
        }
        let run = Run {
            version: version.to_owned(),
            is_running: true,
            term: previous.and_then(|run| run.term),
        };
        self.set(RUN_SLOT, Record::Run(run));
    }

    /// Records a clean shutdown.
    pub(crate) fn end_run(&mut self) {
        self.update_run(|run| run.is_running = false);
    }

    /// The last term that [`Store::observe_leader`] was called with, in any process.
    pub(crate) fn term(&self) -> Option<u64> {
        self.run()?.term
    }

    /// Records an election if the term has changed. The first leader that a new node sees may have
    /// been elected long ago, so that one is no event.
    pub(crate) fn observe_leader(&mut self, time: Timestamp, leader: u64, term: u64) {
        let known = self.term();
        if known == Some(term) {
            return;
        }
        self.update_run(|run| run.term = Some(term));
        if known.is_some() {
            let text = format!("Node {leader} became the leader in term {term}");
            self.add_event(time, Event::ELECTION, text);
        }
    }

    /// Whether the loss of the quorum is recorded and its return is not, by any process.
    pub(crate) fn has_lost_quorum(&self) -> bool {
        self.events(ELECTION_SLOTS)
            .filter(|(_, event)| event.kind == Event::QUORUM)
            .max_by_key(|(sequence, _)| *sequence)
            .is_some_and(|(_, event)| event.text == QUORUM_LOST)
    }

    /// Records the loss or the return of the quorum, unless that is already the last such event.
    pub(crate) fn observe_quorum(&mut self, time: Timestamp, has_quorum: bool) {
        let text = match (self.has_lost_quorum(), has_quorum) {
            (false, false) => QUORUM_LOST,
            (true, true) => QUORUM_REGAINED,
            _ => return,
        };
        self.add_event(time, Event::QUORUM, text.to_owned());
    }

    pub(crate) fn add_event(&mut self, time: Timestamp, kind: &str, text: String) {
        let slots = match kind {
            Event::ELECTION | Event::QUORUM => ELECTION_SLOTS,
            _ => LIFECYCLE_SLOTS,
        };
        let last = self.events(slots.clone()).map(|(number, _)| number).max();
        let sequence = last.map_or(0, |last| last.saturating_add(1));
        let slot = slots.start + (sequence % slots.len() as u64) as usize;
        let kind = kind.to_owned();
        let event = Event { time, kind, text };
        self.set(slot, Record::Event { sequence, event });
    }

    pub(crate) fn read(&self, window: Window) -> Recording {
        let mut columns = vec![vec![Summary::default(); window.points()]; Series::ALL.len()];
        for record in &self.records[tier_slots(window.tier())] {
            if let Record::Step { start, summaries } = record
                && let Some(point) = window.point_at(*start)
            {
                for (column, summary) in columns.iter_mut().zip(summaries) {
                    column[point].merge(*summary);
                }
            }
        }
        let points = |(series, column): (&Series, Vec<Summary>)| Points {
            series: *series,
            mean: column.iter().copied().map(Summary::mean).collect(),
            max: column.iter().copied().map(Summary::max).collect(),
        };
        let mut events: Vec<_> = self
            .events(LIFECYCLE_SLOTS.start..ELECTION_SLOTS.end)
            .filter(|(_, event)| window.point_at(event.time).is_some())
            .collect();
        events.sort_by_key(|(sequence, event)| (event.time, *sequence));
        Recording {
            series: Series::ALL.iter().zip(columns).map(points).collect(),
            events: events.into_iter().map(|(_, event)| event.clone()).collect(),
        }
    }

    /// Restarts, upgrades and the other rare events, in no particular order.
    pub(crate) fn lifecycle_events(&self) -> impl Iterator<Item = &Event> {
        self.events(LIFECYCLE_SLOTS).map(|(_, event)| event)
    }

    pub(crate) fn records(&self) -> &[Record] {
        &self.records
    }

    /// The changed records with their slots, which from now on count as saved.
    pub(crate) fn take_unsaved(&mut self) -> Vec<(usize, Record)> {
        let slots = std::mem::take(&mut self.unsaved).into_iter();
        slots
            .map(|slot| (slot, self.records[slot].clone()))
            .collect()
    }

    /// Undoes [`Store::take_unsaved`] after a failed write.
    pub(crate) fn mark_unsaved(&mut self, slots: impl Iterator<Item = usize>) {
        self.unsaved.extend(slots);
    }

    fn events(&self, slots: Range<usize>) -> impl Iterator<Item = (u64, &Event)> {
        self.records[slots]
            .iter()
            .filter_map(|record| match record {
                Record::Event { sequence, event } => Some((*sequence, event)),
                _ => None,
            })
    }

    fn run(&self) -> Option<&Run> {
        match &self.records[RUN_SLOT] {
            Record::Run(run) => Some(run),
            _ => None,
        }
    }

    fn update_run(&mut self, change: impl FnOnce(&mut Run)) {
        if let Record::Run(run) = &mut self.records[RUN_SLOT] {
            change(run);
            self.unsaved.insert(RUN_SLOT);
        }
    }

    fn set(&mut self, slot: usize, record: Record) {
        self.records[slot] = record;
        self.unsaved.insert(slot);
    }
}
