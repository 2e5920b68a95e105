//! Reads a backup record by record. It is intact only if iteration ends without an error.

use std::io::{self, BufReader, Read};

use super::BackupError;
use super::blocks::{BlockReader, ReadStatus};
use super::format::{BackupHeader, Record, read_header};
use crate::snapshot::format::SnapshotReader;

/// In bytes.
const BUFFER_SIZE: usize = 256 * 1024;

/// An iterator over a backup's records.
pub struct BackupReader<R: Read> {
    header: BackupHeader,
    records: SnapshotReader<BlockReader<BufReader<R>>>,
    status: ReadStatus,
}

impl<R: Read> BackupReader<R> {
    /// Reads the header.
    ///
    /// # Errors
    /// See [`BackupError`].
    pub fn open(input: R) -> Result<Self, BackupError> {
        let mut input = BufReader::with_capacity(BUFFER_SIZE, input);
        let (header, length) = read_header(&mut input)?;
        let status = ReadStatus::default();
        status.bytes.set(length);
        let records = SnapshotReader::open(BlockReader::new(input, status.clone()));
        Ok(Self {
            header,
            records: records.map_err(|error| classify(error, &status))?,
            status,
        })
    }

    pub fn header(&self) -> &BackupHeader {
        &self.header
    }
}

impl<R: Read> Iterator for BackupReader<R> {
    type Item = Result<Record, BackupError>;

    fn next(&mut self) -> Option<Self::Item> {
        let record = self.records.next()?;
        let record = record.and_then(|(number, bytes)| Record::read(number, bytes));
        Some(record.map_err(|error| classify(error, &self.status)))
    }
}

/// Classifies an I/O error as truncation, corruption or other.
fn classify(error: io::Error, status: &ReadStatus) -> BackupError {
    match error.kind() {
        _ if status.is_truncated.get() => BackupError::Truncated,
        io::ErrorKind::InvalidData => BackupError::Damaged(status.bytes.get()),
        _ => error.into(),
    }
}
