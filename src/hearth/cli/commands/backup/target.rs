//! The output file of a backup or another download.
//!
//! It is written under a temporary name and renamed when complete, so a partial file is never
//! mistaken for a backup.

use std::fs::{self, File, OpenOptions, Permissions, TryLockError};
use std::io::{self, IsTerminal, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use hearth_base::clock::Timestamp;
use hearth_service::backup::file_name;
use rustix::fs::OFlags;

use crate::cli::{Failure, Status, refusal};

/// The temporary name of a backup in a directory. The next backup overwrites one left by a killed
/// run.
const TEMP_NAME: &str = ".hearth.unfinished";

/// An output file that is deleted on drop unless it was finished.
pub(crate) struct OutputFile {
    file: File,
    /// The temporary and the final path. `None` if the output is not a regular file, such as a
    /// pipe.
    names: Option<(PathBuf, PathBuf)>,
}

impl OutputFile {
    /// If `path` is a directory, the file gets a timestamped name in it.
    ///
    /// # Errors
    /// The file cannot be created.
    pub(crate) fn open(path: &Path) -> Result<Self, Failure> {
        if path == Path::new("-") {
            if io::stdout().is_terminal() {
                let text =
                    "refusing to write a backup to a terminal; specify a file, or use a pipe";
                return Err(refusal(Status::Usage, text));
            }
            let stdout = rustix::io::dup(io::stdout())?;
            return Ok(Self {
                file: stdout.into(),
                names: None,
            });
        }
        Self::create(path).map_err(|error| format!("{}: {error}", path.display()).into())
    }

    fn create(path: &Path) -> io::Result<Self> {
        let (unfinished, path) = match fs::metadata(path) {
            Ok(found) if found.is_dir() => {
                let name = file_name(Timestamp::now());
                (path.join(TEMP_NAME), path.join(name))
            }
            // Renaming over a device or a pipe would destroy it.
            Ok(found) if !found.is_file() => {
                let file = OpenOptions::new().write(true).open(path)?;
                return Ok(Self { file, names: None });
            }
            found => {
                // Follow a symlink, so that its target is replaced.
                let path = match found {
                    Ok(_) => fs::canonicalize(path)?,
                    Err(_) => path.to_owned(),
                };
                let name = path.file_name().ok_or(io::ErrorKind::InvalidFilename)?;
                let hidden = format!(".{}.unfinished", name.to_string_lossy());
                (path.with_file_name(hidden), path)
            }
        };
        let file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .custom_flags(OFlags::NOFOLLOW.bits().cast_signed())
            .open(&unfinished)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                return Err(io::Error::other("another process is writing this file"));
            }
            Err(TryLockError::Error(error)) => return Err(error),
        }
        file.set_permissions(Permissions::from_mode(0o600))?;
        file.set_len(0)?;
        let names = Some((unfinished, path));
        Ok(Self { file, names })
    }

    /// The path that [`Self::finish`] creates or replaces, if the output is a regular file.
    pub(super) fn path(&self) -> Option<&Path> {
        self.names.as_ref().map(|(_, path)| path.as_path())
    }

    /// Syncs the file and renames it durably. Returns the final path if there is one.
    ///
    /// # Errors
    /// An I/O error occurred.
    pub(crate) fn finish(mut self) -> io::Result<Option<PathBuf>> {
        let Some((unfinished, path)) = &self.names else {
            return Ok(None);
        };
        self.file.sync_all()?;
        fs::rename(unfinished, path)?;
        File::open(folder(path))?.sync_all()?;
        Ok(self.names.take().map(|(_, path)| path))
    }
}

impl Drop for OutputFile {
    fn drop(&mut self) {
        if let Some((unfinished, _)) = &self.names {
            let _ = fs::remove_file(unfinished); // the next backup replaces it
        }
    }
}

impl Write for OutputFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let named = |error: io::Error| match &self.names {
            Some((_, path)) => io::Error::new(error.kind(), format!("{}: {error}", path.display())),
            None => error,
        };
        self.file.write(bytes).map_err(named)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

pub(super) fn folder(path: &Path) -> &Path {
    let parent = path.parent().filter(|dir| !dir.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn names(dir: &Path) -> Vec<String> {
        let names = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap());
        let mut names: Vec<_> = names
            .map(|entry| entry.file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    #[test]
    fn a_file_has_its_name_only_when_it_is_complete() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("b");
        fs::write(&path, "the old one").unwrap();
        let mut target = OutputFile::open(&path).unwrap();
        target.write_all(b"half").unwrap();
        assert!(OutputFile::open(&path).is_err(), "two concurrent writers");
        drop(target);
        assert_eq!(fs::read(&path).unwrap(), b"the old one");
        assert_eq!(names(dir.path()), ["b"]);
        fs::write(dir.path().join(".b.unfinished"), "left by a killed one").unwrap();
        let mut target = OutputFile::open(&path).unwrap();
        target.write_all(b"new").unwrap();
        assert_eq!(target.finish().unwrap(), Some(path.clone()));
        assert_eq!(fs::read(&path).unwrap(), b"new");
        let mode = fs::metadata(&path).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        assert_eq!(names(dir.path()), ["b"]);
    }

    #[test]
    fn a_device_is_not_replaced() {
        let mut target = OutputFile::open(Path::new("/dev/null")).unwrap();
        target.write_all(b"x").unwrap();
        assert_eq!(target.finish().unwrap(), None);
        assert!(!fs::metadata("/dev/null").unwrap().is_file());
    }
}
