//! Crash-safe replacement of sled's file with a defragmented copy.
//!
//! sled keeps a snapshot of its page table beside its file. The old page table must never be used
//! with the new file, which needs none. Each step is durable before the next:
//!
//! | step | recovery after a crash |
//! | --- | --- |
//! | the records are copied to `copy/db` | deletes the copy |
//! | `copy/db` becomes `db.new` | deletes `db.new`, if there is a page table |
//! | the page table is deleted | performs the last step |
//! | `db.new` becomes `db` | none needed |
//!
//! Nothing is written from the second step on, so both files have all durable records.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use sled::{Db, IVec};

use super::page_cache::PageCacheCharge;
use super::{open_sled, to_io_error};

const COPY_DIR: &str = "copy";
const NEW_FILE: &str = "db.new";

/// The name prefix of sled's page table snapshots.
const PAGE_TABLE_PREFIX: &str = "snap.";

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
        self.db.flush().map_err(to_io_error)?;
        self.file.sync_data()
    }

    pub(crate) fn length(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    /// Moves the file, which must be synced, over the old one. It stays open: sled would need its
    /// path only for a blob, and [records are too small](super::record::MAX_RECORD) for one.
    pub(crate) fn install(self) -> io::Result<(Db, File)> {
        let copy = self.dir.join(COPY_DIR);
        // sled's settings are the same for both files, but the old ones may be damaged.
        let settings = fs::read(copy.join("conf"))?;
        if fs::read(self.dir.join("conf")).ok() != Some(settings) {
            File::open(copy.join("conf"))?.sync_all()?;
            fs::rename(copy.join("conf"), self.dir.join("conf"))?;
        }
        install(&self.dir, &copy)?;
        Ok((self.db, self.file))
    }
}

/// Moves the file of the store in `copy` over that of the store in `dir`.
pub(super) fn install(dir: &Path, copy: &Path) -> io::Result<()> {
    fs::rename(copy.join("db"), dir.join(NEW_FILE))?;
    File::open(dir)?.sync_all()?;
    page_tables(dir)?.iter().try_for_each(fs::remove_file)?;
    complete_or_roll_back(dir)
}

/// Completes or rolls back an interrupted replacement in `dir`. See the table in the module
/// documentation.
pub(super) fn complete_or_roll_back(dir: &Path) -> io::Result<()> {
    let (finished, dir_file) = (dir.join(NEW_FILE), File::open(dir)?);
    if finished.try_exists()? {
        dir_file.sync_all()?;
        if page_tables(dir)?.is_empty() {
            fs::rename(finished, dir.join("db"))?;
        } else {
            fs::remove_file(finished)?;
        }
    }
    // Also needed at startup: a process may have been killed just before this line.
    dir_file.sync_all()?;
    delete_unfinished(dir)
}

pub(super) fn delete_unfinished(dir: &Path) -> io::Result<()> {
    delete_dir(&dir.join(COPY_DIR))
}

pub(super) fn delete_dir(dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

pub(super) fn page_tables(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for file in fs::read_dir(dir)? {
        let file = file?;
        if file
            .file_name()
            .to_string_lossy()
            .starts_with(PAGE_TABLE_PREFIX)
        {
            paths.push(file.path());
        }
    }
    Ok(paths)
}
