//! [`Cluster`], the handle that starts, stops and exposes this node's participation in the cluster.

use std::collections::HashMap;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures_util::Stream;
use futures_util::future::BoxFuture;
use hearth_actors::{PinnedSnapshots, Views};
use hearth_base::clock::Timestamp;
use hearth_base::config;
use hearth_base::formats;
use hearth_raft::{Node, NodeId};
use hearth_state::files::{File, FileHash, Files};
use hearth_state::nodes::Command as Nodes;
use hearth_store::FileStore;
use hearth_transport::cluster::{DrainRequest, RemoveRequest, TransferRequest};
use tokio::sync::{Mutex, watch};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use uuid::Uuid;

use super::PeerClient;
use super::archive_limits::RetentionPlan;
use super::calls::{CallHandler, Calls};
use super::diagnostics::DiagnosticsSource;
use super::files::{
    ChunkStream, FetchError, FileGauges, FileReplicator, Inventory, StoreFileError,
};
use super::history::History;
use super::incidents::IncidentStore;
use super::liveness::announcement::Announcer;
use super::liveness::failover::{FastFailover, Suspicion};
use super::liveness::heartbeat::HeartbeatSender;
use super::liveness::shutdown::GracefulShutdown;
use super::local_node;
use super::local_node::LocalNode;
use super::login_throttle::ThrottleSource;
use super::membership::admin::{AdminError, MembershipAdmin};
use super::membership::file_guard::{Change, FileGuard};
use super::membership::foreign::ForeignNodes;
use super::membership::heartbeats::HeartbeatTable;
use super::membership::plan::Timeouts;
use super::membership::reconciler::Reconciler;
use super::monitor::peers::Peers;
use super::openraft_group::OpenraftGroup;
use super::raft_group::{RaftCallError, RaftClient, RaftMember};
use super::rate_limit::{Quota, RateLimiter};
use super::relay::{Delivery, Relay, RelayError};
use super::rpc::batching::CoalescedQuery;
use super::status::capacity::ConnectionLimits;
use super::storage::Storage;
use super::time::TimeRecorder;

/// How long clients wait for this node's startup to be recorded in the log.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(5);

/// This node's view of its cluster, which may consist of itself alone. Clones share it.
#[derive(Clone)]
pub struct Cluster {
    pub(super) group: OpenraftGroup,
    pub(super) views: Views,
    pub(super) pinned_snapshots: PinnedSnapshots,
    /// Listings that start at the same time share one pinned snapshot.
    pub(super) pin_query: CoalescedQuery<Option<u64>>,
    pub(super) heartbeats: HeartbeatTable,
    pub(super) time_recorder: TimeRecorder,
    pub(super) admin: MembershipAdmin,
    pub(super) own: LocalNode,
    pub(super) history: Arc<History>,
    pub(super) diagnostics: DiagnosticsSource,
    pub(super) login_throttle: ThrottleSource,
    pub(super) connection_limits: ConnectionLimits,
    pub(super) retention_plan: watch::Sender<RetentionPlan>,
    pub(super) relay: Relay,
    pub(super) calls: Arc<Calls>,
    pub(super) replicator: FileReplicator,
    file_guard: FileGuard,
    file_gauges: Arc<FileGauges>,
    pub(super) suspicion: Suspicion,
    pub(super) rate_limiter: RateLimiter,
    pub(super) storage: Arc<Storage>,
    pub(super) foreign_nodes: ForeignNodes,
    pub(super) peers: Arc<Peers>,
    pub(super) incident_store: Arc<IncidentStore>,
    incarnation: watch::Sender<Option<u64>>,
    stopped: watch::Sender<Option<String>>,
    tasks: Arc<Mutex<Vec<JoinHandle<()>>>>,
}

impl LocalNode {
    pub fn new(
        node: &Node,
        host: String,
        address: Option<IpAddr>,
        config: &config::Cluster,
        data_dir: &Path,
    ) -> Self {
        Self {
            uuid: node.identity().uuid,
            host,
            address,
            zone: config.zone.clone(),
            domain: None,
            formats: (formats::OLDEST, config.newest_format()),
            data_dir: data_dir.to_owned(),
            certificate_overrides: Vec::new(),
            config: None,
            founding_members: 0,
            draining: Arc::default(),
            is_stalled: Arc::default(),
        }
    }
}

impl Cluster {
    /// Nothing runs until [`Cluster::start`].
    pub fn new(
        group: OpenraftGroup,
        views: Views,
        pinned_snapshots: PinnedSnapshots,
        own: LocalNode,
    ) -> Self {
        let heartbeats = HeartbeatTable::default();
        let peers = Arc::<Peers>::default();
        let admin = MembershipAdmin::new(group.clone(), views.clone(), heartbeats.clone());
        let history = History::open(&own.data_dir, Timestamp::now());

        Self {
            history: Arc::new(history),
            incident_store: Arc::new(IncidentStore::open(&own.data_dir)),
            file_guard: FileGuard::new(group.clone(), views.clone()),
            replicator: FileReplicator::new(group.clone()),
            calls: Calls::new(group.clone()),
            relay: Relay::new(group.clone(), views.clone(), Arc::clone(&peers)),
            rate_limiter: RateLimiter::new(group.clone()),
            group,
            views,
            pinned_snapshots,
            diagnostics: DiagnosticsSource::default(),
            login_throttle: ThrottleSource::default(),
            connection_limits: ConnectionLimits::default(),
            retention_plan: watch::Sender::default(),
            pin_query: CoalescedQuery::default(),
            heartbeats,
            time_recorder: TimeRecorder::default(),
            admin,
            own,
            file_gauges: Arc::default(),
            storage: Arc::default(),
            foreign_nodes: ForeignNodes::default(),
            peers,
            suspicion: Suspicion::default(),
            incarnation: watch::Sender::new(None),
            stopped: watch::Sender::new(None),
            tasks: Arc::default(),
        }
    }

    /// Waits until this process's incarnation is in the log, and returns it.
    pub(super) async fn announced(&self) -> Option<u64> {
        let mut incarnation = self.incarnation.subscribe();
        *incarnation.wait_for(Option::is_some).await.ok()?
    }

    pub fn group(&self) -> &OpenraftGroup {
        &self.group
    }

    /// Holds back the newest format until the cluster has this many members, because some of them
    /// do not support it.
    pub fn await_members(&self, members: usize) {
        self.admin.await_members(members);
    }

    /// Raises a format that is not served, if this node is the only member. Call it before another node can join: the
    /// first format of a new cluster then depends on no heartbeat, and its bootstrap is written in that format.
    ///
    /// # Errors
    /// The log cannot be written.
    pub async fn raise_format_if_alone(&self) -> Result<(), RaftCallError> {
        let is_alone = matches!(&self.group.members()[..], [only] if only.id == self.group.me());
        if !is_alone || self.views.load().nodes.format() >= formats::OLDEST_SERVED {
            return Ok(());
        }

        if self.admin.awaits_members() {
            self.raise_format(formats::OLDEST_SERVED).await
        } else {
            self.raise_format(self.own.newest_format()).await
        }
    }

    async fn raise_format(&self, format: u8) -> Result<(), RaftCallError> {
        let domain = self.own.domain.clone();
        let payload = local_node::encode_raise(&self.group, &self.views, format, domain)?;
        self.group.write(payload).await.map(drop)
    }

    /// Starts the background tasks of a clustered node. Other nodes reach it at `advertise`.
    pub async fn start(&self, config: &config::Cluster, advertise: String) {
        let timeouts = timeouts(config);

        let announcer = Announcer {
            group: self.group.clone(),
            views: self.views.clone(),
            admin: self.admin.clone(),
            own: self.own.clone(),
            advertise,
            seeds: config.seeds.clone(),
            incarnation: self.incarnation.clone(),
        };
        let heartbeats = HeartbeatSender {
            group: self.group.clone(),
            announcer: announcer.clone(),
            clocks: self.heartbeats.clocks.clone(),
            stopped: self.stopped.clone(),
        };
        let reconciler = Reconciler {
            group: self.group.clone(),
            views: self.views.clone(),
            heartbeats: self.heartbeats.clone(),
            admin: self.admin.clone(),
            own: self.own.clone(),
            file_guard: Some(self.file_guard.clone()),
        };
        let failover = FastFailover {
            group: self.group.clone(),
            views: self.views.clone(),
            suspicion: self.suspicion.clone(),
        };

        self.start_seed_check(config.seeds.clone());
        self.start_identity_check(config.seeds.clone(), announcer.advertise.clone());
        self.start_saving_absences();
        self.start_peer_checks();

        let mut tasks = self.tasks.lock().await;
        tasks.push(tokio::spawn(heartbeats.run(timeouts.fence)));
        tasks.push(tokio::spawn(announcer.run()));
        tasks.push(tokio::spawn(reconciler.run(timeouts)));
        tasks.push(tokio::spawn(failover.run()));
    }

    /// Records the startup of a standalone node in the log, and raises the format to the newest
    /// that it supports.
    pub async fn announce_standalone(&self) -> Result<(), RaftCallError> {
        let newest = self.own.newest_format();
        if self.views.load().nodes.format() < newest {
            self.raise_format(newest).await?;
        }

        let incarnation = self.write(self.own.up()).await?;
        self.incarnation.send_replace(Some(incarnation));

        // Mark the other members of the cluster that this node was recovered from as down.
        let state = self.views.load_full();
        for gone in state
            .nodes
            .iter()
            .filter(|member| member.node != self.own.uuid)
        {
            self.write(Nodes::Down {
                node: gone.node,
                incarnation: gone.incarnation,
            })
            .await?;
        }

        // A standalone node runs no reconciler, so it removes orphaned sessions itself.
        while let Some((node, incarnation)) = self.orphaned() {
            self.write(Nodes::Down { node, incarnation }).await?;
        }
        Ok(())
    }

    fn orphaned(&self) -> Option<(Uuid, u64)> {
        self.views.load().sessions.orphaned()
    }

    async fn write(&self, command: Nodes) -> Result<u64, RaftCallError> {
        let payload = local_node::encode(&self.group, &self.views, Uuid::new_v4(), command)?;
        self.group.write(payload).await
    }

    /// The incarnation of this process. A node that has just started waits until the log has it.
    pub async fn incarnation(&self) -> Option<u64> {
        let mut incarnation = self.incarnation.subscribe();
        let announced = incarnation.wait_for(|incarnation| incarnation.is_some());
        timeout(ANNOUNCE_TIMEOUT, announced)
            .await
            .ok()?
            .ok()?
            .to_owned()
    }

    /// Whether the replicated state lists this incarnation as up.
    pub fn is_up(&self) -> bool {
        self.incarnation
            .borrow()
            .is_some_and(|incarnation| self.views.load().nodes.is_up(self.own.uuid, incarnation))
    }

    /// Waits until the cluster has removed this node or refused this process, and returns the reason.
    pub async fn stopped(&self) -> String {
        let mut stopped = self.stopped.subscribe();
        // The sender lives as long as `self`.
        stopped
            .wait_for(Option::is_some)
            .await
            .ok()
            .and_then(|reason| reason.clone())
            .unwrap_or_default()
    }

    /// Transfers leadership to the voter `to`, or else to the one with the longest log, and returns
    /// the new leader. A follower forwards the request to the leader.
    pub fn transfer_leadership(
        &self,
        to: Option<NodeId>,
        forwarded: bool,
    ) -> BoxFuture<'_, Result<NodeId, AdminError>> {
        Box::pin(async move {
            let Some(leader) = self.forward_target(forwarded)? else {
                return self.admin.transfer_leadership(to).await;
            };

            let request = TransferRequest {
                to: to.unwrap_or(0),
                forwarded: true,
            };
            let (peer_client, at) = self.route_to_leader(leader)?;
            let response = peer_client
                .transfer(leader, &at, request)
                .await
                .map_err(|status| AdminError::Temporary(status.message().to_owned()))?;
            response
                .refused
                .map_or(Ok(response.to), |reason| Err(AdminError::Refused(reason)))
        })
    }

    /// Permanently removes a node from the cluster. A follower forwards the request to the leader.
    /// With `force`, the node is removed even if that leaves uploaded files under-replicated.
    pub fn remove_node(
        &self,
        node: NodeId,
        force: bool,
        forwarded: bool,
    ) -> BoxFuture<'_, Result<(), AdminError>> {
        Box::pin(async move {
            let Some(leader) = self.forward_target(forwarded)? else {
                let removal = self.admin.remove_node(node);
                return match force {
                    true => removal.await,
                    false => self.file_guard.run(Change::removal(node), removal).await,
                };
            };

            let request = RemoveRequest {
                node,
                forwarded: true,
                force,
            };
            let (peer_client, at) = self.route_to_leader(leader)?;
            let response = peer_client
                .remove(leader, &at, request)
                .await
                .map_err(|status| AdminError::Temporary(status.message().to_owned()))?;
            response
                .refused
                .map_or(Ok(()), |reason| Err(AdminError::Refused(reason)))
        })
    }

    /// Drains a member before it is stopped, or undrains it. Returns its UUID.
    pub fn drain_member(
        &self,
        node: NodeId,
        draining: bool,
    ) -> BoxFuture<'_, Result<Uuid, AdminError>> {
        Box::pin(async move {
            let unknown = || AdminError::Refused(format!("there is no node {node}"));
            let at = self.group.address_of(node).ok_or_else(unknown)?;
            let temporary =
                |reason: &str| AdminError::Temporary(format!("{} {reason}", self.name_of(node)));
            let peer_client = self
                .group
                .peer_client()
                .map_err(|_| temporary("cannot be reached"))?;

            peer_client
                .drain(node, &at, DrainRequest { draining })
                .await
                .map_err(|_| temporary("does not answer"))?;
            Ok(at.uuid)
        })
    }

    /// The leader to forward a request to, or `None` if this node is the leader. A request is
    /// forwarded only once.
    fn forward_target(&self, forwarded: bool) -> Result<Option<NodeId>, AdminError> {
        match self.group.leader() {
            Some(leader) if leader == self.group.me() => Ok(None),
            Some(leader) if !forwarded => Ok(Some(leader)),
            _ => Err(AdminError::Temporary("no leader is known".to_owned())),
        }
    }

    fn route_to_leader(
        &self,
        leader: NodeId,
    ) -> Result<(&PeerClient, hearth_raft::MemberAddress), AdminError> {
        let temporary = || AdminError::Temporary("the leader cannot be reached".to_owned());
        Ok((
            self.group.peer_client().map_err(|_| temporary())?,
            self.group.address_of(leader).ok_or_else(temporary)?,
        ))
    }

    fn graceful_shutdown(&self) -> GracefulShutdown {
        GracefulShutdown {
            group: self.group.clone(),
            views: self.views.clone(),
            admin: self.admin.clone(),
            own: self.own.clone(),
        }
    }

    /// Drains this node before it is stopped, or undrains it. Load balancers send no new requests
    /// to a drained node, and another voter takes over leadership, even if this one is the senior
    /// member.
    pub async fn set_draining(&self, draining: bool) {
        match draining {
            true => self.graceful_shutdown().resign_leadership().await,
            false => self.own.draining.store(false, Ordering::Relaxed),
        }
    }

    pub fn is_draining(&self) -> bool {
        self.own.is_draining()
    }

    /// Stops the background tasks and records this process's shutdown in the log and the history.
    pub async fn leave(&self) {
        for task in self.tasks.lock().await.drain(..) {
            task.abort();
        }

        let incarnation = *self.incarnation.borrow();
        if let Some(incarnation) = incarnation {
            self.graceful_shutdown().announce_stop(incarnation).await;
        }
        self.history.stop().await;
    }
}

fn timeouts(config: &config::Cluster) -> Timeouts {
    Timeouts {
        fence: Duration::from_millis(config.fence_after_ms),
        down: Duration::from_millis(config.down_after_ms),
        transfer: Duration::from_millis(config.transfer_after_ms),
        swap: Duration::from_secs(config.swap_after_s),
        remove: (config.remove_after_s > 0).then(|| Duration::from_secs(config.remove_after_s)),
    }
}

/// Uploaded files.
impl Cluster {
    /// The files on the disk of this node.
    pub fn files(&self) -> &FileStore {
        self.replicator.store()
    }

    pub fn file_gauges(&self) -> &FileGauges {
        &self.file_gauges
    }

    /// Asks all members which of these files they store.
    pub async fn file_inventory(&self, files: &Files) -> Inventory {
        Inventory::collect(&self.group, files).await
    }

    /// Stores a new file on a quorum.
    ///
    /// # Errors
    /// See [`StoreFileError`].
    pub async fn store_upload<E>(
        &self,
        size: u64,
        chunks: impl Stream<Item = Result<Bytes, E>> + Unpin,
    ) -> Result<FileHash, StoreFileError<E>> {
        self.replicator.store_upload(size, chunks).await
    }

    /// Streams a byte range of a file. `None` if no reachable node has an intact copy.
    pub fn read_file<'a>(
        &'a self,
        file: &'a File,
        from: u64,
        length: u64,
    ) -> BoxFuture<'a, Option<ChunkStream>> {
        Box::pin(async move { self.replicator.read_file(file, from, length).await })
    }

    /// Fetches files from other nodes, and returns the ones that failed.
    pub async fn fetch_files(&self, files: Vec<Arc<File>>) -> HashMap<FileHash, FetchError> {
        self.replicator.fetch_files(files).await
    }
}

/// Relayed messages and rate limits, which bypass the log.
impl Cluster {
    /// Queues a parcel for another node. Delivery is best effort.
    ///
    /// # Errors
    /// See [`RelayError`].
    pub fn send(&self, node: Uuid, content: Bytes) -> Result<(), RelayError> {
        self.relay.send(node, content)
    }

    /// Whether a node is up, and the two nodes answer each other's pings.
    pub fn can_reach(&self, node: Uuid) -> bool {
        self.relay.reachable_incarnation(node).is_some() && !self.peers.is_failing_caller(node)
    }

    /// Waits briefly while the queue of parcels for a node is long.
    pub async fn wait_for_relay(&self, node: Uuid) {
        self.relay.wait_for_room(node).await;
    }

    /// Sends a request to another node's [`CallHandler`], and waits for the response.
    ///
    /// # Errors
    /// The node is unreachable. It may have received the request.
    pub async fn call(&self, node: Uuid, content: Bytes) -> Result<Bytes, RelayError> {
        self.calls.call(node, content).await
    }

    /// Sets the handler for calls from other nodes. Only the first one counts.
    pub fn answer_calls(&self, handler: CallHandler) {
        let _ = self.calls.handler.set(handler);
    }

    /// Receives the next parcels from other nodes.
    pub async fn receive(&self) -> Option<Delivery> {
        self.relay.receive().await
    }

    /// Waits until another node is unreachable.
    pub async fn wait_unreachable(&self, node: Uuid) {
        self.relay.wait_unreachable(node).await;
    }

    /// Spends one request of a quota. If the quota is exhausted, returns the time until it resets.
    pub async fn spend(&self, name: &str, quota: Quota) -> Option<Duration> {
        self.rate_limiter.spend(name, quota).await
    }
}
