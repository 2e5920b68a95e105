//! Prepares sled's directory for opening, whatever a crash, a failed write or a full disk has left behind.
//!
//! sled's recovery writes before it has verified anything, and takes a read error for the end of its file. It therefore
//! gets a copy, which replaces the original once it has been verified. Copying also writes again what a failed write has
//! left only in the page cache.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::{in_use, replacement, switch};

/// The subdirectory for the copy.
pub(super) const COPY_DIR: &str = "recovered";
const COPY_CHUNK: usize = 512 << 10;
/// Copying a file of this size is logged.
const LARGE_FILE: u64 = 1 << 30;

/// What opening may write besides the page table: the rest of one segment, a new segment, and the
/// node's first entries.
const STARTUP_SPACE: u64 = 4 << 20;

/// The page table is smaller than the file by at least this factor.
const PAGE_TABLE_RATIO: u64 = 64;

/// The suffix of a page table snapshot that sled is still writing.
const UNFINISHED_SUFFIX: &str = ".generating";

/// A copy of a store. It is deleted on drop.
pub(super) struct StoreCopy {
    original: PathBuf,
    pub dir: PathBuf,
}

impl StoreCopy {
    fn create(original: &Path) -> io::Result<Self> {
        let copy = Self {
            original: original.to_owned(),
            dir: original.join(COPY_DIR),
        };
        fs::create_dir(&copy.dir)?;

        // sled writes its settings again, so damage to the old ones does not matter.
        let mut files = switch::page_tables(original)?;
        files.push(original.join("db"));
        for path in files {
            if let Some(name) = path.file_name()
                && path.try_exists()?
            {
                copy_contents(&path, &File::create(copy.dir.join(name))?)?;
            }
        }
        Ok(copy)
    }

    /// Deletes the files that sled can create again.
    pub(super) fn keep_only_main_file(&self) -> io::Result<()> {
        for file in fs::read_dir(&self.dir)? {
            let file = file?;
            if file.file_name() != "db" {
                fs::remove_file(file.path())?;
            }
        }
        Ok(())
    }

    /// Replaces the original with the copy.
    pub(super) fn install(self) -> io::Result<()> {
        switch::install(&self.original, &self.dir)
    }
}

impl Drop for StoreCopy {
    fn drop(&mut self) {
        let _ = delete_copy(&self.original); // otherwise the next start deletes it
    }
}

pub(super) fn delete_copy(dir: &Path) -> io::Result<()> {
    switch::delete_dir(&dir.join(COPY_DIR))
}

/// Replaces the store in `dir`, whatever is left of it, with a copy of the closed store in `new`. A copy of the old files
/// stays in `aside`. All three may be on different volumes.
pub(super) fn replace(dir: &Path, new: &Path, aside: &Path) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    copy_files(dir, aside)?;

    // A start finishes a switch only in a directory that has a main file.
    File::options()
        .create(true)
        .append(true)
        .open(dir.join("db"))?;
    delete_copy(dir)?;
    switch::finish(dir)?;

    let copy = dir.join(COPY_DIR);
    copy_files(new, &copy)?;
    switch::install(dir, &copy)
}

/// Copies the files of a directory to a new one, durably.
fn copy_files(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for file in fs::read_dir(from)? {
        let file = file?;
        if file.file_type()?.is_file() {
            copy_contents(&file.path(), &File::create(to.join(file.file_name()))?)?;
        }
    }

    File::open(to)?.sync_all()?;
    File::open(to.join(".."))?.sync_all()
}

/// Writes the contents of a file to `target`, which may be that file itself, and syncs it.
fn copy_contents(path: &Path, target: &File) -> io::Result<()> {
    let failed = |verb, error: io::Error| {
        io::Error::new(
            error.kind(),
            format!("cannot {verb} {}: {error}", path.display()),
        )
    };

    let source = File::open(path)?;
    let length = source.metadata()?.len();
    let mut buffer = vec![0; COPY_CHUNK];
    for offset in (0..length).step_by(COPY_CHUNK) {
        let rest = usize::try_from(length - offset).unwrap_or(COPY_CHUNK);
        let chunk = &mut buffer[..rest.min(COPY_CHUNK)];
        source
            .read_exact_at(chunk, offset)
            .map_err(|error| failed("read", error))?;

        // Zeros are skipped, so that a sparse file stays sparse.
        if chunk.iter().any(|byte| *byte != 0) {
            target
                .write_all_at(chunk, offset)
                .map_err(|error| failed("copy", error))?;
        }
    }

    target.set_len(length)?;
    target.sync_all()
}

/// Call before sled opens the store in `dir`. `has_store` says whether it has files there. Returns the copy that sled
/// must open instead, unless there is no room for one.
///
/// # Errors
/// The store is in use, or the disk has too little space ([`io::ErrorKind::StorageFull`]) or failed. The store is
/// unchanged.
pub(super) fn prepare(dir: &Path, has_store: bool) -> io::Result<Option<StoreCopy>> {
    if !has_store {
        require_space(dir, 0)?;
        return delete_settings(dir).map(|()| None);
    }

    let path = dir.join("db");
    match File::open(&path)?.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => return Err(in_use(dir)),
        Err(TryLockError::Error(error)) => return Err(error),
    }

    // An earlier process may have crashed in the middle of any of these.
    delete_unfinished_page_tables(dir)?;
    delete_copy(dir)?;
    switch::finish(dir)?;
    replacement::delete_unfinished(dir)?;

    let length = fs::metadata(&path)?.len();
    if require_space(dir, length)? >= length {
        if length >= LARGE_FILE {
            tracing::info!(
                mebibytes = length >> 20,
                "copying the log, so that its recovery cannot damage it"
            );
        }
        return StoreCopy::create(dir).map(Some);
    }

    tracing::warn!(
        mebibytes = length >> 20,
        "the disk has no room for a copy of the log, so it is recovered in place"
    );
    delete_settings(dir)?;
    let file = OpenOptions::new().write(true).open(&path)?;
    #[cfg(target_os = "linux")]
    if is_copy_on_write(rustix::fs::fstatfs(&file)?.f_type.into()) {
        return drop_cached_pages(&file).map(|()| None);
    }
    copy_contents(&path, &file).map(|()| None)
}

/// sled does not sync its settings, and refuses a torn file. They are constants, which it writes again.
fn delete_settings(dir: &Path) -> io::Result<()> {
    match fs::remove_file(dir.join("conf")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

/// Whether the file system of this type (statfs(2)) writes changes to new blocks. While a snapshot holds the old
/// ones, rewriting a file takes as much space as copying it.
#[cfg(target_os = "linux")]
fn is_copy_on_write(magic: i128) -> bool {
    const BTRFS: i128 = 0x9123_683E;
    const ZFS: i128 = 0x2FC1_2FC1;
    const BCACHEFS: i128 = 0xCA45_1A4E;
    // The width and the sign of the field depend on the platform.
    matches!(magic & 0xFFFF_FFFF, BTRFS | ZFS | BCACHEFS)
}

/// Makes sled read what is on the disk, as after a power failure, and not what a failed write has left in memory.
#[cfg(target_os = "linux")]
fn drop_cached_pages(file: &File) -> io::Result<()> {
    file.sync_all()?;
    Ok(rustix::fs::fadvise(
        file,
        0,
        None,
        rustix::fs::Advice::DontNeed,
    )?)
}

/// Checks that there is room for a copy of the store, and for a new log of the same size.
pub(super) fn require_space_to_salvage(dir: &Path) -> io::Result<()> {
    let needed = 2 * (STARTUP_SPACE + fs::metadata(dir.join("db"))?.len());
    let free = free_bytes(dir)?;
    if free >= needed {
        return Ok(());
    }

    let text = format!(
        "the disk has {} MiB free, but saving the log needs {} MiB; free up disk space and try again",
        free >> 20,
        needed.div_ceil(1 << 20)
    );
    Err(io::Error::new(io::ErrorKind::StorageFull, text))
}

/// Checks that sled can open a file of this length, and returns the space that is free besides.
fn require_space(dir: &Path, length: u64) -> io::Result<u64> {
    let needed = STARTUP_SPACE + length / PAGE_TABLE_RATIO;
    let free = free_bytes(dir)?;

    free.checked_sub(needed).ok_or_else(|| {
        let text = format!(
            "its disk has {} KiB free, but startup needs {} KiB; nothing was changed: free up disk space and start again",
            free / 1024,
            needed.div_ceil(1024)
        );
        io::Error::new(io::ErrorKind::StorageFull, text)
    })
}

/// The free space on the file system of `dir`.
pub(super) fn free_bytes(dir: &Path) -> io::Result<u64> {
    let disk = rustix::fs::statvfs(dir)?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// sled mistakes an unfinished page table snapshot for a corrupt one. It is never needed, because a
/// complete one gets renamed.
fn delete_unfinished_page_tables(dir: &Path) -> io::Result<()> {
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
