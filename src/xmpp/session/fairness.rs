//! Schedules time slots for clients that are being sent long lists.
//!
//! A change to a large group is pushed to thousands of clients, each of which receives thousands of
//! stanzas. So that other clients are not starved, these writes take turns and share half of the
//! XMPP threads' time.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// How far the schedule may run ahead before a client has to wait.
const BURST: Duration = Duration::from_millis(5);

#[derive(Debug)]
pub struct Turns {
    threads: u32,
    plan: Mutex<Plan>,
}

#[derive(Debug)]
struct Plan {
    /// When the next slot starts.
    next: Instant,
    /// The moving average of a slot's duration.
    length: Duration,
}

impl Turns {
    pub fn new(threads: usize) -> Self {
        Self {
            threads: u32::try_from(threads).unwrap_or(u32::MAX).max(1),
            plan: Mutex::new(Plan {
                next: Instant::now(),
                length: Duration::ZERO,
            }),
        }
    }

    /// Reserves a slot, and returns when the client may write a chunk of its list.
    pub fn take(&self) -> Instant {
        let mut plan = self.lock();
        let turn = plan.next.max(Instant::now());
        plan.next = turn + plan.length * 2 / self.threads;
        turn.checked_sub(BURST).unwrap_or(turn)
    }

    /// Records how long a chunk took.
    pub fn note(&self, took: Duration) {
        let mut plan = self.lock();
        plan.length = (plan.length * 7 + took) / 8;
    }

    /// Ignores poisoning, because the schedule is consistent after every step.
    fn lock(&self) -> MutexGuard<'_, Plan> {
        self.plan.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_list_need_not_wait_and_many_take_turns() {
        let turns = Turns::new(2);
        assert!(turns.take() <= Instant::now());
        (0..100).for_each(|_| turns.note(Duration::from_secs(10)));
        let begin = Instant::now();
        let taken: Vec<_> = (0..4).map(|_| turns.take()).collect();
        assert!(taken[0] <= begin);
        for pair in taken.windows(2) {
            let apart = pair[1] - pair[0];
            assert!(apart > Duration::from_secs(9) && apart <= Duration::from_secs(10));
        }
    }
}
