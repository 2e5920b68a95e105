//! An archive in a directory. A file is written under a temporary name, synced and renamed.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use tempfile::NamedTempFile;

use super::{Listed, Storage, Upload};

const TEMP_PREFIX: &str = ".unfinished-";
/// A temporary file that has not changed for this long has no writer. A younger one may belong to a second follower.
const ABANDONED_AFTER: Duration = Duration::from_secs(3600);

pub(super) struct Directory(pub PathBuf);

impl Storage for Directory {
    fn list(&self, visit: &mut dyn FnMut(Listed)) -> io::Result<()> {
        // Other folders, such as `lost+found`, may not be readable.
        for cluster in entries(&self.0)? {
            let name = cluster?.file_name().to_string_lossy().into_owned();
            if name.parse::<uuid::Uuid>().is_ok() {
                list_below(&self.0.join(&name), &name, "", visit)?;
            }
        }
        Ok(())
    }

    fn list_after(
        &self,
        folder: &str,
        name: &str,
        visit: &mut dyn FnMut(Listed),
    ) -> io::Result<()> {
        list_below(&self.0.join(folder), folder, name, visit)
    }

    fn open(&self, key: &str) -> io::Result<Box<dyn Read>> {
        Ok(Box::new(File::open(self.0.join(key))?))
    }

    fn create(&self, key: &str) -> io::Result<Box<dyn Upload + '_>> {
        let path = self.0.join(key);
        create_durably(path.parent().unwrap_or(&self.0))?;

        let file = tempfile::Builder::new()
            .prefix(TEMP_PREFIX)
            .tempfile_in(&self.0);
        // The error would name the temporary file, and so differ at each attempt.
        let file = file.map_err(|error| io::Error::from(error.kind()))?;
        Ok(Box::new(NewFile { file, path }))
    }

    fn delete(&self, key: &str) -> io::Result<()> {
        unless_missing(fs::remove_file(self.0.join(key))).map(drop)
    }

    fn fingerprint(&self) -> io::Result<String> {
        create_durably(&self.0)?;

        // The root of every volume has the same inode.
        let metadata = fs::metadata(&self.0)?;
        let created = metadata.created().ok();
        let created = created.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        Ok(format!(
            "{} {}",
            metadata.ino(),
            created.unwrap_or_default().as_nanos()
        ))
    }

    fn clean_up(&self) -> io::Result<()> {
        for entry in entries(&self.0)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if !name.starts_with(TEMP_PREFIX) {
                continue;
            }

            // Every new file changes the directory, whose time comes from the same clock, also on a network file system.
            let now = fs::metadata(&self.0)?.modified()?;
            let modified = entry.metadata().and_then(|metadata| metadata.modified());
            if modified.is_ok_and(|at| {
                now.duration_since(at)
                    .is_ok_and(|age| age > ABANDONED_AFTER)
            }) {
                self.delete(&name)?;
            }
        }
        Ok(())
    }
}

/// A second follower may delete a file at any moment.
fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

fn entries(dir: &Path) -> io::Result<impl Iterator<Item = io::Result<fs::DirEntry>>> {
    Ok(unless_missing(fs::read_dir(dir))?.into_iter().flatten())
}

fn list_below(
    dir: &Path,
    prefix: &str,
    after: &str,
    visit: &mut dyn FnMut(Listed),
) -> io::Result<()> {
    for entry in entries(dir)? {
        let entry = entry?;
        if entry.file_name().as_encoded_bytes() <= after.as_bytes() {
            continue;
        }

        let key = format!("{prefix}/{}", entry.file_name().to_string_lossy());
        match unless_missing(fs::metadata(entry.path()))? {
            Some(metadata) if metadata.is_dir() => list_below(&entry.path(), &key, "", visit)?,
            Some(metadata) => visit(Listed {
                key,
                size: metadata.len(),
            }),
            None => {}
        }
    }
    Ok(())
}

/// Creates a directory and its ancestors, so that they survive a power cut.
fn create_durably(dir: &Path) -> io::Result<()> {
    let Some(parent) = dir.parent().filter(|_| !dir.is_dir()) else {
        return Ok(());
    };

    create_durably(parent)?;
    DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    File::open(parent)?.sync_all()
}

struct NewFile {
    file: NamedTempFile,
    path: PathBuf,
}

impl Write for NewFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.as_file_mut().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Upload for NewFile {
    fn finish(self: Box<Self>) -> io::Result<()> {
        self.file.as_file().sync_all()?;
        self.file.persist(&self.path)?;
        File::open(self.path.parent().unwrap_or(&self.path))?.sync_all()
    }
}
