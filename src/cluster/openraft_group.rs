//! Implements the traits of [`super::raft_group`] with openraft and gRPC.

use std::future::Future;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use hearth_base::system::uptime;
use hearth_base::telemetry::trace::{self, Phase};
use hearth_raft::{ElectionHints, LogId, MemberAddress, Node, NodeId, Payload, PeerAddresses};
use hearth_transport::cluster::{HeartbeatRequest, HeartbeatResponse, JoinRequest, JoinResponse};
use hearth_transport::io_cause;
use openraft::async_runtime::WatchReceiver;
use openraft::impls::BasicNode;
use openraft::raft::TransferLeaderRequest;
use openraft::{ChangeMembers, ReadPolicy};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::Code;
use uuid::Uuid;

use super::batcher::Batcher;
use super::early_commit::{self, Announcements};
use super::lease::MajorityLease;
use super::raft_group::{
    GroupMember, HeartbeatError, MembershipChange, RaftCallError, RaftCandidate, RaftClient,
    RaftMember, RaftStatus, call_error, hang_if_stopped, request_read_index, unnamed,
};
use super::read_index::{followed_term, is_only_member};
use super::rpc::batching::CoalescedQuery;
use super::rpc::client::PeerClient;
use super::scheduling::Scheduler;
use super::status::absence::Contacts;
use super::status::names::Hosts;

/// The maximum wait in [`RaftClient::backoff`].
const MAX_BACKOFF: Duration = Duration::from_millis(25);
/// How long a read waits for a busy Raft core to report its vote, before it asks the leader without.
const VOTE_TIMEOUT: Duration = Duration::from_millis(25);

/// A Raft group backed by openraft. Clones share the same state.
#[derive(Clone)]
pub struct OpenraftGroup {
    node: Node,
    /// The runtime that runs Raft.
    runtime: Handle,
    peer_client: Option<PeerClient>,
    lease: MajorityLease,
    batcher: Batcher,
    announcements: Announcements,
    read_index_rounds: CoalescedQuery<Result<u64, RaftCallError>>,
    /// See [`Self::catch_up_to`].
    commit_requests: CoalescedQuery<Result<u64, RaftCallError>>,
    hosts: Hosts,
    contacts: Contacts,
    /// When this node started, on the [`uptime`] clock.
    started_at: Duration,
}

impl OpenraftGroup {
    /// The runtime that runs Raft.
    pub(crate) const fn runtime(&self) -> &Handle {
        &self.runtime
    }

    /// Creates the group for a standalone node.
    pub fn standalone(node: Node) -> Self {
        Self::new(node, None, MajorityLease::unlimited())
    }

    /// Creates the group for a cluster member, which starts without a majority lease.
    pub fn clustered(node: Node, peer_client: PeerClient) -> Self {
        tokio::spawn(commit_announced(node.clone(), peer_client.announced()));
        Self::new(
            node,
            Some(peer_client),
            MajorityLease::awaiting_first_contact(),
        )
    }

    fn new(node: Node, peer_client: Option<PeerClient>, lease: MajorityLease) -> Self {
        let announcements = Announcements::default();

        Self {
            batcher: Batcher::start(node.clone(), announcements.clone()),
            announcements,
            node,
            runtime: Handle::current(),
            peer_client,
            lease,
            commit_requests: CoalescedQuery::default(),
            read_index_rounds: CoalescedQuery::default(),
            hosts: Hosts::default(),
            contacts: Contacts::default(),
            started_at: uptime(),
        }
    }

    pub(crate) const fn batcher(&self) -> &Batcher {
        &self.batcher
    }

    pub(crate) const fn hosts(&self) -> &Hosts {
        &self.hosts
    }

    pub(crate) const fn contacts(&self) -> &Contacts {
        &self.contacts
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
    pub(crate) fn peer_client(&self) -> Result<&PeerClient, RaftCallError> {
        self.peer_client.as_ref().ok_or(RaftCallError::Retry)
    }

    /// The id of the member with this UUID.
    pub(crate) fn id_of(&self, uuid: Uuid) -> Option<NodeId> {
        let has_uuid = |member: &GroupMember| {
            member
                .address
                .as_ref()
                .is_some_and(|address| address.uuid == uuid)
        };
        self.members()
            .into_iter()
            .find(has_uuid)
            .map(|member| member.id)
    }

    /// Waits until `leader` is no longer the known leader, so that an RPC to it can be abandoned.
    async fn leader_changed(&self, leader: NodeId) {
        self.wait_for_leader(|current, _| current != Some(leader))
            .await;
    }

    /// Waits until this node has applied an entry that another node has applied. The leader may be
    /// delaying its commit index, which a request for a read index ends.
    pub(crate) async fn catch_up_to(&self, index: u64) {
        let committed = self.node.raft().metrics().borrow_watched().local_committed;
        if committed.is_none_or(|id| id.index < index) {
            // The query runs although nobody awaits its result.
            drop(self.commit_requests.join(self, request_read_index));
        }
        self.wait_applied(index).await;
    }

    async fn heartbeat_round(self) -> Result<u64, RaftCallError> {
        let raft = self.node.raft();
        match raft.get_read_linearizer(ReadPolicy::ReadIndex).await {
            Ok(read) => Ok(read.read_log_id().index()),
            Err(error) => Err(call_error(error)),
        }
    }
}

/// Commits what the leader announces as durable, until the RPC client is dropped.
async fn commit_announced(node: Node, mut announced: watch::Receiver<Option<LogId>>) {
    while announced.changed().await.is_ok() {
        let entry = *announced.borrow_and_update();
        if let Some(entry) = entry {
            early_commit::commit(node.raft(), entry).await;
        }
    }
}

impl Scheduler for OpenraftGroup {
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        drop(self.runtime.spawn(task));
    }

    async fn yield_while_busy(&self) {
        self.runtime.yield_while_busy().await;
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
        let before = self.leader();
        let changed = self.wait_for_leader(|current, _| current != before);
        let _ = timeout(MAX_BACKOFF, changed).await;
    }

    async fn write(&self, payload: Bytes) -> Result<u64, RaftCallError> {
        let commit = trace::phase(Phase::Commit);
        let payload = Payload(payload);

        // A single voter waits for no other node, and its log writer shares the syncs already.
        let index = match self.node.is_only_voter() {
            true => {
                let written = self.node.raft().client_write(payload).await;
                written.map_err(call_error)?.log_id.index
            }
            false => self.batcher.write(payload).await?,
        };
        commit.applied_at(index);
        Ok(index)
    }

    async fn write_at(&self, leader: NodeId, payload: Bytes) -> Result<u64, RaftCallError> {
        let address = self.address_of(leader).ok_or(RaftCallError::Retry)?;
        tokio::select! {
            written = self.peer_client()?.propose(leader, &address, payload) => written,
            () = self.leader_changed(leader) => Err(RaftCallError::Retry),
        }
    }

    /// Concurrent callers share one ReadIndex round.
    async fn confirm_leadership(&self) -> Result<u64, RaftCallError> {
        if is_only_member(self.node.raft()) {
            return Ok(self.applied());
        }
        let round = self.read_index_rounds.join(self, Self::heartbeat_round);
        round.await.unwrap_or(Err(RaftCallError::Retry))
    }

    async fn cover_announced(&self, index: u64) -> Result<u64, RaftCallError> {
        self.announcements.cover(self.node.raft(), index).await
    }

    async fn read_index_at(&self, leader: NodeId) -> Result<u64, RaftCallError> {
        let address = self.address_of(leader).ok_or(RaftCallError::Retry)?;
        let read = async {
            // With this node's term, the leader may be able to skip its round of heartbeats.
            let term = timeout(VOTE_TIMEOUT, followed_term(self.node.raft(), leader)).await;
            let term = term.ok().flatten();
            self.peer_client()?.read_index(leader, &address, term).await
        };

        tokio::select! {
            read = read => read,
            () = self.leader_changed(leader) => Err(RaftCallError::Retry),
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

    /// Not an `async fn`, whose future would hold two copies of `work`.
    fn within<T: Send>(
        &self,
        limit: Duration,
        work: impl Future<Output = T> + Send,
    ) -> impl Future<Output = Option<T>> + Send {
        timeout(limit, work).map(Result::ok)
    }
}

fn stringify_error(error: impl std::fmt::Display) -> String {
    error.to_string()
}

impl RaftMember for OpenraftGroup {
    fn name_of(&self, id: NodeId) -> String {
        let name = self.hosts.names(&self.members()).remove(&id);
        name.unwrap_or_else(|| unnamed(id))
    }

    fn has_diverged(&self, id: NodeId) -> bool {
        self.contacts.has_diverged(id)
    }

    fn cluster(&self) -> Uuid {
        self.node.identity().cluster_id
    }

    fn now(&self) -> Duration {
        uptime().saturating_sub(self.started_at)
    }

    fn set_lease(&self, end: Option<Duration>) {
        self.lease.set(end.map(|end| self.started_at + end));
    }

    fn has_lease(&self) -> bool {
        self.lease.is_valid()
    }

    fn raft_status(&self) -> RaftStatus {
        let metrics = self.node.raft().metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let is_joint = membership.get_joint_config().len() > 1;

        RaftStatus {
            leader: metrics.current_leader,
            term: metrics.current_term,
            last_log: metrics.last_log_index.unwrap_or(0),
            change: MembershipChange::of(
                &metrics.membership_config,
                &metrics.committed_membership_config,
                is_joint,
            ),
        }
    }

    fn members(&self) -> Vec<GroupMember> {
        let metrics = self.node.raft().server_metrics();
        let membership = metrics.borrow_watched().membership_config.clone();
        let voters: Vec<NodeId> = membership.voter_ids().collect();
        let to_member = |(id, node): (&NodeId, _)| GroupMember {
            id: *id,
            address: MemberAddress::of(node),
            voter: voters.contains(id),
        };
        membership.nodes().map(to_member).collect()
    }

    /// Every forwarded write calls this, so it does not list all members.
    fn address_of(&self, id: NodeId) -> Option<MemberAddress> {
        let metrics = self.node.raft().server_metrics();
        let address = MemberAddress::of(metrics.borrow_watched().membership_config.get_node(&id)?)?;
        Some(self.peer_addresses().current(id, address))
    }

    fn peer_addresses(&self) -> &PeerAddresses {
        self.node.peer_addresses()
    }

    fn most_up_to_date(&self) -> Option<NodeId> {
        let metrics = self.node.raft().metrics();
        let metrics = metrics.borrow_watched();
        let replication = metrics.replication.as_ref()?;
        let matched_index = |id: NodeId| replication.get(&id).copied().flatten().map(|at| at.index);
        metrics
            .membership_config
            .voter_ids()
            .filter(|id| *id != self.me())
            .max_by_key(|id| matched_index(*id))
    }

    async fn write_noop(&self) -> Result<u64, String> {
        let written = self.node.raft().write_blank().await;
        Ok(written.map_err(stringify_error)?.log_id.index)
    }

    async fn add_learner(&self, id: NodeId, address: &MemberAddress) -> Result<(), String> {
        self.node
            .raft()
            .add_learner(id, address.node(), false)
            .await
            .map(drop)
            .map_err(stringify_error)
    }

    async fn change(
        &self,
        change: ChangeMembers<NodeId, BasicNode>,
        retain: bool,
    ) -> Result<(), String> {
        self.node
            .raft()
            .change_membership(change, retain)
            .await
            .map(drop)
            .map_err(stringify_error)
    }

    async fn transfer(&self, to: NodeId) -> Result<(), String> {
        self.node
            .raft()
            .trigger()
            .transfer_leader(to)
            .await
            .map_err(stringify_error)
    }

    async fn heartbeat(
        &self,
        leader: NodeId,
        heartbeat: HeartbeatRequest,
    ) -> Result<HeartbeatResponse, HeartbeatError> {
        let temporary =
            |error: &dyn std::fmt::Debug| HeartbeatError::Temporary(format!("{error:?}"));
        let address = self
            .address_of(leader)
            .ok_or_else(|| temporary(&"the leader has no address"))?;
        let peer_client = self.peer_client().map_err(|error| temporary(&error))?;

        let response = tokio::select! {
            response = peer_client.heartbeat(leader, &address, heartbeat) => response,
            () = self.leader_changed(leader) => return Err(temporary(&"the leader has changed")),
        };

        response.map_err(|status| match status.code() {
            Code::FailedPrecondition => HeartbeatError::Removed(status.message().to_owned()),
            _ => {
                self.node.peer_addresses().forget_report(leader);
                HeartbeatError::Temporary(status.to_string())
            }
        })
    }

    async fn ping(&self, node: NodeId) -> Result<(), io::ErrorKind> {
        let (Ok(peer_client), Some(address)) = (self.peer_client(), self.address_of(node)) else {
            return Err(io::ErrorKind::NotFound);
        };
        let response = peer_client.ping(node, &address).await.map(drop);
        response.map_err(|status| io_cause(&status).map_or(io::ErrorKind::Other, io::Error::kind))
    }

    async fn join(&self, member: NodeId, request: JoinRequest) -> Result<JoinResponse, String> {
        let address = self.address_of(member).ok_or("the node has no address")?;
        let peer_client = self.peer_client().map_err(|error| format!("{error:?}"))?;
        peer_client
            .join(member, &address, request)
            .await
            .map_err(stringify_error)
    }

    async fn join_via(&self, at: &str, request: JoinRequest) -> Result<JoinResponse, String> {
        let peer_client = self.peer_client().map_err(|error| format!("{error:?}"))?;
        peer_client
            .join_via(at, request)
            .await
            .map_err(stringify_error)
    }
}

impl RaftCandidate for OpenraftGroup {
    fn election_hints(&self) -> &ElectionHints {
        self.node.election_hints()
    }

    async fn suspects(&self, voter: NodeId, leader: NodeId) -> bool {
        match (self.peer_client(), self.address_of(voter)) {
            (Ok(peer_client), Some(address)) => peer_client.suspects(voter, &address, leader).await,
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
        let mut changes = self.node.role_changes();
        while !condition(self.leader(), self.term()) {
            hang_if_stopped(changes.changed().await).await;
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
        let node = hearth_raft::open(dir.path(), None, &store, actors, StartMode::Standalone)
            .await
            .unwrap();
        let members = OpenraftGroup::standalone(node.clone());
        let leader = members.leader().unwrap();
        node.close().await.unwrap();
        let since = Instant::now();
        members.backoff().await;
        assert!(since.elapsed() >= MAX_BACKOFF);
        if members.leader() == Some(leader) {
            assert!(
                timeout(MAX_BACKOFF, members.leader_changed(leader))
                    .await
                    .is_err(),
                "no other leader is known"
            );
        }
    }
}
