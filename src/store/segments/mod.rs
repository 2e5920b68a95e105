//! The four tables as segment files, with one directory for each.
//!
//! ```text
//! writes ──▶ memtable ── flush ──▶ segments, listed in the manifest
//! ```
//!
//! The tables are derived from the Raft log, so they have no log of their own. They must be flushed before a snapshot lets
//! that log be purged. No file is ever appended to, so a crash leaves nothing to recover, and a start reads only the manifests.

mod damage;
mod flush;
mod manifest;
mod memtable;
mod segment;
mod table;
#[cfg(test)]
mod tests;

use std::fs;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_state::tables::KeyRanges;
use tokio::sync::OwnedMutexGuard;

pub use self::damage::{Damage, unless_damaged};
use self::manifest::{Manifest, QUARANTINE_EXTENSION};
use self::memtable::Memtable;
use self::table::{Caches, State, Table, Version};
use crate::engine::{Keyspace, Op, Order, TableReader, closed};

/// The name of the tables' directory in the data directory.
pub const TABLES_DIR: &str = "tables";

/// A memtable is due to be flushed at this size.
const FLUSH_BYTES: usize = 4 << 20;
/// It is also due when deleted or replaced records have stayed on disk for this long.
const REMOVAL_DELAY: Duration = Duration::from_secs(5);
/// When all memtables together are larger, writers wait for a flush.
const MAX_MEMTABLE_BYTES: usize = 32 << 20;

/// Which tables to flush.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlushScope {
    Due,
    All,
}

pub struct Segments {
    dir: PathBuf,
    tables: Vec<Table>,
    /// Held from the beginning of a flush to its end.
    flushes: Arc<tokio::sync::Mutex<()>>,
    /// Locked while files are written.
    is_closed: Mutex<bool>,
}

impl Segments {
    /// Opens the tables in `dir` without changing anything, or else returns empty ones that are not on disk yet.
    ///
    /// # Errors
    /// The disk failed.
    pub fn open(dir: &Path, exists: bool) -> io::Result<Arc<Self>> {
        let caches = Arc::new(Caches::default());
        let table = |space: Keyspace| {
            let dir = dir.join(space.name());
            let manifest = exists.then(|| Manifest::open(&dir, space)).transpose()?;
            Ok(Table::new(dir, space, manifest, Arc::clone(&caches)))
        };
        Ok(Arc::new(Self {
            dir: dir.to_owned(),
            tables: Keyspace::TABLES
                .into_iter()
                .map(table)
                .collect::<io::Result<_>>()?,
            flushes: Arc::default(),
            is_closed: Mutex::new(false),
        }))
    }

    fn table(&self, space: Keyspace) -> io::Result<&Table> {
        let table = self.tables.iter().find(|table| table.space == space);
        table.ok_or_else(|| {
            io::Error::new(io::ErrorKind::InvalidInput, "the keyspace is not a table")
        })
    }

    /// Fails once the store is closed. Otherwise it stays open for as long as the guard lives.
    fn keep_open(&self) -> io::Result<MutexGuard<'_, bool>> {
        let is_closed = self.is_closed.lock();
        if *is_closed {
            Err(closed())
        } else {
            Ok(is_closed)
        }
    }

    /// Waits for a running flush, and prevents further ones.
    pub(crate) fn close(&self) {
        *self.is_closed.lock() = true;
    }

    /// The keys that are within a segment, according to the manifest.
    pub(crate) fn covered(&self, space: Keyspace) -> KeyRanges {
        let version = self.table(space).map(Table::version).unwrap_or_default();
        version
            .manifest
            .segments
            .iter()
            .map(|one| one.info.keys.clone())
            .collect()
    }

    /// The size of all segments.
    pub fn bytes(&self) -> u64 {
        let bytes = |table: &Table| {
            table
                .version()
                .manifest
                .segments
                .iter()
                .map(|one| one.info.bytes)
                .sum::<u64>()
        };
        self.tables.iter().map(bytes).sum()
    }

    /// Changes the memtable.
    ///
    /// # Errors
    /// The keyspace is not a table.
    pub fn apply(&self, op: &Op) -> io::Result<()> {
        self.table(op.space()).map(|table| table.apply(op))
    }

    pub(crate) fn is_full(&self) -> bool {
        let bytes = self
            .tables
            .iter()
            .map(|table| table.state().current.memtable.bytes);
        bytes.sum::<usize>() > MAX_MEMTABLE_BYTES
    }

    /// Whether a table is due to be flushed.
    pub fn is_due(&self) -> bool {
        self.tables
            .iter()
            .any(|table| is_due(&table.state().current.memtable))
    }

    /// Waits until no flush is running.
    pub async fn lock(self: &Arc<Self>) -> Exclusive {
        Exclusive {
            _flushes: Arc::clone(&self.flushes).lock_owned().await,
            segments: Arc::clone(self),
            frozen: Vec::new(),
        }
    }

    /// Verifies the first segment of a table that has keys from `from` on. Returns the key after it and its size. Blocks.
    ///
    /// # Errors
    /// A file cannot be opened.
    pub fn scrub(&self, space: Keyspace, from: u64) -> io::Result<Option<(u64, u64)>> {
        self.table(space)?.scrub(from)
    }

    /// Verifies the manifests. Blocks.
    ///
    /// # Errors
    /// A file cannot be opened.
    pub fn scrub_manifests(&self) -> io::Result<()> {
        self.tables.iter().try_for_each(Table::scrub_manifest)
    }

    /// [`Exclusive::write_manifests`] repairs it.
    pub fn has_damaged_manifest(&self) -> bool {
        self.tables
            .iter()
            .any(|table| table.has_damaged_manifest.load(Ordering::Relaxed))
    }

    /// Whether a read or the scrub has failed for keys that have not been found intact since.
    pub(crate) fn suspects_damage(&self) -> bool {
        self.tables
            .iter()
            .any(|table| !table.suspected().is_empty())
    }

    /// Reads the suspected records again, and returns those that are damaged. Blocks, for seconds after a read error.
    ///
    /// # Errors
    /// A file cannot be opened.
    pub fn confirm_damage(&self) -> io::Result<Vec<Damage>> {
        let found = self.tables.iter().map(Table::confirm_damage);
        Ok(found.collect::<io::Result<Vec<_>>>()?.concat())
    }

    /// The damaged segment files that are kept until their records have been replaced. Blocks.
    ///
    /// # Errors
    /// The disk failed.
    pub fn quarantined(&self) -> io::Result<Vec<PathBuf>> {
        let found = self
            .tables
            .iter()
            .map(|table| manifest::files(&table.dir, QUARANTINE_EXTENSION));
        Ok(found.collect::<io::Result<Vec<_>>>()?.concat())
    }
}

fn is_due(memtable: &Memtable) -> bool {
    memtable.bytes >= FLUSH_BYTES
        || memtable
            .hides_since
            .is_some_and(|since| since.elapsed() >= REMOVAL_DELAY)
}

impl TableReader for Segments {
    fn get(&self, space: Keyspace, key: u64) -> io::Result<Option<Bytes>> {
        self.table(space)?.get(key)
    }

    fn range(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        self.table(space)?.scan(keys, order, limit, usize::MAX)
    }

    fn page(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        limit: usize,
        max_bytes: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        self.table(space)?
            .scan(keys, Order::Ascending, limit, max_bytes)
    }
}

#[derive(Debug, thiserror::Error)]
#[error("cannot write {dir}: {source}")]
struct FlushError {
    dir: PathBuf,
    source: io::Error,
}

/// The right to change the files. Reads and writes continue meanwhile.
pub struct Exclusive {
    segments: Arc<Segments>,
    /// What is to be flushed, with the number of its table.
    frozen: Vec<(usize, Version)>,
    _flushes: OwnedMutexGuard<()>,
}

impl Exclusive {
    /// Chooses the changes that [`Exclusive::flush`] writes. Returns whether there is anything to do.
    pub fn freeze(&mut self, scope: FlushScope) -> bool {
        for (number, table) in self.segments.tables.iter().enumerate() {
            let mut state = table.state_mut();
            let is_chosen = match scope {
                FlushScope::Due => is_due(&state.current.memtable),
                FlushScope::All => {
                    !state.current.memtable.is_empty()
                        || table.has_leftovers.load(Ordering::Relaxed)
                }
            };
            if is_chosen {
                state.after_flush = Some(Memtable::default());
                self.frozen.push((number, state.current.clone()));
            }
        }
        !self.frozen.is_empty()
    }

    /// Makes the frozen changes durable. Blocks.
    ///
    /// # Errors
    /// The disk failed. The changes stay in memory, and a later flush writes new files for them.
    pub fn flush(mut self) -> io::Result<()> {
        let segments = Arc::clone(&self.segments);
        let _open = segments.keep_open()?;
        // Deletions come first, because they make room for the other tables.
        self.frozen
            .sort_by_key(|(_, version)| !version.memtable.deleted.is_empty());
        while let Some((number, version)) = self.frozen.pop() {
            let table = &segments.tables[number];
            flush::flush(table, version).map_err(|error| {
                table.has_leftovers.store(true, Ordering::Relaxed);
                io::Error::new(
                    error.kind(),
                    FlushError {
                        dir: table.dir.clone(),
                        source: error,
                    },
                )
            })?;
            let mut state = table.state_mut();
            state.current.memtable = state.after_flush.take().unwrap_or_default();
            table.memtable_charge.set(state.current.memtable.bytes);
        }
        Ok(())
    }

    /// Writes the manifests, which creates tables that are not on disk yet. Blocks.
    ///
    /// # Errors
    /// The disk failed.
    pub fn write_manifests(&self) -> io::Result<()> {
        let _open = self.segments.keep_open()?;
        for table in &self.segments.tables {
            table.create_dir()?;
            table.version().manifest.write(&table.dir, table.space)?;
            table.has_damaged_manifest.store(false, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Deletes all tables. Blocks.
    pub(crate) fn clear(&self) -> io::Result<()> {
        let _open = self.segments.keep_open()?;
        for table in &self.segments.tables {
            *table.state_mut() = State::default();
            table.memtable_charge.set(0);
        }
        match fs::remove_dir_all(&self.segments.dir) {
            // A mount point is only emptied.
            Err(error) if error.kind() == io::ErrorKind::ResourceBusy => Ok(()),
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}

impl Drop for Exclusive {
    fn drop(&mut self) {
        for table in &self.segments.tables {
            table.state_mut().after_flush = None;
        }
    }
}
