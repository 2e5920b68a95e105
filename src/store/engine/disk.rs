//! The store on disk: the Raft log in sled, and the tables in segment files.
//!
//! Before store format 4 the tables were in sled too. That layout is kept until a migration has copied them, and
//! a record in [`Keyspace::Meta`] says which layout a store has.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use hearth_base::ids::random_bytes;
use hearth_base::sync::{Mutex, MutexGuard};
use tokio::sync::oneshot;

use super::sled::{DefragmentationRequests, LogIntegrity, META_JOURNAL, Request, SledEngine};
use super::{Batch, Keyspace, LogEngine, Op, Order, TableReader};
use crate::segments::{Segments, TABLES_DIR};
use crate::writer::Writer;

/// Present once the tables are in segments. The Raft log has the smaller keys.
const META_SEGMENTED: u64 = 100;
/// Never present. Deleting it makes an idle engine write a batch.
const META_UNUSED: u64 = 101;
/// How often an idle engine checks whether a requested defragmentation is complete.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Reads the store, and is the handle for its maintenance.
pub struct Disk {
    pub(crate) sled: Arc<dyn TableReader>,
    segments: Arc<Segments>,
    is_segmented: AtomicBool,
    /// During a migration: the table that is being copied, and its next key. Earlier records are written to both layouts.
    copied: Mutex<Option<(Keyspace, u64)>>,
    /// Held for the whole of a migration.
    pub(crate) migration: tokio::sync::Mutex<()>,
    defragmentations: DefragmentationRequests,
    log_integrity: Arc<LogIntegrity>,
}

impl Disk {
    /// The write that switches a store to its segments.
    pub fn segmented_marker() -> Op {
        Op::Put {
            space: Keyspace::Meta,
            key: META_SEGMENTED,
            value: Bytes::new(),
        }
    }

    /// The write that gives a store a journal, which releases before store format 7 would ignore. A store gets it only once.
    ///
    /// # Errors
    /// The system has no random numbers.
    pub fn journal_marker() -> io::Result<Op> {
        let salt: [u8; 8] = random_bytes().map_err(io::Error::other)?;
        Ok(Op::Put {
            space: Keyspace::Meta,
            key: META_JOURNAL,
            value: Bytes::copy_from_slice(&salt),
        })
    }

    /// # Errors
    /// The log's metadata cannot be read.
    pub fn has_journal(&self) -> io::Result<bool> {
        Ok(self.sled.get(Keyspace::Meta, META_JOURNAL)?.is_some())
    }

    /// Whether a log says that its tables are in segments.
    ///
    /// # Errors
    /// Its metadata cannot be read.
    pub fn has_segments(log: &dyn TableReader) -> io::Result<bool> {
        Ok(log.get(Keyspace::Meta, META_SEGMENTED)?.is_some())
    }

    pub fn is_segmented(&self) -> bool {
        self.is_segmented.load(Ordering::SeqCst)
    }

    /// Empty in the old layout, except during a migration.
    pub const fn segments(&self) -> &Arc<Segments> {
        &self.segments
    }

    pub(crate) fn copied(&self) -> MutexGuard<'_, Option<(Keyspace, u64)>> {
        self.copied.lock()
    }

    pub const fn log_integrity(&self) -> &Arc<LogIntegrity> {
        &self.log_integrity
    }

    /// Replaces sled's file with a copy of its live records.
    ///
    /// # Errors
    /// The disk failed, or has no room for the copy.
    pub async fn defragment(&self, writer: &Writer) -> io::Result<()> {
        self.rewrite_log(writer, 0).await
    }

    /// Like [`Disk::defragment`], without reading the entries before `first_entry`. The store must say that they are purged,
    /// and they must not be deleted meanwhile.
    ///
    /// # Errors
    /// The disk failed, or has no room for the copy.
    pub async fn rewrite_log(&self, writer: &Writer, first_entry: u64) -> io::Result<()> {
        let (done, mut result) = oneshot::channel();
        self.defragmentations.add(Request { first_entry, done });
        loop {
            // The engine starts and finishes a defragmentation only before a write to sled, such as a deletion.
            let no_op = Op::Delete {
                space: Keyspace::Meta,
                key: META_UNUSED,
            };
            writer.write_lazily(vec![no_op]).await?;

            if let Ok(result) = tokio::time::timeout(POLL_INTERVAL, &mut result).await {
                return result
                    .map_err(|_| io::Error::other("the defragmentation was interrupted"))?;
            }
        }
    }

    fn read<T>(
        &self,
        space: Keyspace,
        read: impl Fn(&dyn TableReader) -> io::Result<T>,
    ) -> io::Result<T> {
        let is_in_segments = || space.is_table() && self.is_segmented();
        if !is_in_segments() {
            let found = read(&*self.sled);
            // After a switch, sled may have dropped the table during the read.
            if !is_in_segments() {
                return found;
            }
        }
        read(&*self.segments)
    }
}

impl TableReader for Arc<Disk> {
    fn get(&self, space: Keyspace, key: u64) -> io::Result<Option<Bytes>> {
        self.read(space, |reader| reader.get(space, key))
    }

    fn range(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        self.read(space, |reader| {
            reader.range(space, keys.clone(), order, limit)
        })
    }

    fn page(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        limit: usize,
        max_bytes: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        self.read(space, |reader| {
            reader.page(space, keys.clone(), limit, max_bytes)
        })
    }

    fn disk(&self) -> Option<&Arc<Disk>> {
        Some(self)
    }
}

/// The [`LogEngine`] of a node. Writes to segmented tables are durable only after a flush, and not part of the atomic batch.
pub(super) struct DiskEngine {
    sled: SledEngine,
    disk: Arc<Disk>,
}

impl DiskEngine {
    /// Opens the log in `dir`, and the tables next to it.
    pub(super) fn open(dir: &Path, cache_bytes: u64) -> io::Result<Self> {
        let mut sled = SledEngine::recover(dir, cache_bytes)?;
        let is_segmented = Disk::has_segments(&*sled.reader())?;
        if is_segmented {
            sled.forget_tables();
        }

        let disk = Disk {
            sled: sled.reader(),
            segments: Segments::open(&dir.with_file_name(TABLES_DIR), is_segmented)?,
            is_segmented: AtomicBool::new(is_segmented),
            copied: Mutex::default(),
            migration: tokio::sync::Mutex::default(),
            defragmentations: sled.defragmentation_requests(),
            log_integrity: sled.integrity(),
        };
        let disk = Arc::new(disk);
        Ok(Self { sled, disk })
    }

    fn write_old_layout(&mut self, batch: Batch) -> io::Result<()> {
        // During a migration, a write to records that are copied already goes to both layouts.
        let copied = self.disk.copied();
        let is_copied = |op: &&Op| match op {
            Op::Put { space, key, .. } => Some((*space, *key)) < *copied,
            Op::Delete { .. } | Op::DeleteRange { .. } => copied.is_some(),
        };
        for op in batch
            .ops
            .iter()
            .filter(|op| op.space().is_table())
            .filter(is_copied)
        {
            self.disk.segments.apply(op)?;
        }

        let switches = batch.ops.contains(&Disk::segmented_marker());
        self.sled.write(batch)?;
        if switches {
            self.disk.is_segmented.store(true, Ordering::SeqCst);
            self.sled.forget_tables();
        }
        Ok(())
    }
}

impl LogEngine for DiskEngine {
    fn activate(&mut self) -> io::Result<()> {
        self.sled.activate()
    }

    fn write(&mut self, batch: Batch) -> io::Result<()> {
        if !self.disk.is_segmented() {
            return self.write_old_layout(batch);
        }

        let (tables, ops): (Vec<Op>, Vec<Op>) =
            batch.ops.into_iter().partition(|op| op.space().is_table());
        if !ops.is_empty() {
            self.sled.write(Batch { ops })?;
        }
        tables
            .iter()
            .try_for_each(|op| self.disk.segments.apply(op))
    }

    fn sync(&mut self) -> io::Result<()> {
        self.sled.sync()
    }

    fn probe(&mut self) -> io::Result<()> {
        self.sled.probe()
    }

    fn prepare_close(&mut self) -> io::Result<()> {
        self.sled.prepare_close()
    }

    fn reader(&self) -> Arc<dyn TableReader> {
        Arc::new(Arc::clone(&self.disk))
    }

    fn close(&mut self) {
        self.disk.segments.close();
        self.sled.close();
        // Readers get sled's error from now on.
        self.disk.is_segmented.store(false, Ordering::SeqCst);
    }
}
