//! Receives the file of a snapshot from another node.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;

use hearth_store::engine::{Keyspace, damaged};

use super::{SnapshotFile, SnapshotStore};
use crate::types::SnapshotMeta;

/// Sync after this many bytes. A single sync at the end would stall a shared disk for a long time.
const MAX_UNSYNCED: usize = 8 * 1024 * 1024;

/// An incoming snapshot. Its methods block. If it is dropped before it is finished, its file is
/// deleted.
pub(crate) struct SnapshotReceiver {
    file: File,
    bytes_left: u64,
    unsynced: usize,
    path: TemporaryFile,
}

/// Deleted on drop, unless it was renamed.
#[derive(Debug)]
pub(super) struct TemporaryFile(PathBuf);

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0); // renamed, or deleted at the next start
    }
}

impl SnapshotReceiver {
    /// Starts receiving a snapshot file of `length` bytes.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) fn begin(store: &SnapshotStore, length: u64) -> io::Result<Self> {
        let (path, file) = store.create_temporary()?;
        Ok(Self {
            file,
            bytes_left: length,
            unsynced: 0,
            path: TemporaryFile(path),
        })
    }

    /// Adds the next bytes of the snapshot file.
    ///
    /// # Errors
    /// The disk failed, or more bytes came than were announced.
    pub(crate) fn add_file_part(&mut self, part: &[u8]) -> io::Result<()> {
        self.bytes_left = self
            .bytes_left
            .checked_sub(part.len() as u64)
            .ok_or_else(|| damaged("a snapshot is longer than announced"))?;
        self.file.write_all(part)?;
        self.unsynced += part.len();
        if self.unsynced > MAX_UNSYNCED {
            self.unsynced = 0;
            self.file.sync_data()?;
        }
        Ok(())
    }

    /// Syncs and verifies the fully received snapshot. The next step replaces the state and must
    /// not fail.
    ///
    /// # Errors
    /// The disk failed, bytes are missing, or the snapshot is corrupt or does not match `meta`.
    pub(crate) fn finish(self, meta: &SnapshotMeta) -> io::Result<SnapshotFile> {
        if self.bytes_left > 0 {
            return Err(damaged(format_args!(
                "{} bytes of a snapshot are missing",
                self.bytes_left
            )));
        }
        self.file.sync_all()?;
        let file = SnapshotFile::open(self.path.0.clone())?;
        file.verify(meta)?;
        Ok(SnapshotFile {
            received: Some(Arc::new(self.path)),
            ..file
        })
    }
}

/// The keyspace with this number, if it is a table. No other keyspace may be written by another
/// node or from a backup.
///
/// # Errors
/// The number does not identify a table.
pub fn table_space(number: impl Into<u32>) -> io::Result<Keyspace> {
    let number = number.into();
    Keyspace::TABLES
        .into_iter()
        .find(|space| *space as u32 == number)
        .ok_or_else(|| damaged("a record belongs to no table"))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::snapshot::format::{self, SnapshotWriter};

    #[test]
    fn a_received_snapshot_leaves_no_temporary_files() {
        let dir = tempfile::tempdir().unwrap();
        let store = SnapshotStore::open(dir.path()).unwrap();
        let mut writer = SnapshotWriter::begin(Vec::new(), &SnapshotMeta::default()).unwrap();
        writer.push(3, b"record").unwrap();
        let bytes = writer.finish().unwrap().0;
        let mut receiver = SnapshotReceiver::begin(&store, bytes.len() as u64).unwrap();
        for part in bytes.chunks(7) {
            receiver.add_file_part(part).unwrap();
        }
        let file = receiver.finish(&SnapshotMeta::default()).unwrap();
        assert_eq!(format::verify(file.bytes()).unwrap().1.records, 1);
        let kept = store
            .publish(store.import(&SnapshotMeta::default(), &file).unwrap())
            .unwrap();
        drop(file);
        assert_eq!(kept.file.records().unwrap().count(), 1);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn records_of_other_keyspaces_are_refused() {
        for space in [Keyspace::Log as u8, Keyspace::Meta as u8, 9] {
            let error = table_space(space).unwrap_err();
            assert!(
                error.to_string().contains("a record belongs to no table"),
                "{error}"
            );
        }
    }

    #[test]
    fn a_snapshot_of_another_length_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let store = SnapshotStore::open(dir.path()).unwrap();
        let mut receiver = SnapshotReceiver::begin(&store, 5).unwrap();
        receiver.add_file_part(b"1234").unwrap();
        assert!(receiver.add_file_part(b"56").is_err());
        drop(receiver);
        let mut receiver = SnapshotReceiver::begin(&store, 5).unwrap();
        receiver.add_file_part(b"1234").unwrap();
        assert!(receiver.finish(&SnapshotMeta::default()).is_err());
        assert_eq!(
            fs::read_dir(dir.path()).unwrap().count(),
            0,
            "no temporary files remain"
        );
    }
}
