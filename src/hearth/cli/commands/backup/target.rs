//! The output file of a backup or another download.
//!
//! It is written under a temporary name and renamed when complete, so a partial file is never
//! mistaken for a backup.

use std::cmp::Ordering;
use std::fs::{self, File, OpenOptions, Permissions, TryLockError};
use std::io::{self, IsTerminal, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use hearth_base::clock::Timestamp;
use hearth_service::backup::{EXTENSION, file_name};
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

fn folder(path: &Path) -> &Path {
    let parent = path.parent().filter(|dir| !dir.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

/// Keeps `backup` and the `count - 1` before it in its directory, and deletes older ones. Only files
/// with generated names are considered. A later name comes from a wrong clock, and nothing shows
/// which clock that was, so such a file is neither counted nor deleted.
///
/// # Errors
/// An I/O error occurred.
pub(crate) fn keep_newest(backup: &Path, count: usize) -> io::Result<()> {
    let mut older = Vec::new();
    for entry in fs::read_dir(folder(backup))? {
        let entry = entry?;
        let (name, path) = (entry.file_name(), entry.path());
        if !is_generated_name(&name.to_string_lossy()) {
            continue;
        }
        match Some(name.as_os_str()).cmp(&backup.file_name()) {
            Ordering::Less => older.push(path),
            Ordering::Equal => {}
            Ordering::Greater => eprintln!(
                "hearth: {} is dated in the future, so --keep leaves it alone; check the clock",
                path.display()
            ),
        }
    }
    older.sort();
    let mut surplus = older.iter().rev().skip(count.saturating_sub(1));
    surplus.try_for_each(fs::remove_file)
}

/// Whether `name` has the format of [`file_name`].
fn is_generated_name(name: &str) -> bool {
    let is_like = |(found, wanted): (char, char)| match wanted {
        '0' => found.is_ascii_digit(),
        _ => found == wanted,
    };
    let pattern = format!("hearth-0000-00-00T000000Z.{EXTENSION}");
    name.len() == pattern.len() && name.chars().zip(pattern.chars()).all(is_like)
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

    #[test]
    fn a_backup_from_the_future_displaces_no_other() {
        let dir = tempfile::tempdir().unwrap();
        let all = [1, 2, 3, 900].map(|day| file_name(Timestamp(day * 86_400_000)));
        for name in &all {
            fs::write(dir.path().join(name), "").unwrap();
        }
        for count in [2, 1] {
            keep_newest(&dir.path().join(&all[2]), count).unwrap();
            assert_eq!(names(dir.path()), all[3 - count..]);
        }
    }

    #[test]
    fn only_old_backups_with_generated_names_are_deleted() {
        let dir = tempfile::tempdir().unwrap();
        let others = ["hearth-by-hand.backup", "notes"];
        let own = |day: i64| file_name(Timestamp(day * 86_400_000));
        for name in others.map(str::to_owned).into_iter().chain((1..6).map(own)) {
            fs::write(dir.path().join(name), "").unwrap();
        }
        keep_newest(&dir.path().join(own(5)), 2).unwrap();
        let left = [own(4), own(5), others[0].into(), others[1].into()];
        assert_eq!(names(dir.path()), left);
    }
}
