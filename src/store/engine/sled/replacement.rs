//! A defragmented copy of sled's file, while it is being written.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use sled::{Db, IVec};

use super::page_cache::PageCacheCharge;
use super::{open_sled, switch, to_io_error};

const COPY_DIR: &str = "copy";

/// A new sled database that will replace the store's file.
pub(super) struct Replacement {
    /// The directory of the store.
    dir: PathBuf,
    db: Db,
    file: File,
    page_cache: PageCacheCharge,
}

impl Replacement {
    /// Creates an empty replacement for the store in `dir`.
    pub(crate) fn create(dir: &Path, cache_bytes: u64) -> io::Result<Self> {
        delete_unfinished(dir)?;
        let copy = dir.join(COPY_DIR);
        Ok(Self {
            dir: dir.to_owned(),
            db: open_sled(&copy, cache_bytes)?,
            file: File::open(copy.join("db"))?,
            page_cache: PageCacheCharge::new(cache_bytes),
        })
    }

    /// Stores records whose keys follow all others.
    ///
    /// The keys are first inserted with empty values, so that sled splits its pages while they are
    /// small. Otherwise it would write each record three times.
    pub(crate) fn append(&self, records: &[(IVec, IVec)]) -> io::Result<()> {
        for (key, _) in records {
            self.set(key, Some(IVec::default()))?;
        }
        for (key, record) in records {
            self.set(key, Some(record.clone()))?;
        }
        self.page_cache.set_file_length(self.length()?);
        Ok(())
    }

    /// Stores or deletes (`None`) a record.
    pub(crate) fn set(&self, key: &[u8], record: Option<IVec>) -> io::Result<()> {
        let before = match record {
            Some(record) => self.db.insert(key, record),
            None => self.db.remove(key),
        };
        before.map(drop).map_err(to_io_error)
    }

    pub(crate) fn sync(&self) -> io::Result<()> {
        self.db.flush().map(drop).map_err(to_io_error)
    }

    pub(crate) fn length(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    /// Moves the file over the old one. It stays open: sled would need its
    /// path only for a blob, and [records are too small](super::record::MAX_RECORD) for one.
    pub(crate) fn install(self) -> io::Result<(Db, File)> {
        switch::install(&self.dir, &self.dir.join(COPY_DIR))?;
        Ok((self.db, self.file))
    }
}

pub(super) fn delete_unfinished(dir: &Path) -> io::Result<()> {
    switch::delete_dir(&dir.join(COPY_DIR))
}
