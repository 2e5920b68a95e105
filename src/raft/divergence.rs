//! Stops a node whose committed entries the leader does not have.
//!
//! Raft guarantees that every leader has all committed entries, but only if no voter loses what it
//! has acknowledged. A machine that is rolled back to a disk snapshot breaks that assumption.
//! openraft does not compare entries at or below its commit index: it would keep ours, append the
//! leader's after them, and serve a state that no other node has. So every request of a leader is
//! checked here first.

use std::cmp::Ordering;
use std::io;

use bytes::Bytes;
use hearth_actors::Replica;
use hearth_state::Table;
use hearth_state::messages::is_same_message;
use hearth_store::engine::Keyspace;
use hearth_store::index_keys;
use hearth_store::segments::Damage;
use tonic::Status;

use super::node::RaftNode;
use super::types::{LogId, Vote};

/// The tables whose last record is compared when a snapshot arrives.
const COMPARED: [(Table, Keyspace); 2] = [
    (Table::Audit, Keyspace::Audit),
    (Table::Archive, Keyspace::Archive),
];

/// The error for a request that must not reach Raft, because this node has diverged.
#[derive(Debug, thiserror::Error)]
#[error("this node has diverged from the cluster")]
pub(super) struct Diverged;

impl From<Diverged> for Status {
    fn from(diverged: Diverged) -> Self {
        Self::failed_precondition(diverged.to_string())
    }
}

impl<R: Replica> RaftNode<R> {
    /// Checks positions in a leader's log against this node's commit index.
    pub(super) fn check_leader_log(
        &self,
        leader: &Vote,
        positions: impl IntoIterator<Item = LogId>,
    ) -> Result<(), Diverged> {
        let guard = &self.inner.divergence;
        if guard.reason().is_some() {
            return Err(Diverged);
        }
        let Some(committed) = guard.log.committed_required_of(leader) else {
            return Ok(());
        };
        let mut positions = positions.into_iter();
        let Some(theirs) = positions.find(|theirs| conflicts(committed, *theirs)) else {
            return Ok(());
        };
        Err(self.stop_diverged(format!(
            "this node has committed entry {} of term {}, but the log of the leader, node {}, has entry {} of term {} instead",
            committed.index,
            committed.leader_id.term,
            leader.leader_id.node_id,
            theirs.index,
            theirs.leader_id.term,
        )))
    }

    /// Starts checking a snapshot that ends at `last`.
    pub(super) fn check_snapshot(
        &self,
        leader: &Vote,
        last: Option<LogId>,
    ) -> Result<SnapshotCheck<R>, Diverged> {
        self.check_leader_log(leader, last)?;
        let committed = self.inner.divergence.log.committed_required_of(leader);
        // Raft ignores any other snapshot.
        let is_installed = committed.is_some() && committed < last;
        let end = |(table, space)| (table, space, self.inner.replica.table_keys(table).end);
        let compared = COMPARED.into_iter().filter(|_| is_installed);
        Ok(SnapshotCheck {
            node: self.clone(),
            ends: compared.map(end).collect(),
        })
    }

    /// The first record of a table that a snapshot must include. For tables that [`SnapshotCheck`]
    /// compares, this is the last record that this node already has. Blocks on the disk.
    pub(super) fn first_wanted(&self, table: Table) -> io::Result<u64> {
        let is_compared = COMPARED.iter().any(|(compared, _)| *compared == table);
        Ok(self.table_end(table)?.saturating_sub(is_compared.into()))
    }

    fn stop_diverged(&self, finding: String) -> Diverged {
        let Some(saving) = self.inner.divergence.record(finding) else {
            return Diverged;
        };
        let raft = self.raft().clone();
        tokio::spawn(async move {
            let saved = saving.await;
            if let Err(error) = saved.map_err(io::Error::other).and_then(|saved| saved) {
                tracing::error!(%error, "cannot mark the data directory as diverged");
            }
            if let Err(error) = raft.shutdown().await {
                tracing::error!(%error, "cannot shut down Raft");
            }
        });
        Diverged
    }
}

/// Detects divergence when the leader sends a snapshot instead of the conflicting entries.
///
/// A snapshot replaces the state but only extends the tables. Records of the lost history would
/// stay in them, unnoticed by state checksums, so the leader's tables must be a continuation of
/// ours.
pub(super) struct SnapshotCheck<R: Replica> {
    node: RaftNode<R>,
    /// Where the compared tables ended before the snapshot.
    ends: Vec<(Table, Keyspace, u64)>,
}

impl<R: Replica> SnapshotCheck<R> {
    /// Compares a received record with the one that this node has under its key. Blocks on the disk.
    pub(crate) fn record(&self, space: Keyspace, key: u64, value: &Bytes) -> io::Result<()> {
        let mut ends = self.ends.iter();
        if !ends.any(|(_, compared, end)| *compared == space && key < *end) {
            return Ok(());
        }
        let theirs = match space {
            Keyspace::Archive => index_keys::split(value.clone())?.0,
            _ => value.clone(),
        };
        let ours = match self.node.tables().get(space, key) {
            Err(error) if Damage::of(&error).is_some() => None,
            ours => ours?,
        };
        let is_tombstone =
            |ours: &[u8]| space == Keyspace::Archive && is_same_message(ours, &theirs);
        if ours.is_none_or(|ours| ours == theirs || is_tombstone(&ours)) {
            return Ok(());
        }
        let finding = format!("record {key} of the {space:?} table differs from the leader's");
        Err(io::Error::other(self.node.stop_diverged(finding)))
    }

    /// Checks that installing the snapshot has not shortened a table.
    pub(crate) fn installed(&self) -> Result<(), Diverged> {
        for (table, space, before) in &self.ends {
            let now = self.node.inner.replica.table_keys(*table).end;
            if now < *before {
                return Err(self.node.stop_diverged(format!(
                    "the leader's snapshot lacks the last {} records of this node's {space:?} table",
                    before - now
                )));
            }
        }
        Ok(())
    }
}

/// Whether no log can contain both positions. Terms never decrease along a log.
pub(crate) fn conflicts(ours: LogId, theirs: LogId) -> bool {
    match theirs.index.cmp(&ours.index) {
        Ordering::Less => theirs.leader_id > ours.leader_id,
        Ordering::Equal => theirs.leader_id != ours.leader_id,
        Ordering::Greater => theirs.leader_id < ours.leader_id,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::LeaderId;

    fn at(term: u64, index: u64) -> LogId {
        LogId {
            leader_id: LeaderId { term, node_id: 1 },
            index,
        }
    }

    #[test]
    fn only_positions_that_exclude_the_committed_entry_conflict() {
        let committed = at(3, 50);
        for theirs in [at(1, 0), at(3, 49), at(3, 50), at(3, 51), at(4, 51)] {
            assert!(!conflicts(committed, theirs), "{theirs}");
        }
        for theirs in [at(4, 10), at(4, 50), at(2, 50), at(2, 51)] {
            assert!(conflicts(committed, theirs), "{theirs}");
        }
    }
}
