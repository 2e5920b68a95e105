//! An ordered key-value store for the log, the tables and a few small records.
//!
//! Raft needs atomic batches and a reliable sync. The [`LogEngine`] trait specifies exactly that,
//! so the underlying engine can be replaced. One thread writes; any thread may read.

#[cfg(any(test, feature = "testing"))]
mod memory;
mod sled;

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;

#[cfg(any(test, feature = "testing"))]
pub use self::memory::MemoryDisk;
pub use self::sled::SledEngine;

/// The engine to open.
#[derive(Clone, Debug)]
pub enum Engine {
    /// On disk, with a page cache of `cache_bytes`.
    Sled { cache_bytes: u64 },
    #[cfg(any(test, feature = "testing"))]
    Memory(MemoryDisk),
}

impl Engine {
    /// Whether `dir` holds a store. Changes nothing.
    pub fn has_store(&self, dir: &Path) -> bool {
        match self {
            Self::Sled { .. } => SledEngine::exists(dir),
            #[cfg(any(test, feature = "testing"))]
            Self::Memory(_) => true,
        }
    }

    /// Opens the store in `dir` or creates one. Blocks.
    ///
    /// # Errors
    /// See [`SledEngine::open`].
    pub fn open(&self, dir: &Path) -> io::Result<Box<dyn LogEngine>> {
        Ok(match self {
            Self::Sled { cache_bytes } => Box::new(SledEngine::open(dir, *cache_bytes)?),
            #[cfg(any(test, feature = "testing"))]
            Self::Memory(disk) => Box::new(disk.open()?),
        })
    }
}

/// A keyspace. All keyspaces share the batches and the sync of one store.
///
/// Except in [`Keyspace::Meta`], new keys usually follow the last one. An engine may therefore pack
/// adjacent keys into one record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Keyspace {
    /// Raft log entries by index.
    Log = 1,
    /// Small records under fixed keys, such as the vote. At most 4 KiB in total.
    Meta = 2,
    /// The audit log.
    Audit = 3,
    /// The message archive (MAM).
    Archive = 4,
    /// PubSub payloads.
    Payloads = 5,
    /// The change feed.
    Changes = 6,
}

impl Keyspace {
    pub const ALL: [Self; 6] = [
        Self::Log,
        Self::Meta,
        Self::Audit,
        Self::Archive,
        Self::Payloads,
        Self::Changes,
    ];
}

/// One change to the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Op {
    /// Stores `value` under `key`, replacing any older value.
    Put {
        space: Keyspace,
        key: u64,
        value: Bytes,
    },
    /// Deletes `key`.
    Delete { space: Keyspace, key: u64 },
    /// Deletes every key of `keys`.
    DeleteRange { space: Keyspace, keys: Range<u64> },
}

/// The memory that an operation takes besides its value, in bytes.
const OP_OVERHEAD: usize = 32;

impl Op {
    /// The memory that it takes, in bytes.
    pub fn size(&self) -> usize {
        match self {
            Self::Put { value, .. } => value.len().saturating_add(OP_OVERHEAD),
            Self::Delete { .. } | Self::DeleteRange { .. } => OP_OVERHEAD,
        }
    }
}

/// Changes that are applied together and in order: a later one sees the earlier ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Batch {
    pub ops: Vec<Op>,
}

/// The order in which a range is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Smallest key first.
    Ascending,
    /// Largest key first.
    Descending,
}

/// The write interface of a store, used by a single thread.
///
/// After the first error the state of the disk is unknown, so the caller must stop using the
/// engine. In particular, a second `fsync` after a failed one proves nothing.
pub trait LogEngine: Send + 'static {
    /// Applies a batch atomically, even across a crash. Readers see it immediately, but it is
    /// durable only after [`LogEngine::sync`]. A large batch performs syncs of its own.
    ///
    /// # Errors
    /// The disk failed.
    fn write(&mut self, batch: Batch) -> io::Result<()>;

    /// Makes everything written so far durable.
    ///
    /// # Errors
    /// The disk failed.
    fn sync(&mut self) -> io::Result<()>;

    /// How many bytes the next batch can have without needing a sync of its own.
    fn bytes_until_sync(&self) -> usize {
        usize::MAX
    }

    /// A reader for any thread.
    fn reader(&self) -> Arc<dyn TableReader>;

    /// Releases the files. Readers get errors afterwards.
    fn close(&mut self);
}

impl LogEngine for Box<dyn LogEngine> {
    fn write(&mut self, batch: Batch) -> io::Result<()> {
        (**self).write(batch)
    }

    fn sync(&mut self) -> io::Result<()> {
        (**self).sync()
    }

    fn bytes_until_sync(&self) -> usize {
        (**self).bytes_until_sync()
    }

    fn reader(&self) -> Arc<dyn TableReader> {
        (**self).reader()
    }

    fn close(&mut self) {
        (**self).close();
    }
}

/// Reads records from any thread, concurrently with the writer.
pub trait TableReader: Send + Sync {
    /// The value of `key`.
    ///
    /// # Errors
    /// The disk failed or the record is corrupt.
    fn get(&self, space: Keyspace, key: u64) -> io::Result<Option<Bytes>>;

    /// The first `limit` records of `keys` in the given order.
    ///
    /// # Errors
    /// The disk failed or a record is corrupt.
    fn range(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<(u64, Bytes)>>;

    /// The first records of `keys` in ascending order, up to `limit` and up to the one that reaches
    /// `max_bytes`. Only an empty page means that there are no more.
    ///
    /// # Errors
    /// The disk failed or a record is corrupt.
    fn page(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        limit: usize,
        max_bytes: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        Ok(up_to_bytes(
            self.range(space, keys, Order::Ascending, limit)?,
            max_bytes,
        ))
    }
}

/// The size of a page for a reader that goes through a whole table.
pub const PAGE_BYTES: usize = 1 << 20;

/// The records up to the one that reaches `max_bytes`.
pub(crate) fn up_to_bytes(mut records: Vec<(u64, Bytes)>, max_bytes: usize) -> Vec<(u64, Bytes)> {
    let mut bytes = 0;
    let last = records.iter().position(|(_, value)| {
        bytes += value.len();
        bytes >= max_bytes
    });
    records.truncate(last.map_or(usize::MAX, |last| last + 1));
    records
}

/// The error for corrupt stored data.
pub fn damaged(what: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("damaged store: {what}"))
}

/// The first `limit` items in the given order, from items in ascending order.
pub(crate) fn first_in_order<T>(
    items: impl DoubleEndedIterator<Item = T>,
    order: Order,
    limit: usize,
) -> Vec<T> {
    match order {
        Order::Ascending => items.take(limit).collect(),
        Order::Descending => items.rev().take(limit).collect(),
    }
}

fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::NotConnected, "the store is closed")
}
