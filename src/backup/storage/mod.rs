//! Where an archive is. Files are addressed by keys such as `a/b/c`, appear only when they are complete, and never change.

mod directory;
mod s3;

use std::fmt;
use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::Arc;
use std::thread;

use crate::ArchiveError;

const S3_SCHEME: &str = "s3://";
/// Files are small and many, so that the latency of S3 would limit a replay or an expiry.
pub(crate) const PARALLEL_REQUESTS: usize = 64;

/// A file in a listing.
pub(crate) struct Listed {
    pub key: String,
    pub size: u64,
}

pub(crate) trait Storage: Send + Sync {
    /// Visits the files of all clusters, in any order. A target that does not exist yet has none.
    fn list(&self, visit: &mut dyn FnMut(Listed)) -> io::Result<()>;

    /// Visits the files of one folder whose names sort after `name`.
    fn list_after(&self, folder: &str, name: &str, visit: &mut dyn FnMut(Listed))
    -> io::Result<()>;

    /// Fails with [`io::ErrorKind::NotFound`] if there is no such file.
    fn open(&self, key: &str) -> io::Result<Box<dyn Read>>;

    fn create(&self, key: &str) -> io::Result<Box<dyn Upload + '_>>;

    /// Succeeds if there is no such file.
    fn delete(&self, key: &str) -> io::Result<()>;

    /// A text that a copy of the target does not share.
    fn fingerprint(&self) -> io::Result<String>;

    /// Removes what writers that were killed have left behind.
    fn clean_up(&self) -> io::Result<()> {
        Ok(())
    }
}

/// A file that is being written. Dropping it leaves nothing behind.
pub(crate) trait Upload: Write {
    /// Makes the file durable and visible.
    fn finish(self: Box<Self>) -> io::Result<()>;
}

/// A directory or a prefix in an S3 bucket.
#[derive(Clone)]
pub struct Target {
    name: String,
    pub(crate) storage: Arc<dyn Storage>,
}

impl Target {
    /// Whether an argument names a target, rather than a single backup file.
    pub fn is_named_by(argument: &Path) -> bool {
        argument.to_string_lossy().starts_with(S3_SCHEME) || argument.is_dir()
    }

    /// # Errors
    /// The URL is not supported, or the `AWS_*` variables are invalid.
    pub fn open(argument: &Path) -> Result<Self, ArchiveError> {
        let text = argument.to_string_lossy();
        let invalid = |reason: &dyn fmt::Display| ArchiveError::file(&text, reason);

        if let Some(location) = text.strip_prefix(S3_SCHEME) {
            if has_key(location) {
                let reason = "the URL must not contain a key; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
                return Err(ArchiveError::file("the target", reason));
            }

            let bucket = s3::S3::from_environment(location).map_err(|error| invalid(&error))?;
            return Ok(Self::new(text.trim_end_matches('/'), bucket));
        }
        if text.contains("://") || text.starts_with("s3:") || argument.is_file() {
            return Err(invalid(
                &"the target must be a directory or s3://bucket/prefix",
            ));
        }

        if argument.join("node.json").exists() {
            return Err(invalid(&"this is the data directory of a node"));
        }

        let path = std::path::absolute(argument).map_err(|error| invalid(&error))?;
        let name = path.to_string_lossy().trim_end_matches('/').to_owned();
        Ok(Self::new(&name, directory::Directory(path)))
    }

    pub(crate) fn new(name: &str, storage: impl Storage + 'static) -> Self {
        Self {
            name: name.to_owned(),
            storage: Arc::new(storage),
        }
    }

    pub fn is_local(&self) -> bool {
        !self.name.starts_with(S3_SCHEME)
    }

    /// Makes one request for each of at most [`PARALLEL_REQUESTS`] items.
    pub(crate) fn request_all<I: Sync, T: Send>(
        &self,
        items: &[I],
        request: impl Fn(&I) -> io::Result<T> + Sync,
    ) -> Vec<io::Result<T>> {
        if self.is_local() {
            return items.iter().map(request).collect();
        }

        let request = &request;
        thread::scope(|scope| {
            let spawn = |item| thread::Builder::new().spawn_scoped(scope, move || request(item));
            let threads = Vec::from_iter(items.iter().map(spawn));

            let failed = |_| Err(io::Error::other("internal error"));
            Vec::from_iter(
                threads
                    .into_iter()
                    .map(|thread| thread?.join().unwrap_or_else(failed)),
            )
        })
    }

    /// A request for a file has failed. On a disk, that is the fault of the file. A server that fails says nothing about it.
    pub(crate) fn failure(&self, key: &str, error: &io::Error) -> ArchiveError {
        match error.kind() {
            io::ErrorKind::NotFound => self.error(key, "the file is missing"),
            _ if self.is_local() => self.error(key, error),
            _ => ArchiveError::Unavailable(format!("{self}/{key}: {error}")),
        }
    }

    /// An error about one of its files.
    pub(crate) fn error(&self, key: &str, reason: impl fmt::Display) -> ArchiveError {
        ArchiveError::file(format_args!("{self}/{key}"), reason)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

/// As in `key:secret@bucket`, where the secret may contain slashes.
fn has_key(location: &str) -> bool {
    let first = location.split('/').next().unwrap_or_default();
    first.contains('@') || first.contains(':') && location.contains('@')
}
