//! Implements the traits of [`super::raft_group`] with openraft and gRPC.

use std::future::Future;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use hearth_base::system::uptime;
use hearth_raft::{Address, ElectionHints, Node, NodeId, Payload, PeerAddresses};
use hearth_transport::cluster::{HeartbeatRequest, JoinRequest, JoinResponse};
use openraft::async_runtime::WatchReceiver;
use openraft::impls::BasicNode;
use openraft::raft::TransferLeaderRequest;
use openraft::{ChangeMembers, ReadPolicy};
use tokio::time::timeout;
use tonic::{Code, Status};
use uuid::Uuid;

use super::liveness::lease::MajorityLease;
use super::raft_group::{
    GroupMember, HeartbeatError, MembershipChange, RaftCallError, RaftCandidate, RaftClient,
    RaftMember, RaftStatus, call_error, heard_on,
};
use super::rpc::batching::CoalescedQuery;
use super::rpc::client::PeerClient;

/// The maximum wait in [`RaftClient::backoff`].
const BACKOFF: Duration = Duration::from_millis(25);

/// A Raft group backed by openraft. Clones share the same state.
#[derive(Clone)]
pub struct OpenraftGroup {
    node: Node,
    calls: Option<PeerClient>,
    lease: MajorityLease,
    rounds: CoalescedQuery<Result<u64, RaftCallError>>,
    /// When this node started, on the [`uptime`] clock.
    begun: Duration,
}

impl OpenraftGroup {
    /// Creates the group for a standalone node.
    pub fn alone(node: Node) -> Self {
        Self {
            node,
            calls: None,
            lease: MajorityLease::unlimited(),
            rounds: CoalescedQuery::default(),
            begun: uptime(),
        }
    }

    /// Creates the group for a cluster member, which starts without a majority lease.
    pub fn among(node: Node, calls: PeerClient) -> Self {
        Self {
            node,
            calls: Some(calls),
            lease: MajorityLease::expected(),
            rounds: CoalescedQuery::default(),
            begun: uptime(),
        }
    }

    /// The local Raft node.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// The lease that determines whether this node may serve clients.
    pub fn lease(&self) -> &MajorityLease {
        &self.lease
    }

    /// The RPC client for other nodes.
    ///
    /// # Errors
    /// This node is standalone.
    pub fn calls(&self) -> Result<&PeerClient, RaftCallError> {
        self.calls.as_ref().ok_or(RaftCallError::Retry)
    }

    /// The id of the member with this UUID.
    pub fn id_of(&self, uuid: Uuid) -> Option<NodeId> {
        let is_it = |member: &GroupMember| {
            member
                .address
                .as_ref()
                .is_some_and(|address| address.uuid == uuid)
        };
        self.members()
            .into_iter()
            .find(is_it)
            .map(|member| member.id)
    }

    /// Waits until `leader` is no longer the known leader, so that an RPC to it can be abandoned.
    async fn replaced(&self, leader: NodeId) {
        let mut metrics = self.node.raft().server_metrics();
        while metrics.borrow_watched().current_leader == Some(leader) {
            heard_on(metrics.changed().await).await;
        }
    }

    async fn confirm(node: Node) -> Result<u64, RaftCallError> {
        match node.raft().get_read_linearizer(ReadPolicy::ReadIndex).await {
            Ok(read) => Ok(read.read_log_id().index()),
            Err(error) => Err(call_error(error)),
        }
    }
}

impl RaftClient for OpenraftGroup {
    fn me(&self) -> NodeId {
        self.node.identity().node_id
    }

    fn leader(&self) -> Option<NodeId> {
        self.node
            .raft()
            .server_metrics()
            .borrow_watched()
            .current_leader
    }

    async fn backoff(&self) {
        let (before, mut metrics) = (self.leader(), self.node.raft().server_metrics());
        let changed = async {
            while metrics.borrow_watched().current_leader == before {
                heard_on(metrics.changed().await).await;
            }
        };
        let _ = timeout(BACKOFF, changed).await;
    }

    async fn write(&self, payload: Bytes) -> Result<u64, RaftCallError> {
        match self.node.raft().client_write(Payload(payload)).await {
            Ok(response) => Ok(response.log_id.index),
            Err(error) => Err(call_error(error)),
        }
    }

    async fn write_at(&self, leader: NodeId, payload: Bytes) -> Result<u64, RaftCallError> {
        let address = self.address_of(leader).ok_or(RaftCallError::Retry)?;
        tokio::select! {
            written = self.calls()?.propose(leader, &address, payload) => written,
            () = self.replaced(leader) => Err(RaftCallError::Retry),
        }
    }

    /// Concurrent callers share one ReadIndex round. A single voter skips the round, because it has
    /// applied everything that is committed.
    async fn read_index(&self) -> Result<u64, RaftCallError> {
        if self.node.is_only_voter() {
            return Ok(self.applied());
        }
        let node = self.node.clone();
        self.rounds.join(move || Self::confirm(node)).await
    }

    async fn read_index_at(&self, leader: NodeId) -> Result<u64, RaftCallError> {
        let address = self.address_of(leader).ok_or(RaftCallError::Retry)?;
        tokio::select! {
            read = self.calls()?.read_index(leader, &address) => read,
            () = self.replaced(leader) => Err(RaftCallError::Retry),
        }
    }

    fn applied(&self) -> u64 {
        self.node.progress().applied()
    }

    async fn wait_applied(&self, index: u64) {
        self.node.progress().wait(index).await;
    }

    async fn lease_lost(&self) {
        self.lease.lost().await;
    }

    async fn within<T: Send>(
        &self,
        limit: Duration,
        work: impl Future<Output = T> + Send,
    ) -> Option<T> {
        timeout(limit, work).await.ok()
    }
}

fn told(error: impl std::fmt::Display) -> String {
    error.to_string()
}

impl RaftMember for OpenraftGroup {
    fn cluster(&self) -> Uuid {
        self.node.identity().cluster_id
    }

    fn now(&self) -> Duration {
        uptime().saturating_sub(self.begun)
    }

    fn set_lease(&self, end: Option<Duration>) {
        self.lease.set(end.map(|end| self.begun + end));
    }

    fn has_lease(&self) -> bool {
        self.lease.is_valid()
    }

    fn raft_status(&self) -> RaftStatus {
        let metrics = self.node.raft().metrics();
        let metrics = metrics.borrow_watched();
        let joint = metrics
            .membership_config
            .membership()
            .get_joint_config()
            .len()
            > 1;
        RaftStatus {
            leader: metrics.current_leader,
            term: metrics.current_term,
            last_log: metrics.last_log_index.unwrap_or(0),
            change: MembershipChange::of(
                &metrics.membership_config,
                &metrics.committed_membership_config,
                joint,
            ),
        }
    }

    fn members(&self) -> Vec<GroupMember> {
        let metrics = self.node.raft().server_metrics();
        let membership = metrics.borrow_watched().membership_config.clone();
        let voters: Vec<NodeId> = membership.voter_ids().collect();
        let listed = |(id, node): (&NodeId, _)| GroupMember {
            id: *id,
            address: Address::of(node),
            voter: voters.contains(id),
        };
        membership.nodes().map(listed).collect()
    }

    fn peer_addresses(&self) -> &PeerAddresses {
        self.node.peer_addresses()
    }

    fn most_up_to_date(&self) -> Option<NodeId> {
        let metrics = self.node.raft().metrics();
        let metrics = metrics.borrow_watched();
        let replication = metrics.replication.as_ref()?;
        let has = |id: NodeId| replication.get(&id).copied().flatten().map(|at| at.index);
        metrics
            .membership_config
            .voter_ids()
            .filter(|id| *id != self.me())
            .max_by_key(|id| has(*id))
    }

    async fn write_noop(&self) -> Result<u64, String> {
        Ok(self
            .node
            .raft()
            .write_blank()
            .await
            .map_err(told)?
            .log_id
            .index)
    }

    async fn add_learner(&self, id: NodeId, address: &Address) -> Result<(), String> {
        self.node
            .raft()
            .add_learner(id, address.node(), false)
            .await
            .map(drop)
            .map_err(told)
    }

    async fn change(&self, change: ChangeMembers<NodeId, BasicNode>) -> Result<(), String> {
        self.node
            .raft()
            .change_membership(change, false)
            .await
            .map(drop)
            .map_err(told)
    }

    async fn transfer(&self, to: NodeId) -> Result<(), String> {
        self.node
            .raft()
            .trigger()
            .transfer_leader(to)
            .await
            .map_err(told)
    }

    async fn heartbeat(
        &self,
        leader: NodeId,
        heartbeat: HeartbeatRequest,
    ) -> Result<u64, HeartbeatError> {
        let for_now = |error: &dyn std::fmt::Debug| HeartbeatError::Temporary(format!("{error:?}"));
        let address = self
            .address_of(leader)
            .ok_or_else(|| for_now(&"the leader has no address"))?;
        let calls = self.calls().map_err(|error| for_now(&error))?;
        let answer = tokio::select! {
            answer = calls.heartbeat(leader, &address, heartbeat) => answer,
            () = self.replaced(leader) => return Err(for_now(&"the leader has changed")),
        };
        answer.map_err(|status| match status.code() {
            Code::FailedPrecondition => HeartbeatError::Removed(status.message().to_owned()),
            _ => {
                self.node.peer_addresses().forget_report(leader);
                HeartbeatError::Temporary(status.to_string())
            }
        })
    }

    async fn ping(&self, node: NodeId) -> Result<(), io::ErrorKind> {
        let (Ok(calls), Some(address)) = (self.calls(), self.address_of(node)) else {
            return Err(io::ErrorKind::NotFound);
        };
        let answer = calls.ping(node, &address).await;
        answer.map_err(|status| io_error(&status))
    }

    async fn join(&self, member: NodeId, request: JoinRequest) -> Result<JoinResponse, String> {
        let address = self.address_of(member).ok_or("the node has no address")?;
        let calls = self.calls().map_err(|error| format!("{error:?}"))?;
        calls.join(member, &address, request).await.map_err(told)
    }

    async fn join_via(&self, at: &str, request: JoinRequest) -> Result<JoinResponse, String> {
        let calls = self.calls().map_err(|error| format!("{error:?}"))?;
        calls.join_via(at, request).await.map_err(told)
    }
}

/// The kind of the I/O error that caused this status.
fn io_error(status: &Status) -> io::ErrorKind {
    let mut error: &dyn std::error::Error = status;
    loop {
        match (error.downcast_ref::<io::Error>(), error.source()) {
            (Some(error), _) => return error.kind(),
            (None, Some(source)) => error = source,
            (None, None) => return io::ErrorKind::Other,
        }
    }
}

impl RaftCandidate for OpenraftGroup {
    fn election_hints(&self) -> &ElectionHints {
        self.node.election_hints()
    }

    async fn suspects(&self, voter: NodeId, leader: NodeId) -> bool {
        match (self.calls(), self.address_of(voter)) {
            (Ok(calls), Some(address)) => calls.suspects(voter, &address, leader).await,
            _ => false,
        }
    }

    fn term(&self) -> u64 {
        self.node
            .raft()
            .server_metrics()
            .borrow_watched()
            .vote
            .leader_id
            .term
    }

    async fn wait_for_leader(&self, condition: impl Fn(Option<NodeId>, u64) -> bool + Send) {
        let mut changes = self.node.raft().server_metrics();
        while !condition(self.leader(), self.term()) {
            heard_on(changes.changed().await).await;
        }
    }

    async fn campaign(&self) {
        let vote = self.node.raft().server_metrics().borrow_watched().vote;
        if let Err(error) = self
            .node
            .raft()
            .handle_transfer_leader(TransferLeaderRequest::new(vote, self.me(), None))
            .await
        {
            tracing::debug!(%error, "the election was not started");
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Arc;
    use std::time::Instant;

    use hearth_actors::Actors;
    use hearth_base::config::Store;
    use hearth_raft::StartMode;

    use super::*;

    /// A stopping node still tries to reach its peers, and must not busy-loop while doing so.
    #[tokio::test(flavor = "multi_thread")]
    async fn backoff_waits_although_raft_has_stopped() {
        let (dir, store) = (tempfile::tempdir().unwrap(), Store::default());
        let actors = Arc::new(Actors::start().unwrap());
        let node = hearth_raft::open(dir.path(), &store, actors, StartMode::Standalone)
            .await
            .unwrap();
        let members = OpenraftGroup::alone(node.clone());
        let leader = members.leader().unwrap();
        node.close().await.unwrap();
        let since = Instant::now();
        members.backoff().await;
        assert!(since.elapsed() >= BACKOFF);
        if members.leader() == Some(leader) {
            assert!(
                timeout(BACKOFF, members.replaced(leader)).await.is_err(),
                "no other leader is known"
            );
        }
    }
}
