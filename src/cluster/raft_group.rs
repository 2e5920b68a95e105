//! Traits that abstract Raft, peer RPCs and time for the cluster logic.
//!
//! The cluster logic is written against these traits, so that the same code runs on real nodes and
//! in the simulation.

use std::fmt::Display;
use std::future::{self, Future};
use std::io;
use std::time::Duration;

use bytes::Bytes;
use hearth_base::clock::{CLUSTER_CLOCK, ClusterClock, LocalClocks};
use hearth_raft::{ElectionHints, MemberAddress, NodeId, PeerAddresses};
use hearth_transport::cluster::{HeartbeatRequest, HeartbeatResponse, JoinRequest, JoinResponse};
use openraft::errors::RaftError;
use openraft::impls::BasicNode;
use openraft::{ChangeMembers, RaftTypeConfig};
use uuid::Uuid;

use super::scheduling::Scheduler;

/// A member in the Raft membership configuration.
#[derive(Clone, Debug)]
pub struct GroupMember {
    pub id: NodeId,
    /// `None` for a standalone node.
    pub address: Option<MemberAddress>,
    pub voter: bool,
}

/// The name of a node of which nothing else is known.
pub(crate) fn unnamed(id: NodeId) -> String {
    format!("node {id}")
}

/// Why a call to Raft failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RaftCallError {
    /// The target node is not the leader, cannot confirm its leadership, or is unreachable. The
    /// call may or may not have taken effect, and should be retried.
    Retry,
    /// Raft has stopped on this node.
    Stopped(String),
}

/// Maps an openraft error. Only a fatal error means that this node has stopped; any other is
/// retryable, because another node may be the leader.
pub(crate) fn call_error<C: RaftTypeConfig, E: Display>(error: RaftError<C, E>) -> RaftCallError {
    match error {
        RaftError::APIError(_) => RaftCallError::Retry,
        RaftError::Fatal(fatal) => RaftCallError::Stopped(fatal.to_string()),
    }
}

/// Why a heartbeat failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HeartbeatError {
    /// A transient failure that should be retried.
    Temporary(String),
    /// The cluster has removed this node, or another process runs as the same node.
    Removed(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaftStatus {
    /// The leader known to this node.
    pub leader: Option<NodeId>,
    pub term: u64,
    pub last_log: u64,
    pub change: MembershipChange,
}

/// The progress of a membership change. Changing the voters takes two steps (Raft paper, section
/// 6): first a joint configuration of old and new voters, then the new ones alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MembershipChange {
    None,
    /// A membership entry is in the log but not yet committed.
    InProgress,
    /// The joint configuration is committed. The leader that began the change may be gone.
    Joint,
}

impl MembershipChange {
    /// Compares the newest membership with the newest committed one.
    pub fn of<M: PartialEq>(newest: &M, committed: &M, joint: bool) -> Self {
        match (newest == committed, joint) {
            (false, _) => Self::InProgress,
            (true, true) => Self::Joint,
            (true, false) => Self::None,
        }
    }
}

/// The operations needed for reads and writes.
pub trait RaftClient: Scheduler {
    fn me(&self) -> NodeId;

    /// The leader known to this node.
    fn leader(&self) -> Option<NodeId>;

    /// Waits briefly, or until the leader changes. Use it between retries.
    fn backoff(&self) -> impl Future<Output = ()> + Send;

    /// Appends to this node's log, and returns the entry's index once it is applied.
    fn write(&self, payload: Bytes) -> impl Future<Output = Result<u64, RaftCallError>> + Send;

    /// Like `write`, but forwards the entry to a remote leader.
    fn write_at(
        &self,
        leader: NodeId,
        payload: Bytes,
    ) -> impl Future<Output = Result<u64, RaftCallError>> + Send;

    /// Writes through the current leader, local or remote. Makes a single attempt.
    fn write_via_leader(
        &self,
        payload: Bytes,
    ) -> impl Future<Output = Result<u64, RaftCallError>> + Send {
        async move {
            match self.leader() {
                Some(leader) if leader == self.me() => self.write(payload).await,
                Some(leader) => self.write_at(leader, payload).await,
                None => Err(RaftCallError::Retry),
            }
        }
    }

    /// This node's commit index, once a quorum has confirmed its leadership. A read needs [`Self::read_index`].
    fn confirm_leadership(&self) -> impl Future<Output = Result<u64, RaftCallError>> + Send;

    /// Raises a confirmed commit index to the entries that a follower may have committed by itself.
    fn cover_announced(
        &self,
        index: u64,
    ) -> impl Future<Output = Result<u64, RaftCallError>> + Send;

    /// The index that a linearizable read must include, if this node is the leader.
    fn read_index(&self) -> impl Future<Output = Result<u64, RaftCallError>> + Send {
        async move { self.cover_announced(self.confirm_leadership().await?).await }
    }

    /// Like `read_index`, but queries a remote leader.
    fn read_index_at(
        &self,
        leader: NodeId,
    ) -> impl Future<Output = Result<u64, RaftCallError>> + Send;

    fn applied(&self) -> u64;

    fn wait_applied(&self, index: u64) -> impl Future<Output = ()> + Send;

    /// Waits until the majority lease expires; see [`super::lease::MajorityLease`].
    fn lease_lost(&self) -> impl Future<Output = ()> + Send;

    /// The result of `work`, or `None` if it takes longer than `limit`.
    fn within<T: Send>(
        &self,
        limit: Duration,
        work: impl Future<Output = T> + Send,
    ) -> impl Future<Output = Option<T>> + Send;
}

/// The additional operations needed for heartbeats and membership changes.
pub trait RaftMember: RaftClient {
    fn cluster(&self) -> Uuid;

    /// What operators call this member.
    fn name_of(&self, id: NodeId) -> String {
        unnamed(id)
    }

    /// Whether this member has stopped with committed entries that the others lack.
    fn has_diverged(&self, _: NodeId) -> bool {
        false
    }

    /// The monotonic time of this process.
    fn now(&self) -> Duration;

    fn local_clocks(&self) -> LocalClocks {
        LocalClocks::read()
    }

    fn cluster_clock(&self) -> &ClusterClock {
        &CLUSTER_CLOCK
    }

    /// Sets the expiry of the majority lease; `None` expires it immediately.
    fn set_lease(&self, end: Option<Duration>);

    /// Whether the majority lease is valid.
    fn has_lease(&self) -> bool;

    fn raft_status(&self) -> RaftStatus;

    /// All members, by id.
    fn members(&self) -> Vec<GroupMember>;

    /// The addresses of members, including address changes that they have reported.
    fn peer_addresses(&self) -> &PeerAddresses;

    /// The other voter with the longest log, if this node is the leader.
    fn most_up_to_date(&self) -> Option<NodeId>;

    /// Writes a no-op entry and returns its index.
    fn write_noop(&self) -> impl Future<Output = Result<u64, String>> + Send;

    fn add_learner(
        &self,
        id: NodeId,
        address: &MemberAddress,
    ) -> impl Future<Output = Result<(), String>> + Send;

    /// Changes the membership. An empty change completes one that is in its joint configuration.
    /// With `retain`, voters that lose their seats become learners instead of leaving.
    fn change(
        &self,
        change: ChangeMembers<NodeId, BasicNode>,
        retain: bool,
    ) -> impl Future<Output = Result<(), String>> + Send;

    /// Starts a leadership transfer, which may fail.
    fn transfer(&self, to: NodeId) -> impl Future<Output = Result<(), String>> + Send;

    /// Sends a heartbeat to a remote leader, which responds once it has confirmed its leadership.
    fn heartbeat(
        &self,
        leader: NodeId,
        heartbeat: HeartbeatRequest,
    ) -> impl Future<Output = Result<HeartbeatResponse, HeartbeatError>> + Send;

    /// Asks another member to report this node's address to the leader.
    fn join(
        &self,
        member: NodeId,
        request: JoinRequest,
    ) -> impl Future<Output = Result<JoinResponse, String>> + Send;

    /// Like `join`, for a node known only by its address. It must belong to this cluster.
    fn join_via(
        &self,
        at: &str,
        request: JoinRequest,
    ) -> impl Future<Output = Result<JoinResponse, String>> + Send;

    /// Pings another node and waits for the response without a timeout. The error
    /// [`io::ErrorKind::ConnectionRefused`] means that the connection was closed and nothing
    /// listens at that address any more.
    fn ping(&self, node: NodeId) -> impl Future<Output = Result<(), io::ErrorKind>> + Send;

    fn address_of(&self, id: NodeId) -> Option<MemberAddress> {
        let member = self.members().into_iter().find(|member| member.id == id)?;
        Some(self.peer_addresses().current(id, member.address?))
    }

    fn sleep_until(&self, time: Duration) -> impl Future<Output = ()> + Send {
        async move {
            let _ = self
                .within(time.saturating_sub(self.now()), future::pending::<()>())
                .await;
        }
    }
}

/// The additional operations needed for leader failover.
pub(crate) trait RaftCandidate: RaftMember {
    fn election_hints(&self) -> &ElectionHints;

    fn suspects(&self, voter: NodeId, leader: NodeId) -> impl Future<Output = bool> + Send;

    fn term(&self) -> u64;

    /// Waits until `condition` holds for the known leader and the term.
    fn wait_for_leader(
        &self,
        condition: impl Fn(Option<NodeId>, u64) -> bool + Send,
    ) -> impl Future<Output = ()> + Send;

    /// Starts an election immediately, without a pre-vote. The other voters vote even if they have
    /// recently heard from a leader.
    fn campaign(&self) -> impl Future<Output = ()> + Send;
}

/// The commit index, if this node is the leader and a quorum confirms it.
pub(crate) async fn confirmed_commit_index(group: &impl RaftClient) -> Option<u64> {
    if group.leader() != Some(group.me()) {
        return None;
    }
    group.confirm_leadership().await.ok()
}

/// Asks the leader for a read index, if that is another node.
pub(crate) async fn request_read_index<G: RaftClient>(group: G) -> Result<u64, RaftCallError> {
    match group.leader() {
        Some(leader) if leader != group.me() => group.read_index_at(leader).await,
        _ => Err(RaftCallError::Retry),
    }
}

/// Never completes if Raft has stopped, so that callers waiting for a change do not busy-loop.
pub(crate) async fn hang_if_stopped<E>(changed: Result<(), E>) {
    if changed.is_err() {
        future::pending().await
    }
}
