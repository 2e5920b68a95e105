//! The open sled database, which a defragmentation can replace under its readers.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Seek, SeekFrom};
use std::sync::Arc;

use arc_swap::ArcSwapOption;

use super::{SharedDb, to_io_error};
use crate::engine::closed;

pub(super) struct OpenDb {
    db: SharedDb,
    /// sled's file.
    file: File,
}

impl OpenDb {
    /// Everything in `file` must be durable.
    pub(crate) fn new(db: ::sled::Db, file: File) -> Self {
        Self {
            db: Arc::new(ArcSwapOption::from_pointee(db)),
            file,
        }
    }

    pub(crate) fn db(&self) -> io::Result<Arc<::sled::Db>> {
        self.db.load_full().ok_or_else(closed)
    }

    /// The handle for readers.
    pub(crate) fn shared(&self) -> SharedDb {
        Arc::clone(&self.db)
    }

    /// The position after the last durable byte.
    pub(crate) fn synced_end(&self) -> io::Result<i64> {
        Ok(self.db()?.context.pagecache.log.stable_offset() + 1)
    }

    /// The length of the file.
    pub(crate) fn length(&mut self) -> io::Result<u64> {
        self.file.seek(SeekFrom::End(0))
    }

    /// Switches to another file, which must be fully synced.
    pub(crate) fn replace(&mut self, db: ::sled::Db, file: File) {
        let db = self.db.swap(Some(Arc::new(db)));
        let file = std::mem::replace(&mut self.file, file);

        // The last close of a large deleted file blocks on the disk, so do it on another thread. If
        // none can be spawned, it happens here.
        drop(std::thread::Builder::new().spawn(move || release(db, &file)));
    }

    /// Stores a record. A power failure may keep it and lose the next one.
    pub(crate) fn insert(&self, key: &[u8], record: Vec<u8>) -> io::Result<()> {
        self.db()?
            .insert(key, record)
            .map(drop)
            .map_err(to_io_error)
    }

    /// Deletes a record. After a power failure, later deletions may be lost.
    pub(crate) fn remove(&self, key: &[u8]) -> io::Result<()> {
        self.db()?.remove(key).map(drop).map_err(to_io_error)
    }

    /// Replaces or deletes (`None`) records atomically.
    pub(crate) fn apply(&self, changes: BTreeMap<Vec<u8>, Option<Vec<u8>>>) -> io::Result<()> {
        let mut batch = ::sled::Batch::default();
        for (key, record) in changes {
            match record {
                Some(record) => batch.insert(key, record),
                None => batch.remove(key),
            }
        }
        self.db()?.apply_batch(batch).map_err(to_io_error)
    }

    /// Makes everything durable, because sled syncs through [`hearth_fsync`].
    pub(crate) fn sync(&self) -> io::Result<()> {
        self.db()?.flush().map(drop).map_err(to_io_error)
    }

    /// Like [`Self::sync`], and checks that sled does use [`hearth_fsync`] in this build.
    pub(crate) fn verify_sync(&self) -> io::Result<()> {
        let calls = hearth_fsync::calls();

        // An empty batch changes no record, but gives sled something to write.
        self.apply(BTreeMap::new())?;
        self.sync()?;

        match cfg!(target_os = "linux") && hearth_fsync::calls() == calls {
            true => Err(io::Error::other(
                "this build does not replace sync_file_range, so a power failure could destroy the log; report how it was linked",
            )),
            false => Ok(()),
        }
    }

    /// Closes sled and waits until its files are released.
    pub(crate) fn close(&self) -> io::Result<()> {
        release(self.db.swap(None), &self.file)
    }
}

/// sled's threads hold its file slightly longer than we do. Taking its lock waits for them.
fn release(db: Option<Arc<::sled::Db>>, file: &File) -> io::Result<()> {
    drop(db);
    file.lock().and_then(|()| file.unlock())
}
