//! An ordered key-value store for the log, the tables and a few small records.
//!
//! Raft needs atomic batches and a reliable sync. The [`LogEngine`] trait specifies exactly that,
//! so the underlying engine can be replaced. One thread writes; any thread may read.

mod disk;
#[cfg(any(test, feature = "testing"))]
mod memory;
mod sled;

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use hearth_state::tables::KeyRanges;

pub use self::disk::Disk;
use self::disk::DiskEngine;
#[cfg(any(test, feature = "testing"))]
pub use self::memory::MemoryDisk;
pub use self::sled::{
    LogIntegrity, SledEngine, catch_sled_panic, init_recovery_trials, report_sled_panic,
};

/// The engine to open.
#[derive(Clone, Debug)]
pub enum Engine {
    /// On disk, with a page cache of `cache_bytes` for sled.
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

    /// Opens the store whose log is in `dir`, or creates one. An existing store is unchanged until
    /// [`LogEngine::activate`]. Blocks.
    ///
    /// # Errors
    /// See [`SledEngine::open`].
    pub fn open(&self, dir: &Path) -> io::Result<Box<dyn LogEngine>> {
        Ok(match self {
            Self::Sled { cache_bytes } => Box::new(DiskEngine::open(dir, *cache_bytes)?),
            #[cfg(any(test, feature = "testing"))]
            Self::Memory(disk) => Box::new(disk.open()?),
        })
    }

    /// Like [`Engine::open`], and passes the store to `verify`. Damage is reported only if a second attempt finds it too,
    /// because sled takes a read error for damage. Blocks.
    ///
    /// # Errors
    /// Those of [`Engine::open`] and of `verify`.
    pub fn open_verified<T: Send + 'static>(
        &self,
        dir: &Path,
        verify: fn(&dyn TableReader) -> io::Result<T>,
    ) -> io::Result<(Box<dyn LogEngine>, T)> {
        let attempt = || {
            let engine = self.clone();
            let path = dir.to_owned();
            let open = move || {
                let engine = engine.open(&path)?;
                let verified = verify(&*engine.reader())?;
                Ok((engine, verified))
            };
            catch_sled_panic(open).inspect_err(|_| SledEngine::clean_up(dir))
        };

        // The outer error is a panic of sled, and the inner one an error of `open` or `verify`.
        match attempt() {
            Ok(Err(error)) if error.kind() == io::ErrorKind::InvalidData => attempt()?,
            Ok(result) => result,
            Err(panic) => match attempt()? {
                Ok(_) => Err(io::Error::other(
                    "a read of the log failed once; start again",
                )),
                // The stopped thread has the files open.
                Err(error) if error.kind() == io::ErrorKind::ResourceBusy => Err(panic),
                Err(error) => Err(error),
            },
        }
    }
}

/// The log, its metadata, or a table.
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

    /// The keyspaces that are derived from the log, in ascending order.
    pub const TABLES: [Self; 4] = [Self::Audit, Self::Archive, Self::Payloads, Self::Changes];

    pub const fn is_table(self) -> bool {
        !matches!(self, Self::Log | Self::Meta)
    }

    pub const fn name(self) -> &'static str {
        match self {
            Self::Log => "log",
            Self::Meta => "meta",
            Self::Audit => "audit",
            Self::Archive => "archive",
            Self::Payloads => "payloads",
            Self::Changes => "changes",
        }
    }

    /// Names some records for an operator.
    pub fn describe(self, keys: &Range<u64>) -> String {
        let what = match self {
            Self::Log => "log entries",
            Self::Meta => "metadata records",
            Self::Audit => "audit entries",
            Self::Archive => "archived messages",
            Self::Payloads => "PubSub payloads",
            Self::Changes => "change feed entries",
        };
        format!("{what} {} to {}", keys.start, keys.end.saturating_sub(1))
    }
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
    pub const fn space(&self) -> Keyspace {
        match self {
            Self::Put { space, .. }
            | Self::Delete { space, .. }
            | Self::DeleteRange { space, .. } => *space,
        }
    }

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
    /// Makes what was recovered the durable content of the store. The first write does so too.
    ///
    /// # Errors
    /// The disk failed.
    fn activate(&mut self) -> io::Result<()> {
        Ok(())
    }

    /// Applies a batch atomically, even across a crash. Readers see it immediately, but it is
    /// durable only after [`LogEngine::sync`].
    ///
    /// # Errors
    /// The disk failed.
    fn write(&mut self, batch: Batch) -> io::Result<()>;

    /// Makes everything written so far durable.
    ///
    /// # Errors
    /// The disk failed.
    fn sync(&mut self) -> io::Result<()>;

    /// Empties the journal, and writes and syncs something that changes no data, so that an idle node notices a stalled disk
    /// or a deleted file.
    ///
    /// # Errors
    /// The disk failed.
    fn probe(&mut self) -> io::Result<()> {
        Ok(())
    }

    /// Like [`LogEngine::probe`], and leaves the store in a state that needs no replay.
    ///
    /// # Errors
    /// The disk failed.
    fn prepare_close(&mut self) -> io::Result<()> {
        self.probe()
    }

    /// A reader for any thread.
    fn reader(&self) -> Arc<dyn TableReader>;

    /// Releases the files. Readers get errors afterwards.
    fn close(&mut self);
}

impl LogEngine for Box<dyn LogEngine> {
    fn activate(&mut self) -> io::Result<()> {
        (**self).activate()
    }

    fn write(&mut self, batch: Batch) -> io::Result<()> {
        (**self).write(batch)
    }

    fn sync(&mut self) -> io::Result<()> {
        (**self).sync()
    }

    fn probe(&mut self) -> io::Result<()> {
        (**self).probe()
    }

    fn prepare_close(&mut self) -> io::Result<()> {
        (**self).prepare_close()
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

    /// The keys without a record whose loss an operator has accepted.
    fn lost(&self, _: Keyspace) -> KeyRanges {
        KeyRanges::default()
    }

    /// The store on disk behind this reader, if there is one.
    fn disk(&self) -> Option<&Arc<Disk>> {
        None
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

pub(crate) fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::NotConnected, "the store is closed")
}
