//! Writes to sled, and syncs its file before sled relies on what it wrote.
//!
//! sled treats whatever it has handed to the kernel as durable. It records that position in the
//! header of its next segment, and then reuses the space of older copies. After a power failure it
//! starts recovery at the segment that the newest header names. If that segment's own header was
//! lost, sled discards the whole store. [`SyncedDb`] therefore syncs the header of each segment
//! before sled can name the segment in another one.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Seek, SeekFrom};
use std::sync::Arc;

use arc_swap::ArcSwapOption;

use super::record::MAX_RECORD;
use super::{SharedDb, to_io_error};
use crate::engine::closed;

/// The size of a segment of sled's file, in bytes.
pub(super) const SEGMENT: i64 = 512 * 1024;

/// sled's write amplification for a new record: it rewrites the neighbours, more than once while a
/// leaf fills up. Measured: 3 to 4.7.
const WRITE_AMPLIFICATION: usize = 4;

/// The additional cost of replacing a record: sled rewrites its leaf, of up to 16 records, after every 10 changes.
const REPLACE_COST: usize = 16 * MAX_RECORD / 10;

/// The space that a record takes besides its bytes.
const RECORD_OVERHEAD: usize = 32;

/// How many bytes sled writes to delete a record. Measured: 2 to 5 KiB.
const DELETE_COST: usize = 5 * 1024;

/// A sled database with a bound on unsynced writes.
pub(super) struct SyncedDb {
    db: SharedDb,
    /// sled's file.
    file: File,
    /// sled's [`written_position`] at the last sync.
    synced: i64,
    /// An estimate of the bytes that sled has written since the last sync.
    unsynced: usize,
    /// Called after each sync, with the length of everything sled has written so far.
    #[cfg(any(test, feature = "testing"))]
    pub on_sync: Option<Box<dyn FnMut(i64) + Send>>,
}

impl SyncedDb {
    /// Everything in `file` must be durable.
    pub(crate) fn new(db: ::sled::Db, file: File) -> Self {
        Self {
            synced: written_position(&db),
            db: Arc::new(ArcSwapOption::from_pointee(db)),
            file,
            unsynced: 0,
            #[cfg(any(test, feature = "testing"))]
            on_sync: None,
        }
    }

    pub(crate) fn db(&self) -> io::Result<Arc<::sled::Db>> {
        self.db.load_full().ok_or_else(closed)
    }

    /// The handle for readers.
    pub(crate) fn shared(&self) -> SharedDb {
        Arc::clone(&self.db)
    }

    /// How many bytes of records can be inserted before the next sync.
    pub(crate) fn bytes_until_sync(&self) -> usize {
        self.max_unsynced()
            .saturating_sub(self.unsynced + REPLACE_COST)
            / WRITE_AMPLIFICATION
    }

    /// The limit for the estimate. Between two syncs, sled may fill the rest of the current segment
    /// and the next one. Half of that is a margin for the padding and the garbage collection that
    /// the estimate leaves out. Measured: up to 1.4 times the estimate.
    fn max_unsynced(&self) -> usize {
        let rest = SEGMENT - 1 - self.synced.rem_euclid(SEGMENT);
        usize::try_from(rest.midpoint(SEGMENT)).unwrap_or(0)
    }

    /// The position after the last synced byte.
    pub(crate) fn synced_end(&self) -> i64 {
        self.synced + 1
    }

    /// The length of the file.
    pub(crate) fn length(&mut self) -> io::Result<u64> {
        self.file.seek(SeekFrom::End(0))
    }

    /// Switches to another file, which must be fully synced.
    pub(crate) fn replace(&mut self, db: ::sled::Db, file: File) {
        self.synced = written_position(&db);
        let db = self.db.swap(Some(Arc::new(db)));
        let file = std::mem::replace(&mut self.file, file);
        self.unsynced = 0;
        // The last close of a large deleted file blocks on the disk, so do it on another thread. If
        // none can be spawned, it happens here.
        drop(std::thread::Builder::new().spawn(move || release(db, &file)));
    }

    /// Inserts a record. A power failure may keep it and lose the next one.
    pub(crate) fn insert(&mut self, key: &[u8], record: Vec<u8>) -> io::Result<()> {
        self.sync_before(insert_cost(&record))?;
        self.db()?
            .insert(key, record)
            .map(drop)
            .map_err(to_io_error)
    }

    /// Like [`SyncedDb::insert`], for a key that has a record.
    pub(crate) fn overwrite(&mut self, key: &[u8], record: Vec<u8>) -> io::Result<()> {
        self.sync_before(REPLACE_COST)?;
        self.insert(key, record)
    }

    /// Deletes a record. After a power failure, later deletions may be lost.
    pub(crate) fn remove(&mut self, key: &[u8]) -> io::Result<()> {
        self.sync_before(DELETE_COST)?;
        self.db()?.remove(key).map(drop).map_err(to_io_error)
    }

    /// Replaces or deletes (`None`) records atomically.
    ///
    /// sled treats no part of a batch as durable until it has handed all of it to the kernel, so a
    /// batch needs no sync in between. The leaves that it changes are split or merged by the next
    /// lookup. Those lookups are made here, because nothing would sync what a reader writes.
    pub(crate) fn apply(&mut self, changes: BTreeMap<Vec<u8>, Option<Vec<u8>>>) -> io::Result<()> {
        let db = self.db()?;
        let mut batch = ::sled::Batch::default();
        let mut keys = Vec::with_capacity(changes.len());
        for (key, record) in changes {
            match record {
                Some(record) => batch.insert(&key[..], record),
                None => batch.remove(&key[..]),
            }
            keys.push(key);
        }
        self.flush(&db)?;
        db.apply_batch(batch).map_err(to_io_error)?;
        self.flush(&db)?;
        for key in keys {
            db.contains_key(key).map_err(to_io_error)?;
            self.flush(&db)?;
        }
        Ok(())
    }

    /// Hands everything to the kernel, and syncs if that includes a new segment header.
    fn flush(&mut self, db: &::sled::Db) -> io::Result<()> {
        db.flush().map_err(to_io_error)?;
        self.unsynced = usize::try_from(written_position(db) - self.synced).unwrap_or(0);
        self.sync_before(0)
    }

    /// Makes everything durable.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        let db = self.db()?;
        db.flush().map_err(to_io_error)?;
        self.synced = written_position(&db);
        self.file.sync_data()?;
        self.unsynced = 0;
        #[cfg(any(test, feature = "testing"))]
        if let Some(hook) = &mut self.on_sync {
            hook(self.synced);
        }
        Ok(())
    }

    /// Syncs if a write of this cost would exceed the bound, and counts it. Also syncs if sled has
    /// flushed into a new segment, as it does to read a page that it has just written and evicted.
    fn sync_before(&mut self, cost: usize) -> io::Result<()> {
        let written = written_position(&*self.db()?);
        let has_new_header = written.div_euclid(SEGMENT) > self.synced.div_euclid(SEGMENT);
        if has_new_header || self.unsynced > 0 && self.unsynced + cost > self.max_unsynced() {
            self.sync()?;
        }
        self.unsynced += cost;
        Ok(())
    }

    /// Closes sled and waits until its files are released.
    pub(crate) fn close(&self) -> io::Result<()> {
        release(self.db.swap(None), &self.file)
    }
}

/// The log position of the last byte that sled has handed to the kernel, or -1.
fn written_position(db: &::sled::Db) -> i64 {
    db.context.pagecache.log.stable_offset()
}

/// sled's threads hold its file slightly longer than we do. Taking its lock waits for them.
fn release(db: Option<Arc<::sled::Db>>, file: &File) -> io::Result<()> {
    drop(db);
    file.lock().and_then(|()| file.unlock())
}

/// The space that a record takes, without write amplification.
pub(super) fn stored_size(record: &[u8]) -> u64 {
    (record.len() + RECORD_OVERHEAD) as u64
}

fn insert_cost(record: &[u8]) -> usize {
    (record.len() + RECORD_OVERHEAD) * WRITE_AMPLIFICATION
}
