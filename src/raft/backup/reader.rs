//! Reads a backup record by record. It is intact only if iteration ends without an error.

use std::io::{self, BufReader, Read};

use super::BackupError;
use super::blocks::{BlockReader, Course};
use super::format::{Head, Record, read_head};
use crate::snapshot::format::SnapshotReader;

/// In bytes.
const BUFFER: usize = 256 * 1024;

/// An iterator over a backup's records.
pub struct BackupReader<R: Read> {
    head: Head,
    records: SnapshotReader<BlockReader<BufReader<R>>>,
    course: Course,
}

impl<R: Read> BackupReader<R> {
    /// Reads the header.
    ///
    /// # Errors
    /// See [`BackupError`].
    pub fn open(input: R) -> Result<Self, BackupError> {
        let mut input = BufReader::with_capacity(BUFFER, input);
        let (head, length) = read_head(&mut input)?;
        let course = Course::default();
        course.bytes.set(length);
        let records = SnapshotReader::open(BlockReader::new(input, course.clone()));
        Ok(Self {
            head,
            records: records.map_err(|error| explained(error, &course))?,
            course,
        })
    }

    pub fn head(&self) -> &Head {
        &self.head
    }
}

impl<R: Read> Iterator for BackupReader<R> {
    type Item = Result<Record, BackupError>;

    fn next(&mut self) -> Option<Self::Item> {
        let record = self.records.next()?;
        let record = record.and_then(|(number, bytes)| Record::read(number, bytes));
        Some(record.map_err(|error| explained(error, &self.course)))
    }
}

/// Classifies an I/O error as truncation, corruption or other.
fn explained(error: io::Error, course: &Course) -> BackupError {
    match error.kind() {
        _ if course.is_cut.get() => BackupError::Cut,
        io::ErrorKind::InvalidData => BackupError::Damaged(course.bytes.get()),
        _ => error.into(),
    }
}
