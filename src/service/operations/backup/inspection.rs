//! Validates a backup while it is read: this release can decode every record, and the audit log's
//! hash chain is intact. It also finds what the backup lacks.
//!
//! It processes one record at a time, and keeps only one bit per erased message, the number of
//! each PubSub payload and the hash of each uploaded file.

use std::collections::BTreeSet;
use std::io::Read;
use std::ops::Range;

use hearth_base::jid::Domain;
use hearth_raft::Damage;
use hearth_raft::backup::{BackupError, BackupHeader, BackupReader, Record, TABLES};
use hearth_state::audit::{Audit, Entry, Link};
use hearth_state::files::FileHash;
use hearth_state::tables::{KeyRanges, RequiredKeys, intersection};
use hearth_state::{Checksum, State, Table, encoding};
use hearth_store::Keyspace;
use hearth_store::tables::keyspace_of;
use sha2::{Digest, Sha256};

/// An iterator over the validated records of a backup.
pub struct Inspection<R: Read> {
    records: BackupReader<R>,
    checksum: Checksum,
    /// The start and head of the audit log according to the state.
    audit: Audit,
    /// The newest audit entry read so far.
    last_audit_link: Link,
    /// The audit entries that never existed, which are no loss.
    skipped_entries: KeyRanges,
    tables: [TableCheck; TABLES.len()],
    /// The file that is being read.
    current_file: Option<(FileHash, Sha256)>,
    /// The files that the state refers to and that have not been read yet.
    expected_files: BTreeSet<FileHash>,
    /// The record that has ended [`Inspection::read_state`].
    unread: Option<Record>,
    is_finished: bool,
}

/// Compares the records of one table with those that the state requires.
struct TableCheck {
    table: Table,
    required: RequiredKeys,
    next: u64,
    gaps: Vec<Range<u64>>,
}

impl TableCheck {
    fn new(table: Table) -> Self {
        Self {
            table,
            required: RequiredKeys::default(),
            next: 0,
            gaps: Vec::new(),
        }
    }

    fn add(&mut self, key: u64, value: &[u8]) -> Result<(), BackupError> {
        let is_required = self
            .required
            .within(&(key..key.saturating_add(1)))
            .is_some();
        if key < self.next || !is_required {
            let table = keyspace_of(self.table).name();
            return Err(contradiction(format!(
                "record {key} of the {table} table is out of place"
            )));
        }

        self.gaps.extend(
            self.required
                .gaps(&(self.next..key + 1), std::iter::once((key, value))),
        );
        self.next = key + 1;
        Ok(())
    }

    fn damage(&self, keys: Range<u64>) -> Damage {
        Damage {
            space: keyspace_of(self.table),
            keys,
        }
    }
}

impl<R: Read> Inspection<R> {
    pub fn new(records: BackupReader<R>) -> Self {
        Self {
            records,
            checksum: Checksum::default(),
            audit: Audit::default(),
            last_audit_link: Link::default(),
            skipped_entries: KeyRanges::default(),
            tables: TABLES.map(TableCheck::new),
            current_file: None,
            expected_files: BTreeSet::new(),
            unread: None,
            is_finished: false,
        }
    }

    pub fn head(&self) -> &BackupHeader {
        self.records.header()
    }

    /// Reads the records of the state, which come first. Also returns the backup's domain.
    ///
    /// # Errors
    /// See [`BackupError`].
    pub fn read_state(&mut self) -> Result<(State, Domain), BackupError> {
        let domain = Domain::parse(&self.head().domain).map_err(|_| BackupError::NotABackup)?;
        let mut state = State {
            index: self.head().index,
            ..State::default()
        };

        while let Some(record) = self.next().transpose()? {
            let Record::State { collection, bytes } = &record else {
                self.unread = Some(record);
                break;
            };
            state
                .restore(*collection, bytes)
                .map_err(|error| contradiction(error.to_string()))?;
        }
        Ok((state, domain))
    }

    /// Whether the backup lacks nothing, once all of it has been read.
    pub fn is_complete(&self) -> bool {
        self.missing_files() == 0 && self.missing_records().is_empty()
    }

    /// How many uploaded files the backup lacks, once all of it has been read. Such a backup can
    /// still be restored.
    pub fn missing_files(&self) -> usize {
        self.expected_files.len()
    }

    /// The records that the backup lacks although their loss is not accepted, once all of it has been read. Such a backup can
    /// still be restored.
    pub fn missing_records(&self) -> Vec<Damage> {
        self.tables
            .iter()
            .flat_map(|check| check.gaps.iter().map(|keys| check.damage(keys.clone())))
            .collect()
    }

    /// The accepted losses that have not expired.
    pub fn accepted_losses(&self) -> Vec<Damage> {
        let mut losses = Vec::new();
        for check in &self.tables {
            for keys in check.required.lost.iter() {
                let keys = intersection(&keys, &check.required.range);
                let lost = match check.table {
                    Table::Audit => self.skipped_entries.gaps(keys),
                    _ => vec![keys],
                };
                losses.extend(lost.into_iter().map(|keys| check.damage(keys)));
            }
        }

        losses.retain(|loss| !loss.keys.is_empty());
        losses
    }

    /// The checksum of the state, as `hearth state` shows it.
    pub fn checksum(self) -> [u8; 32] {
        self.checksum.finish()
    }

    fn inspect_record(&mut self, record: &Record) -> Result<(), BackupError> {
        match record {
            Record::State { collection, bytes } => self.inspect_state(*collection, bytes),
            Record::Table { space, key, value } => self.inspect_table_record(*space, *key, value),
            Record::File { hash, chunk } => self.inspect_file_chunk(hash, chunk),
        }
    }

    /// Decodes one record of the state, and notes what it requires of the rest of the backup.
    fn inspect_state(&mut self, collection: u8, bytes: &[u8]) -> Result<(), BackupError> {
        self.checksum.add(collection, bytes);

        let mut partial = State::default();
        partial
            .restore(collection, bytes)
            .map_err(|error| contradiction(format!("a record of the state: {error}")))?;

        for check in &mut self.tables {
            check.required.merge(partial.required_keys(check.table));
        }
        self.expected_files.extend(partial.files.hashes());

        for ids in partial.audit.skipped().iter() {
            self.skipped_entries.insert(ids);
        }
        if partial.audit.last() > 0 {
            self.last_audit_link = partial.audit.expired();
            self.audit = partial.audit;
        }
        Ok(())
    }

    fn inspect_audit_entry(&mut self, key: u64, value: &[u8]) -> Result<(), BackupError> {
        let Link { id: last, hash } = self.last_audit_link;
        let entry = Entry::decode(value)
            .map_err(|error| contradiction(format!("audit entry {key}: {error}")))?;
        if key != entry.id || (key == last + 1 && !entry.follows(&hash)) {
            let what = format!("audit entry {key} does not follow from the one before it");
            return Err(contradiction(what));
        }

        self.last_audit_link = Link {
            id: key,
            hash: entry.hash,
        };
        Ok(())
    }

    fn inspect_table_record(
        &mut self,
        space: Keyspace,
        key: u64,
        value: &[u8],
    ) -> Result<(), BackupError> {
        let check = self
            .tables
            .iter_mut()
            .find(|check| keyspace_of(check.table) == space);
        check
            .ok_or_else(|| contradiction("a record belongs to no table"))?
            .add(key, value)?;

        match space {
            Keyspace::Audit => self.inspect_audit_entry(key, value),
            Keyspace::Payloads => encoding::decode::<String>(value)
                .map(drop)
                .map_err(|error| contradiction(format!("payload {key}: {error}"))),
            _ => Ok(()),
        }
    }

    fn inspect_file_chunk(&mut self, hash: &FileHash, chunk: &[u8]) -> Result<(), BackupError> {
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

    fn inspect_end(&mut self) -> Result<(), BackupError> {
        check_file(self.current_file.take())?;

        for check in &mut self.tables {
            check
                .gaps
                .extend(check.required.within(&(check.next..u64::MAX)));
        }

        let Link { id, hash } = self.last_audit_link;
        match id == self.audit.last() && hash != *self.audit.head() {
            true => Err(contradiction(format!(
                "audit entry {id} is not the head of the log"
            ))),
            false => Ok(()),
        }
    }
}

impl<R: Read> Iterator for Inspection<R> {
    type Item = Result<Record, BackupError>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Some(record) = self.unread.take() {
            return Some(Ok(record));
        }

        let record = match self.records.next() {
            Some(record) => record,
            None if self.is_finished => return None,
            None => {
                self.is_finished = true;
                return self.inspect_end().err().map(Err);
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
