//! Stops a node whose committed entries the leader does not have.
//!
//! Raft guarantees that every leader has all committed entries, but only if no voter loses what it
//! has acknowledged. A machine that is rolled back to a disk snapshot breaks that assumption.
//! openraft does not compare entries at or below its commit index: it would keep ours, append the
//! leader's after them, and serve a state that no other node has. So every request of a leader is
//! checked here first.
//!
//! The finding is kept in the file `diverged`, and the node does not start while that exists.

use std::cmp::Ordering;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use tonic::Status;

use super::data_dir::OpenError;
use super::log_store::LogStore;
use super::node::Raft;
use super::types::{LogId, Vote};
use crate::actors::Replica;

const FILE: &str = "diverged";

/// See the module.
pub(super) struct DivergenceGuard {
    dir: PathBuf,
    log: LogStore,
    reason: OnceLock<String>,
}

impl DivergenceGuard {
    pub fn new(dir: &Path, log: LogStore) -> Self {
        Self {
            dir: dir.to_owned(),
            log,
            reason: OnceLock::new(),
        }
    }

    /// Why the node has stopped, if it has diverged.
    pub fn reason(&self) -> Option<String> {
        self.reason.get().cloned()
    }

    /// Checks positions of a leader's log against this node's commit index. On a conflict the node
    /// stops, and the request must not reach Raft.
    pub fn check<R: Replica>(
        self: &Arc<Self>,
        raft: &Raft<R>,
        leader: &Vote,
        positions: impl IntoIterator<Item = LogId>,
    ) -> Result<(), Status> {
        let refusal = || Status::failed_precondition("this node has diverged from the cluster");
        if self.reason.get().is_some() {
            return Err(refusal());
        }
        let Some(committed) = self.log.required_of(leader) else {
            return Ok(());
        };
        let mut positions = positions.into_iter();
        let Some(theirs) = positions.find(|theirs| conflicts(committed, *theirs)) else {
            return Ok(());
        };
        let finding = format!(
            "this node has committed entry {} of term {}, but the log of the leader, node {}, has entry {} of term {} instead",
            committed.index,
            committed.leader_id.term,
            leader.leader_id.node_id,
            theirs.index,
            theirs.leader_id.term,
        );
        if self.reason.set(explain(&self.dir, &finding)).is_ok() {
            tokio::spawn(Arc::clone(self).stop(raft.clone(), finding));
        }
        Err(refusal())
    }

    async fn stop<R: Replica>(self: Arc<Self>, raft: Raft<R>, finding: String) {
        let dir = self.dir.clone();
        tracing::error!("{}", explain(&dir, &finding));
        let saved = tokio::task::spawn_blocking(move || save(&dir, &finding)).await;
        if let Err(error) = saved.map_err(io::Error::other).and_then(|saved| saved) {
            tracing::error!(%error, "cannot mark the data directory as diverged");
        }
        if let Err(error) = raft.shutdown().await {
            tracing::error!(%error, "cannot shut down Raft");
        }
    }
}

/// Whether no log can contain both positions. Terms never decrease along a log.
fn conflicts(ours: LogId, theirs: LogId) -> bool {
    match theirs.index.cmp(&ours.index) {
        Ordering::Less => theirs.leader_id > ours.leader_id,
        Ordering::Equal => theirs.leader_id != ours.leader_id,
        Ordering::Greater => theirs.leader_id < ours.leader_id,
    }
}

fn explain(dir: &Path, finding: &str) -> String {
    format!(
        "the data in {} has diverged from the cluster: {finding}. The other nodes have lost acknowledged writes, usually because a machine was rolled back to a disk snapshot. To accept the loss, move this directory away and start the node with an empty one; to keep this node's data instead, see \"Diverged nodes\" in the troubleshooting guide",
        dir.display()
    )
}

fn save(dir: &Path, finding: &str) -> io::Result<()> {
    let mut file = File::create(dir.join(FILE))?;
    writeln!(file, "{finding}")?;
    file.sync_all()?;
    File::open(dir)?.sync_all()
}

/// Refuses a data directory that an earlier run has found to be diverged.
pub(super) fn check_not_diverged(dir: &Path) -> Result<(), OpenError> {
    match fs::read(dir.join(FILE)) {
        Ok(finding) => {
            let finding = String::from_utf8_lossy(&finding);
            Err(OpenError::Raft(explain(dir, finding.trim())))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(OpenError::disk(dir, error)),
    }
}

/// Removes the finding, when this node's history becomes that of a new cluster.
pub(super) fn clear(dir: &Path) -> io::Result<()> {
    match fs::remove_file(dir.join(FILE)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::LeaderId;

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
