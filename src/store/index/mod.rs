//! The archive (MAM) index: maps index keys to the messages that have them.
//!
//! It is built from the archive off the write path, so it may lag a little; readers scan the
//! unindexed tail themselves. If a crash or a disk fault loses its end or all of it, it is rebuilt.
//!
//! ```text
//! Tables (messages by number) ── indexer, in batches ──▶ IndexStore (numbers by index key)
//!            └── the newest ──▶ find ◀── all others ────────────┘
//! ```

mod buffer;
mod indexer;
mod store;
#[cfg(test)]
mod tests;
mod view;

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use hearth_base::sync::{RwLock, RwLockWriteGuard};
use hearth_base::telemetry::metrics::process;
use hearth_state::IndexKey;
use tokio::sync::watch;

pub use self::indexer::Indexer;
use self::store::IndexStore;
pub use self::view::IndexView;
use super::checked::CheckedTables;
use super::engine::{Keyspace, Order, TableReader};
use super::index_keys;

/// The maximum number of unindexed messages that a reader scans. The index rarely lags further.
const UNINDEXED_MAX: u64 = 8192;

/// How long a reader waits for an index that lags further.
const READY_TIMEOUT: Duration = Duration::from_secs(5);

/// The store counts as damaged after this many read errors without a complete scrub between them.
const READ_ERRORS_MAX: u64 = 3;

/// The space that a compaction leaves to the log and the tables, in bytes.
const COMPACTION_MARGIN: u64 = 16 << 20;

/// Finds archived messages by index key.
pub trait FindByIndexKey: Send + Sync {
    /// The first `limit` messages in `ids` that have this index key, in the given order. Blocks on
    /// the disk.
    ///
    /// # Errors
    /// The disk failed. [`io::ErrorKind::WouldBlock`] while the index is being rebuilt.
    fn find(
        &self,
        index_key: IndexKey,
        ids: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<u64>>;

    /// Up to `limit` index keys in a range that messages have. Keys of purged messages may be among
    /// them. Blocks on the disk.
    ///
    /// # Errors
    /// As [`FindByIndexKey::find`].
    fn keys(&self, range: Range<IndexKey>, limit: usize) -> io::Result<BTreeSet<IndexKey>>;

    /// A stored message with all its index keys.
    ///
    /// # Errors
    /// The disk failed, or the message is corrupt.
    fn read(&self, id: u64) -> io::Result<Option<(Bytes, Vec<IndexKey>)>>;
}

/// A handle to the archive index. Clones share it.
#[derive(Clone)]
pub struct ArchiveIndex {
    inner: Arc<Inner>,
}

struct Inner {
    tables: CheckedTables,
    dir: PathBuf,
    store: RwLock<Slot>,
    /// The messages that the state refers to.
    archived: watch::Sender<Range<u64>>,
    indexed: watch::Sender<IndexProgress>,
    read_errors: AtomicU64,
    /// How often a damaged store has been deleted.
    repairs: AtomicU64,
}

/// How far readers can use the store.
#[derive(Clone, Copy, Debug, Default)]
struct IndexProgress {
    /// The first message that is not in the store, or 0 if the store may be stale.
    next: u64,
    /// Incremented on each invalidation, when the archive's history may have changed.
    generation: u64,
}

enum Slot {
    /// Opened lazily. Most servers without chat never open it.
    NotOpen,
    Open(IndexStore),
    Closed,
}

impl ArchiveIndex {
    /// The first `limit` archived messages in a range, each with its number and index keys. Blocks.
    ///
    /// # Errors
    /// The disk failed, or a message is corrupt.
    pub fn read_range(
        &self,
        ids: Range<u64>,
        limit: usize,
    ) -> io::Result<Vec<(u64, Bytes, Vec<IndexKey>)>> {
        let tables = &self.inner.tables;
        let stored = tables.range(Keyspace::Archive, ids, Order::Ascending, limit)?;
        let split = |(id, stored)| index_keys::split(stored).map(|(value, keys)| (id, value, keys));
        stored.into_iter().map(split).collect()
    }

    /// An index in `dir`.
    pub fn new(dir: &Path, tables: CheckedTables) -> Self {
        let inner = Inner {
            tables,
            dir: dir.to_owned(),
            store: RwLock::new(Slot::NotOpen),
            archived: watch::Sender::new(0..0),
            indexed: watch::Sender::default(),
            read_errors: AtomicU64::new(0),
            repairs: AtomicU64::new(0),
        };
        Self {
            inner: Arc::new(inner),
        }
    }

    /// Records which messages the state refers to.
    pub fn set_archived(&self, archived: Range<u64>) {
        self.inner.archived.send_if_modified(|known| {
            let is_new = *known != archived;
            *known = archived;
            is_new
        });
    }

    /// Call before the archive's history may change, and [`Self::wake_indexer`] afterwards. The
    /// index is checked against the archive before it is used again.
    pub fn invalidate(&self) {
        self.inner.indexed.send_modify(|indexed| {
            indexed.next = 0;
            indexed.generation += 1;
        });
    }

    fn indexed(&self) -> IndexProgress {
        *self.inner.indexed.borrow()
    }

    /// Watches the range of messages that the state refers to.
    pub fn archived(&self) -> watch::Receiver<Range<u64>> {
        self.inner.archived.subscribe()
    }

    /// Removes erased messages. Blocks on the disk.
    ///
    /// # Errors
    /// The disk failed.
    pub fn remove(&self, entries: &[(IndexKey, u64)]) -> io::Result<()> {
        self.with_store(|store| store.remove(entries))
            .inspect_err(|_| self.wake_indexer())
    }

    /// Call before repaired messages are stored. Rebuilds an index that an older release has built without them. Blocks.
    ///
    /// # Errors
    /// The disk failed.
    pub fn prepare_repair(&self, messages: &[(u64, Bytes)]) -> io::Result<()> {
        for (id, stored) in messages {
            let Some(index_key) = index_keys::split(stored.clone())?.1.pop() else {
                continue;
            };
            let is_skipped = |store: &IndexStore| {
                Ok(*id < store.position().next
                    && store
                        .find(index_key, *id..id + 1, Order::Ascending, 1)?
                        .is_empty())
            };
            if self.with_store(is_skipped)? {
                return self.rebuild();
            }
        }
        Ok(())
    }

    /// Makes the indexer restore an invalidated index without waiting for the next message.
    pub fn wake_indexer(&self) {
        self.inner.archived.send_modify(|_| ());
    }

    /// Waits until the index is ready for readers. `false` on timeout, which means that it is being
    /// rebuilt.
    pub async fn is_ready(&self) -> bool {
        let archived = self.inner.archived.borrow().clone();
        let mut indexed = self.inner.indexed.subscribe();
        let near = indexed.wait_for(|indexed| {
            let next = indexed.next.max(archived.start);
            check_scannable(&(next..archived.end)).is_ok()
        });
        tokio::time::timeout(READY_TIMEOUT, near).await.is_ok()
    }

    /// Finds messages by scanning the archive instead of using the store.
    fn scan(
        &self,
        index_key: IndexKey,
        ids: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<u64>> {
        if ids.is_empty() || limit == 0 {
            return Ok(Vec::new());
        }
        check_scannable(&ids)?;
        let tables = &self.inner.tables;
        let mut found = Vec::new();
        for (id, stored) in tables.range(Keyspace::Archive, ids, order, usize::MAX)? {
            if found.len() < limit && index_keys::split(stored)?.1.contains(&index_key) {
                found.push(id);
            }
        }
        Ok(found)
    }

    /// Runs `work` on the store, opening it if needed. A corrupt store is deleted and rebuilt.
    fn with_store<T>(&self, work: impl Fn(&IndexStore) -> io::Result<T>) -> io::Result<T> {
        let slot = self.inner.store.read();
        let done = match &*slot {
            Slot::Open(store) => work(store).inspect(|_| store.update_charge()),
            Slot::Closed => return Err(io::ErrorKind::NotConnected.into()),
            Slot::NotOpen => {
                drop(slot);
                self.open()?;
                return self.with_store(work);
            }
        };
        drop(slot);
        match &done {
            Ok(_) => {}
            Err(error) if store::is_transient(error) && !self.keeps_failing(error) => self.reopen(),
            Err(error) => {
                self.inner.read_errors.store(0, Ordering::Relaxed);
                self.inner.repairs.fetch_add(1, Ordering::Relaxed);
                tracing::warn!(%error, "the archive index is damaged and is being rebuilt");
                self.rebuild()?;
            }
        }
        done
    }

    fn keeps_failing(&self, error: &io::Error) -> bool {
        store::is_read_error(error)
            && self.inner.read_errors.fetch_add(1, Ordering::Relaxed) + 1 >= READ_ERRORS_MAX
    }

    /// How often the index has been found damaged, and rebuilt.
    pub fn repairs(&self) -> u64 {
        self.inner.repairs.load(Ordering::Relaxed)
    }

    /// Verifies a part of the index, and returns where to continue. A damaged index is rebuilt. Blocks.
    ///
    /// # Errors
    /// The disk failed, or the index was damaged.
    pub fn scrub(&self, from: &[u8]) -> io::Result<Option<Vec<u8>>> {
        if self.indexed().next == 0 && from.is_empty() {
            return Ok(None);
        }
        let next = self
            .with_store(|store| store.verify(from))
            .inspect_err(|_| self.wake_indexer())?;
        if next.is_none() {
            self.inner.read_errors.store(0, Ordering::Relaxed);
        }
        Ok(next)
    }

    /// Frees the space of expired and erased messages. Blocks.
    ///
    /// # Errors
    /// The disk failed, or has no room for a copy of the index ([`io::ErrorKind::StorageFull`]).
    pub fn compact(&self) -> io::Result<()> {
        if !IndexStore::exists(&self.inner.dir) {
            return Ok(());
        }
        self.compact_within(process::disk(&self.inner.dir).map_or(u64::MAX, |[free, _]| free))
    }

    fn compact_within(&self, free: u64) -> io::Result<()> {
        let needed = self.with_store(|store| Ok(store.table_bytes()))? + COMPACTION_MARGIN;
        if free < needed {
            let text = format!(
                "compacting the archive index needs {} MiB of free space; add space, or stop the node and delete {}, which it then rebuilds",
                needed.div_ceil(1 << 20),
                self.inner.dir.display()
            );
            return Err(io::Error::new(io::ErrorKind::StorageFull, text));
        }
        let first = self.inner.archived.borrow().start;
        self.with_store(|store| store.compact(first))
            .inspect_err(|_| self.wake_indexer())
    }

    /// Reads the index of the messages before `end`. Fails if the store has just been reopened or
    /// deleted, and no longer has them all.
    fn read_store<T>(
        &self,
        end: u64,
        read: impl Fn(&IndexStore) -> io::Result<T>,
    ) -> io::Result<T> {
        let found = self.with_store(|store| {
            (store.position().next >= end)
                .then(|| read(store))
                .transpose()
        });
        let found = found.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the archive index");
            self.wake_indexer();
            None
        });
        found.ok_or_else(not_ready)
    }

    fn slot(&self) -> RwLockWriteGuard<'_, Slot> {
        self.inner.store.write()
    }

    fn open(&self) -> io::Result<()> {
        let mut slot = self.slot();
        if matches!(*slot, Slot::NotOpen) {
            *slot = Slot::Open(IndexStore::open(&self.inner.dir)?);
        }
        Ok(())
    }

    /// Closes the store so that its next use reopens it: fjall accepts no writes after a failed
    /// one.
    fn reopen(&self) {
        let mut slot = self.slot();
        if matches!(*slot, Slot::Open(_)) {
            *slot = Slot::NotOpen;
            self.invalidate();
        }
    }

    /// Deletes the store. The indexer then starts from the first message.
    fn rebuild(&self) -> io::Result<()> {
        let mut slot = self.slot();
        if matches!(*slot, Slot::Open(_)) {
            *slot = Slot::NotOpen;
            self.invalidate();
            IndexStore::delete(&self.inner.dir)?;
        }
        Ok(())
    }

    /// Releases the files. Blocks until nobody uses them.
    pub fn close(&self) {
        if let Slot::Open(store) = std::mem::replace(&mut *self.slot(), Slot::Closed)
            && let Err(error) = store.flush()
        {
            tracing::warn!(%error, "cannot flush the archive index; the next start catches up");
        }
    }
}

fn not_ready() -> io::Error {
    io::Error::new(io::ErrorKind::WouldBlock, "the archive index is not ready")
}

/// Fails if there are too many unindexed messages for a reader to scan.
fn check_scannable(unindexed: &Range<u64>) -> io::Result<()> {
    match unindexed.end.saturating_sub(unindexed.start) {
        ..=UNINDEXED_MAX => Ok(()),
        _ => Err(not_ready()),
    }
}

impl FindByIndexKey for ArchiveIndex {
    fn keys(&self, range: Range<IndexKey>, limit: usize) -> io::Result<BTreeSet<IndexKey>> {
        let archived = self.inner.archived.borrow().clone();
        let boundary = self.indexed().next.max(archived.start);
        check_scannable(&(boundary..archived.end))?;
        let mut found = match boundary > archived.start {
            true => self.read_store(boundary, |store| store.keys(range.clone(), limit))?,
            false => BTreeSet::new(),
        };
        let (tables, unindexed) = (&self.inner.tables, boundary..u64::MAX);
        let most = 2 * UNINDEXED_MAX as usize;
        for (_, stored) in tables.range(Keyspace::Archive, unindexed, Order::Ascending, most)? {
            let (_, index_keys) = index_keys::split(stored)?;
            found.extend(index_keys.into_iter().filter(|key| range.contains(key)));
        }
        Ok(found.into_iter().take(limit).collect())
    }

    fn read(&self, id: u64) -> io::Result<Option<(Bytes, Vec<IndexKey>)>> {
        let stored = self.inner.tables.get(Keyspace::Archive, id)?;
        stored.map(index_keys::split).transpose()
    }

    fn find(
        &self,
        index_key: IndexKey,
        ids: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<u64>> {
        let boundary = self.indexed().next.clamp(ids.start, ids.end.max(ids.start));
        let (old, new) = (ids.start..boundary, boundary..ids.end);
        let newest_first = order == Order::Descending;
        let mut found = Vec::new();
        for is_new in [newest_first, !newest_first] {
            let left = limit - found.len();
            found.extend(if is_new {
                self.scan(index_key, new.clone(), order, left)?
            } else if old.is_empty() {
                Vec::new()
            } else {
                self.inner
                    .tables
                    .find_indexed((old.clone(), order, left), |ids, limit| {
                        self.read_store(boundary, |store| {
                            store.find(index_key, ids.clone(), order, limit)
                        })
                    })?
            });
        }
        Ok(found)
    }
}
