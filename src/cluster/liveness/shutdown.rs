//! Graceful shutdown: the node first transfers leadership, and finally writes to the log that its
//! process is stopping.
//!
//! This spares the other nodes from waiting for failure detection.

use std::sync::atomic::Ordering;
use std::time::Duration;

use hearth_actors::Views;
use hearth_state::nodes::Command as Nodes;
use uuid::Uuid;

use crate::local_node;
use crate::local_node::LocalNode;
use crate::membership::admin::MembershipAdmin;
use crate::openraft_group::OpenraftGroup;
use crate::raft_group::RaftMember;

/// The timeout for each of the two steps.
const STEP_TIMEOUT: Duration = Duration::from_secs(3);

/// The cluster-level steps of shutting down this node.
pub(crate) struct GracefulShutdown<G = OpenraftGroup> {
    pub group: G,
    pub views: Views,
    /// Used while this node is the leader.
    pub admin: MembershipAdmin<G>,
    pub own: LocalNode,
}

impl<G: RaftMember> GracefulShutdown<G> {
    /// Transfers leadership to another voter, if this node is the leader. It does not get
    /// leadership back, even if it is the senior member.
    pub(crate) async fn resign_leadership(&self) {
        self.own.draining.store(true, Ordering::Relaxed);
        if self.group.leader() != Some(self.group.me()) || self.is_alone() {
            return;
        }
        match self.group.within(STEP_TIMEOUT, self.admin.resign()).await {
            Some(Err(error)) => tracing::info!(%error, "leadership was not transferred"),
            None => tracing::info!("leadership was not transferred in time"),
            Some(Ok(_)) => {}
        }
    }

    /// Writes to the log that this process is stopping, and returns whether that succeeded. No task
    /// may announce the node again afterwards.
    pub(crate) async fn announce_stop(&self, incarnation: u64) -> bool {
        if self.is_alone() {
            return false;
        }

        let down = Nodes::Down {
            node: self.own.uuid,
            incarnation,
        };
        let Ok(payload) = local_node::encode(&self.group, &self.views, Uuid::new_v4(), down) else {
            return false;
        };

        let write = async {
            while self.group.write_via_leader(payload.clone()).await.is_err() {
                self.group.backoff().await;
            }
        };
        let done = self.group.within(STEP_TIMEOUT, write).await.is_some();
        if !done {
            tracing::info!("cannot write this shutdown to the log; the other nodes will detect it");
        }
        done
    }

    fn is_alone(&self) -> bool {
        let me = self.group.me();
        self.group.members().iter().all(|member| member.id == me)
    }
}
