//! The last recorded cluster time, and the hold on deletions after a jump.
//!
//! A majority of the clocks can be wrong, and on a single node that is one clock. Deleting by age cannot be undone, so
//! it waits after a jump of more than a day forward: for a day, or until an administrator confirms the time.

use std::time::Duration;

use hearth_base::clock::{DAY, Timestamp};
use serde::{Deserialize, Serialize};

/// How far cluster time may move before the leader records it again.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(3600);

/// The leader's reading of cluster time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeReport {
    pub time: Timestamp,
    /// The time of the checkpoint that it follows.
    pub previous: Option<Timestamp>,
    /// How much of the time since then the leader has seen pass on its monotonic clock.
    pub elapsed_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeCheckpoint {
    pub at: Timestamp,
    pub hold: Option<DeletionHold>,
    /// The first checkpoint. Nothing here shows whether the time had jumped before it. `None` once it is confirmed.
    pub unverified_start: Option<Timestamp>,
}

/// Cluster time has jumped, and ages are measured at the time before the jump.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletionHold {
    pub from: Timestamp,
    pub to: Timestamp,
}

impl DeletionHold {
    pub fn until(&self) -> Timestamp {
        self.to.later(DAY)
    }

    /// It has lasted its day, or the clocks have been set back.
    fn has_ended(&self, time: Timestamp) -> bool {
        time >= self.until() || !is_jump(self.from, time)
    }
}

fn is_jump(from: Timestamp, to: Timestamp) -> bool {
    to > from.later(DAY)
}

impl TimeCheckpoint {
    pub(super) fn confirmed(at: Timestamp) -> Self {
        Self {
            at,
            hold: None,
            unverified_start: None,
        }
    }

    /// The checkpoint that follows `previous`.
    pub(super) fn after(previous: Option<Self>, report: TimeReport) -> Self {
        let time = report.time;
        let Some(previous) = previous else {
            return Self {
                unverified_start: Some(time),
                ..Self::confirmed(time)
            };
        };

        let expected = previous.at.later(Duration::from_millis(report.elapsed_ms));
        let hold = match previous.hold {
            // A second jump does not vouch for the first.
            held if is_jump(expected, time) => Some(DeletionHold {
                from: held.map_or(expected, |held| held.from),
                to: time,
            }),
            Some(held) if held.has_ended(time) => None,
            // A partial correction must not prolong the hold by its own size.
            Some(held) => Some(DeletionHold {
                to: held.to.min(time),
                ..held
            }),
            None => None,
        };

        Self {
            at: time,
            hold,
            ..previous
        }
    }

    /// Whether the leader should record the time again.
    pub fn is_due(&self, time: Timestamp) -> bool {
        let recent = self.at.earlier(CHECKPOINT_INTERVAL)..self.at.later(CHECKPOINT_INTERVAL);
        !recent.contains(&time) || self.hold.is_some_and(|hold| hold.has_ended(time))
    }

    /// The time at which the age of data is measured before it is deleted.
    pub(super) fn deletion_time(&self, time: Timestamp) -> Timestamp {
        match self.hold {
            Some(hold) => time.min(hold.from),
            // The leader has yet to record this jump.
            None if is_jump(self.at, time) => self.at,
            None => time,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000;

    /// The hour at which ages are measured after these reports, each with its hour and the hours that the leader saw pass.
    fn deletion_hour(reports: &[(i64, u64)]) -> i64 {
        let mut checkpoint = TimeCheckpoint::confirmed(Timestamp(0));

        for &(hour, elapsed) in reports {
            let report = TimeReport {
                time: Timestamp(hour * HOUR),
                previous: Some(checkpoint.at),
                elapsed_ms: elapsed * HOUR.unsigned_abs(),
            };
            checkpoint = TimeCheckpoint::after(Some(checkpoint), report);
        }
        checkpoint.deletion_time(checkpoint.at).0 / HOUR
    }

    #[test]
    fn a_jump_of_more_than_a_day_holds_deletions_for_a_day() {
        assert_eq!(deletion_hour(&[(24, 0)]), 24);
        assert_eq!(deletion_hour(&[(25, 0)]), 0);
        assert_eq!(deletion_hour(&[(1000, 1), (1023, 23)]), 1);
        assert_eq!(deletion_hour(&[(1000, 1), (1024, 24)]), 1024);
    }

    #[test]
    fn time_that_the_leader_saw_pass_is_no_jump() {
        assert_eq!(deletion_hour(&[(1000, 1000)]), 1000);
    }

    #[test]
    fn a_second_jump_begins_the_day_again() {
        assert_eq!(deletion_hour(&[(1000, 0), (2000, 0), (2023, 23)]), 0);
        assert_eq!(deletion_hour(&[(1000, 0), (2000, 0), (2024, 24)]), 2024);
    }

    #[test]
    fn a_correction_ends_the_hold() {
        assert_eq!(deletion_hour(&[(1000, 0), (3, 0)]), 3);
        assert_eq!(deletion_hour(&[(1000, 0), (100, 0)]), 0);
        assert_eq!(deletion_hour(&[(1000, 0), (100, 0), (124, 24)]), 124);
    }

    #[test]
    fn a_jump_holds_deletions_before_it_is_recorded() {
        let checkpoint = TimeCheckpoint::confirmed(Timestamp(0));
        let time = Timestamp(25 * HOUR);

        assert!(checkpoint.is_due(time));
        assert_eq!(checkpoint.deletion_time(time), Timestamp(0));
    }
}
