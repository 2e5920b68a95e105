//! Keeps the files in a data directory owned by the directory's owner, whoever created them.
//!
//! Commands such as `hearth recover` are often run as root. The service runs as its own user and
//! must be able to read what they wrote.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};

/// A locked data directory. On release, files that root created are chowned to its owner.
#[derive(Debug)]
pub struct DataDirLock {
    dir: PathBuf,
    _file: File,
}

impl DataDirLock {
    /// `file` is the locked file in `dir`.
    pub fn new(dir: &Path, file: File) -> Self {
        Self {
            dir: dir.to_owned(),
            _file: file,
        }
    }
}

impl Drop for DataDirLock {
    fn drop(&mut self) {
        if rustix::process::geteuid().is_root()
            && let Err(error) = chown_to_dir_owner(&self.dir)
        {
            let dir = self.dir.display();
            tracing::warn!(%error, "cannot chown the new files in {dir} to the owner of the directory");
        }
    }
}

/// Chowns everything in `dir` that belongs to root to the owner of `dir`.
fn chown_to_dir_owner(dir: &Path) -> io::Result<()> {
    let owner = fs::metadata(dir)?;
    if owner.uid() == 0 {
        return Ok(());
    }
    for path in contents(dir) {
        let found = fs::symlink_metadata(&path)?;
        // Skip hard links: they may lead to a file that the owner must not get.
        if found.uid() == 0 && (found.is_dir() || found.nlink() == 1) {
            lchown(&path, Some(owner.uid()), Some(owner.gid()))?;
        }
    }
    Ok(())
}

/// The first file or directory in `dir` that this process cannot both read and write.
pub fn first_inaccessible(dir: &Path) -> Option<PathBuf> {
    let mut all = contents(dir);
    all.insert(0, dir.to_owned());
    all.into_iter()
        .find(|path| access(path, Access::READ_OK | Access::WRITE_OK).is_err())
}

/// The total length of the files below `dir`, as far as they can be listed.
pub fn dir_size(dir: &Path) -> u64 {
    let files = contents(dir)
        .into_iter()
        .filter_map(|path| fs::symlink_metadata(path).ok());
    files
        .filter(fs::Metadata::is_file)
        .map(|file| file.len())
        .sum()
}

/// All files and directories below `dir`, as far as they can be listed. Links are not followed.
fn contents(dir: &Path) -> Vec<PathBuf> {
    let (mut found, mut next) = (Vec::new(), vec![dir.to_owned()]);
    while let Some(dir) = next.pop() {
        for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                next.push(entry.path());
            }
            found.push(entry.path());
        }
    }
    found
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn the_size_of_a_directory_is_that_of_all_its_files() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("a")).unwrap();
        fs::write(dir.path().join("a/b"), [0; 100]).unwrap();
        fs::write(dir.path().join("c"), [0; 11]).unwrap();
        assert_eq!(
            (dir_size(dir.path()), dir_size(&dir.path().join("none"))),
            (111, 0)
        );
    }
}
