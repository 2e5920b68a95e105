//! Timestamps of archived messages.
//!
//! Timestamps increase with message numbers, so that a time can be found by binary search. A wrong
//! clock breaks this order once: when it is corrected, the timestamps go back and a new run starts.
//!
//! Old messages are purged by age, so a clock that is years ahead would purge them all. A forward
//! jump of more than a day is therefore trusted only after later messages have spanned another day.

use std::collections::VecDeque;
use std::ops::Range;

use hearth_base::clock::Timestamp;

/// Messages that nodes propose concurrently may arrive in any order. A timestamp that goes back by
/// more than this many milliseconds means that a clock was wrong.
const MAX_REORDER_MS: i64 = 60_000;

/// A forward jump of more than this many milliseconds may be a wrong clock.
pub const MAX_CLOCK_JUMP_MS: i64 = 24 * 3600 * 1000;

/// How often timestamps can go back. Beyond that, new messages get the latest timestamp so far.
const MAX_RUNS: usize = 256;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArchiveClock {
    pub(super) last: Timestamp,
    /// The numbers of the messages at which the timestamps go back.
    pub(super) run_starts: VecDeque<u64>,
    /// The newest timestamp that is known not to be in the future.
    pub(super) trusted: Timestamp,
    /// The timestamp after the last forward jump, while that jump is not yet trusted.
    pub(super) suspect: Option<Timestamp>,
}

impl ArchiveClock {
    /// The newest timestamp that is known not to be in the future.
    pub fn trusted(&self) -> Timestamp {
        self.trusted
    }

    fn update_trusted(&mut self, at: Timestamp) {
        let jumps = |from: Timestamp| at.0.saturating_sub(from.0) > MAX_CLOCK_JUMP_MS;
        let is_trusted = match self.suspect {
            _ if self.trusted == Timestamp::default() => true,
            Some(suspect) => jumps(suspect) || !jumps(self.trusted),
            None => !jumps(self.trusted),
        };
        if is_trusted {
            (self.trusted, self.suspect) = (self.trusted.max(at), None);
        } else if self.suspect.is_none_or(|suspect| at < suspect) {
            self.suspect = Some(at);
        }
    }

    /// Trusts `at` unconditionally, because the caller knows that it is correct.
    pub(super) fn force_trust(&mut self, at: Timestamp) {
        (self.trusted, self.suspect) = (self.trusted.max(at), None);
    }

    /// Assigns the timestamp of the next message, which has this number.
    pub(super) fn next(&mut self, number: u64, at: Timestamp) -> Timestamp {
        self.update_trusted(at);
        let goes_back = at.0.saturating_add(MAX_REORDER_MS) < self.last.0;
        if goes_back && self.run_starts.len() < MAX_RUNS {
            self.run_starts.push_back(number);
            self.last = at;
        } else {
            self.last = self.last.max(at);
        }
        self.last
    }

    /// Drops the data about messages before this number.
    pub(super) fn forget_before(&mut self, before: u64) {
        while self
            .run_starts
            .front()
            .is_some_and(|run_start| *run_start <= before)
        {
            self.run_starts.pop_front();
        }
    }

    /// Splits a range of message numbers into runs whose timestamps never go back.
    pub fn runs(&self, Range { start, end }: Range<u64>) -> Vec<Range<u64>> {
        let run_starts = self.run_starts.iter().copied();
        let inside = run_starts.filter(|run_start| (start + 1..end).contains(run_start));
        let ends = inside.clone().chain([end]);
        [start]
            .into_iter()
            .chain(inside)
            .zip(ends)
            .map(|(from, to)| from..to)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const YEAR: i64 = 365 * 24 * 3600 * 1000;

    fn times(sent: &[i64]) -> (ArchiveClock, Vec<i64>) {
        let mut times = ArchiveClock::default();
        let numbered = (1..).zip(sent);
        let got = numbered.map(|(number, at)| times.next(number, Timestamp(*at)).0);
        let got = got.collect();
        (times, got)
    }

    #[test]
    fn concurrent_messages_get_monotonic_timestamps() {
        let (times, got) = times(&[5, 3, 8]);
        assert_eq!(got, [5, 5, 8]);
        assert_eq!(times.runs(1..4), vec![1..4]);
    }

    #[test]
    fn a_wrong_clock_does_not_affect_later_timestamps() {
        let sent = [10, YEAR, YEAR + 5, 20, 30];
        let (mut all, got) = times(&sent);
        assert_eq!(got, sent);
        assert_eq!(all.runs(1..6), [1..4, 4..6]);
        assert_eq!(all.runs(4..6), vec![4..6]);
        all.forget_before(4);
        assert_eq!(all.runs(4..6), vec![4..6]);
        assert!(all.run_starts.is_empty());
        let mut old = ArchiveClock::default();
        let in_format_1 = sent.map(|at| old.next_in_order(Timestamp(at)).0);
        assert_eq!(in_format_1, [10, YEAR, YEAR + 5, YEAR + 5, YEAR + 5]);
    }

    #[test]
    fn a_jump_is_trusted_after_a_day() {
        let trusted = |sent: &[i64]| times(sent).0.trusted.0;
        assert_eq!(
            trusted(&[10, MAX_CLOCK_JUMP_MS, 2 * MAX_CLOCK_JUMP_MS]),
            2 * MAX_CLOCK_JUMP_MS
        );
        assert_eq!(trusted(&[10, YEAR]), 10);
        assert_eq!(trusted(&[10, YEAR, YEAR + MAX_CLOCK_JUMP_MS]), 10);
        assert_eq!(
            trusted(&[10, YEAR, YEAR + MAX_CLOCK_JUMP_MS + 1]),
            YEAR + MAX_CLOCK_JUMP_MS + 1
        );
        assert_eq!(trusted(&[10, YEAR, 20, YEAR + MAX_CLOCK_JUMP_MS + 1]), 20);
    }
}
