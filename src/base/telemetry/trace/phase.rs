//! The phases of a request. Each is a pair of clock readings, and becomes a span only when sampled.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::context::new_span_id;
use super::{Nanos, Propagated, Trace, current, now};

/// The most child spans of one request. A bulk request can have thousands of phases.
const MAX_PHASE_SPANS: usize = 64;
const RECENT_ENTRIES: usize = 4096;

/// When this node began to apply the most recent log entries, by index modulo the length.
static APPLY_STARTS: [AtomicU64; RECENT_ENTRIES] = [const { AtomicU64::new(0) }; RECENT_ENTRIES];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Checking the caller's credentials, including any hashing or LDAP bind.
    Authentication,
    /// Waiting for a password hash, including the time in the queue.
    Hashing,
    /// Waiting until the local state is recent enough for a linearizable read.
    ReadBarrier,
    /// Waiting to retry a write, because no leader has accepted it.
    LeaderWait,
    /// Waiting for another node, usually the leader.
    Forward,
    /// Waiting for a quorum to store a log entry.
    Commit,
    /// Waiting for this node to apply a log entry.
    Apply,
}

impl Phase {
    const COUNT: usize = Self::Apply as usize + 1;

    pub fn name(self) -> &'static str {
        match self {
            Self::Authentication => "authentication",
            Self::Hashing => "hashing",
            Self::ReadBarrier => "read_barrier",
            Self::LeaderWait => "leader_wait",
            Self::Forward => "forward",
            Self::Commit => "commit",
            Self::Apply => "apply",
        }
    }
}

/// One occurrence of a phase in a sampled request.
#[derive(Clone, Debug)]
pub struct PhaseSpan {
    pub phase: Phase,
    pub span_id: [u8; 8],
    pub time: Range<Nanos>,
}

/// The time spent in one phase. Overlapping occurrences, such as parallel hashes, count once.
#[derive(Default)]
struct Total {
    earlier: Nanos,
    latest: Range<Nanos>,
}

impl Total {
    fn add(&mut self, time: Range<Nanos>) {
        if time.start > self.latest.end {
            self.earlier = self.get();
            self.latest = time;
        } else {
            self.latest = self.latest.start.min(time.start)..self.latest.end.max(time.end);
        }
    }

    fn get(&self) -> Nanos {
        self.earlier + self.latest.end.saturating_sub(self.latest.start)
    }
}

#[derive(Default)]
pub(super) struct Timings {
    totals: [Total; Phase::COUNT],
    /// Empty unless the request is sampled.
    pub(super) spans: Vec<PhaseSpan>,
    /// How many spans exceeded the limit.
    pub(super) omitted: u32,
}

impl Timings {
    /// `None` if the request spent no time in this phase.
    pub(super) fn total(&self, phase: Phase) -> Option<Nanos> {
        Some(self.totals[phase as usize].get()).filter(|total| *total > 0)
    }
}

impl Trace {
    pub(super) fn record(&self, phase: Phase, span_id: [u8; 8], time: Range<Nanos>) {
        let mut timings = self.timings();
        timings.totals[phase as usize].add(time.clone());
        if !self.context.is_sampled {
            return;
        }
        if timings.spans.len() < MAX_PHASE_SPANS {
            timings.spans.push(PhaseSpan {
                phase,
                span_id,
                time,
            });
        } else {
            timings.omitted = timings.omitted.saturating_add(1);
        }
    }

    /// Records a write on the leader. Raft reports only its end, so the time is split where the
    /// state machine began to apply the entry. A write that failed has no `index`.
    pub(super) fn record_write(&self, time: Range<Nanos>, index: Option<u64>) {
        let span_id = || new_span_id(self.context.is_sampled);
        let applying = index.map(|index| apply_start(index).load(Ordering::Relaxed));
        match applying.filter(|at| time.contains(at)) {
            Some(at) => {
                self.record(Phase::Commit, span_id(), time.start..at);
                self.record(Phase::Apply, span_id(), at..time.end);
            }
            None => self.record(Phase::Commit, span_id(), time),
        }
    }
}

fn apply_start(index: u64) -> &'static AtomicU64 {
    &APPLY_STARTS[index as usize % RECENT_ENTRIES]
}

/// Called by the state machine before it applies the entries from `first` to `last`.
pub fn note_apply_start(first: u64, last: u64) {
    let now = now();
    for index in first..=last {
        apply_start(index).store(now, Ordering::Relaxed);
    }
}

/// Starts a phase of the current request, if there is one.
pub fn phase(phase: Phase) -> Timer {
    Timer(current().map(|trace| Running {
        phase,
        span_id: new_span_id(trace.context.is_sampled),
        start: now(),
        trace,
    }))
}

/// Ends its phase when dropped, so the phase in which a request timed out is recorded too.
#[must_use = "the phase ends when the timer is dropped"]
pub struct Timer(Option<Running>);

struct Running {
    trace: Arc<Trace>,
    phase: Phase,
    span_id: [u8; 8],
    start: Nanos,
}

impl Timer {
    /// The context that makes another node's work a child of this phase.
    pub fn propagate(&self) -> Propagated {
        match &self.0 {
            Some(running) => running.trace.context.propagate(running.span_id),
            None => Propagated::default(),
        }
    }

    /// Ends [`Phase::Commit`] for a write that this node has committed and applied at `index`.
    pub fn applied_at(mut self, index: u64) {
        if let Some(running) = self.0.take() {
            let time = running.start..now();
            running.trace.record_write(time, Some(index));
        }
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        if let Some(running) = &self.0 {
            let time = running.start..now();
            running.trace.record(running.phase, running.span_id, time);
        }
    }
}
