//! Log compaction: decides when to take a snapshot, after which the log before it can be purged.
//!
//! The cost of a snapshot is proportional to the size of the state, so one is due when the log has
//! grown in proportion to the last snapshot. This keeps the amortized cost per write constant as
//! the state grows, and keeps replay at startup short. Size alone does not bound that replay, because
//! a small entry can do much work, such as a message to a large group. So its time and its table
//! writes count too.

use std::future::Future;
use std::time::{Duration, Instant};

use hearth_base::config::Store;
use hearth_base::sync::{Mutex, MutexGuard};
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

use super::retention::{LogPart, RetainedLog};

/// The minimum time between two snapshots, unless the log grows very fast.
const MIN_INTERVAL: Duration = Duration::from_secs(180);

/// A snapshot is also due once the log since the last one has taken this long to apply.
const MAX_APPLY_TIME: Duration = Duration::from_secs(30);

/// A snapshot that was requested but not taken is requested again after this time.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// When a snapshot is due. Both byte limits are raised to half the size of the last snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompactionPolicy {
    /// A snapshot is due after this much log growth, once `min_interval` has passed.
    pub min_bytes: u64,
    /// The minimum time since the last snapshot.
    pub min_interval: Duration,
    /// A snapshot is due after this much log growth, regardless of `min_interval`.
    pub max_bytes: u64,
    /// Likewise, as a number of entries.
    pub max_entries: u64,
}

impl CompactionPolicy {
    pub fn new(config: &Store) -> Self {
        Self {
            min_bytes: config.snapshot_log_bytes,
            min_interval: MIN_INTERVAL,
            // Keeps the log on disk within 1.5 times `kept_log_bytes`.
            max_bytes: config.snapshot_log_bytes.max(config.kept_log_bytes / 2),
            max_entries: config.snapshot_log_entries,
        }
    }

    /// Whether a snapshot is due after the log has grown by `growth` since the last one.
    fn is_due(&self, growth: LogSize, last: &LastSnapshot, now: Instant) -> bool {
        let exceeds = |limit: u64| growth.bytes.max(growth.table_bytes) > limit.max(last.bytes / 2);
        let is_long = exceeds(self.min_bytes) || growth.apply_time > MAX_APPLY_TIME;
        growth.entries > self.max_entries
            || exceeds(self.max_bytes)
            || is_long && now.duration_since(last.at) >= self.min_interval
    }
}

#[derive(Debug)]
struct LastSnapshot {
    /// When it was taken, or the process start time if there has been none.
    at: Instant,
    /// The size of its file.
    bytes: u64,
}

/// The size of a stretch of the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogSize {
    pub bytes: u64,
    pub entries: u64,
    /// The records that it has written to the tables, which a replay writes again.
    pub table_bytes: u64,
    /// How long it took to apply.
    pub apply_time: Duration,
}

/// Tracks log growth, requests snapshots, and determines what may be purged after them.
#[derive(Debug)]
pub struct LogGrowth {
    policy: CompactionPolicy,
    counts: Mutex<Counts>,
    due: Notify,
    taken: Notify,
    /// The last index covered by a snapshot that this process took or installed.
    covered_index: watch::Sender<u64>,
}

#[derive(Debug)]
struct Counts {
    /// The log applied since the start of the process.
    applied: LogSize,
    /// The part of it that the last snapshot covers.
    covered: LogSize,
    last_snapshot: LastSnapshot,
    kept: RetainedLog,
}

impl LogGrowth {
    /// `existing` is the log found at startup.
    pub fn new(policy: CompactionPolicy, max_kept_bytes: u64, existing: &[LogPart]) -> Self {
        let now = Instant::now();
        let mut kept = RetainedLog::new(max_kept_bytes);
        for part in existing {
            kept.add(*part, now);
        }
        let counts = Counts {
            applied: LogSize::default(),
            covered: LogSize::default(),
            last_snapshot: LastSnapshot { at: now, bytes: 0 },
            kept,
        };
        Self {
            policy,
            counts: Mutex::new(counts),
            due: Notify::new(),
            taken: Notify::new(),
            covered_index: watch::Sender::new(0),
        }
    }

    /// Records applied entries, up to the index `last`.
    pub fn applied(&self, size: LogSize, last: u64) {
        let mut counts = self.counts();
        counts.applied.entries += size.entries;
        counts.applied.bytes += size.bytes;
        counts.applied.table_bytes += size.table_bytes;
        counts.applied.apply_time += size.apply_time;
        let bytes = size.bytes;
        counts.kept.add(LogPart { last, bytes }, Instant::now());
        drop(counts);
        self.notify_if_due();
    }

    /// The log applied since the start of the process. A snapshot that begins now covers it.
    pub fn total(&self) -> LogSize {
        self.counts().applied
    }

    /// Records a snapshot of the log up to the index `last`. It counts only if no other snapshot,
    /// such as one installed in the meantime, covers more.
    pub(crate) fn took_snapshot(&self, covered: LogSize, last: u64, snapshot_bytes: u64) {
        let mut counts = self.counts();
        if covered.entries >= counts.covered.entries {
            counts.covered = covered;
            counts.last_snapshot = LastSnapshot {
                at: Instant::now(),
                bytes: snapshot_bytes,
            };
        }
        drop(counts);

        self.covered_index.send_replace(last);
        self.taken.notify_one();
        // The entries applied meanwhile may already be enough for the next one.
        self.notify_if_due();
    }

    /// Records that a snapshot has replaced the state.
    pub(crate) fn installed_snapshot(&self, last: u64, snapshot_bytes: u64) {
        self.took_snapshot(self.total(), last, snapshot_bytes);
    }

    /// Watches the last index that a snapshot covers.
    pub(crate) fn covered_index(&self) -> watch::Receiver<u64> {
        self.covered_index.subscribe()
    }

    /// The index up to which the log may be purged, if a snapshot covers it.
    pub(crate) fn purgeable(&self) -> Option<u64> {
        self.counts().kept.purgeable(Instant::now())
    }

    fn is_due(&self) -> bool {
        let counts = self.counts();
        let Counts {
            applied, covered, ..
        } = *counts;
        let growth = LogSize {
            bytes: applied.bytes - covered.bytes,
            entries: applied.entries - covered.entries,
            table_bytes: applied.table_bytes - covered.table_bytes,
            apply_time: applied.apply_time.saturating_sub(covered.apply_time),
        };
        self.policy
            .is_due(growth, &counts.last_snapshot, Instant::now())
    }

    fn notify_if_due(&self) {
        if self.is_due() {
            self.due.notify_one();
        }
    }

    /// Calls `request` whenever a snapshot is due, until it returns `false`.
    ///
    /// openraft ignores a request while it is still building the previous snapshot, so the request
    /// is repeated as long as a snapshot is due.
    pub(crate) async fn request_snapshots<F: Future<Output = bool>>(
        &self,
        mut request: impl FnMut() -> F,
    ) {
        loop {
            self.due.notified().await;
            while self.is_due() {
                if !request().await {
                    return;
                }
                let _ = timeout(RETRY_INTERVAL, self.taken.notified()).await; // check again either way
            }
        }
    }

    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.counts.lock()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::expect_used)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    const POLICY: CompactionPolicy = CompactionPolicy {
        min_bytes: 100,
        min_interval: Duration::ZERO,
        max_bytes: 400,
        max_entries: 10,
    };

    fn new() -> LogGrowth {
        LogGrowth::new(POLICY, u64::MAX, &[])
    }

    fn size(entries: u64, bytes: u64) -> LogSize {
        LogSize {
            bytes,
            entries,
            ..LogSize::default()
        }
    }

    #[test]
    fn a_snapshot_is_due_when_a_short_log_has_written_much_to_the_tables() {
        let growth = new();
        growth.applied(
            LogSize {
                table_bytes: 1 << 40,
                ..size(1, 1)
            },
            1,
        );
        assert!(growth.is_due());
        growth.took_snapshot(growth.total(), 1, 10);
        assert!(!growth.is_due());
    }

    #[test]
    fn a_snapshot_is_due_when_a_short_log_was_slow_to_apply() {
        let growth = new();
        let slow = LogSize {
            apply_time: MAX_APPLY_TIME,
            ..size(1, 1)
        };
        growth.applied(slow, 1);
        assert!(!growth.is_due());
        growth.applied(slow, 2);
        assert!(growth.is_due());
        growth.took_snapshot(growth.total(), 2, 10);
        growth.applied(slow, 3);
        assert!(!growth.is_due());
    }

    #[test]
    fn a_snapshot_is_due_when_the_log_outgrows_the_last_one() {
        let at = Instant::now();
        let is_due = |growth, bytes| POLICY.is_due(growth, &LastSnapshot { at, bytes }, at);
        assert!(!is_due(size(0, 100), 0));
        assert!(is_due(size(0, 101), 0));
        assert!(!is_due(size(0, 500), 1000));
        assert!(is_due(size(0, 501), 1000));
        assert!(!is_due(size(10, 0), 0));
        assert!(is_due(size(11, 0), 0));
    }

    #[test]
    fn only_large_growth_overrides_the_minimum_interval() {
        let at = Instant::now();
        let last = LastSnapshot { at, bytes: 0 };
        let policy = CompactionPolicy {
            min_interval: Duration::from_secs(60),
            ..POLICY
        };
        assert!(!policy.is_due(size(0, 400), &last, at + Duration::from_secs(59)));
        assert!(policy.is_due(size(0, 101), &last, at + Duration::from_secs(60)));
        assert!(policy.is_due(size(0, 401), &last, at));
    }

    #[test]
    fn entries_applied_while_a_snapshot_is_written_count_for_the_next() {
        let growth = new();
        growth.applied(size(1, 101), 1);
        assert!(growth.is_due());
        let covered = growth.total();
        growth.applied(size(1, 50), 1);
        growth.took_snapshot(covered, 1, 10);
        assert!(!growth.is_due(), "50 bytes are not enough");
        growth.applied(size(1, 51), 1);
        assert!(growth.is_due());
        let covered = growth.total();
        growth.applied(size(1, 200), 1);
        growth.took_snapshot(covered, 1, 10);
        assert!(growth.is_due(), "200 bytes came while it was written");
    }

    #[test]
    fn a_snapshot_that_covers_less_than_an_installed_one_is_ignored() {
        let growth = new();
        growth.applied(size(9, 90), 1);
        let covered = growth.total();
        growth.applied(size(1, 10), 1);
        growth.installed_snapshot(1, 1000);
        growth.took_snapshot(covered, 1, 10);
        growth.applied(size(9, 500), 1);
        assert!(!growth.is_due());
        growth.applied(size(0, 1), 1);
        assert!(growth.is_due());
    }

    #[tokio::test]
    async fn a_request_is_repeated_while_a_snapshot_is_due() {
        let growth = new();
        growth.applied(size(11, 0), 1);
        let mut calls = 0;
        let watching = growth.request_snapshots(|| {
            calls += 1;
            let is_running = calls < 3;
            async move { is_running }
        });
        timeout(RETRY_INTERVAL * 20, watching).await.unwrap();
        assert_eq!(calls, 3);
    }

    #[tokio::test]
    async fn the_next_snapshot_may_be_due_at_once() {
        let growth = new();
        growth.applied(size(11, 0), 1);
        let mut calls = 0;
        let watching = growth.request_snapshots(|| {
            calls += 1;
            growth.took_snapshot(growth.total(), 1, 10);
            growth.applied(size(11, 0), 1);
            let is_running = calls < 3;
            async move { is_running }
        });
        assert_eq!(watching.now_or_never(), Some(()));
    }

    #[tokio::test]
    async fn a_snapshot_is_requested_once() {
        let growth = new();
        growth.applied(size(11, 0), 1);
        let mut calls = 0;
        let watching = growth.request_snapshots(|| {
            calls += 1;
            growth.took_snapshot(growth.total(), 1, 10);
            async { true }
        });
        assert!(timeout(RETRY_INTERVAL * 3, watching).await.is_err());
        assert_eq!(calls, 1);
    }

    #[tokio::test]
    async fn requests_stop_when_raft_has_shut_down() {
        let growth = new();
        growth.applied(size(11, 0), 1);
        let mut calls = 0;
        growth
            .request_snapshots(|| {
                calls += 1;
                async { false }
            })
            .await;
        assert_eq!(calls, 1);
    }
}
