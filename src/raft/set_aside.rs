//! Moves damaged data out of the way without deleting it.
//!
//! The data directory may be a mount point, so its parts move into a subdirectory.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::metrics::process;
use hearth_store::file_ownership::dir_size;
use hearth_store::files::FILES_DIR;
use hearth_store::segments::TABLES_DIR;

use super::crash_loop::Crash;
use super::data_dir::{INDEX_DIR, LOG_DIR, OpenError, SNAPSHOTS_DIR, lock};
use super::identity::IDENTITY_FILE;

const PREFIX: &str = "set-aside-";

/// The identity moves last. Until then a start finds the directory damaged, and finishes the move.
const PARTS: [&str; 6] = [
    LOG_DIR,
    TABLES_DIR,
    SNAPSHOTS_DIR,
    INDEX_DIR,
    FILES_DIR,
    IDENTITY_FILE,
];

/// A joining node first stores the tables without compression, which takes about this many times their size.
const TRANSFER_FACTOR: u64 = 3;

/// Creates a new directory for data that is set aside.
pub(crate) fn create_dir(dir: &Path) -> io::Result<PathBuf> {
    let path = dir.join(format!(
        "{PREFIX}{}",
        Timestamp::now().to_stamp().replace(':', "")
    ));
    DirBuilder::new().mode(0o700).create(&path)?;
    Ok(path)
}

/// The directories that were set aside in a data directory.
pub(crate) fn list(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = fs::read_dir(dir)?.collect::<io::Result<Vec<_>>>()?;
    found.retain(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX));
    found.sort_by_key(fs::DirEntry::file_name);
    Ok(found.iter().map(fs::DirEntry::path).collect())
}

/// Checks that the disk has room for a second copy of the data. Blocks.
///
/// # Errors
/// It has not. The text says how much is missing.
pub fn check_room_to_rejoin(dir: &Path) -> Result<(), String> {
    let size = |part: &&str| dir_size(&dir.join(part));
    let needed = PARTS.iter().map(size).sum::<u64>() + TRANSFER_FACTOR * size(&TABLES_DIR);
    match process::disk(dir) {
        Some([free, _]) if free < needed => Err(format!(
            "its disk has {} MiB free, but a second copy of the data needs {} MiB",
            free >> 20,
            needed.div_ceil(1 << 20)
        )),
        _ => Ok(()),
    }
}

/// Sets the node's identity and all its replicated data aside, so that it starts as a new node. Returns where they are.
/// Blocks.
///
/// # Errors
/// The directory is in use, or the disk failed.
pub fn set_aside(dir: &Path) -> Result<PathBuf, OpenError> {
    let _lock = lock(dir)?;
    let moved = || {
        let aside = create_dir(dir)?;
        Crash::clear(dir)?;
        for part in PARTS {
            if dir.join(part).try_exists()? {
                fs::rename(dir.join(part), aside.join(part))?;
                File::open(&aside)?.sync_all()?;
                File::open(dir)?.sync_all()?;
            }
        }
        Ok(aside)
    };
    moved().map_err(|error| OpenError::disk(dir, error))
}
