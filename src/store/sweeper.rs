//! Garbage collection of PubSub payloads that no item refers to any more.
//!
//! Items are constantly replaced and removed, so unused payloads are scattered among the live ones.
//! After each snapshot, the sweeper checks all payloads added since the previous one, and a slice
//! of the older ones. Until then they only take disk space.
//!
//! Liveness is decided by the snapshot, not by the current state: after a crash the node restarts
//! from the snapshot, whose items must still find their payloads.

use std::io;
use std::ops::Range;
use std::time::Instant;

use hearth_base::worker::{self, Next, RunResult, Task};
use tokio::sync::watch;

use super::engine::{Keyspace, Op, Order, TableReader};
use super::tables::Tables;
use super::throttle::pause_after_deletion;
use super::writer::Writer;

/// How many payloads are read in one step. Each may be several hundred kilobytes.
const READ_BATCH: usize = 16;
/// Every older payload is checked once in this many snapshots.
const SNAPSHOTS_PER_PASS: usize = 16;
/// The minimum number of older payloads checked per snapshot.
const SLICE_MIN: usize = 4096;

/// The payloads that a snapshot refers to.
#[derive(Clone, Debug, Default)]
pub struct UsedPayloads {
    /// Sorted.
    pub numbers: Vec<u64>,
    /// The number after the newest one, whether it is in use or not.
    pub end: u64,
}

/// The background task that deletes payloads that the newest snapshot does not refer to.
pub struct PayloadSweeper {
    sweeper: Sweeper,
    snapshots: watch::Receiver<UsedPayloads>,
    /// Whether there has been a snapshot since the last sweep.
    is_due: bool,
}

impl PayloadSweeper {
    /// `initial_end` is the end of the table at startup.
    pub fn new(
        tables: Tables,
        writer: Writer,
        snapshots: watch::Receiver<UsedPayloads>,
        initial_end: u64,
    ) -> Self {
        let sweeper = Sweeper {
            tables,
            writer,
            next_old: 0,
            first_new: initial_end,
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
        self.sweeper.sweep_after_snapshot(&used).await?;
        self.is_due = false;
        Ok(Next::Idle)
    }

    async fn woken(&mut self) {
        worker::changed(&mut self.snapshots).await;
        self.is_due = true;
    }
}

/// Deletes all payloads that the newest snapshot does not refer to, now.
///
/// # Errors
/// The disk failed.
pub async fn sweep_all(tables: &Tables, writer: &Writer, used: &UsedPayloads) -> io::Result<()> {
    let mut sweeper = Sweeper {
        tables: tables.clone(),
        writer: writer.clone(),
        next_old: 0,
        first_new: 0,
    };
    sweeper.sweep_after_snapshot(used).await
}

struct Sweeper {
    tables: Tables,
    writer: Writer,
    /// Where the next slice of older payloads begins.
    next_old: u64,
    /// The first payload added since the last snapshot.
    first_new: u64,
}

impl Sweeper {
    async fn sweep_after_snapshot(&mut self, used: &UsedPayloads) -> io::Result<()> {
        let slice = SLICE_MIN.max(used.numbers.len() / SNAPSHOTS_PER_PASS);
        let old = self.next_old..self.first_new.min(used.end);
        let next = self.sweep(&used.numbers, old, slice).await?;
        self.next_old = next.unwrap_or_default();
        let new = self.first_new..used.end;
        self.sweep(&used.numbers, new, usize::MAX).await?;
        self.first_new = used.end;
        Ok(())
    }

    /// Checks about `limit` payloads. Returns the number of the next one, if there may be more.
    async fn sweep(
        &self,
        used: &[u64],
        mut keys: Range<u64>,
        limit: usize,
    ) -> io::Result<Option<u64>> {
        let mut seen = 0;
        while seen < limit {
            let started = Instant::now();
            let found = self.read(keys.clone()).await?;
            let Some(last) = found.last() else {
                return Ok(None);
            };
            keys.start = last + 1;
            seen += found.len();
            let is_unused = |number: &u64| used.binary_search(number).is_err();
            let unused = found.into_iter().filter(is_unused).map(|key| Op::Delete {
                space: Keyspace::Payloads,
                key,
            });
            let unused: Vec<Op> = unused.collect();
            if !unused.is_empty() {
                self.tables.deletions_allowed().await;
                self.writer.write_lazily(unused).await?;
            }
            pause_after_deletion(started).await;
        }
        Ok(Some(keys.start))
    }

    async fn read(&self, keys: Range<u64>) -> io::Result<Vec<u64>> {
        let tables = self.tables.clone();
        let read = move || tables.range(Keyspace::Payloads, keys, Order::Ascending, READ_BATCH);
        let read = tokio::task::spawn_blocking(read).await;
        let found = read.map_err(io::Error::other)??;
        Ok(found.into_iter().map(|(number, _)| number).collect())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::engine::{LogEngine, MemoryDisk};

    fn used(numbers: impl IntoIterator<Item = u64>, end: u64) -> UsedPayloads {
        let numbers = numbers.into_iter().collect();
        UsedPayloads { numbers, end }
    }

    #[tokio::test]
    async fn unreferenced_payloads_are_deleted_up_to_the_end_of_the_snapshot() {
        let engine = MemoryDisk::new().open().unwrap();
        let tables = Tables::new(engine.reader());
        let writer = Writer::start(engine).unwrap();
        let put = |key| Op::Put {
            space: Keyspace::Payloads,
            key,
            value: "payload".into(),
        };
        writer.write((1..=100).map(put).collect()).await.unwrap();
        let mut sweeper = Sweeper {
            tables: tables.clone(),
            writer,
            next_old: 0,
            first_new: 41,
        };
        let left = || {
            let all = tables.range(Keyspace::Payloads, 0..u64::MAX, Order::Ascending, 100);
            let all = all.unwrap().into_iter().map(|(number, _)| number);
            all.collect::<Vec<u64>>()
        };
        sweeper
            .sweep_after_snapshot(&used([3, 50, 80], 91))
            .await
            .unwrap();
        assert_eq!(left(), [vec![3, 50, 80], (91..=100).collect()].concat());
        sweeper
            .sweep_after_snapshot(&used([80, 95], 101))
            .await
            .unwrap();
        assert_eq!(left(), [80, 95]);
    }
}
