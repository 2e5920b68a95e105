//! The worker that samples this node's metrics and watches for elections and the loss of the quorum.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::metrics::{FLUSH_TIME, process, requests, xmpp};
use hearth_base::version;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_raft::NodeId;
use tokio::task::spawn_blocking;

use crate::history::{Series, Summary, TIERS};
use crate::raft_group::{RaftCandidate, RaftClient};
use crate::{Cluster, Gauges};

const SAMPLE_INTERVAL_MS: i64 = TIERS[0].step;
/// A sample is taken this long after its step begins, so that timer jitter skips no step.
const SAMPLE_OFFSET_MS: i64 = 50;
/// A rate over a shorter time is mostly noise.
const MIN_RATE_INTERVAL: Duration = Duration::from_secs(1);

/// The current value of the metric behind a series.
#[derive(Debug)]
enum Reading {
    Unknown,
    Gauge(f64),
    /// A total since the process started. The series is its rate.
    Counter(f64),
    /// The total seconds and the number of some operations. The series is their mean duration.
    Timer(f64, u64),
    /// The upper bounds and cumulative counts of a histogram. The series is its 99th percentile.
    Buckets(Vec<(f64, u64)>),
}

impl Reading {
    /// The sample for the time since an earlier reading, which was taken so many seconds ago.
    fn since(&self, earlier: &Self, seconds: f64) -> Summary {
        match (self, earlier) {
            (Self::Gauge(value), _) => Summary::of(*value, 1.0),
            (Self::Counter(total), Self::Counter(before)) => {
                Summary::of((total - before).max(0.0) / seconds, seconds)
            }
            (Self::Timer(total, count), Self::Timer(before, count_before)) => {
                let count = count.saturating_sub(*count_before) as f64;
                Summary::of((total - before).max(0.0) / count, count)
            }
            (Self::Buckets(buckets), Self::Buckets(before)) => {
                let added = buckets
                    .iter()
                    .zip(before)
                    .map(|((bound, count), (_, before))| {
                        (*bound, count.saturating_sub(*before) as f64)
                    });
                quantile(0.99, &added.collect::<Vec<_>>())
            }
            _ => Summary::default(),
        }
    }
}

/// Interpolates within cumulative buckets, like Prometheus's `histogram_quantile`.
fn quantile(share: f64, buckets: &[(f64, f64)]) -> Summary {
    let total = buckets.last().map_or(0.0, |(_, count)| *count);
    let (rank, mut lower, mut below) = (share * total, 0.0, 0.0);
    for &(upper, count) in buckets.iter().filter(|(upper, _)| upper.is_finite()) {
        if count >= rank {
            return Summary::of(
                lower + (upper - lower) * (rank - below) / (count - below),
                total,
            );
        }
        (lower, below) = (upper, count);
    }
    Summary::of(lower, total)
}

struct Recorder {
    cluster: Cluster,
    gauges: Gauges,
    /// The readings that rates are relative to.
    baseline: Option<(Instant, Vec<Reading>)>,
    /// The number of the last step that has a sample.
    sampled_step: Option<i64>,
    leader: Option<NodeId>,
    leader_changes: u64,
}

impl Cluster {
    /// Starts to record this node's history. That needs neither the log nor a quorum.
    pub fn start_history(&self, gauges: Gauges) {
        self.history
            .start(Timestamp::now(), &version::with_commit());
        let recorder = Recorder {
            cluster: self.clone(),
            gauges,
            baseline: None,
            sampled_step: None,
            leader: None,
            leader_changes: 0,
        };
        let interval = Duration::from_millis(SAMPLE_INTERVAL_MS.unsigned_abs());
        let worker = Worker::per_node("metrics-history").every(interval);
        self.workers().spawn(worker, recorder);
    }

    /// Logs something that has happened to this node, and adds it to its history.
    pub(crate) fn record_event(&self, kind: &str, text: String) {
        tracing::warn!(event = kind, "{text}");
        self.history.store().add_event(Timestamp::now(), kind, text);
    }

    /// Records only this start and its shutdown, so that a later process knows how this one ended.
    pub fn turn_off_history(&self) {
        tracing::info!("the metrics history is turned off");
        let history = Arc::clone(&self.history);
        history.turn_off();
        history.start(Timestamp::now(), &version::with_commit());
        spawn_blocking(move || {
            if let Err(error) = history.save() {
                tracing::warn!(%error, "cannot record this start in the metrics history");
            }
        });
    }

    /// A reading for each of [`Series::ALL`]. Blocks, because it reads from the file system.
    fn readings(&self, gauges: &Gauges, leader_changes: u64) -> Vec<Reading> {
        let (state, raft) = (self.views.load_full(), gauges.read());
        let gauge = |value: u64| Reading::Gauge(value as f64);
        let counter = |total: u64| Reading::Counter(total as f64);
        let timer = |(seconds, count): (f64, u64)| Reading::Timer(seconds, count);
        let read = |series: &Series| match series {
            Series::Sessions => gauge(state.sessions.len_on(self.own.uuid) as u64),
            Series::OnlineUsers => gauge(state.sessions.users() as u64),
            Series::OccupiedRooms => gauge(state.rooms.occupied() as u64),
            Series::Messages => counter(state.messages.archived().end),
            Series::Stanzas => counter(xmpp::STANZAS_IN.get()),
            Series::Writes => counter(state.index),
            Series::Requests => counter(requests::COMPLETED.get()),
            Series::Errors => counter(requests::SERVER_ERRORS.get()),
            Series::RequestLatency => timer(requests::LATENCY.totals()),
            Series::RequestLatencyP99 => Reading::Buckets(requests::LATENCY.buckets()),
            Series::FsyncTimeP99 => Reading::Buckets(FLUSH_TIME.buckets()),
            Series::FsyncTime => timer(FLUSH_TIME.totals()),
            // Without a leader, nobody knows how far behind this node is.
            Series::ReplicationLag if raft.leader.is_none() => Reading::Unknown,
            Series::ReplicationLag => {
                let own = raft.committed.saturating_sub(raft.applied);
                gauge(raft.lags.iter().map(|(_, lag)| *lag).fold(own, u64::max))
            }
            Series::LeaderChanges => gauge(leader_changes),
            Series::RoundTrip => {
                let longest = self
                    .peers
                    .round_trips()
                    .iter()
                    .map(|trip| trip.micros)
                    .max();
                longest.map_or(Reading::Unknown, |micros| {
                    Reading::Gauge(Duration::from_micros(micros).as_secs_f64())
                })
            }
            Series::Cpu => process::cpu_time().map_or(Reading::Unknown, Reading::Counter),
            Series::Memory => process::memory().map_or(Reading::Unknown, gauge),
            Series::DiskFree => {
                process::disk(&self.own.data_dir).map_or(Reading::Unknown, |[free, _]| gauge(free))
            }
        };
        Series::ALL.iter().map(read).collect()
    }
}

impl Recorder {
    fn is_standalone(&self) -> bool {
        self.cluster.group.peer_client().is_err()
    }

    fn observe_leader(&mut self, now: Timestamp) {
        let group = &self.cluster.group;
        let term = group.term();
        // The term is read twice, so that the leader of another term is not recorded for this one.
        if let Some(leader) = group.leader()
            && group.term() == term
            && !self.is_standalone()
        {
            let mut store = self.cluster.history.store();
            store.observe_leader(now, leader, term);

            let has_changed = self
                .leader
                .replace(leader)
                .is_some_and(|before| before != leader);
            self.leader_changes += u64::from(has_changed);
        }
    }

    fn observe_quorum(&self, now: Timestamp) {
        let lease = self.cluster.group.lease();
        // A node that has just started has neither gained nor lost the quorum.
        if lease.is_valid() {
            self.cluster.history.store().observe_quorum(now, true);
        } else if lease.is_expired() {
            self.cluster.history.store().observe_quorum(now, false);
        }
    }

    fn add_sample(&mut self, now: Timestamp, readings: Vec<Reading>) {
        let baseline = self.baseline.as_ref();
        let usable = baseline.filter(|(taken, _)| taken.elapsed() >= MIN_RATE_INTERVAL);
        let summarize = |(index, reading): (usize, &Reading)| match usable {
            Some((taken, earlier)) => reading.since(&earlier[index], taken.elapsed().as_secs_f64()),
            None => reading.since(&Reading::Unknown, 0.0),
        };
        let sample: Vec<_> = readings.iter().enumerate().map(summarize).collect();
        self.cluster.history.store().add_sample(now, &sample);
        if baseline.is_none() || usable.is_some() {
            self.baseline = Some((Instant::now(), readings));
        }
    }
}

impl Task for Recorder {
    async fn run(&mut self) -> RunResult {
        let now = Timestamp::now();
        self.observe_leader(now);
        self.observe_quorum(now);
        let step = now.0.div_euclid(SAMPLE_INTERVAL_MS);
        if self.sampled_step.replace(step) != Some(step) {
            let (cluster, gauges) = (self.cluster.clone(), self.gauges.clone());
            let leader_changes = self.leader_changes;
            let readings =
                spawn_blocking(move || cluster.readings(&gauges, leader_changes)).await?;
            self.add_sample(now, readings);
        }
        let history = Arc::clone(&self.cluster.history);
        spawn_blocking(move || history.save()).await??;
        let due = (step + 1) * SAMPLE_INTERVAL_MS + SAMPLE_OFFSET_MS;
        let delay = (due - Timestamp::now().0).clamp(0, SAMPLE_INTERVAL_MS + SAMPLE_OFFSET_MS);
        Ok(Next::After(Duration::from_millis(delay.unsigned_abs())))
    }

    async fn woken(&mut self) {
        if self.is_standalone() {
            std::future::pending::<()>().await;
        }
        let known = self.cluster.history.store().term();
        let is_new = move |leader: Option<u64>, term: u64| leader.is_some() && known != Some(term);
        let has_lost_quorum = self.cluster.history.store().has_lost_quorum();
        let group = &self.cluster.group;
        tokio::select! {
            () = group.wait_for_leader(is_new) => {}
            () = group.lease().lost(), if !has_lost_quorum => {}
            () = group.lease().acquired(), if has_lost_quorum => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentile_covers_only_the_operations_since_the_last_sample() {
        let reading = |counts: [u64; 3]| {
            Reading::Buckets([1.0, 3.0, f64::INFINITY].into_iter().zip(counts).collect())
        };
        let p99 = |counts| reading(counts).since(&reading([0, 0, 50]), 5.0).mean();
        assert_eq!(p99([98, 100, 150]), Some(2.0));
        assert_eq!(p99([0, 0, 51]), Some(3.0));
        assert_eq!(p99([0, 0, 50]), None);
    }

    #[test]
    fn rates_and_latencies_are_weighted() {
        let rate = Reading::Counter(30.0).since(&Reading::Counter(10.0), 5.0);
        assert_eq!(rate.mean(), Some(4.0));
        let first = Reading::Counter(30.0).since(&Reading::Unknown, 0.0);
        let idle = Reading::Timer(1.0, 3).since(&Reading::Timer(1.0, 3), 5.0);
        assert_eq!((first.mean(), idle.mean()), (None, None));
        let mut latency = Reading::Timer(3.0, 3).since(&Reading::Timer(0.0, 0), 5.0);
        latency.merge(Reading::Timer(8.0, 4).since(&Reading::Timer(3.0, 3), 5.0));
        assert_eq!((latency.mean(), latency.max()), (Some(2.0), Some(5.0)));
    }
}
