//! Writes to sled, and syncs its file before sled relies on what it wrote.
//!
//! sled takes for durable what it has handed to the kernel. It says so in the head of its next
//! segment, and then uses the space of older copies again. After a power cut it believes the newest
//! head that it finds, and looks for gaps only behind it. If the file was not synced in between, the
//! pages before that head may be lost, and with them the whole store. So [`SyncedDb`] never lets
//! sled write more than [`MAX_UNSYNCED`] between two syncs.

use std::fs::File;
use std::io::{self, Seek, SeekFrom};
use std::sync::Arc;

use super::super::closed;
use super::{SharedDb, failed};

/// The most bytes that sled may write between two syncs: a segment of its file. With two, one of
/// ten emulated power cuts damaged the store, with one none of 48.
const MAX_UNSYNCED: usize = 512 * 1024;

/// How many bytes sled writes for each byte of a new record: it writes the neighbours again, more
/// than once while a leaf fills up. Measured: 3 to 4.7.
const WRITE_FACTOR: usize = 4;

/// What a record takes besides its bytes.
pub(super) const RECORD_OVERHEAD: usize = 32;

/// How many bytes sled writes to delete a record. Measured: 2 to 5 KiB.
const DELETE_COST: usize = 5 * 1024;

/// See the module.
pub(super) struct SyncedDb {
    db: SharedDb,
    /// sled's file.
    file: File,
    /// An estimate of the bytes that sled has written since the last sync.
    unsynced: usize,
    /// Called after each sync, with the length of all that sled has written so far.
    #[cfg(test)]
    pub on_sync: Option<Box<dyn FnMut(i64) + Send>>,
}

impl SyncedDb {
    /// Everything in `file` must be durable.
    pub fn new(db: SharedDb, file: File) -> Self {
        Self {
            db,
            file,
            unsynced: 0,
            #[cfg(test)]
            on_sync: None,
        }
    }

    pub fn db(&self) -> io::Result<Arc<::sled::Db>> {
        self.db.load_full().ok_or_else(closed)
    }

    /// The handle for readers.
    pub fn shared(&self) -> SharedDb {
        Arc::clone(&self.db)
    }

    /// How many bytes of records can be inserted before the next sync.
    pub fn room(&self) -> usize {
        MAX_UNSYNCED.saturating_sub(self.unsynced) / WRITE_FACTOR
    }

    /// The length of the file.
    pub fn length(&mut self) -> io::Result<u64> {
        self.file.seek(SeekFrom::End(0))
    }

    /// Goes on with another file, in which everything is durable.
    pub fn replace(&mut self, db: ::sled::Db, file: File) {
        let db = self.db.swap(Some(Arc::new(db)));
        let file = std::mem::replace(&mut self.file, file);
        self.unsynced = 0;
        // Whoever closes a large deleted file last waits for the disk. Without a thread it is we.
        drop(std::thread::Builder::new().spawn(move || release(db, &file)));
    }

    /// Inserts a record. A power cut may keep it and lose the next one.
    pub fn insert(&mut self, key: &[u8], record: Vec<u8>) -> io::Result<()> {
        self.sync_before(insert_cost(&record))?;
        self.db()?.insert(key, record).map(drop).map_err(failed)
    }

    /// Deletes a record. A power cut may keep the next one.
    pub fn remove(&mut self, key: &[u8]) -> io::Result<()> {
        self.sync_before(DELETE_COST)?;
        self.db()?.remove(key).map(drop).map_err(failed)
    }

    /// Replaces or deletes (`None`) records: all or, after a crash, none.
    ///
    /// sled counts nothing of a batch as durable before it has handed over all of it. So a large
    /// one needs a sync before and after it, but none inside.
    pub fn apply(
        &mut self,
        changes: impl IntoIterator<Item = (Vec<u8>, Option<Vec<u8>>)>,
    ) -> io::Result<()> {
        let mut batch = ::sled::Batch::default();
        let mut cost = 0;
        for (key, record) in changes {
            cost += record.as_deref().map_or(DELETE_COST, insert_cost);
            match record {
                Some(record) => batch.insert(key, record),
                None => batch.remove(key),
            }
        }
        self.sync_before(cost)?;
        self.db()?.apply_batch(batch).map_err(failed)?;
        if self.unsynced > MAX_UNSYNCED {
            self.sync()?;
        }
        Ok(())
    }

    /// Makes everything durable.
    pub fn sync(&mut self) -> io::Result<()> {
        let db = self.db()?;
        db.flush().map_err(failed)?;
        self.file.sync_data()?;
        self.unsynced = 0;
        #[cfg(test)]
        if let Some(hook) = &mut self.on_sync {
            hook(db.context.pagecache.log.stable_offset());
        }
        Ok(())
    }

    /// Syncs if a write of this cost would exceed the bound, and counts it.
    fn sync_before(&mut self, cost: usize) -> io::Result<()> {
        if self.unsynced > 0 && self.unsynced + cost > MAX_UNSYNCED {
            self.sync()?;
        }
        self.unsynced += cost;
        Ok(())
    }

    /// Closes sled and waits until the files are free.
    pub fn close(&self) -> io::Result<()> {
        release(self.db.swap(None), &self.file)
    }
}

/// sled's threads hold its file a little longer than we do. Its lock tells when they are done.
fn release(db: Option<Arc<::sled::Db>>, file: &File) -> io::Result<()> {
    drop(db);
    file.lock().and_then(|()| file.unlock())
}

fn insert_cost(record: &[u8]) -> usize {
    (record.len() + RECORD_OVERHEAD) * WRITE_FACTOR
}
