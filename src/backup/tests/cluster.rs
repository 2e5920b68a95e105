//! A cluster without Raft: the real state machine, a log that can be purged, and a clock.

use std::collections::BTreeMap;
use std::io::{Cursor, Read};
use std::time::Duration;

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::jid::Domain;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_raft::backup::{BackupHeader, BackupWriter, LogBatch, Record, TABLES};
use hearth_raft::table_space;
use hearth_state::files::{self, File, FileHash, FileId, Owner};
use hearth_state::nodes::{self, FollowerReport};
use hearth_state::testing::{arbitrary, domain};
use hearth_state::{Command, LogEntry, Proposal, State};
use hearth_store::tables::keyspace_of;
use sha2::{Digest, Sha256};
use uuid::Uuid;

use crate::replay::table_record;
use crate::{BoxError, Cluster};

/// Small, so that a follower needs several batches to catch up.
const BATCH_ENTRIES: u64 = 7;

/// The records by keyspace and key.
type Tables = BTreeMap<(u8, u64), Vec<u8>>;

/// All that a restore must reproduce.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Contents {
    pub checksum: [u8; 32],
    pub tables: Tables,
    pub files: BTreeMap<FileHash, Vec<u8>>,
}

pub(super) struct SimulatedCluster(Mutex<Inner>);

#[derive(Default)]
pub(super) struct Inner {
    pub id: Uuid,
    pub predecessors: Vec<Uuid>,
    pub state: State,
    pub now: Timestamp,
    /// The proposals. Other indexes are Raft's own entries.
    log: BTreeMap<u64, Vec<u8>>,
    purged: u64,
    tables: Tables,
    files: BTreeMap<FileHash, Vec<u8>>,
    /// The state, its tables and the time at each index.
    history: BTreeMap<u64, (State, Tables, Timestamp)>,
    /// How often the disks have returned to a snapshot.
    rollbacks: u64,
    /// The error of the clock that dates the next base, in milliseconds.
    pub base_clock_error: i64,
    /// Whether no node can supply an uploaded file.
    pub has_unavailable_files: bool,
    pub last_report: Option<FollowerReport>,
    pub said: Vec<String>,
}

impl SimulatedCluster {
    pub(super) fn new(format: u8) -> Self {
        let mut inner = Inner {
            id: Uuid::from_u128(1),
            now: Timestamp::default().later(400 * DAY),
            ..Inner::default()
        };
        inner.raise_format(format);
        Self(Mutex::new(inner))
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock()
    }
}

impl Inner {
    pub(super) fn write(&mut self, command: impl Into<Command>) {
        let proposal = arbitrary::command(command.into());
        self.propose(Proposal {
            id: None,
            ..proposal
        });
    }

    /// Skips a command that the cluster's format cannot represent.
    pub(super) fn propose(&mut self, proposal: Proposal) {
        self.propose_in(self.state.nodes.format(), proposal);
    }

    pub(super) fn raise_format(&mut self, format: u8) {
        let proposal = arbitrary::command(nodes::Command::RaiseFormat(format).into());
        self.propose_in(
            format,
            Proposal {
                id: None,
                ..proposal
            },
        );
    }

    fn propose_in(&mut self, format: u8, proposal: Proposal) {
        self.now = self.now.later(Duration::from_secs(1));
        let proposal = Proposal {
            at: self.now,
            ..proposal
        };
        let Ok(bytes) = LogEntry {
            format,
            ..proposal.into()
        }
        .encode() else {
            return;
        };

        let index = self.state.index + 1;
        for put in self
            .state
            .apply(index, LogEntry::decode(&bytes).unwrap())
            .table
        {
            if let Record::Table { space, key, value } = table_record(put) {
                self.tables.insert((space as u8, key), value.to_vec());
            }
        }
        self.log.insert(index, bytes);
        self.remember();
    }

    pub(super) fn elect(&mut self) {
        self.state.index += 1;
        self.remember();
    }

    fn remember(&mut self) {
        self.history.insert(
            self.state.index,
            (self.state.clone(), self.tables.clone(), self.now),
        );
    }

    pub(super) fn upload(&mut self) {
        let content = format!("file {} {}", self.rollbacks, self.state.index).into_bytes();
        let hash = FileHash(Sha256::digest(&content).into());
        let file = File {
            id: FileId(*hash.0.first_chunk().unwrap()),
            owner: Owner::Domain(Domain::localhost()),
            name: "a.txt".into(),
            media_type: "text/plain".into(),
            size: content.len() as u64,
            hash,
            uploaded: self.now,
        };

        self.files.insert(hash, content);
        let limits = files::Limits {
            total: u64::MAX,
            day: u64::MAX,
        };
        self.write(files::Command::Add(files::Upload { file, limits }));
    }

    /// Becomes the cluster that a restore to this index creates.
    pub(super) fn rewind(&mut self, index: u64, id: Uuid) {
        (self.state, self.tables, _) = self.history[&index].clone();
        self.log.clear();
        self.purge();

        self.predecessors = vec![std::mem::replace(&mut self.id, id)];
        self.write(nodes::Command::RecordRewind(id));
    }

    /// Returns all nodes to the snapshots of their disks at this index. The cluster keeps its id.
    pub(super) fn roll_back(&mut self, index: u64, resets_clock: bool) {
        let then;
        (self.state, self.tables, then) = self.history[&index].clone();
        self.history.split_off(&(index + 1));
        self.log.split_off(&(index + 1));
        self.purged = self.purged.min(index);

        // Not even a clock that was reset gives an entry the same millisecond again.
        self.rollbacks += 1;
        if resets_clock {
            self.now = then.later(Duration::from_millis(1 << (self.rollbacks % 9)));
        }
    }

    /// The indexes at which the cluster had this format.
    pub(super) fn indexes_in(&self, format: u8) -> Vec<u64> {
        let history = self.history.iter();
        let in_format = history.filter(|(_, (state, ..))| state.nodes.format() == format);
        in_format.map(|(index, _)| *index).collect()
    }

    pub(super) fn purge(&mut self) {
        self.purged = self.state.index;
    }

    pub(super) fn has_writes(&self, indexes: std::ops::Range<u64>) -> bool {
        let mut batch = LogBatch::empty(self.id, 0, self.now);
        for (index, bytes) in self.log.iter().filter(|(index, _)| indexes.contains(index)) {
            batch.push(*index, bytes.clone().into()).unwrap();
        }
        batch.first_write.is_some()
    }

    /// The last entry that was proposed by then.
    pub(super) fn index_at(&self, time: Timestamp) -> u64 {
        *self
            .history
            .iter()
            .rfind(|(_, (.., at))| *at <= time)
            .unwrap()
            .0
    }

    pub(super) fn contents_at(&self, index: u64) -> Contents {
        let (state, tables, _) = &self.history[&index];
        let is_required = |space: u8, key: u64| {
            let table = TABLES
                .into_iter()
                .find(|table| keyspace_of(*table) as u8 == space);
            table.is_some_and(|table| state.required_keys(table).within(&(key..key + 1)).is_some())
        };

        let mut tables = tables.clone();
        tables.retain(|(space, key), _| is_required(*space, *key));
        let mut files = self.files.clone();
        files.retain(|hash, _| state.files.hashes().contains(hash));
        Contents {
            checksum: state.checksum(),
            tables,
            files,
        }
    }
}

impl Cluster for SimulatedCluster {
    fn read_log(&self, after: Option<(Uuid, u64)>) -> Result<Option<LogBatch>, BoxError> {
        let inner = self.lock();
        let end = inner.state.index;
        let (cluster, after) = after.unwrap_or((inner.id, end));
        if cluster != inner.id || !(inner.purged..=end).contains(&after) {
            return Ok(None);
        }

        let last = end.min(after + BATCH_ENTRIES);
        let mut batch = LogBatch::empty(cluster, after, inner.now);
        for (index, bytes) in inner.log.range(after + 1..last + 1) {
            batch.push(*index, bytes.clone().into())?;
        }

        batch.predecessors.clone_from(&inner.predecessors);
        batch.last = last;
        batch.has_more = last < end;
        if batch.has_more {
            batch.time = inner.history[&last].2;
        }
        Ok(Some(batch))
    }

    fn read_file(&self, hash: FileHash) -> Result<Option<Box<dyn Read>>, BoxError> {
        if self.lock().has_unavailable_files {
            return Err("no node has an intact copy".into());
        }

        let content = self.lock().files.get(&hash).cloned();
        Ok(content.map(|content| Box::new(Cursor::new(content)) as _))
    }

    fn read_backup(&self) -> Result<Box<dyn Read + Send>, BoxError> {
        let mut inner = self.lock();
        inner.write(hearth_state::audit::Command::WriteEntry);

        let header = BackupHeader {
            release: "test".into(),
            format: inner.state.nodes.format(),
            cluster: inner.id,
            index: inner.state.index,
            time: Timestamp(inner.now.0 + std::mem::take(&mut inner.base_clock_error)),
            domain: domain().to_string(),
            counts: BTreeMap::new(),
        };

        let contents = inner.contents_at(header.index);
        let mut bytes = Vec::new();
        let mut writer = BackupWriter::begin(&mut bytes, &header)?;
        for (collection, record) in inner.state.records() {
            writer.state(collection, &record)?;
        }
        for ((space, key), value) in &contents.tables {
            writer.table(table_space(*space)?, *key, value)?;
        }
        for (hash, content) in &contents.files {
            writer.file(hash, content)?;
        }

        writer.finish()?;
        Ok(Box::new(Cursor::new(bytes)))
    }

    fn record_backup(&self, _: bool) -> Result<(), BoxError> {
        Ok(())
    }

    fn report(&self, _: Uuid, report: &FollowerReport) -> Result<(), BoxError> {
        self.lock().last_report = Some(report.clone());
        Ok(())
    }

    fn say(&self, text: &str) {
        self.lock().said.push(text.to_owned());
    }
}
