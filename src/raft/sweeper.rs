//! Deletes payloads of PubSub that no item has any more.
//!
//! Items are replaced and removed all the time, so such payloads are everywhere between the others.
//! After each snapshot, all that have come since the last one are looked at, and a part of the older
//! ones. Until then they only take disk space.
//!
//! The snapshot says what is in use. The state of the moment may not: after a crash a node begins
//! with the snapshot again, and items must find their payloads.

use std::io;
use std::ops::Range;
use std::time::{Duration, Instant};

use tokio::sync::watch;
use tokio::time::sleep;

use super::ledgers::Ledgers;
use super::storage::{LedgerReader, Op, Order, Space};
use super::writer::Writer;
use crate::base::worker::{self, Next, RunResult, Task};

/// How many payloads are read in one step. Each may have some hundred kilobytes.
const STEP: usize = 16;
/// After so many snapshots, every older payload was looked at,
const ROUNDS: usize = 16;
/// or sooner if there are few.
const PART_MIN: usize = 4096;

/// The pause after a step, as a multiple of the time that the step took.
const PAUSE_FACTOR: u32 = 2;
const MAX_PAUSE: Duration = Duration::from_millis(100);

/// The payloads that a snapshot refers to.
#[derive(Clone, Debug, Default)]
pub struct UsedPayloads {
    /// In order.
    pub numbers: Vec<u64>,
    /// The number after the newest one, whether it is in use or not.
    pub end: u64,
}

/// Deletes whatever the newest snapshot does not refer to.
pub struct PayloadSweeper {
    sweeper: Sweeper,
    snapshots: watch::Receiver<UsedPayloads>,
    /// Whether there is a snapshot that has not been swept for.
    is_due: bool,
}

impl PayloadSweeper {
    /// `known` is the end of the ledger at the start.
    pub fn new(
        ledgers: Ledgers,
        writer: Writer,
        snapshots: watch::Receiver<UsedPayloads>,
        known: u64,
    ) -> Self {
        let sweeper = Sweeper {
            ledgers,
            writer,
            next_old: 0,
            first_new: known,
        };
        Self {
            sweeper,
            snapshots,
            is_due: false,
        }
    }
}

impl Task for PayloadSweeper {
    async fn run(&mut self) -> RunResult {
        if !self.is_due {
            return Ok(Next::Skipped);
        }
        let used = self.snapshots.borrow_and_update().clone();
        self.sweeper.follow(&used).await?;
        self.is_due = false;
        Ok(Next::Idle)
    }

    async fn woken(&mut self) {
        worker::changed(&mut self.snapshots).await;
        self.is_due = true;
    }
}

struct Sweeper {
    ledgers: Ledgers,
    writer: Writer,
    /// Where the next part of the older payloads begins.
    next_old: u64,
    /// The first one that has come since the last snapshot.
    first_new: u64,
}

impl Sweeper {
    async fn follow(&mut self, used: &UsedPayloads) -> io::Result<()> {
        let part = PART_MIN.max(used.numbers.len() / ROUNDS);
        let old = self.next_old..self.first_new.min(used.end);
        let next = self.sweep(&used.numbers, old, part).await?;
        self.next_old = next.unwrap_or_default();
        let new = self.first_new..used.end;
        self.sweep(&used.numbers, new, usize::MAX).await?;
        self.first_new = used.end;
        Ok(())
    }

    /// Looks at `most` payloads. Returns the number of the next one, if there may be more.
    async fn sweep(
        &self,
        used: &[u64],
        mut keys: Range<u64>,
        most: usize,
    ) -> io::Result<Option<u64>> {
        let mut seen = 0;
        while seen < most {
            let since = Instant::now();
            let found = self.read(keys.clone()).await?;
            let Some(last) = found.last() else {
                return Ok(None);
            };
            keys.start = last + 1;
            seen += found.len();
            let is_unused = |number: &u64| used.binary_search(number).is_err();
            let unused = found.into_iter().filter(is_unused).map(|key| Op::Delete {
                space: Space::Payloads,
                key,
            });
            let unused: Vec<Op> = unused.collect();
            if !unused.is_empty() {
                self.ledgers.unkept().await;
                self.writer.write_lazily(unused).await?;
            }
            sleep((since.elapsed() * PAUSE_FACTOR).min(MAX_PAUSE)).await;
        }
        Ok(Some(keys.start))
    }

    async fn read(&self, keys: Range<u64>) -> io::Result<Vec<u64>> {
        let ledgers = self.ledgers.clone();
        let read = move || ledgers.range(Space::Payloads, keys, Order::Ascending, STEP);
        let read = tokio::task::spawn_blocking(read).await;
        let found = read.map_err(io::Error::other)??;
        Ok(found.into_iter().map(|(number, _)| number).collect())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::raft::storage::{LogEngine, MemoryDisk};

    fn used(numbers: impl IntoIterator<Item = u64>, end: u64) -> UsedPayloads {
        let numbers = numbers.into_iter().collect();
        UsedPayloads { numbers, end }
    }

    #[tokio::test]
    async fn only_what_a_snapshot_refers_to_is_left_of_what_it_covers() {
        let engine = MemoryDisk::new().open().unwrap();
        let ledgers = Ledgers::new(engine.reader());
        let writer = Writer::start(engine).unwrap();
        let put = |key| Op::Put {
            space: Space::Payloads,
            key,
            value: "payload".into(),
        };
        writer.write((1..=100).map(put).collect()).await.unwrap();
        let mut sweeper = Sweeper {
            ledgers: ledgers.clone(),
            writer,
            next_old: 0,
            first_new: 41,
        };
        let left = || {
            let all = ledgers.range(Space::Payloads, 0..u64::MAX, Order::Ascending, 100);
            let all = all.unwrap().into_iter().map(|(number, _)| number);
            all.collect::<Vec<u64>>()
        };
        sweeper.follow(&used([3, 50, 80], 91)).await.unwrap();
        assert_eq!(left(), [vec![3, 50, 80], (91..=100).collect()].concat());
        sweeper.follow(&used([80, 95], 101)).await.unwrap();
        assert_eq!(left(), [80, 95]);
    }
}
