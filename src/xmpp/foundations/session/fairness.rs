//! Schedules time slots for clients that are being sent long lists.
//!
//! A change to a large group is pushed to thousands of clients, each of which receives thousands of
//! stanzas. So that other clients are not starved, these writes take turns and share half of the
//! XMPP threads' time.

use std::time::Duration;

use hearth_base::sync::{Mutex, MutexGuard};
use tokio::time::Instant;

/// How far the schedule may run ahead before a client has to wait.
const BURST: Duration = Duration::from_millis(5);

#[derive(Debug)]
pub(crate) struct ListScheduler {
    threads: u32,
    schedule: Mutex<Schedule>,
}

#[derive(Debug)]
struct Schedule {
    /// When the next slot starts.
    next: Instant,
    /// The moving average of a slot's duration.
    length: Duration,
}

impl ListScheduler {
    pub(crate) fn new(threads: usize) -> Self {
        Self {
            threads: u32::try_from(threads).unwrap_or(u32::MAX).max(1),
            schedule: Mutex::new(Schedule {
                next: Instant::now(),
                length: Duration::ZERO,
            }),
        }
    }

    /// Reserves a slot, and returns when the client may write a chunk of its list.
    pub(crate) fn reserve_slot(&self) -> Instant {
        let mut schedule = self.lock();
        let turn = schedule.next.max(Instant::now());
        schedule.next = turn + schedule.length * 2 / self.threads;
        turn.checked_sub(BURST).unwrap_or(turn)
    }

    /// Records how long a chunk took.
    pub(crate) fn record(&self, took: Duration) {
        let mut schedule = self.lock();
        schedule.length = (schedule.length * 7 + took) / 8;
    }

    fn lock(&self) -> MutexGuard<'_, Schedule> {
        self.schedule.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_list_need_not_wait_and_many_take_turns() {
        let turns = ListScheduler::new(2);
        assert!(turns.reserve_slot() <= Instant::now());
        (0..100).for_each(|_| turns.record(Duration::from_secs(10)));
        let begin = Instant::now();
        let taken: Vec<_> = (0..4).map(|_| turns.reserve_slot()).collect();
        assert!(taken[0] <= begin);
        for pair in taken.windows(2) {
            let apart = pair[1] - pair[0];
            assert!(apart > Duration::from_secs(9) && apart <= Duration::from_secs(10));
        }
    }
}
