//! Replaces sled's files with those of a copy, atomically.
//!
//! sled keeps a snapshot of its page table beside its file. It loses everything with the page table of another file, and
//! a file that it has recovered needs its own. The store's directory may be a mount point, so it cannot be renamed.
//!
//! Instead, the directory of the copy is renamed to `next`. That commits the switch: before it, a start deletes the
//! copy, and after it, a start finishes moving the files out of `next`.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use super::opening;
use super::watermark::{self, DurableWatermark};

const COMMITTED_DIR: &str = "next";

/// In the copy: how many batches the store had synced when the switch was committed.
const BASE_FILE: &str = "base";

/// The name prefix of sled's page table snapshots.
const PAGE_TABLE_PREFIX: &str = "snap.";

/// Replaces the files of the store in `dir` with those in its subdirectory `copy`. Nothing may write to either meanwhile.
pub(super) fn install(dir: &Path, copy: &Path) -> io::Result<()> {
    // Another log brings its own watermark, and replaces whatever is there.
    if !copy.join(watermark::FILE).try_exists()? {
        fs::write(copy.join(BASE_FILE), synced_batches(dir)?.to_string())?;
        sync(&copy.join(BASE_FILE))?;
    }

    for path in companions(copy)?.into_iter().chain([copy.join("db")]) {
        sync(&path)?;
    }
    sync(copy)?;

    fs::rename(copy, dir.join(COMMITTED_DIR))?;
    finish(dir)
}

/// Completes a switch that was committed, if there is one. It can be interrupted and repeated.
pub(super) fn finish(dir: &Path) -> io::Result<()> {
    legacy_formats::finish(dir)?;

    // An earlier process may have been killed before it synced its last step.
    sync(dir)?;
    let next = dir.join(COMMITTED_DIR);
    if !next.try_exists()? {
        return Ok(());
    }

    if is_outdated(dir, &next)? {
        // Renamed first, so that no part of it can be left without its base.
        let discarded = dir.join(opening::COPY_DIR);
        delete_dir(&discarded)?;
        fs::rename(&next, &discarded)?;
        sync(dir)?;
        return delete_dir(&discarded);
    }

    // While the main file has not moved, all page tables in `dir` are old ones.
    if next.join("db").try_exists()? {
        page_tables(dir)?.iter().try_for_each(fs::remove_file)?;
        sync(dir)?;
        move_files(&[next.join("db")], &next, dir)?;
    }
    move_files(&companions(&next)?, &next, dir)?;

    delete_dir(&next)?;
    sync(dir)
}

/// Whether the store was written after the switch had been committed. Releases before 0.6 do not know `next`, and so
/// do that after a rollback.
fn is_outdated(dir: &Path, next: &Path) -> io::Result<bool> {
    let base = match fs::read_to_string(next.join(BASE_FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        base => base?.parse::<u64>().map_err(crate::engine::damaged)?,
    };
    Ok(synced_batches(dir)? > base)
}

/// 0 without a readable watermark, which the store reports as damage when it is opened.
fn synced_batches(dir: &Path) -> io::Result<u64> {
    match DurableWatermark::open(dir) {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(0),
        watermark => Ok(watermark?.map_or(0, |watermark| watermark.batches())),
    }
}

fn move_files(paths: &[PathBuf], from: &Path, to: &Path) -> io::Result<()> {
    for path in paths {
        fs::rename(path, to.join(path.file_name().unwrap_or_default()))?;
    }
    sync(to)?;
    sync(from)
}

/// The files that belong to the main file in `dir`: its page table, sled's settings, and the watermark of another log.
fn companions(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = page_tables(dir)?;
    for path in [dir.join("conf"), dir.join(watermark::FILE)] {
        if path.try_exists()? {
            paths.push(path);
        }
    }
    Ok(paths)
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

pub(super) fn delete_dir(dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

mod legacy_formats {
    use super::{Path, fs, io, page_tables, sync};

    /// Up to release 0.5, the new file waited as `db.new`, and deleting the old page table committed the switch.
    pub(super) fn finish(dir: &Path) -> io::Result<()> {
        let new = dir.join("db.new");
        if !new.try_exists()? {
            return Ok(());
        }

        sync(dir)?;
        match page_tables(dir)?.is_empty() {
            true => fs::rename(new, dir.join("db")),
            false => fs::remove_file(new),
        }
    }
}
