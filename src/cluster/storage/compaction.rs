//! Removes deleted data from the disks of all nodes, on an operator's request.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use hearth_raft::NodeId;
use hearth_transport::cluster::CompactRequest;
use tokio::time::timeout;

use crate::raft_group::{GroupMember, RaftClient, RaftMember};
use crate::{AdminError, Cluster};

/// How long the request waits, which is less than a request to the API may take. The work continues after that.
const TIMEOUT: Duration = Duration::from_secs(25);

impl Cluster {
    /// Has every member remove what was deleted up to now. Returns the paths of data that each has set aside.
    ///
    /// # Errors
    /// Some have not finished.
    pub async fn compact_all(&self) -> Result<Vec<(NodeId, String)>, AdminError> {
        let (members, index) = (self.group.members(), self.group.applied());
        let results = join_all(
            members
                .iter()
                .map(|member| timeout(TIMEOUT, self.compact_member(member, index))),
        )
        .await;
        let (mut set_aside, mut failures) = (Vec::new(), Vec::new());
        for (GroupMember { id, .. }, result) in members.iter().zip(results) {
            match result {
                Ok(Ok(paths)) => set_aside.extend(paths.into_iter().map(|path| (*id, path))),
                Ok(Err(reason)) => failures.push(format!("node {id} has failed: {reason}")),
                Err(_) => failures.push(format!("node {id} has not finished yet")),
            }
        }
        match failures.is_empty() {
            true => Ok(set_aside),
            false => Err(AdminError::Temporary(format!(
                "{}; run the command again",
                failures.join("; ")
            ))),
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
        let (calls, address) = self
            .group
            .peer_client()
            .ok()
            .zip(member.address.as_ref())
            .ok_or("it cannot be reached")?;
        let response = calls
            .compact(member.id, address, CompactRequest { index })
            .await;
        response
            .map(|response| response.set_aside)
            .map_err(|status| match status.code() {
                tonic::Code::Unimplemented => "it runs an older release".to_owned(),
                _ => status.message().to_owned(),
            })
    }

    /// Compacts this node once it has applied the log up to `index`. A compaction that has begun outlives the call.
    pub(crate) async fn compact(&self, index: u64) -> Result<Vec<String>, String> {
        self.group.wait_applied(index).await;
        let turn = Arc::clone(&self.storage.compaction).lock_owned().await;
        let node = self.group.node().clone();
        let compaction = async move {
            let _turn = turn;
            node.compact().await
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
