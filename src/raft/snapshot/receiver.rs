//! Receives a snapshot from another node: its file, and the table records that this node lacks.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use hearth_store::engine::{Keyspace, damaged};

use super::format::{SnapshotReader, SnapshotWriter};
use super::{SnapshotFile, SnapshotStore};
use crate::types::SnapshotMeta;

/// Sync after this many bytes. A single sync at the end would stall a shared disk for a long time.
const MAX_UNSYNCED: usize = 8 * 1024 * 1024;

/// An incoming snapshot. Its methods block. If it is dropped before it is finished, its files are
/// deleted.
pub(crate) struct SnapshotReceiver {
    file: File,
    bytes_left: u64,
    /// The table records, in the snapshot file format.
    tables: SnapshotWriter<File>,
    tables_file: File,
    last_record: Option<(Keyspace, u64)>,
    unsynced: usize,
    paths: TemporaryFiles,
}

/// The snapshot file and the table records file. Deleted on drop, unless they were renamed.
#[derive(Debug)]
struct TemporaryFiles([PathBuf; 2]);

impl Drop for TemporaryFiles {
    fn drop(&mut self) {
        for path in &self.0 {
            let _ = fs::remove_file(path); // renamed, or deleted at the next start
        }
    }
}

/// The table records that came with a snapshot.
#[derive(Clone, Debug)]
pub struct ReceivedTables {
    file: Arc<SnapshotFile>,
    _paths: Arc<TemporaryFiles>,
}

impl SnapshotReceiver {
    /// Starts receiving a snapshot file of `length` bytes.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) fn begin(store: &SnapshotStore, length: u64) -> io::Result<Self> {
        let (path, file) = store.create_temporary()?;
        let (tables_path, tables) = store.create_temporary()?;
        Ok(Self {
            file,
            bytes_left: length,
            tables_file: tables.try_clone()?,
            tables: SnapshotWriter::begin(tables, &SnapshotMeta::default())?,
            last_record: None,
            unsynced: 0,
            paths: TemporaryFiles([path, tables_path]),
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
        self.sync_after(part.len())
    }

    /// Adds a table record. Records must be ordered by keyspace and key.
    ///
    /// # Errors
    /// The disk failed, or the record belongs to no table or is out of order.
    pub(crate) fn add_record(&mut self, space: u8, key: u64, value: &[u8]) -> io::Result<()> {
        let space = table_space(space)?;
        let last = self.last_record.replace((space, key));
        if last.is_some_and(|last| last >= (space, key)) {
            return Err(damaged("the table records of a snapshot are not in order"));
        }
        let record = [&key.to_be_bytes(), value].concat();
        self.tables.push(space as u8, &record)?;
        self.sync_after(record.len())
    }

    fn sync_after(&mut self, written: usize) -> io::Result<()> {
        self.unsynced += written;
        if self.unsynced > MAX_UNSYNCED {
            self.unsynced = 0;
            self.file.sync_data()?;
            self.tables_file.sync_data()?;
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
        self.tables.finish()?.0.sync_all()?;
        let [path, tables_path] = self.paths.0.clone();
        let file = SnapshotFile::open(path)?;
        file.verify(meta)?;
        let tables = ReceivedTables {
            file: Arc::new(SnapshotFile::open(tables_path)?),
            _paths: Arc::new(self.paths),
        };
        Ok(SnapshotFile {
            tables: Some(tables),
            ..file
        })
    }
}

impl ReceivedTables {
    /// The records, ordered by keyspace and key.
    ///
    /// # Errors
    /// The disk failed, or the file is corrupt.
    pub fn records(
        &self,
    ) -> io::Result<impl Iterator<Item = io::Result<(Keyspace, u64, Bytes)>> + Send + use<>> {
        let records: SnapshotReader<_> = self.file.records()?;
        Ok(records.map(|record| {
            let (space, record) = record?;
            let (key, value) = record
                .split_first_chunk::<8>()
                .ok_or_else(|| damaged("a table record without a key"))?;
            Ok((
                table_space(space)?,
                u64::from_be_bytes(*key),
                Bytes::copy_from_slice(value),
            ))
        }))
    }
}

/// The keyspace with this number, if it is a table. No other keyspace may be written by another
/// node or from a backup.
///
/// # Errors
/// The number does not identify a table.
pub(crate) fn table_space(number: u8) -> io::Result<Keyspace> {
    [
        Keyspace::Audit,
        Keyspace::Archive,
        Keyspace::Payloads,
        Keyspace::Changes,
    ]
    .into_iter()
    .find(|space| *space as u8 == number)
    .ok_or_else(|| damaged("a record belongs to no table"))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::snapshot::format;

    #[test]
    fn a_received_snapshot_has_its_tables_and_leaves_no_temporary_files() {
        let dir = tempfile::tempdir().unwrap();
        let store = SnapshotStore::open(dir.path()).unwrap();
        let mut writer = SnapshotWriter::begin(Vec::new(), &SnapshotMeta::default()).unwrap();
        writer.push(3, b"record").unwrap();
        let bytes = writer.finish().unwrap().0;
        let mut receiver = SnapshotReceiver::begin(&store, bytes.len() as u64).unwrap();
        for part in bytes.chunks(7) {
            receiver.add_file_part(part).unwrap();
        }
        receiver
            .add_record(Keyspace::Audit as u8, 9, b"nine")
            .unwrap();
        let file = receiver.finish(&SnapshotMeta::default()).unwrap();
        assert_eq!(format::verify(file.bytes()).unwrap().1.records, 1);
        let records: Vec<_> = file
            .tables()
            .unwrap()
            .records()
            .unwrap()
            .map(Result::unwrap)
            .collect();
        assert_eq!(records, [(Keyspace::Audit, 9, Bytes::from_static(b"nine"))]);
        let kept = store
            .publish(store.import(&SnapshotMeta::default(), &file).unwrap())
            .unwrap();
        drop(file);
        assert_eq!(kept.file.records().unwrap().count(), 1);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn table_records_out_of_order_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        let mut receiver =
            SnapshotReceiver::begin(&SnapshotStore::open(dir.path()).unwrap(), 0).unwrap();
        receiver
            .add_record(Keyspace::Audit as u8, 9, b"nine")
            .unwrap();
        receiver
            .add_record(Keyspace::Archive as u8, 2, b"two")
            .unwrap();
        assert!(
            receiver
                .add_record(Keyspace::Archive as u8, 2, b"again")
                .is_err()
        );
        assert!(
            receiver
                .add_record(Keyspace::Audit as u8, 10, b"ten")
                .is_err()
        );
    }

    #[test]
    fn records_of_other_keyspaces_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        let mut receiver =
            SnapshotReceiver::begin(&SnapshotStore::open(dir.path()).unwrap(), 0).unwrap();
        for space in [Keyspace::Log as u8, Keyspace::Meta as u8, 9] {
            let error = receiver.add_record(space, 1, b"vote").unwrap_err();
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
