//! Makes it safe for sled to open its files, whatever a crash or a full disk has left.
//!
//! An open writes: sled clears the end of its file and stores a list of its pages. It must find
//! room for that, and nothing that it cannot read.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use super::replacement;

/// What an open may write, besides the list of pages: the rest of one segment and a new one, and
/// the first entries of the node.
const ROOM: u64 = 4 << 20;

/// The list of pages is smaller than the file by this factor at least.
const PAGES_PER_LIST: u64 = 64;

/// How sled names the list of pages while it writes it.
const UNFINISHED: &str = ".generating";

/// Call it before sled opens `dir`. `has_store` says whether it has files there.
///
/// # Errors
/// The disk has too little room ([`io::ErrorKind::StorageFull`]) or failed. The store is unchanged.
pub(super) fn prepare(dir: &Path, has_store: bool) -> io::Result<()> {
    let mut length = 0;
    if has_store {
        delete_unfinished(dir)?;
        replacement::settle(dir)?;
        // A killed process may have left it in the page cache alone. sled's list of pages, which is
        // durable at once, must not name pages that a power cut still can take.
        let file = File::open(dir.join("db"))?;
        file.sync_all()?;
        length = file.metadata()?.len();
    }
    let needed = ROOM + length / PAGES_PER_LIST;
    let free = free_bytes(dir)?;
    if free < needed {
        return Err(io::Error::new(
            io::ErrorKind::StorageFull,
            format!(
                "its disk has {} KiB free, but a start needs {} KiB; nothing is changed: make room and start again",
                free / 1024,
                needed.div_ceil(1024)
            ),
        ));
    }
    Ok(())
}

/// The room that is left on the disk of `dir`.
pub(super) fn free_bytes(dir: &Path) -> io::Result<u64> {
    let disk = rustix::fs::statvfs(dir)?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// sled takes an unfinished list for a damaged one. It never needs it: a complete one is renamed.
fn delete_unfinished(dir: &Path) -> io::Result<()> {
    for file in fs::read_dir(dir)? {
        let file = file?;
        if file.file_name().to_string_lossy().ends_with(UNFINISHED) {
            fs::remove_file(file.path())?;
        }
    }
    Ok(())
}
