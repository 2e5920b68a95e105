//! The index of the archive: which messages have a mark.
//!
//! It is made from the archive, off the write path, so it may be a little behind. A reader looks
//! through the newest messages itself. It is never synced: if a crash or a damaged disk takes its
//! end or all of it, it is made again.
//!
//! ```text
//! Ledgers (messages by number) ── indexer, in groups ──▶ IndexStore (numbers by mark)
//!            └── the newest ──▶ find ◀── all others ────────────┘
//! ```

mod indexer;
mod store;
#[cfg(test)]
mod tests;

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock, RwLockWriteGuard};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::watch;

pub use self::indexer::Indexer;
use self::store::IndexStore;
use super::ledgers::Ledgers;
use super::marks;
use super::storage::{LedgerReader, Order, Space};
use crate::state::Mark;

/// How many messages a reader looks through at most. The index is seldom further behind.
const UNINDEXED_MAX: u64 = 8192;

/// How long a reader waits for an index that is further behind.
const PATIENCE: Duration = Duration::from_secs(5);

/// Finds archived messages by their marks.
pub trait FindByMark: Send + Sync {
    /// The first `limit` messages with this mark in the given order, of those in `ids`. Blocks on
    /// the disk.
    ///
    /// # Errors
    /// The disk failed, or the index is not ready.
    fn find(&self, mark: Mark, ids: Range<u64>, order: Order, limit: usize)
    -> io::Result<Vec<u64>>;

    /// A message as it is stored, and all its marks.
    ///
    /// # Errors
    /// The disk failed, or the message is damaged.
    fn read(&self, id: u64) -> io::Result<Option<(Bytes, Vec<Mark>)>>;
}

/// See the module. Clones share it.
#[derive(Clone)]
pub struct ArchiveIndex {
    inner: Arc<Inner>,
}

struct Inner {
    ledgers: Ledgers,
    dir: PathBuf,
    store: RwLock<Slot>,
    /// The messages that the state refers to.
    archived: watch::Sender<Range<u64>>,
    indexed: watch::Sender<Indexed>,
}

/// How far readers can use the store.
#[derive(Clone, Copy, Debug, Default)]
struct Indexed {
    /// The first message that they do not find there, or 0 if the store may be wrong.
    next: u64,
    /// How often the archive may have got another history.
    doubts: u64,
}

enum Slot {
    /// Until it is needed. Most servers without chat never open it.
    NotOpen,
    Open(IndexStore),
    Closed,
}

impl ArchiveIndex {
    /// An index in `dir`.
    pub fn new(dir: &Path, ledgers: Ledgers) -> Self {
        let inner = Inner {
            ledgers,
            dir: dir.to_owned(),
            store: RwLock::new(Slot::NotOpen),
            archived: watch::Sender::new(0..0),
            indexed: watch::Sender::default(),
        };
        Self {
            inner: Arc::new(inner),
        }
    }

    /// Notes which messages the state refers to.
    pub fn set_archived(&self, archived: Range<u64>) {
        self.inner.archived.send_if_modified(|known| {
            let is_new = *known != archived;
            *known = archived;
            is_new
        });
    }

    /// The archive may get another history from now on. The index is compared with it before it is
    /// used again.
    pub fn distrust(&self) {
        self.inner.indexed.send_modify(|indexed| {
            indexed.next = 0;
            indexed.doubts += 1;
        });
    }

    fn indexed(&self) -> Indexed {
        *self.inner.indexed.borrow()
    }

    /// The messages that the state refers to, whenever that changes.
    pub fn archived(&self) -> watch::Receiver<Range<u64>> {
        self.inner.archived.subscribe()
    }

    /// Removes erased messages. Blocks on the disk.
    ///
    /// # Errors
    /// The disk failed.
    pub fn forget(&self, entries: &[(Mark, u64)]) -> io::Result<()> {
        self.with_store(|store| store.remove(entries))
    }

    /// Waits until the index is ready for readers. `false` if that takes too long: it is being made
    /// again.
    pub async fn is_ready(&self) -> bool {
        let archived = self.inner.archived.borrow().clone();
        let mut indexed = self.inner.indexed.subscribe();
        let near = indexed.wait_for(|indexed| {
            let next = indexed.next.max(archived.start);
            archived.end.saturating_sub(next) <= UNINDEXED_MAX
        });
        tokio::time::timeout(PATIENCE, near).await.is_ok()
    }

    /// Finds messages without the store.
    fn look_through(
        &self,
        mark: Mark,
        ids: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<u64>> {
        if ids.is_empty() || limit == 0 {
            return Ok(Vec::new());
        }
        if ids.end - ids.start > UNINDEXED_MAX {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let ledgers = &self.inner.ledgers;
        let mut found = Vec::new();
        for (id, stored) in ledgers.range(Space::Archive, ids, order, usize::MAX)? {
            if found.len() < limit && marks::split(stored)?.1.contains(&mark) {
                found.push(id);
            }
        }
        Ok(found)
    }

    /// Uses the store, and opens it if need be. One that is damaged is deleted, and made again.
    fn with_store<T>(&self, work: impl Fn(&IndexStore) -> io::Result<T>) -> io::Result<T> {
        let slot = self.inner.store.read();
        let slot = slot.unwrap_or_else(PoisonError::into_inner);
        let done = match &*slot {
            Slot::Open(store) => work(store),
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
            Err(error) if store::will_pass(error) => self.open_again(),
            Err(_) => self.make_again()?,
        }
        done
    }

    fn slot(&self) -> RwLockWriteGuard<'_, Slot> {
        let slot = self.inner.store.write();
        slot.unwrap_or_else(PoisonError::into_inner)
    }

    fn open(&self) -> io::Result<()> {
        let mut slot = self.slot();
        if matches!(*slot, Slot::NotOpen) {
            *slot = Slot::Open(IndexStore::open(&self.inner.dir)?);
        }
        Ok(())
    }

    /// Closes the store until it is needed. It takes no writes after one that failed.
    fn open_again(&self) {
        let mut slot = self.slot();
        if matches!(*slot, Slot::Open(_)) {
            *slot = Slot::NotOpen;
            self.distrust();
        }
    }

    /// Deletes the store. The indexer then begins with the first message.
    fn make_again(&self) -> io::Result<()> {
        let mut slot = self.slot();
        if matches!(*slot, Slot::Open(_)) {
            *slot = Slot::NotOpen;
            self.distrust();
            IndexStore::delete(&self.inner.dir)?;
        }
        Ok(())
    }

    /// Releases the files. Blocks until nobody uses them.
    pub fn close(&self) {
        *self.slot() = Slot::Closed;
    }
}

impl FindByMark for ArchiveIndex {
    fn read(&self, id: u64) -> io::Result<Option<(Bytes, Vec<Mark>)>> {
        let stored = self.inner.ledgers.get(Space::Archive, id)?;
        stored.map(marks::split).transpose()
    }

    fn find(
        &self,
        mark: Mark,
        ids: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<u64>> {
        let border = self.indexed().next.clamp(ids.start, ids.end.max(ids.start));
        let (old, new) = (ids.start..border, border..ids.end);
        let newest_first = order == Order::Descending;
        let mut found = Vec::new();
        for is_new in [newest_first, !newest_first] {
            let left = limit - found.len();
            found.extend(if is_new {
                self.look_through(mark, new.clone(), order, left)?
            } else if old.is_empty() {
                Vec::new()
            } else {
                self.with_store(|store| store.find(mark, old.clone(), order, left))?
            });
        }
        Ok(found)
    }
}
