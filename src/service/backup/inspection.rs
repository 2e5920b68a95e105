//! Validates a backup while it is read: this release can decode every record, nothing is missing,
//! and the audit log's hash chain is intact.
//!
//! It processes one record at a time, and keeps only one bit per erased message and the hash of
//! each uploaded file.

use std::collections::BTreeSet;
use std::io::Read;

use hearth_raft::backup::{BackupError, BackupHeader, BackupReader, Record};
use hearth_state::audit::{Audit, Entry, Link};
use hearth_state::files::FileHash;
use hearth_state::messages::Erased;
use hearth_state::{Checksum, State, Table, encoding};
use hearth_store::Keyspace;
use sha2::{Digest, Sha256};

/// An iterator over the validated records of a backup. It ends with an error if something is
/// missing.
pub struct Inspection<R: Read> {
    records: BackupReader<R>,
    checksum: Checksum,
    /// The start and head of the audit log according to the state.
    audit: Audit,
    /// The newest audit entry read so far.
    last_audit_link: Link,
    /// The id of the next expected message, unless it is erased, and the id after the last message.
    archive: (u64, u64),
    erased: Erased,
    /// The payloads that items refer to, and those that were found.
    payloads: (SetFingerprint, SetFingerprint),
    /// The file that is being read.
    current_file: Option<(FileHash, Sha256)>,
    /// The files that the state refers to and that have not been read yet.
    expected_files: BTreeSet<FileHash>,
    is_finished: bool,
}

/// A constant-size fingerprint of a set of numbers: their count and their sum.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct SetFingerprint(u64, u64);

impl SetFingerprint {
    fn add(&mut self, number: u64) {
        self.0 += 1;
        self.1 = self.1.wrapping_add(number);
    }
}

impl<R: Read> Inspection<R> {
    pub fn new(records: BackupReader<R>) -> Self {
        Self {
            records,
            checksum: Checksum::default(),
            audit: Audit::default(),
            last_audit_link: Link::default(),
            archive: (1, 1),
            erased: Erased::default(),
            payloads: Default::default(),
            current_file: None,
            expected_files: BTreeSet::new(),
            is_finished: false,
        }
    }

    pub fn head(&self) -> &BackupHeader {
        self.records.header()
    }

    /// How many uploaded files the backup lacks, once all of it has been read. Such a backup can
    /// still be restored.
    pub fn missing_files(&self) -> usize {
        self.expected_files.len()
    }

    /// The checksum of the state, as `hearth state` shows it.
    pub fn checksum(self) -> [u8; 32] {
        self.checksum.finish()
    }

    fn inspect_record(&mut self, record: &Record) -> Result<(), BackupError> {
        match record {
            Record::State { collection, bytes } => self.state(*collection, bytes),
            Record::Table { space, key, value } => match space {
                Keyspace::Audit => self.entry(*key, value),
                Keyspace::Payloads => self.payload(*key, value),
                _ => self.message(*key),
            },
            Record::File { hash, chunk } => self.file(hash, chunk),
        }
    }

    fn state(&mut self, collection: u8, bytes: &[u8]) -> Result<(), BackupError> {
        self.checksum.add(collection, bytes);
        let mut partial = State::default();
        partial
            .restore(collection, bytes)
            .map_err(|error| contradiction(format!("a record of the state: {error}")))?;
        let archive = partial.table_keys(Table::Archive);
        if !archive.is_empty() {
            self.archive = (archive.start, archive.end);
        }
        self.expected_files.extend(partial.files.hashes());
        self.erased.extend(partial.messages.erased);
        let payloads = partial.pubsub.used_payloads();
        payloads.for_each(|number| self.payloads.0.add(number));
        if partial.audit.last() > 0 {
            (self.last_audit_link, self.audit) = (partial.audit.expired(), partial.audit);
        }
        Ok(())
    }

    fn entry(&mut self, key: u64, value: &[u8]) -> Result<(), BackupError> {
        let Link { id: last, hash } = self.last_audit_link;
        let entry = Entry::decode(value)
            .map_err(|error| contradiction(format!("audit entry {key}: {error}")))?;
        if (key, entry.id) != (last + 1, last + 1) || !entry.follows(&hash) {
            let what = format!("audit entry {key} does not follow from the one before it");
            return Err(contradiction(what));
        }
        self.last_audit_link = Link {
            id: key,
            hash: entry.hash,
        };
        Ok(())
    }

    fn message(&mut self, key: u64) -> Result<(), BackupError> {
        let (next, end) = self.archive;
        if key != self.erased.next_kept(next) || key >= end {
            return Err(contradiction(format!("message {key} is out of place")));
        }
        self.archive = (key + 1, end);
        Ok(())
    }

    fn payload(&mut self, key: u64, value: &[u8]) -> Result<(), BackupError> {
        encoding::decode::<String>(value)
            .map_err(|error| contradiction(format!("payload {key}: {error}")))?;
        self.payloads.1.add(key);
        Ok(())
    }

    fn file(&mut self, hash: &FileHash, chunk: &[u8]) -> Result<(), BackupError> {
        let mut bytes = match self.current_file.take() {
            Some((same, bytes)) if same == *hash => bytes,
            other => {
                check_file(other)?;
                self.expected_files.remove(hash);
                Sha256::new()
            }
        };
        bytes.update(chunk);
        self.current_file = Some((*hash, bytes));
        Ok(())
    }

    fn end(&mut self) -> Result<(), BackupError> {
        check_file(self.current_file.take())?;
        let (used, found) = self.payloads;
        if used != found {
            let what = format!("items have {} payloads, and there are {}", used.0, found.0);
            return Err(contradiction(what));
        }
        if (self.last_audit_link.id, &self.last_audit_link.hash)
            != (self.audit.last(), self.audit.head())
        {
            return Err(contradiction("the end of the audit log is missing"));
        }
        let (next, end) = self.archive;
        match self.erased.next_kept(next) {
            next if next == end => Ok(()),
            next => Err(contradiction(format!("message {next} is missing"))),
        }
    }
}

impl<R: Read> Iterator for Inspection<R> {
    type Item = Result<Record, BackupError>;

    fn next(&mut self) -> Option<Self::Item> {
        let record = match self.records.next() {
            Some(record) => record,
            None if self.is_finished => return None,
            None => {
                self.is_finished = true;
                return self.end().err().map(Err);
            }
        };
        let inspected = record.and_then(|record| self.inspect_record(&record).map(|()| record));
        self.is_finished |= inspected.is_err();
        Some(inspected)
    }
}

fn check_file(read: Option<(FileHash, Sha256)>) -> Result<(), BackupError> {
    let Some((hash, bytes)) = read else {
        return Ok(());
    };
    match bytes.finalize()[..] == hash.0 {
        true => Ok(()),
        false => Err(contradiction(format!("the bytes of the file {hash}"))),
    }
}

fn contradiction(what: impl Into<String>) -> BackupError {
    BackupError::Inconsistent(what.into())
}
