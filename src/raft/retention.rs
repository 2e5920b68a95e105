//! Log retention: how much of the log is kept after a snapshot covers it.
//!
//! A lagging node catches up from the leader's log. If those entries are purged, it must load a
//! whole snapshot instead. So the last ten minutes of the log are retained, up to a size limit.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Older entries may be purged.
const MAX_AGE: Duration = Duration::from_secs(600);

/// The granularity of tracking: each of the age and size limits spans this many checkpoints.
const CHECKPOINTS_PER_LIMIT: u32 = 64;

/// A run of consecutive log entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogPart {
    /// The index of its last entry.
    pub last: u64,
    pub bytes: u64,
}

/// The retained log. Its first checkpoint is the newest one that may be purged.
#[derive(Debug)]
pub(crate) struct RetainedLog {
    max_bytes: u64,
    /// The bytes of all parts so far.
    total: u64,
    checkpoints: VecDeque<Checkpoint>,
}

/// The total size and the time when the log ended at `last`.
#[derive(Debug)]
struct Checkpoint {
    last: u64,
    total: u64,
    at: Instant,
}

impl RetainedLog {
    pub(crate) fn new(max_bytes: u64) -> Self {
        Self {
            max_bytes,
            total: 0,
            checkpoints: VecDeque::new(),
        }
    }

    /// Records the next part. Known parts are ignored, because after a restart the log is first
    /// read and then replayed.
    pub(crate) fn add(&mut self, part: LogPart, now: Instant) {
        let newest = self.checkpoints.back();
        if newest.is_some_and(|newest| part.last <= newest.last) {
            return;
        }
        self.total += part.bytes;
        let is_due = newest.is_none_or(|newest| {
            self.total - newest.total >= self.max_bytes / u64::from(CHECKPOINTS_PER_LIMIT)
                || now.duration_since(newest.at) >= MAX_AGE / CHECKPOINTS_PER_LIMIT
        });
        if is_due {
            self.checkpoints.push_back(Checkpoint {
                last: part.last,
                total: self.total,
                at: now,
            });
            self.forget_old(now);
        }
    }

    /// The index up to which the log may be purged.
    pub(crate) fn purgeable(&mut self, now: Instant) -> Option<u64> {
        self.forget_old(now);
        let oldest = self.checkpoints.front()?;
        self.is_old(oldest, now).then_some(oldest.last)
    }

    /// Drops all purgeable checkpoints but the newest.
    fn forget_old(&mut self, now: Instant) {
        while self
            .checkpoints
            .get(1)
            .is_some_and(|second| self.is_old(second, now))
        {
            self.checkpoints.pop_front();
        }
    }

    fn is_old(&self, checkpoint: &Checkpoint, now: Instant) -> bool {
        self.total - checkpoint.total >= self.max_bytes
            || now.duration_since(checkpoint.at) >= MAX_AGE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(last: u64) -> LogPart {
        LogPart { last, bytes: 100 }
    }

    #[test]
    fn the_newest_bytes_are_kept() {
        let (mut log, now) = (RetainedLog::new(1000), Instant::now());
        (1..=10).for_each(|last| log.add(part(last), now));
        assert_eq!(log.purgeable(now), None);
        (11..=25).for_each(|last| log.add(part(last), now));
        assert_eq!(log.purgeable(now), Some(15));
    }

    #[test]
    fn the_last_ten_minutes_are_kept() {
        let (mut log, start) = (RetainedLog::new(u64::MAX), Instant::now());
        let minute = |n: u64| start + Duration::from_secs(60 * n);
        (1..=30).for_each(|n| log.add(part(n), minute(n)));
        assert_eq!(log.purgeable(minute(30)), Some(20));
        assert_eq!(log.purgeable(minute(35)), Some(25));
        assert!(log.checkpoints.len() < 20, "old checkpoints are forgotten");
    }

    #[test]
    fn with_a_byte_limit_of_zero_everything_may_be_purged() {
        let (mut log, now) = (RetainedLog::new(0), Instant::now());
        (1..=10).for_each(|last| log.add(part(last), now));
        assert_eq!(log.purgeable(now), Some(10));
    }

    #[test]
    fn a_part_that_is_applied_again_after_a_restart_counts_once() {
        let (mut log, now) = (RetainedLog::new(1000), Instant::now());
        for _ in 0..3 {
            (1..=10).for_each(|last| log.add(part(last), now));
        }
        assert_eq!(log.purgeable(now), None);
    }
}
