//! Tells which cluster a backup file is from, without a key, so that a cluster neither replaces nor deletes another's.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use hearth_raft::backup::{BackupError, BackupReader};
use uuid::Uuid;

use crate::encryption;

/// Enough for the first two lines of an age file.
const START_BYTES: u64 = 128;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    Cluster(Uuid),
    /// Its start is damaged, a newer release has written it, or it is encrypted and names no cluster.
    Unknown,
    NotABackup,
}

impl Origin {
    /// # Errors
    /// The file cannot be read.
    pub fn of(path: &Path) -> io::Result<Self> {
        let mut file = File::open(path)?;
        let mut start = Vec::new();
        (&mut file).take(START_BYTES).read_to_end(&mut start)?;

        if encryption::is_encrypted(&start) {
            return Ok(encryption::labelled_cluster(&start).map_or(Self::Unknown, Self::Cluster));
        }

        match BackupReader::open(start.as_slice().chain(file)) {
            Ok(backup) => Ok(Self::Cluster(backup.header().cluster)),
            Err(BackupError::Unreadable(error)) => Err(error),
            Err(BackupError::NotABackup) => Ok(Self::NotABackup),
            // It is shorter than the eight bytes that every backup begins with, as after `mktemp`.
            Err(BackupError::Truncated) if start.len() < 8 => Ok(Self::NotABackup),
            Err(_) => Ok(Self::Unknown),
        }
    }
}
