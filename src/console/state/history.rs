//! Samples 15 minutes of statistics for the charts, and tracks when this node lost its quorum.

use std::collections::VecDeque;
use std::future::ready;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::worker::{Next, RunResult, Worker};

use super::Console;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(15);
/// 15 minutes.
const MAX_SAMPLES: usize = 61;

/// The statistics at one point in time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sample {
    pub at: Timestamp,
    pub online_users: u64,
    pub rooms: u64,
    /// The total number of messages ever archived.
    pub messages: u64,
    /// Log index.
    pub index: u64,
}

#[derive(Debug, Default)]
pub struct History {
    samples: Mutex<VecDeque<Sample>>,
    quorum_lost_at: Mutex<Option<Timestamp>>,
}

impl History {
    /// Oldest first.
    pub(crate) fn samples(&self) -> Vec<Sample> {
        let samples = self.samples.lock().unwrap_or_else(PoisonError::into_inner);
        samples.iter().copied().collect()
    }

    /// When this node lost contact with a quorum, if it has none.
    pub(crate) fn quorum_lost_at(&self) -> Option<Timestamp> {
        *self
            .quorum_lost_at
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn set_quorum_lost_at(&self, since: Option<Timestamp>) {
        *self
            .quorum_lost_at
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = since;
    }

    fn add(&self, sample: Sample) {
        let mut samples = self.samples.lock().unwrap_or_else(PoisonError::into_inner);
        if samples.len() >= MAX_SAMPLES {
            samples.pop_front();
        }
        samples.push_back(sample);
    }
}

impl Console {
    /// The current statistics. This only reads counters, so it is cheap.
    pub(crate) fn current_sample(&self) -> Sample {
        let state = self.service.local();
        Sample {
            at: Timestamp::now(),
            online_users: state.sessions.users() as u64,
            rooms: state.rooms.occupied() as u64,
            messages: state.messages.archived().end,
            index: state.index,
        }
    }
}

/// Starts the worker that samples the statistics for the charts.
pub(crate) fn start_sampling(console: &Arc<Console>) {
    let sampled = Arc::clone(console);
    let sample = move || {
        sampled.history.add(sampled.current_sample());
        ready(RunResult::Ok(Next::Idle))
    };
    let worker = Worker::per_node("console-charts").every(SAMPLE_INTERVAL);
    console.service.workers().spawn(worker, sample);
}

/// Records when this node loses and regains contact with a quorum.
pub(crate) async fn watch_quorum(console: Weak<Console>) {
    while let Some(lease) = console
        .upgrade()
        .map(|console| console.service.lease().clone())
    {
        lease.lost().await;
        let Some(lost) = console.upgrade() else {
            return;
        };
        lost.history.set_quorum_lost_at(Some(Timestamp::now()));
        drop(lost);
        lease.acquired().await;
        if let Some(console) = console.upgrade() {
            console.history.set_quorum_lost_at(None);
        }
    }
}
