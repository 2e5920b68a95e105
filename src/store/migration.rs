//! Moves the tables of a store from sled to segments, while it is in use.
//!
//! The records are copied in order, and writes to those that have been copied go to both layouts. One write to sled then
//! switches the store. Until that is durable the segments do not count, so an interrupted migration just begins again.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use crate::engine::{Disk, Keyspace, Op, Order, TableReader};
use crate::segments::FlushScope;
use crate::tables::{Tables, blocking};
use crate::writer::Writer;

/// How much is copied at a time, in bytes. The writer waits for a step.
const STEP_BYTES: usize = 256 << 10;

impl Tables {
    /// Whether the tables are still in sled.
    pub fn has_old_layout(&self) -> bool {
        self.disk().is_some_and(|disk| !disk.is_segmented())
    }

    /// Deletes what an interrupted migration has copied.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn discard_migration(&self) -> io::Result<()> {
        let Some(disk) = self.disk() else {
            return Ok(());
        };
        let _migration_lock = disk.migration.lock().await;
        match disk.is_segmented() {
            true => Ok(()),
            false => discard(disk).await,
        }
    }

    /// Switches a store that has no table records yet, which takes no time.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn migrate_if_empty(&self, writer: &Writer) -> io::Result<()> {
        match self.disk().filter(|disk| !disk.is_segmented()) {
            Some(disk) if stored_keys(disk).await?.iter().all(Range::is_empty) => {
                self.migrate(writer, |_| Ok(())).await
            }
            _ => Ok(()),
        }
    }

    /// Migrates the store, unless it has segments already. `progress` gets the percentage after each step, and stops the
    /// migration with an error.
    ///
    /// # Errors
    /// That of `progress`, or the disk failed. The store keeps its layout.
    pub async fn migrate(
        &self,
        writer: &Writer,
        progress: impl FnMut(u64) -> io::Result<()> + Send,
    ) -> io::Result<()> {
        let Some(disk) = self.disk() else {
            return Ok(());
        };
        let _migration_lock = disk.migration.lock().await;
        if disk.is_segmented() {
            return Ok(());
        }

        if let Err(error) = self.copy(disk, writer, progress).await {
            discard(disk).await?;
            return Err(error);
        }
        writer.write(vec![Disk::segmented_marker()]).await
    }

    async fn copy(
        &self,
        disk: &Arc<Disk>,
        writer: &Writer,
        mut progress: impl FnMut(u64) -> io::Result<()>,
    ) -> io::Result<()> {
        discard(disk).await?;
        let exclusive = disk.segments().lock().await;
        blocking(move || exclusive.write_manifests()).await?;

        let stored = stored_keys(disk).await?;
        let total: u64 = stored.iter().map(|keys| keys.end - keys.start).sum();
        let mut done = 0;
        for (space, keys) in Keyspace::TABLES.into_iter().zip(stored) {
            let mut next = 0;
            while next < u64::MAX {
                let started = Instant::now();
                let shared = Arc::clone(disk);
                next = blocking(move || copy_step(&shared, space, next)).await?;

                let copied = done + next.clamp(keys.start, keys.end) - keys.start;
                progress(copied * 100 / total.max(1))?;

                if disk.segments().is_due() {
                    self.flush(writer, FlushScope::Due).await?;
                }
                if next < keys.end {
                    hearth_base::worker::pause_after(started).await;
                }
            }
            done += keys.end - keys.start;
        }

        self.flush(writer, FlushScope::All).await
    }
}

/// Copies some records from the key `from` on, and returns the next key.
fn copy_step(disk: &Disk, space: Keyspace, from: u64) -> io::Result<u64> {
    let mut copied = disk.copied();
    let records = disk
        .sled
        .page(space, from..u64::MAX, usize::MAX, STEP_BYTES)?;

    let bytes: usize = records.iter().map(|(_, value)| value.len()).sum();
    let next = records
        .last()
        .filter(|_| bytes >= STEP_BYTES)
        .map_or(u64::MAX, |(last, _)| last + 1);

    for (key, value) in records {
        disk.segments().apply(&Op::Put { space, key, value })?;
    }
    *copied = Some((space, next));
    Ok(next)
}

/// The range of keys that each table has in sled.
async fn stored_keys(disk: &Arc<Disk>) -> io::Result<Vec<Range<u64>>> {
    let sled = Arc::clone(&disk.sled);
    let keys = move |space| {
        let edge = |order| {
            sled.range(space, 0..u64::MAX, order, 1)
                .map(|mut found| found.pop())
        };
        let edges = edge(Order::Ascending)?.zip(edge(Order::Descending)?);
        Ok(edges.map_or(0..0, |((first, _), (last, _))| first..first.max(last + 1)))
    };
    blocking(move || Keyspace::TABLES.into_iter().map(keys).collect()).await
}

async fn discard(disk: &Arc<Disk>) -> io::Result<()> {
    let exclusive = disk.segments().lock().await;
    let disk = Arc::clone(disk);
    let discard = move || {
        *disk.copied() = None;
        exclusive.clear()
    };
    blocking(discard).await
}
