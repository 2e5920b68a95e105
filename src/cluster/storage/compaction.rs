//! Removes deleted data from the disks of all nodes, on an operator's request.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use hearth_raft::NodeId;
use hearth_transport::cluster::CompactRequest;
use tokio::time::{Instant, timeout_at};

use super::member_error;
use crate::raft_group::{GroupMember, RaftClient, RaftMember};
use crate::{AdminError, Cluster};

/// Lets a backup follower that is up to date fetch the last entries, so that its archive gets no gap.
const BACKUP_FOLLOWER_GRACE: Duration = Duration::from_secs(3);

/// The progress of a compaction of all members.
pub struct Compaction {
    /// It removes what was deleted up to this log entry.
    pub index: u64,
    pub is_finished: bool,
    /// The paths of data that the finished members have set aside.
    pub set_aside: Vec<(NodeId, String)>,
}

impl Cluster {
    /// Has every member remove what was deleted up to the log entry `index`, by default up to now. The work
    /// continues after the deadline.
    ///
    /// # Errors
    /// Some have failed.
    pub async fn compact_all(
        &self,
        index: Option<u64>,
        deadline: Instant,
    ) -> Result<Compaction, AdminError> {
        let members = self.group.members();
        let index = index.unwrap_or(u64::MAX).min(self.group.applied());
        let compactions = members
            .iter()
            .map(|member| timeout_at(deadline, self.compact_member(member, index)));
        let results = join_all(compactions).await;

        let mut set_aside = Vec::new();
        let mut failures = Vec::new();
        let mut is_finished = true;
        for (GroupMember { id, .. }, result) in members.iter().zip(results) {
            match result {
                Ok(Ok(paths)) => set_aside.extend(paths.into_iter().map(|path| (*id, path))),
                Ok(Err(reason)) => {
                    failures.push(format!("{} has failed: {reason}", self.name_of(*id)))
                }
                Err(_) => is_finished = false,
            }
        }

        match failures.is_empty() {
            true => Ok(Compaction {
                index,
                is_finished,
                set_aside,
            }),
            false => Err(AdminError::Temporary(failures.join("; "))),
        }
    }

    async fn compact_member(
        &self,
        member: &GroupMember,
        index: u64,
    ) -> Result<Vec<String>, String> {
        if member.id == self.group.me() {
            return self.compact(index).await;
        }

        let (calls, address) = self.route_to(member)?;
        let response = calls
            .compact(member.id, address, CompactRequest { index })
            .await;
        response
            .map(|response| response.set_aside)
            .map_err(|status| member_error(&status))
    }

    /// Compacts this node once it has applied the log up to `index`, unless it has done so since. A compaction that has
    /// begun outlives the call.
    pub(crate) async fn compact(&self, index: u64) -> Result<Vec<String>, String> {
        self.group.wait_applied(index).await;
        let mut compacted = Arc::clone(&self.storage.compacted).lock_owned().await;
        let node = self.group.node().clone();
        let applied = self.group.applied();

        let has_followers = self
            .views
            .load()
            .nodes
            .backup_followers
            .iter()
            .next()
            .is_some();
        let grace = has_followers.then_some(BACKUP_FOLLOWER_GRACE);

        let compaction = async move {
            if *compacted < Some(index) {
                node.compact(grace).await?;
                *compacted = Some(applied);
            }
            node.set_aside().await
        };
        let paths = self
            .group
            .runtime()
            .spawn(compaction)
            .await
            .map_err(|error| error.to_string())?;
        Ok(paths
            .map_err(|error| error.to_string())?
            .iter()
            .map(|path| path.display().to_string())
            .collect())
    }
}
