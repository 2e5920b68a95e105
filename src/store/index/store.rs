//! The on-disk index: for each index key, the numbers of the messages that have it.
//!
//! Index keys arrive in random order, for which sled would need many times the memory. They are
//! therefore kept in a separate LSM tree, fjall.
//!
//! New entries collect in a [`WriteBuffer`]. A full buffer is ingested as one table, which bypasses
//! fjall's journal and memtable. After a crash, the indexer reads the buffered messages again.

use std::collections::BTreeSet;
use std::error::Error;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use fjall::compaction::filter::{
    CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict,
};
use fjall::config::FilterPolicy;
use fjall::{AbstractTree, Database, Keyspace, KeyspaceCreateOptions};
use hearth_base::memory::{CacheSize, Charge, Part};
use hearth_base::sync::Mutex;
use hearth_state::IndexKey;
use rustix::io::Errno;

use super::buffer::{Entry, WriteBuffer, entry};
use crate::engine::{Order, damaged, first_in_order};

const STORE_DIR: &str = "marks";

/// The memtable size, in bytes. There can be five memtables. With smaller ones, fjall spends most
/// of its time on compaction.
const MEMTABLE_BYTES: u64 = 16 << 20;
/// The minimum that fjall accepts, in bytes.
const JOURNAL_BYTES_MAX: u64 = 64 << 20;
const OPEN_FILES: usize = 100;
/// With more threads, fjall's first one spins for as long as a compaction waits for the others.
const WORKERS: usize = 1;

/// The write buffer is flushed at this many entries, which is about what a memtable holds.
const BUFFER_ENTRIES: usize = if cfg!(test) { 4_000 } else { 200_000 };
/// It is also flushed by the first write after this time, so that a restart has little to index.
const FLUSH_INTERVAL: Duration = Duration::from_secs(60);
const FLUSH_TIMEOUT: Duration = Duration::from_secs(20);
/// Ingestion has no backpressure. With this many uncompacted tables, writes go through the journal,
/// where fjall makes them wait.
const LEVEL_0_TABLES_MAX: usize = 30;

/// The store is deleted after this many unfinished attempts to open it, because fjall may panic on
/// a corrupt one.
const OPEN_ATTEMPTS_MAX: u64 = 3;

/// How many entries one step of the scrub reads.
const VERIFIED_ENTRIES: usize = 100_000;

/// The key of the [`IndexPosition`]. All other keys are an index key followed by a message number.
const POSITION_KEY: [u8; 1] = [0xFF];
const INDEX_KEY_LEN: usize = size_of::<IndexKey>();

/// How far the archive is indexed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct IndexPosition {
    /// The number of the first message that is not in the index.
    pub next: u64,
    /// The checksum of the message before it. It differs if the archive has a different history.
    pub checksum: u32,
}

impl IndexPosition {
    fn encode(self) -> Vec<u8> {
        [&self.next.to_be_bytes()[..], &self.checksum.to_be_bytes()].concat()
    }

    fn decode(stored: &[u8]) -> io::Result<Self> {
        let wrong = || damaged("the archive index has a malformed position record");
        let (next, checksum) = stored.split_first_chunk().ok_or_else(wrong)?;
        Ok(Self {
            next: u64::from_be_bytes(*next),
            checksum: u32::from_be_bytes(checksum.try_into().map_err(|_| wrong())?),
        })
    }
}

/// The fjall database that holds the index.
pub(crate) struct IndexStore {
    db: Database,
    entries_by_key: Keyspace,
    first: Arc<AtomicU64>,
    /// Readers load it before they read the database, so a concurrent flush hides no entry.
    buffered: ArcSwap<Buffered>,
    /// The lock also serializes writes.
    last_flush: Mutex<Instant>,
    charge: Charge,
}

#[derive(Clone)]
struct Buffered {
    entries: WriteBuffer,
    /// The position including those entries.
    position: IndexPosition,
}

impl IndexStore {
    /// Opens the index in `dir`, replacing a corrupt one with an empty one. Blocks.
    ///
    /// # Errors
    /// The disk failed or is full, too many files are open, or the index is open already.
    pub(crate) fn open(dir: &Path) -> io::Result<Self> {
        Self::open_with(dir, open_store)
    }

    pub(super) fn open_with(
        dir: &Path,
        open_store: impl Fn(&Path) -> io::Result<Self>,
    ) -> io::Result<Self> {
        let attempts = dir.join("attempts");
        fs::create_dir_all(dir)?;
        let mut file = OpenOptions::new()
            .create(true)
            .append(true)
            .open(&attempts)?;
        file.write_all(b".")?;
        if file.metadata()?.len() > OPEN_ATTEMPTS_MAX {
            Self::delete(dir)?;
        }
        let opened = match open_store(dir) {
            Err(error) if !is_transient(&error) => {
                tracing::warn!(%error, "the archive index is damaged and is being rebuilt");
                Self::delete(dir)?;
                open_store(dir)
            }
            opened => opened,
        };
        // A read error that repeats counts like a panic.
        if !opened.as_ref().is_err_and(is_read_error) {
            fs::remove_file(&attempts)?;
        }
        opened
    }

    pub(crate) fn exists(dir: &Path) -> bool {
        dir.join(STORE_DIR).exists()
    }

    /// Deletes the index in `dir`, which must not be open.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) fn delete(dir: &Path) -> io::Result<()> {
        match fs::remove_dir_all(dir.join(STORE_DIR)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }

    /// Accounts for the block cache, the memtables and the write buffer.
    pub(super) fn update_charge(&self) {
        let buffer = self.buffered.load().entries.len() * size_of::<Entry>();
        self.charge
            .set(self.db.cache_size() + self.db.write_buffer_size() + buffer as u64);
    }

    /// How far the archive is indexed.
    pub(crate) fn position(&self) -> IndexPosition {
        self.buffered.load().position
    }

    /// Adds the entries of the messages up to a new position.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) fn add(
        &self,
        entries: &[(IndexKey, u64)],
        position: IndexPosition,
    ) -> io::Result<()> {
        let last_flush = self.last_flush.lock();
        let mut buffered = Buffered::clone(&self.buffered.load());
        buffered.entries.add(entries);
        buffered.position = position;
        let is_due =
            buffered.entries.len() >= BUFFER_ENTRIES || last_flush.elapsed() >= FLUSH_INTERVAL;
        self.buffered.store(Arc::new(buffered));
        drop(last_flush);
        if is_due { self.flush() } else { Ok(()) }
    }

    /// Writes the buffered entries and their position atomically.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) fn flush(&self) -> io::Result<()> {
        let mut last_flush = self.last_flush.lock();
        let buffered = self.buffered.load_full();
        let (entries, position) = (buffered.entries.sorted(), buffered.position);
        // Small tables would make compactions more frequent.
        let is_large = entries.len() >= BUFFER_ENTRIES / 2;
        let written = match is_large && self.entries_by_key.l0_table_count() < LEVEL_0_TABLES_MAX {
            true => self.ingest(&entries, position),
            false => self.write_batch(&entries, position),
        };
        written.map_err(to_io_error)?;
        let entries = WriteBuffer::default();
        self.buffered
            .store(Arc::new(Buffered { entries, position }));
        *last_flush = Instant::now();
        Ok(())
    }

    /// fjall requires strictly ascending keys.
    fn ingest(&self, sorted: &[Entry], position: IndexPosition) -> fjall::Result<()> {
        let at = sorted.partition_point(|entry| encode(*entry)[..] < POSITION_KEY[..]);
        // Ingestion would flush the memtable too, but without ever starting a new journal.
        self.entries_by_key.rotate_memtable()?;
        let mut table = self.entries_by_key.start_ingestion()?;
        for entry in &sorted[..at] {
            table.write(encode(*entry), [])?;
        }
        table.write(POSITION_KEY, position.encode())?;
        for entry in &sorted[at..] {
            table.write(encode(*entry), [])?;
        }
        table.finish()
    }

    fn write_batch(&self, entries: &[Entry], position: IndexPosition) -> fjall::Result<()> {
        let mut batch = self.db.batch();
        for entry in entries {
            batch.insert(&self.entries_by_key, encode(*entry), []);
        }
        batch.insert(&self.entries_by_key, POSITION_KEY, position.encode());
        self.commit(batch)
    }

    /// Seals a full memtable at once. Left to the worker, it would grow throughout a compaction.
    fn commit(&self, batch: fjall::OwnedWriteBatch) -> fjall::Result<()> {
        batch.commit()?;
        if self.entries_by_key.tree.active_memtable().size() > MEMTABLE_BYTES {
            self.entries_by_key.rotate_memtable()?;
        }
        Ok(())
    }

    /// Removes messages.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) fn remove(&self, entries: &[(IndexKey, u64)]) -> io::Result<()> {
        self.flush()?;
        let mut batch = self.db.batch();
        for (index_key, id) in entries {
            batch.remove(&self.entries_by_key, key(*index_key, *id));
        }
        self.commit(batch).map_err(to_io_error)
    }

    /// The first `limit` messages in `ids` that have this index key, in the given order.
    ///
    /// # Errors
    /// The disk failed, or the index is corrupt.
    pub(crate) fn find(
        &self,
        index_key: IndexKey,
        ids: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<u64>> {
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        let buffered = self.buffered.load_full();
        let stored = self
            .entries_by_key
            .range(key(index_key, ids.start)..key(index_key, ids.end));
        let id = |found: fjall::Guard| id_of(&found.key().map_err(to_io_error)?);
        let stored: io::Result<Vec<u64>> = match order {
            Order::Ascending => stored.take(limit).map(id).collect(),
            Order::Descending => stored.rev().take(limit).map(id).collect(),
        };
        let mut found = stored?;
        let newer = buffered
            .entries
            .range(entry(index_key, ids.start)..entry(index_key, ids.end));
        found.extend(newer.map(|(_, id)| id));
        found.sort();
        found.dedup();
        Ok(first_in_order(found.into_iter(), order, limit))
    }

    /// The first `limit` distinct index keys in a range. It costs one seek for each.
    ///
    /// # Errors
    /// The disk failed, or the index is corrupt.
    pub(crate) fn keys(
        &self,
        range: Range<IndexKey>,
        limit: usize,
    ) -> io::Result<BTreeSet<IndexKey>> {
        let buffered = self.buffered.load_full();
        let (mut found, mut start) = (BTreeSet::new(), key(range.start, 0));
        while found.len() < limit
            && let Some(entry) = self.entries_by_key.range(start..key(range.end, 0)).next()
        {
            let entry = entry.key().map_err(to_io_error)?;
            let index_key = entry.first_chunk().copied().map(IndexKey);
            let index_key =
                index_key.ok_or_else(|| damaged("the archive index has a malformed key"))?;
            found.insert(index_key);
            start = key(index_key, u64::MAX);
        }
        let newer = buffered
            .entries
            .range(entry(range.start, 0)..entry(range.end, 0));
        found.extend(newer.map(|(index_key, _)| IndexKey(index_key.to_be_bytes())));
        Ok(found.into_iter().take(limit).collect())
    }

    /// Reads some entries from `from` on, which verifies the checksums of their blocks. Returns the next key.
    pub(crate) fn verify(&self, from: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let mut entries = self
            .entries_by_key
            .range(from..)
            .map(|found| found.key().map_err(to_io_error));
        entries
            .by_ref()
            .take(VERIFIED_ENTRIES)
            .try_for_each(|key| key.map(drop))?;
        Ok(entries.next().transpose()?.map(|key| key.to_vec()))
    }

    /// The size of the tables, and so the most that [`Self::compact`] writes before it frees any space.
    pub(crate) fn table_bytes(&self) -> u64 {
        self.entries_by_key.disk_space()
    }

    /// Rewrites the store without the entries of removed messages and of those before `first`.
    pub(crate) fn compact(&self, first: u64) -> io::Result<()> {
        self.purge_before(first);
        self.flush_memtable()?;
        self.entries_by_key.major_compact().map_err(to_io_error)?;
        // fjall deletes the old files when it next seals a memtable.
        self.flush_memtable()
    }

    /// fjall's own method would wait for ever if the disk failed.
    fn flush_memtable(&self) -> io::Result<()> {
        self.flush()?;
        self.entries_by_key.rotate_memtable().map_err(to_io_error)?;
        let started = Instant::now();
        while self.entries_by_key.tree.sealed_memtable_count() > 0 {
            if started.elapsed() > FLUSH_TIMEOUT {
                return Err(io::Error::new(
                    io::ErrorKind::Interrupted,
                    "the archive index is not being flushed",
                ));
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(())
    }

    /// Lets compaction drop the entries of all messages before `first`.
    pub(crate) fn purge_before(&self, first: u64) {
        self.first.store(first, Ordering::Relaxed);
    }
}

fn open_store(dir: &Path) -> io::Result<IndexStore> {
    let first = Arc::new(AtomicU64::new(0));
    let purge = Arc::new(Purge(Arc::clone(&first)));
    let db = Database::builder(dir.join(STORE_DIR))
        .cache_size(CacheSize::ARCHIVE_INDEX.bytes() as u64)
        .max_journaling_size(JOURNAL_BYTES_MAX)
        .max_cached_files(Some(OPEN_FILES))
        .worker_threads(WORKERS)
        .with_compaction_filter_factories(Arc::new(move |_| Some(Arc::clone(&purge) as _)))
        .open()
        .map_err(to_io_error)?;
    // Bloom filters only help point lookups.
    let options = || {
        KeyspaceCreateOptions::default()
            .max_memtable_size(MEMTABLE_BYTES)
            .filter_policy(FilterPolicy::disabled())
    };
    let entries_by_key = db.keyspace("marks", options).map_err(to_io_error)?;
    let position = match entries_by_key.get(POSITION_KEY).map_err(to_io_error)? {
        Some(stored) => IndexPosition::decode(&stored)?,
        None => IndexPosition::default(),
    };
    let entries = WriteBuffer::default();
    Ok(IndexStore {
        db,
        entries_by_key,
        first,
        buffered: ArcSwap::from_pointee(Buffered { entries, position }),
        last_flush: Mutex::new(Instant::now()),
        charge: Part::ArchiveIndex.charge(),
    })
}

fn key(index_key: IndexKey, id: u64) -> [u8; INDEX_KEY_LEN + 8] {
    encode(entry(index_key, id))
}

fn encode((index_key, id): Entry) -> [u8; INDEX_KEY_LEN + 8] {
    let mut key = [0; INDEX_KEY_LEN + 8];
    key[..INDEX_KEY_LEN].copy_from_slice(&index_key.to_be_bytes());
    key[INDEX_KEY_LEN..].copy_from_slice(&id.to_be_bytes());
    key
}

fn id_of(key: &[u8]) -> io::Result<u64> {
    let id = key.get(INDEX_KEY_LEN..).and_then(|id| id.try_into().ok());
    id.map(u64::from_be_bytes)
        .ok_or_else(|| damaged("the archive index has a malformed key"))
}

fn to_io_error(error: fjall::Error) -> io::Error {
    match error {
        fjall::Error::Io(error) => error,
        fjall::Error::Locked => io::ErrorKind::ResourceBusy.into(),
        fjall::Error::Poisoned => {
            io::Error::new(io::ErrorKind::Interrupted, "an earlier write has failed")
        }
        other => {
            let below = other.source().and_then(Error::source);
            let system = below.and_then(|error| error.downcast_ref::<io::Error>());
            let system = system.and_then(io::Error::raw_os_error);
            system.map_or_else(|| damaged(other), io::Error::from_raw_os_error)
        }
    }
}

/// Whether an error is caused by the machine's state, such as a full disk. The index is then intact
/// and is reopened later.
pub(super) fn is_transient(error: &io::Error) -> bool {
    let too_many_files = [Errno::MFILE, Errno::NFILE].map(Errno::raw_os_error);
    let has_transient_kind = matches!(
        error.kind(),
        io::ErrorKind::StorageFull
            | io::ErrorKind::QuotaExceeded
            | io::ErrorKind::ReadOnlyFilesystem
            | io::ErrorKind::PermissionDenied
            | io::ErrorKind::OutOfMemory
            | io::ErrorKind::ResourceBusy
            | io::ErrorKind::Interrupted
    );
    let code = error.raw_os_error();
    has_transient_kind
        || is_read_error(error)
        || code.is_some_and(|code| too_many_files.contains(&code))
}

pub(super) fn is_read_error(error: &io::Error) -> bool {
    Errno::from_io_error(error) == Some(Errno::IO)
}

/// A compaction filter that drops the entries of purged messages.
struct Purge(Arc<AtomicU64>);

struct PurgeBefore(u64);

impl Factory for Purge {
    fn name(&self) -> &str {
        "purge"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(PurgeBefore(self.0.load(Ordering::Relaxed)))
    }
}

impl CompactionFilter for PurgeBefore {
    fn filter_item(&mut self, item: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        Ok(match id_of(item.key()) {
            Ok(id) if id < self.0 => Verdict::Destroy,
            _ => Verdict::Keep,
        })
    }
}
