//! Skips a log entry that crashes the nodes, by replacing it with a blank entry on each of them.
//!
//! Raft cannot tell the blank entry from the original, so a node that still had the original would
//! diverge. The repair therefore also changes the cluster id, to one derived from the old id and the
//! index. Nodes that have skipped the same entry find each other again, and refuse all others.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use hearth_state::{LogEntry, RequestId};
use hearth_store::engine::{Keyspace, Op};
use hearth_store::segments::FlushScope;
use hearth_store::tables::Tables;
use openraft::EntryPayload;
use uuid::Uuid;

use super::{StoppedNode, put_identity, snapshot_end};
use crate::codec;
use crate::crash_loop::Crash;
use crate::data_dir::{OpenError, delete_index};
use crate::entry_info::EntryInfo;
use crate::identity::Identity;
use crate::log_store::{META_IDENTITY, META_RECOVERED, META_SKIPPED};
use crate::types::{Entry, LogId};

/// What skipping an entry would change on one node.
#[derive(Debug)]
pub struct SkipPlan {
    pub index: u64,
    /// The entry and its retries. Empty if this node has not received the entry, or has skipped it.
    pub entries: Vec<EntryInfo>,
    /// Whether an earlier run of the command has already changed the log.
    pub is_done: bool,
    blanked: Vec<LogId>,
    table_deletions: Vec<Op>,
}

/// The identity of a node after it has skipped the entry at `index`.
pub(super) fn identity_after_skip(identity: &Identity, index: u64) -> Identity {
    let name = format!("skipped entry {index}");
    identity.in_successor(Uuid::new_v5(&identity.cluster_id, name.as_bytes()))
}

fn request_id(payload: &[u8]) -> Option<RequestId> {
    LogEntry::decode(payload).ok()?.proposal.id
}

impl StoppedNode {
    /// Checks that the entry can be skipped on this node, and changes nothing. Blocks; it may
    /// rebuild the state up to the entry.
    ///
    /// # Errors
    /// The entry cannot be skipped here, or the disk failed.
    pub fn plan_skip(&self, index: u64) -> Result<SkipPlan, OpenError> {
        let disk = |error| OpenError::disk(&self.dir, error);
        let refuse = |reason: &str| {
            let text = format!("cannot skip entry {index}: {reason}");
            Err(OpenError::NothingToRecover(text))
        };

        let mut plan = SkipPlan {
            index,
            entries: Vec::new(),
            is_done: self.data.log.skipped == Some(index),
            blanked: Vec::new(),
            table_deletions: Vec::new(),
        };
        if plan.is_done {
            return Ok(plan);
        }
        if self.is_half_recovered {
            return Err(self.unfinished_error());
        }

        let is_only_voter = self.voters() == [self.identity().node_id];
        let remedy = match is_only_voter {
            true => "restore a backup from before the entry",
            false => {
                "skip it on the other nodes, and let this one rejoin with an empty data directory"
            }
        };
        if snapshot_end(&self.data).is_some_and(|end| end.index >= index) {
            return refuse(&format!("it is part of this node's snapshot; {remedy}"));
        }

        let Some(entry) = self.describe(index..index.saturating_add(1))?.pop() else {
            return match is_only_voter {
                true => refuse("the log ends before it"),
                false => Ok(plan),
            };
        };
        if entry.format.is_none() {
            return refuse(&format!("it is a {} entry, not a command", entry.command));
        }
        if entry.needs_newer_release() {
            return refuse("a newer release has written it; run that release");
        }

        self.find_with_retries(&mut plan).map_err(disk)?;

        // The commit index reaches the disk before the table writes of the entries up to it.
        if self.committed() >= Some(index) {
            let Some(deletions) = self.rewind_tables(index, &plan.blanked).map_err(disk)? else {
                return refuse(&format!(
                    "this node has applied it and deleted records that are needed without it; {remedy}"
                ));
            };
            plan.table_deletions = deletions;
        }
        Ok(plan)
    }

    /// A proposer resends its command when the leader dies. Such a retry has no effect after the
    /// original, but would be executed in its place once the original is skipped.
    fn find_with_retries(&self, plan: &mut SkipPlan) -> io::Result<()> {
        let mut original: Option<(Bytes, Option<RequestId>)> = None;
        self.each_entry(plan.index..self.log_indexes().end, |entry| {
            let EntryPayload::Normal(payload) = &entry.payload else {
                return Ok(());
            };
            let id = request_id(&payload.0);
            let (bytes, original_id) = original.get_or_insert_with(|| (payload.0.clone(), id));
            if *bytes == payload.0 || (id.is_some() && id == *original_id) {
                plan.entries.push(EntryInfo::of(&entry));
                plan.blanked.push(entry.log_id);
            }
            Ok(())
        })
    }

    /// Executes the plan and returns the new cluster id. Completes an interrupted run.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn skip(self, plan: SkipPlan) -> Result<Uuid, OpenError> {
        let disk = |error| OpenError::disk(&self.dir, error);
        let changed = self.blank_entries(plan).await;
        self.data.writer.stop().await.map_err(disk)?;

        let identity = changed.map_err(disk)?;
        Crash::clear(&self.dir).map_err(disk)?;
        identity.write(&self.dir).map_err(disk)?;
        Ok(identity.cluster_id)
    }

    /// Rewinds the tables, and then changes the log and the identity stored in it in one atomic batch. After a crash in
    /// between, applying the log writes the same records again.
    async fn blank_entries(&self, plan: SkipPlan) -> io::Result<Identity> {
        if plan.is_done {
            return Ok(self.identity().clone());
        }

        if !plan.table_deletions.is_empty() {
            self.delete_table_records(plan.table_deletions).await?;
        }

        let mut ops = Vec::new();
        for log_id in plan.blanked {
            let payload = EntryPayload::Blank;
            ops.push(Op::Put {
                space: Keyspace::Log,
                key: log_id.index,
                value: codec::encode_entry(&Entry { log_id, payload })?,
            });
        }

        let identity = identity_after_skip(self.identity(), plan.index);
        ops.push(put_identity(META_IDENTITY, &identity));
        ops.push(put_identity(META_RECOVERED, self.identity()));
        ops.push(Op::Put {
            space: Keyspace::Meta,
            key: META_SKIPPED,
            value: Bytes::copy_from_slice(&plan.index.to_be_bytes()),
        });

        self.data.writer.write(ops).await?;
        Ok(identity)
    }

    async fn delete_table_records(&self, deletions: Vec<Op>) -> io::Result<()> {
        // Later messages get other numbers. The node rebuilds the index from the archive.
        delete_index(&self.dir)?;

        self.data.writer.write(deletions).await?;
        Tables::new(Arc::clone(&self.data.reader))
            .flush(&self.data.writer, FlushScope::All)
            .await
    }
}
