//! Prepares sled's directory for opening, whatever a crash or a full disk has left behind.
//!
//! Opening writes: sled clears the end of its file and stores a snapshot of its page table. It
//! needs disk space for that, and must find no file that it cannot read.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use super::replacement;

/// What opening may write besides the page table: the rest of one segment, a new segment, and the
/// node's first entries.
const STARTUP_SPACE: u64 = 4 << 20;

/// The page table is smaller than the file by at least this factor.
const PAGE_TABLE_RATIO: u64 = 64;

/// The suffix of a page table snapshot that sled is still writing.
const UNFINISHED_SUFFIX: &str = ".generating";

/// Call before sled opens `dir`. `has_store` says whether it has files there.
///
/// # Errors
/// The disk has too little space ([`io::ErrorKind::StorageFull`]) or failed. The store is
/// unchanged.
pub(super) fn prepare(dir: &Path, has_store: bool) -> io::Result<()> {
    let mut length = 0;
    if has_store {
        delete_unfinished(dir)?;
        replacement::complete_or_roll_back(dir)?;
        // A killed process may have left data only in the page cache. sled's page table snapshot is
        // synced immediately, and must not refer to pages that a power failure can still lose.
        let file = File::open(dir.join("db"))?;
        file.sync_all()?;
        length = file.metadata()?.len();
    }
    let needed = STARTUP_SPACE + length / PAGE_TABLE_RATIO;
    let free = free_bytes(dir)?;
    if free < needed {
        return Err(io::Error::new(
            io::ErrorKind::StorageFull,
            format!(
                "its disk has {} KiB free, but startup needs {} KiB; nothing was changed: free up disk space and start again",
                free / 1024,
                needed.div_ceil(1024)
            ),
        ));
    }
    Ok(())
}

/// The free space on the file system of `dir`.
pub(super) fn free_bytes(dir: &Path) -> io::Result<u64> {
    let disk = rustix::fs::statvfs(dir)?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// sled mistakes an unfinished page table snapshot for a corrupt one. It is never needed, because a
/// complete one gets renamed.
fn delete_unfinished(dir: &Path) -> io::Result<()> {
    for file in fs::read_dir(dir)? {
        let file = file?;
        if file
            .file_name()
            .to_string_lossy()
            .ends_with(UNFINISHED_SUFFIX)
        {
            fs::remove_file(file.path())?;
        }
    }
    Ok(())
}
