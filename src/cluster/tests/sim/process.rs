//! One process of a node. It implements the traits through which the cluster code uses Raft, other
//! nodes and time.

use std::future::Future;
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use hearth_actors::Views;
use hearth_base::clock::{ClusterClock, LocalClocks};
use hearth_base::sync::Mutex;
use hearth_raft::{
    ApplyProgress, ElectionHints, MemberAddress, NodeId, Payload, PeerAddresses, member_addresses,
};
use hearth_transport::cluster::{HeartbeatRequest, HeartbeatResponse, JoinRequest, JoinResponse};
use openraft::async_runtime::WatchReceiver;
use openraft::impls::BasicNode;
use openraft::raft::TransferLeaderRequest;
use openraft::{AsyncRuntime, ChangeMembers, ReadPolicy};
use tokio::sync::watch;
use uuid::Uuid;

use super::checker::Checker;
use super::clocks::WallClock;
use super::flag::Flag;
use super::net::Net;
use super::runtime::SimRuntime;
use super::server::Server;
use super::types::{Raft, now};
use crate::early_commit::{self, Announcements, Offer};
use crate::liveness::failover::{Suspicion, handle_ping, handle_suspects};
use crate::local_node::LocalNode;
use crate::membership::heartbeats::{HeartbeatTable, receive_heartbeat};
use crate::raft_group::GroupMember;
use crate::raft_group::{
    HeartbeatError, MembershipChange, RaftCallError, RaftCandidate, RaftClient, RaftMember,
    RaftStatus, call_error, hang_if_stopped,
};
use crate::read_index::{followed_term, index_for_follower, is_only_member};
use crate::rpc::batching::CoalescedQuery;
use crate::scheduling::Scheduler;

/// The maximum wait in [`RaftClient::backoff`].
const MAX_BACKOFF: Duration = Duration::from_millis(25);
/// The timeout for short RPCs, which includes the leader's round trip to a quorum.
const RPC_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a membership change may take.
const ADMIN_RPC_TIMEOUT: Duration = Duration::from_secs(15);
/// How long it takes to notice a dead connection.
const KEEP_ALIVE: Duration = Duration::from_secs(4);
/// The cluster id of every simulation.
pub(crate) const CLUSTER: Uuid = Uuid::from_u128(0xC105);

/// A simulated process. Clones share the same state.
#[derive(Clone)]
pub(crate) struct Process {
    inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub host: usize,
    /// Its Raft id.
    pub id: NodeId,
    pub own: LocalNode,
    /// False after a crash.
    pub alive: Flag,
    /// False while it is paused (SIGSTOP).
    pub running: Flag,
    /// False once it stops gracefully (SIGTERM).
    pub staying: Flag,
    /// When its majority lease expires.
    lease_end: Mutex<Duration>,
    /// Whether the lease is known to be valid.
    lease: Flag,
    /// The published state.
    pub views: Views,
    /// The applied index.
    pub progress: ApplyProgress,
    pub heartbeats: HeartbeatTable,
    pub suspicion: Suspicion,
    pub election_hints: ElectionHints,
    pub peer_addresses: PeerAddresses,
    /// Its incarnation, once that is in the log.
    pub incarnation: watch::Sender<Option<u64>>,
    /// The reason, if the cluster has removed this node.
    pub stopped: watch::Sender<Option<String>>,
    pub net: Net,
    pub checker: Checker,
    pub wall_clock: WallClock,
    /// The origin of its monotonic clock.
    started_at: Duration,
    cluster_clock: ClusterClock,
    raft: OnceLock<Raft>,
    announcements: Announcements,
    read_index_rounds: CoalescedQuery<Result<u64, RaftCallError>>,
}

impl std::ops::Deref for Process {
    type Target = Inner;

    fn deref(&self) -> &Inner {
        &self.inner
    }
}

impl Process {
    /// Creates a process that runs nothing yet.
    pub(crate) fn new(
        host: usize,
        id: NodeId,
        own: LocalNode,
        wall_clock: WallClock,
        net: Net,
        checker: Checker,
    ) -> Self {
        let on = || Flag::new(true);
        let inner = Inner {
            host,
            id,
            own,
            alive: on(),
            running: on(),
            staying: on(),
            lease_end: Mutex::default(),
            lease: Flag::new(false),
            views: Views::default(),
            progress: ApplyProgress::default(),
            heartbeats: HeartbeatTable::default(),
            suspicion: Suspicion::default(),
            election_hints: ElectionHints::default(),
            peer_addresses: PeerAddresses::default(),
            incarnation: watch::channel(None).0,
            stopped: watch::channel(None).0,
            net,
            checker,
            wall_clock,
            started_at: now(),
            cluster_clock: ClusterClock::default(),
            raft: OnceLock::new(),
            announcements: Announcements::default(),
            read_index_rounds: CoalescedQuery::default(),
        };
        Self {
            inner: Arc::new(inner),
        }
    }

    pub(crate) fn set_raft(&self, raft: Raft) {
        assert!(self.raft.set(raft).is_ok());
    }

    pub(crate) fn raft(&self) -> &Raft {
        self.raft.get().unwrap()
    }

    /// Runs a task until the process dies. It starts when the process is not paused.
    pub(crate) fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        let (alive, running) = (self.alive.clone(), self.running.clone());
        drop(SimRuntime::spawn(async move {
            let work = async {
                running.until(true).await;
                work.await;
            };
            tokio::select! {
                biased;
                () = alive.until(false) => {}
                () = work => {}
            }
        }));
    }

    /// Like `spawn`, but the task also ends when the process stops gracefully.
    pub(crate) fn spawn_while_staying(&self, work: impl Future<Output = ()> + Send + 'static) {
        let staying = self.staying.clone();
        self.spawn(async move {
            tokio::select! {
                biased;
                () = staying.until(false) => {}
                () = work => {}
            }
        });
    }

    /// Whether its majority lease is valid.
    pub(crate) fn serves(&self) -> bool {
        now() < *self.lease_end.lock()
    }

    /// Keeps the peer addresses in sync with the Raft membership.
    pub(crate) async fn track_addresses(self) {
        let mut metrics = self.raft().server_metrics();
        loop {
            let members = member_addresses(metrics.borrow_watched().membership_config.nodes());
            self.peer_addresses.set_members(members);
            if metrics.changed().await.is_err() {
                return;
            }
        }
    }

    /// The host of a node, as far as this process knows its address.
    pub(crate) fn host_of(&self, node: NodeId) -> Option<usize> {
        self.net.host_at(node, &self.address_of(node)?.host_port)
    }

    async fn join_at(&self, host: usize, request: JoinRequest) -> Result<JoinResponse, String> {
        let response = self
            .net
            .call_within(ADMIN_RPC_TIMEOUT, self.host, host, move |server| {
                server.join(request.clone())
            })
            .await;
        response.ok_or_else(|| "no answer".to_owned())?
    }

    async fn leader_changed(&self, leader: NodeId) {
        let mut metrics = self.raft().server_metrics();
        while metrics.borrow_watched().current_leader == Some(leader) {
            hang_if_stopped(metrics.changed().await).await;
        }
    }

    /// The index that a single voter must have applied before it serves. A real one waits for
    /// recovery at startup, since its log can hold acknowledged entries beyond the commit index on
    /// its disk.
    fn recovered(&self) -> u64 {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        let applied_term = metrics.last_applied.as_ref().map(|id| id.leader_id.term);
        match applied_term == Some(metrics.current_term) {
            true => self.applied(),
            false => self.applied().max(metrics.last_log_index.unwrap_or(0)),
        }
    }

    async fn heartbeat_round(raft: Raft) -> Result<u64, RaftCallError> {
        match raft.get_read_linearizer(ReadPolicy::ReadIndex).await {
            Ok(read) => Ok(read.read_log_id().index()),
            Err(error) => Err(call_error(error)),
        }
    }

    /// Sends the notice that lets a follower commit by itself. It may be lost, late or duplicated like any other call.
    async fn announce_to(self, follower: NodeId) {
        let offer = Offer::of(self.raft()).await;
        let Some(offer) = offer.filter(|offer| offer.includes(follower)) else {
            return;
        };
        let entry = self.announcements.announce(self.raft(), &offer).await;
        let Some((entry, host)) = entry.zip(self.host_of(follower)) else {
            return;
        };

        let leader = self.clone();
        let commit = move |server: Arc<Server>| {
            let leader = leader.clone();
            async move {
                early_commit::commit(server.process.raft(), entry).await;

                let has_committed =
                    |node: &Process| node.raft().watch_commit_progress().get() >= Some(entry);
                if has_committed(&server.process) && !has_committed(&leader) {
                    leader.checker.count("early commits");
                }
            }
        };
        self.net
            .call_within(KEEP_ALIVE, self.host, host, commit)
            .await;
    }

    /// Calls a function on the leader. `None` if the leader changes meanwhile or does not respond.
    async fn at_leader<T, W, F>(&self, leader: NodeId, limit: Duration, work: W) -> Option<T>
    where
        T: Send + 'static,
        W: Fn(Process) -> F + Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let host = self.host_of(leader)?;
        tokio::select! {
            biased;
            response = self.net.call_within(limit, self.host, host, move |server| work(server.process.clone())) => response,
            () = self.leader_changed(leader) => None,
        }
    }
}

impl Scheduler for Process {
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        Process::spawn(self, task);
    }
}

impl RaftClient for Process {
    fn me(&self) -> NodeId {
        self.id
    }

    fn leader(&self) -> Option<NodeId> {
        self.raft().server_metrics().borrow_watched().current_leader
    }

    async fn backoff(&self) {
        let (before, mut metrics) = (self.leader(), self.raft().server_metrics());
        let changed = async {
            while metrics.borrow_watched().current_leader == before {
                hang_if_stopped(metrics.changed().await).await;
            }
        };
        let _ = SimRuntime::timeout(MAX_BACKOFF, changed).await;
    }

    async fn write(&self, payload: Bytes) -> Result<u64, RaftCallError> {
        self.checker.proposed(&self.net, &payload);
        match self.raft().client_write(Payload(payload)).await {
            Ok(response) => Ok(response.log_id.index),
            Err(error) => Err(call_error(error)),
        }
    }

    async fn write_at(&self, leader: NodeId, payload: Bytes) -> Result<u64, RaftCallError> {
        let follower = self.id;
        let write = move |process: Process| {
            let payload = payload.clone();
            async move {
                // It starts after the write has reached Raft.
                process.spawn(process.clone().announce_to(follower));
                process.write(payload).await.ok()
            }
        };
        self.at_leader(leader, KEEP_ALIVE, write)
            .await
            .flatten()
            .ok_or(RaftCallError::Retry)
    }

    async fn cover_announced(&self, index: u64) -> Result<u64, RaftCallError> {
        self.announcements.cover(self.raft(), index).await
    }

    async fn confirm_leadership(&self) -> Result<u64, RaftCallError> {
        if is_only_member(self.raft()) {
            return Ok(self.recovered());
        }
        let confirm = |process: Self| Self::heartbeat_round(process.raft().clone());
        let round = self.read_index_rounds.join(self, confirm);
        round.await.unwrap_or(Err(RaftCallError::Retry))
    }

    async fn read_index_at(&self, leader: NodeId) -> Result<u64, RaftCallError> {
        let (me, term) = (self.id, followed_term(self.raft(), leader).await);
        let read = move |process: Process| async move {
            index_for_follower(&process, process.raft(), me, term).await
        };
        self.at_leader(leader, RPC_TIMEOUT, read)
            .await
            .flatten()
            .ok_or(RaftCallError::Retry)
    }

    fn applied(&self) -> u64 {
        self.progress.applied()
    }

    async fn wait_applied(&self, index: u64) {
        self.progress.wait(index).await;
    }

    async fn lease_lost(&self) {
        if self.serves() {
            self.lease.until(false).await;
        }
    }

    async fn within<T: Send>(
        &self,
        limit: Duration,
        work: impl Future<Output = T> + Send,
    ) -> Option<T> {
        let done = SimRuntime::timeout(limit, work).await.ok();
        self.running.until(true).await;
        done
    }
}

impl RaftMember for Process {
    fn cluster(&self) -> Uuid {
        CLUSTER
    }

    fn now(&self) -> Duration {
        now()
    }

    fn local_clocks(&self) -> LocalClocks {
        LocalClocks {
            wall: self.wall_clock.read(),
            monotonic: (now() - self.started_at).as_millis().try_into().unwrap(),
        }
    }

    fn cluster_clock(&self) -> &ClusterClock {
        &self.cluster_clock
    }

    fn set_lease(&self, end: Option<Duration>) {
        *self.lease_end.lock() = end.unwrap_or_default();
        let valid = self.serves();
        if self.lease.set(valid) {
            self.checker.lease_changed(self.host, valid);
        }
    }

    fn has_lease(&self) -> bool {
        self.serves()
    }

    fn raft_status(&self) -> RaftStatus {
        let metrics = self.raft().metrics();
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
        let metrics = self.raft().server_metrics();
        let membership = metrics.borrow_watched().membership_config.clone();
        let voters: Vec<NodeId> = membership.voter_ids().collect();
        let listed = |(id, node): (&NodeId, &BasicNode)| GroupMember {
            id: *id,
            address: MemberAddress::of(node),
            voter: voters.contains(id),
        };
        membership.nodes().map(listed).collect()
    }

    fn peer_addresses(&self) -> &PeerAddresses {
        &self.peer_addresses
    }

    fn most_up_to_date(&self) -> Option<NodeId> {
        self.members()
            .into_iter()
            .find(|member| member.voter && member.id != self.id)
            .map(|member| member.id)
    }

    async fn write_noop(&self) -> Result<u64, String> {
        Ok(self
            .raft()
            .write_blank()
            .await
            .map_err(|error| error.to_string())?
            .log_id
            .index)
    }

    async fn add_learner(&self, id: NodeId, address: &MemberAddress) -> Result<(), String> {
        self.raft()
            .add_learner(id, address.node(), false)
            .await
            .map(drop)
            .map_err(|error| error.to_string())
    }

    async fn change(
        &self,
        change: ChangeMembers<NodeId, BasicNode>,
        retain: bool,
    ) -> Result<(), String> {
        if retain {
            self.checker.count(match change {
                ChangeMembers::ReplaceAllVoters(_) => "swaps",
                _ => "interrupted changes with zones",
            });
        }
        self.raft()
            .change_membership(change, retain)
            .await
            .map(drop)
            .map_err(|error| error.to_string())
    }

    async fn transfer(&self, to: NodeId) -> Result<(), String> {
        self.checker.transfer(to);
        self.raft()
            .trigger()
            .transfer_leader(to)
            .await
            .map_err(|error| error.to_string())
    }

    async fn heartbeat(
        &self,
        leader: NodeId,
        heartbeat: HeartbeatRequest,
    ) -> Result<HeartbeatResponse, HeartbeatError> {
        let from = self.id;
        let receive = move |process: Process| {
            let heartbeat = heartbeat.clone();
            async move {
                receive_heartbeat(
                    &process,
                    &process.views,
                    &process.heartbeats,
                    from,
                    heartbeat,
                )
                .await
            }
        };
        let response = self.at_leader(leader, RPC_TIMEOUT, receive).await;
        if response.is_none() {
            self.peer_addresses.forget_report(leader);
        }
        let temporary = |reason: &str| HeartbeatError::Temporary(reason.to_owned());
        response
            .ok_or_else(|| temporary("no answer"))??
            .ok_or_else(|| temporary("leadership not confirmed"))
    }

    async fn ping(&self, node: NodeId) -> Result<(), io::ErrorKind> {
        if let Some(host) = self.host_of(node) {
            let ping = |server: Arc<Server>| async move { handle_ping(&server.process).await };
            if self.net.call(self.host, host, ping).await.is_some() {
                return Ok(());
            }
        }
        Err(if self.net.refuses_connections(self.host, node).await {
            io::ErrorKind::ConnectionRefused
        } else {
            io::ErrorKind::ConnectionReset
        })
    }

    async fn join(&self, member: NodeId, request: JoinRequest) -> Result<JoinResponse, String> {
        let host = self.host_of(member).ok_or("unknown host")?;
        self.join_at(host, request).await
    }

    async fn join_via(&self, at: &str, request: JoinRequest) -> Result<JoinResponse, String> {
        self.join_at(self.net.host_named(at).ok_or("unknown host")?, request)
            .await
    }
}

impl RaftCandidate for Process {
    fn election_hints(&self) -> &ElectionHints {
        &self.election_hints
    }

    async fn suspects(&self, voter: NodeId, leader: NodeId) -> bool {
        let Some(host) = self.host_of(voter) else {
            return false;
        };
        let suspects = move |server: Arc<Server>| async move {
            handle_suspects(&server.process, &server.process.suspicion, leader).await
        };
        let response = self.net.call_within(RPC_TIMEOUT, self.host, host, suspects);
        response.await == Some(true)
    }

    fn term(&self) -> u64 {
        self.raft()
            .server_metrics()
            .borrow_watched()
            .vote
            .leader_id
            .term
    }

    async fn wait_for_leader(&self, condition: impl Fn(Option<NodeId>, u64) -> bool + Send) {
        let mut changes = self.raft().server_metrics();
        while !condition(self.leader(), self.term()) {
            hang_if_stopped(changes.changed().await).await;
        }
    }

    async fn campaign(&self) {
        self.checker.campaigned(self.host);
        let vote = self.raft().server_metrics().borrow_watched().vote;
        drop(
            self.raft()
                .handle_transfer_leader(TransferLeaderRequest::new(vote, self.id, None))
                .await,
        );
    }
}
