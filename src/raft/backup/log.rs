//! Committed log entries, as a node sends them to a backup follower and as the follower stores them.
//!
//! ```text
//! "HRTHLOG1" · a LogBatch in postcard's encoding
//! ```
//!
//! The node says what the follower needs to know about the entries, so the follower never decodes one.

use std::io;

use bytes::Bytes;
use hearth_base::clock::Timestamp;
use hearth_state::files::{self, FileHash};
use hearth_state::undeletions::{self, Object};
use hearth_state::{Command, LogEntry, nodes};
use hearth_store::tables::blocking;
use openraft::EntryPayload;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::Identity;
use crate::log_store::LogStore;
use crate::types::Entry;

const MAGIC: &[u8; 8] = b"HRTHLOG1";

/// A run of committed log entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogBatch {
    pub cluster: Uuid,
    /// The index before its first entry.
    pub after: u64,
    /// The index of its last entry, which equals `after` if it has none.
    pub last: u64,
    /// Every write that was acknowledged before this time is in the batch or precedes it.
    pub time: Timestamp,
    /// Whether later entries were committed when it was read.
    pub has_more: bool,
    /// When its first write was proposed. `None` if it has only bookkeeping, whose loss would not matter.
    pub first_write: Option<Timestamp>,
    /// The index of its last write, or 0.
    pub last_write: u64,
    /// The clusters that this one was restored or recovered from. Only a batch that says where the log ends has them.
    pub predecessors: Vec<Uuid>,
    /// The uploaded files that its entries name, each with the index of its entry.
    pub uploads: Vec<(u64, FileHash)>,
    /// The encoded proposals with their indexes. Raft's own entries are left out.
    pub entries: Vec<(u64, Bytes)>,
}

impl LogBatch {
    /// A batch without entries, which says that the log ends at `index`.
    pub fn empty(cluster: Uuid, index: u64, time: Timestamp) -> Self {
        Self {
            cluster,
            after: index,
            last: index,
            time,
            has_more: false,
            first_write: None,
            last_write: 0,
            predecessors: Vec::new(),
            uploads: Vec::new(),
            entries: Vec::new(),
        }
    }

    /// Adds the proposal at `index`, and returns when it was proposed.
    ///
    /// # Errors
    /// The proposal cannot be decoded.
    pub fn push(&mut self, index: u64, payload: Bytes) -> io::Result<Timestamp> {
        let proposal = LogEntry::decode(&payload)
            .map_err(io::Error::other)?
            .proposal;

        if !is_bookkeeping(&proposal.command) {
            self.first_write.get_or_insert(proposal.at);
            self.last_write = index;
        }
        self.uploads
            .extend(upload(&proposal.command).map(|hash| (index, hash)));
        self.entries.push((index, payload));
        self.last = index;
        Ok(proposal.at)
    }

    /// Adds the batch that follows this one.
    pub fn append(&mut self, next: Self) {
        self.last = next.last;
        self.time = next.time;
        self.has_more = next.has_more;
        self.first_write = self.first_write.or(next.first_write);
        self.last_write = self.last_write.max(next.last_write);
        self.uploads.extend(next.uploads);
        self.entries.extend(next.entries);
    }

    /// Keeps the entries up to `index`, and returns the others. Both parts keep the time, and a part that may have a write
    /// counts as having one.
    pub fn split_off(&mut self, index: u64) -> Self {
        let entries = self.entries.partition_point(|(own, _)| *own <= index);
        let uploads = self.uploads.partition_point(|(own, _)| *own <= index);
        let mut rest = Self {
            last: std::mem::replace(&mut self.last, index),
            has_more: self.has_more,
            entries: self.entries.split_off(entries),
            uploads: self.uploads.split_off(uploads),
            ..Self::empty(self.cluster, index, self.time)
        };

        if self.last_write > index {
            rest.first_write = self.first_write;
            rest.last_write = std::mem::replace(&mut self.last_write, index);
        }
        rest
    }

    /// # Errors
    /// The encoder failed.
    pub fn encode(&self) -> io::Result<Vec<u8>> {
        postcard::to_extend(self, MAGIC.to_vec()).map_err(io::Error::other)
    }

    /// # Errors
    /// The bytes are not a whole batch.
    pub fn decode(bytes: &[u8]) -> io::Result<Self> {
        let decoded = bytes.strip_prefix(MAGIC).map(postcard::take_from_bytes);
        match decoded {
            Some(Ok((batch, []))) => Ok(batch),
            _ => Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "these are no log entries that this release can read",
            )),
        }
    }
}

/// Whether an idle cluster also proposes this command.
fn is_bookkeeping(command: &Command) -> bool {
    use nodes::Command::{PinState, RecordBackup, RecordFollower, RecordSync, RecordTime};

    matches!(
        command,
        Command::Nodes(PinState | RecordBackup | RecordFollower(_) | RecordSync(_) | RecordTime(_))
            | Command::Keys(hearth_state::keys::Command::Touch { .. })
    )
}

fn upload(command: &Command) -> Option<FileHash> {
    match command {
        Command::Files(files::Command::Add(upload)) => Some(upload.file.hash),
        Command::Undeletions(undeletions::Command::Undelete((new, _))) => match &new.object {
            Object::File(file) => Some(file.hash),
            _ => None,
        },
        _ => None,
    }
}

/// Reads what this node's log still has. It never delays a purge.
#[derive(Clone)]
pub struct LogReader {
    identity: Identity,
    log: LogStore,
}

impl LogReader {
    pub(super) fn new(identity: Identity, log: LogStore) -> Self {
        Self { identity, log }
    }

    /// The batch that tells a follower which cluster this is, and that its log ends at `applied`.
    pub fn end(&self, applied: u64, time: Timestamp) -> LogBatch {
        LogBatch {
            predecessors: self.identity.predecessors.clone(),
            ..LogBatch::empty(self.identity.cluster_id, applied, time)
        }
    }

    /// The entries after `after`, up to `applied`, which was the end of the log at `time`. The last one may exceed
    /// `max_bytes`. `None` if the first one is purged, or does not exist.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn read(
        &self,
        after: u64,
        (applied, time): (u64, Timestamp),
        max_bytes: usize,
    ) -> io::Result<Option<LogBatch>> {
        let batch = LogBatch::empty(self.identity.cluster_id, after, time);
        if after >= applied {
            return Ok((after == applied).then_some(batch));
        }

        let entries = self.log.read(after + 1..applied + 1, max_bytes).await?;
        if entries
            .first()
            .is_none_or(|first| first.log_id.index != after + 1)
        {
            return Ok(None);
        }

        blocking(move || fill(batch, entries, applied).map(Some)).await
    }
}

fn fill(mut batch: LogBatch, entries: Vec<Entry>, applied: u64) -> io::Result<LogBatch> {
    let mut last_proposed = None;
    for entry in entries {
        batch.last = entry.log_id.index;
        if let EntryPayload::Normal(payload) = entry.payload {
            last_proposed = Some(batch.push(entry.log_id.index, payload.0)?);
        }
    }

    batch.has_more = batch.last < applied;
    if batch.has_more {
        batch.time = last_proposed.unwrap_or(batch.time);
    }
    Ok(batch)
}
