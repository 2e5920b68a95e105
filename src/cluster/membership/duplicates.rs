//! Detects two processes that run as the same node, on copies of one data directory.
//!
//! Both would vote, which could elect two leaders. A process that has exited sends no more
//! heartbeats, but one whose directory was copied still does. So the newer process has to wait
//! until the older one is silent, and must stop if the older one keeps running. The
//! exception is a newer process that answers at the member's address; see `copies`.

use std::time::Duration;

use uuid::Uuid;

/// A process that is silent for this long has exited. A running one sends three heartbeats in this
/// time.
pub(super) const EXIT_TIMEOUT: Duration = Duration::from_millis(1500);

#[derive(Clone, Debug)]
pub(crate) struct DuplicateNodeDetector {
    incumbent: Uuid,
    last_heard: Duration,
    newcomer: Option<Uuid>,
    /// How many heartbeats the older process has sent since a newer one appeared. The first may
    /// have been delayed in transit, so it proves nothing.
    overlapping_heartbeats: u32,
    refused: Option<Uuid>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProcessVerdict {
    /// The process is accepted as the node.
    Accepted,
    /// The process will be accepted if the other one turns out to have exited.
    Pending,
    /// The process runs on a copy of the data directory.
    Duplicate,
}

impl DuplicateNodeDetector {
    pub(crate) fn first(process: Uuid, now: Duration) -> Self {
        Self {
            incumbent: process,
            last_heard: now,
            newcomer: None,
            overlapping_heartbeats: 0,
            refused: None,
        }
    }

    /// Whether another process has recently sent a heartbeat.
    pub(crate) fn has_other_process(&self, process: Uuid, now: Duration) -> bool {
        self.incumbent != process && now.saturating_sub(self.last_heard) <= EXIT_TIMEOUT
    }

    /// Classifies the process that has sent a heartbeat.
    pub(crate) fn observe(&mut self, process: Uuid, now: Duration) -> ProcessVerdict {
        if self.refused == Some(process) {
            return ProcessVerdict::Duplicate;
        }

        if process == self.incumbent {
            self.last_heard = now;
            self.overlapping_heartbeats += u32::from(self.newcomer.is_some());
            if self.overlapping_heartbeats > 1 {
                self.refused = self.newcomer.take();
                self.overlapping_heartbeats = 0;
            }
            return ProcessVerdict::Accepted;
        }

        if now.saturating_sub(self.last_heard) > EXIT_TIMEOUT {
            *self = Self {
                refused: self.refused,
                ..Self::first(process, now)
            };
            return ProcessVerdict::Accepted;
        }

        if self.newcomer.replace(process) != Some(process) {
            self.overlapping_heartbeats = 0;
        }
        ProcessVerdict::Pending
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: Uuid = Uuid::from_u128(1);
    const NEW: Uuid = Uuid::from_u128(2);

    fn at(tenths: u32) -> Duration {
        Duration::from_millis(100) * tenths
    }

    #[test]
    fn a_restarted_node_is_accepted_once_its_earlier_process_is_silent() {
        let mut duplicates = DuplicateNodeDetector::first(OLD, at(0));
        assert_eq!(duplicates.observe(NEW, at(5)), ProcessVerdict::Pending);
        assert_eq!(
            duplicates.observe(OLD, at(6)),
            ProcessVerdict::Accepted,
            "its last heartbeat was delayed"
        );
        let heard: Vec<_> = (10..40)
            .step_by(5)
            .map(|now| duplicates.observe(NEW, at(now)))
            .collect();
        assert_eq!(
            heard,
            [
                ProcessVerdict::Pending,
                ProcessVerdict::Pending,
                ProcessVerdict::Pending,
                ProcessVerdict::Accepted,
                ProcessVerdict::Accepted,
                ProcessVerdict::Accepted
            ]
        );
        assert_eq!(
            (
                duplicates.has_other_process(NEW, at(36)),
                duplicates.has_other_process(OLD, at(36)),
                duplicates.has_other_process(OLD, at(60))
            ),
            (false, true, false)
        );
        assert_eq!(
            duplicates.observe(Uuid::from_u128(3), at(60)),
            ProcessVerdict::Accepted,
            "it was silent before that"
        );
    }

    #[test]
    fn of_two_live_processes_the_newer_one_is_the_copy() {
        let mut duplicates = DuplicateNodeDetector::first(OLD, at(0));
        let heard: Vec<_> = (1..100)
            .step_by(5)
            .map(|now| {
                (
                    duplicates.observe(NEW, at(now)),
                    duplicates.observe(OLD, at(now + 2)),
                )
            })
            .collect();
        assert!(
            heard
                .iter()
                .all(|(_, old)| *old == ProcessVerdict::Accepted)
        );
        assert_eq!(
            heard[..2],
            [(ProcessVerdict::Pending, ProcessVerdict::Accepted); 2]
        );
        assert!(
            heard[2..]
                .iter()
                .all(|(new, _)| *new == ProcessVerdict::Duplicate),
            "{heard:?}"
        );
    }
}
