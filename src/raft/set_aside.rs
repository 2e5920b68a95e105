//! Moves damaged data out of the way without deleting it.
//!
//! The data directory may be a mount point, so its parts move into a subdirectory. Uploaded files stay: they are named
//! by their hashes, and so are as good for the new member as for the old one.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::metrics::process;
use hearth_store::file_ownership::dir_size;
use hearth_store::segments::TABLES_DIR;

use super::crash_loop::Crash;
use super::data_dir::{INDEX_DIR, LOG_DIR, OpenError, SNAPSHOTS_DIR, lock};
use super::identity::IDENTITY_FILE;

const PREFIX: &str = "set-aside-";

/// The identity moves last. Until then a start finds the directory damaged, and finishes the move.
const PARTS: [&str; 5] = [LOG_DIR, TABLES_DIR, SNAPSHOTS_DIR, INDEX_DIR, IDENTITY_FILE];

/// What a joining node needs at most, as a percentage of the data's size.
const TRANSFER_PERCENT: u64 = 130;

/// Belongs to the file system of a mount point.
const LOST_AND_FOUND: &str = "lost+found";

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
    let needed = PARTS.iter().map(size).sum::<u64>() / 100 * TRANSFER_PERCENT;
    match process::disk(dir) {
        Some([free, _]) if free < needed => Err(format!(
            "its disk has {} MiB free, but a second copy of the data needs {} MiB",
            free >> 20,
            needed.div_ceil(1 << 20)
        )),
        _ => Ok(()),
    }
}

/// Sets the node's identity and its replicated data other than uploads aside, so that it starts as a new node. Returns where they are.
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
                move_path(&dir.join(part), &aside.join(part))?;
                File::open(&aside)?.sync_all()?;
                File::open(dir)?.sync_all()?;
            }
        }
        Ok(aside)
    };
    moved().map_err(|error| OpenError::disk(dir, error))
}

/// Moves a file or a directory. A mount point, or a link to a directory, stays and is emptied.
pub(crate) fn move_path(from: &Path, to: &Path) -> io::Result<()> {
    use io::ErrorKind::{CrossesDevices, ResourceBusy};
    if !(from.is_symlink() && from.is_dir()) {
        match fs::rename(from, to) {
            Err(error) if matches!(error.kind(), CrossesDevices | ResourceBusy) => {}
            moved => return moved,
        }
    }
    if !from.is_dir() {
        fs::copy(from, to)?;
        File::open(to)?.sync_all()?;
        File::open(to.with_file_name("."))?.sync_all()?;
        return fs::remove_file(from);
    }
    DirBuilder::new().mode(0o700).create(to)?;
    File::open(to.join(".."))?.sync_all()?;
    for entry in fs::read_dir(from)?.collect::<io::Result<Vec<_>>>()? {
        if entry.file_name() != LOST_AND_FOUND {
            move_path(&entry.path(), &to.join(entry.file_name()))?;
        }
    }
    File::open(to)?.sync_all()?;
    File::open(from)?.sync_all()?;
    let _ = fs::remove_dir(from); // fails for those that must stay
    Ok(())
}
