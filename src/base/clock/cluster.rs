//! Cluster time as one process knows it.
//!
//! It advances on the monotonic clock, so a step of the local wall clock does not move it. Only
//! [`ClusterClock::set`] does, with what the leader has decided in `hearth_cluster::time`.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use super::{Timestamp, monotonic};
use crate::sync::Mutex;

/// How far a clock may differ from another and still agree with it, in milliseconds.
const MAX_CLOCK_SKEW_MS: i64 = 2_000;

const UNSET: i64 = i64::MIN;

/// The cluster time of this process. A standalone node never sets it: it is its own majority.
pub static CLUSTER_CLOCK: ClusterClock = ClusterClock::new();

/// Whether the difference between two clocks, in milliseconds, exceeds the tolerance.
pub fn is_skewed(ahead: i64) -> bool {
    ahead.saturating_abs() > MAX_CLOCK_SKEW_MS
}

/// A machine's two clocks at one instant.
#[derive(Clone, Copy, Debug)]
pub struct LocalClocks {
    pub wall: Timestamp,
    /// In milliseconds.
    pub monotonic: i64,
}

impl LocalClocks {
    pub fn read() -> Self {
        Self {
            wall: Timestamp::local_now(),
            monotonic: monotonic(),
        }
    }
}

/// Where a cluster time comes from. The greater of two is the better one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Basis {
    /// The leader had to choose, because no majority has agreed since the nodes started.
    Provisional,
    /// A majority of the voters agreed in this Raft term. Later rounds have higher numbers.
    Agreed { term: u64, round: u64 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterTime {
    pub time: Timestamp,
    pub basis: Basis,
}

#[derive(Debug)]
pub struct ClusterClock {
    /// Cluster time when the monotonic clock was zero, or [`UNSET`]. Every request reads it, so it is outside the lock.
    origin: AtomicI64,
    basis: Mutex<Option<Basis>>,
    has_logged_skew: AtomicBool,
}

impl Default for ClusterClock {
    fn default() -> Self {
        Self::new()
    }
}

impl ClusterClock {
    const fn new() -> Self {
        Self {
            origin: AtomicI64::new(UNSET),
            basis: Mutex::new(None),
            has_logged_skew: AtomicBool::new(false),
        }
    }

    /// The time to use. While the wall clock agrees with cluster time, it is the more precise of the two.
    pub fn now(&self, local: LocalClocks) -> Timestamp {
        self.time(local)
            .filter(|time| is_skewed(local.wall.millis_since(*time)))
            .unwrap_or(local.wall)
    }

    /// `None` until it is set.
    pub fn get(&self, local: LocalClocks) -> Option<ClusterTime> {
        let basis = self.basis.lock();
        Some(ClusterTime {
            time: self.time(local)?,
            basis: (*basis)?,
        })
    }

    pub fn set(&self, local: LocalClocks, new: ClusterTime) {
        let origin = new.time.0.saturating_sub(local.monotonic);
        let mut basis = self.basis.lock();
        self.origin.store(origin, Ordering::Relaxed);
        *basis = Some(new.basis);
        drop(basis);

        self.log_skew(self.ahead(local));
    }

    /// How far the wall clock is ahead of cluster time, in milliseconds. Zero unless a majority has agreed on that
    /// time, because nothing else shows which clock is wrong.
    pub fn ahead(&self, local: LocalClocks) -> i64 {
        self.get(local)
            .filter(|known| known.basis != Basis::Provisional)
            .map_or(0, |agreed| local.wall.millis_since(agreed.time))
    }

    fn time(&self, local: LocalClocks) -> Option<Timestamp> {
        let origin = self.origin.load(Ordering::Relaxed);
        (origin != UNSET).then(|| Timestamp(origin.saturating_add(local.monotonic)))
    }

    fn log_skew(&self, ahead: i64) {
        let is_skewed = is_skewed(ahead);
        let was_skewed = self.has_logged_skew.swap(is_skewed, Ordering::Relaxed);

        match (was_skewed, is_skewed) {
            (false, true) => tracing::warn!(
                seconds = ahead / 1000,
                "the local clock differs from cluster time, which is used instead: correct the clock and enable NTP"
            ),
            (true, false) => tracing::info!("the local clock is back in sync with cluster time"),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::DAY_MS;

    const START: i64 = 1_800_000_000_000;

    fn local(wall: i64, monotonic: i64) -> LocalClocks {
        let wall = Timestamp(wall);
        LocalClocks { wall, monotonic }
    }

    fn clock(basis: Basis) -> ClusterClock {
        let clock = ClusterClock::new();
        let time = Timestamp(START);
        clock.set(local(START, 0), ClusterTime { time, basis });
        clock
    }

    #[test]
    fn a_step_of_the_wall_clock_is_ignored_and_measured() {
        let clock = clock(Basis::Agreed { term: 1, round: 1 });

        for (step, error) in [(5, 5), (-1_999, -1_999), (3 * DAY_MS, 0), (-3 * DAY_MS, 0)] {
            let local = local(START + 60_000 + step, 60_000);
            assert_eq!(clock.now(local), Timestamp(START + 60_000 + error));
            assert_eq!(clock.ahead(local), step);
        }
    }

    #[test]
    fn no_clock_is_blamed_without_an_agreement() {
        let stepped = local(START + DAY_MS, 0);

        assert_eq!(ClusterClock::new().ahead(stepped), 0);
        assert_eq!(clock(Basis::Provisional).ahead(stepped), 0);
    }
}
