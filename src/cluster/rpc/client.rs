//! Client for RPCs to other nodes, on connections separate from Raft's own.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hearth_base::sync::Mutex;
use hearth_raft::{LogId, MemberAddress, NodeId};
use hearth_transport::cluster::cluster_client::ClusterClient;
use hearth_transport::cluster::{
    CompactRequest, CompactResponse, DrainRequest, DrainResponse, FindDamageRequest,
    FindDamageResponse, HeartbeatRequest, HeartbeatResponse, HistoryRequest, HistoryResponse,
    JoinRequest, JoinResponse, PingRequest, ProbeRequest, ProbeResponse, ReadIndexRequest,
    ReadTableRequest, ReadTableResponse, RemoveRequest, RemoveResponse, ScrubRequest,
    ScrubResponse, ShareRequest, ShareResponse, StatusRequest, StatusResponse, SuspectsRequest,
    TransferRequest, TransferResponse,
};
use hearth_transport::{Dialer, NodeName, PeerName};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Response, Status};
use uuid::Uuid;

use super::proposals::{Announced, ProposalStream};
use crate::raft_group::RaftCallError;

/// The maximum message size in bytes; see [`hearth_state::budget::Budget::ADMINISTRATIVE`].
pub(crate) const MAX_MESSAGE_BYTES: usize = 64 * 1024 * 1024;
/// The flow-control window of a connection for files, in bytes.
const FILE_WINDOW: u32 = 1024 * 1024;
/// The timeout for short RPCs, which includes the leader's round trip to a quorum.
const RPC_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for membership changes and other administrative RPCs.
const ADMIN_RPC_TIMEOUT: Duration = Duration::from_secs(15);

/// An RPC client for all peers. Clones share the connections.
#[derive(Clone)]
pub struct PeerClient {
    inner: Arc<Inner>,
}

struct Inner {
    /// Connections run on this runtime, because the first caller's thread may exit earlier.
    runtime: Handle,
    dialer: Dialer,
    cluster: Uuid,
    /// The connections to each peer, with the address that they were opened to.
    connections: Mutex<HashMap<NodeId, Arc<PeerConnection>>>,
    announced: Announced,
}

struct PeerConnection {
    at: String,
    client: ClusterClient<Channel>,
    /// A separate connection, so that a ping does not wait behind proposals.
    pings: ClusterClient<Channel>,
    proposals: ProposalStream,
}

impl PeerClient {
    /// Connections run on the current runtime.
    pub fn new(cluster: Uuid, dialer: Dialer) -> Self {
        Self {
            inner: Arc::new(Inner {
                runtime: Handle::current(),
                dialer,
                cluster,
                connections: Mutex::default(),
                announced: Announced::default(),
            }),
        }
    }

    /// The runtime of the connections.
    pub fn runtime(&self) -> &Handle {
        &self.inner.runtime
    }

    /// The newest entry that a leader has announced as durable, in answer to this node's proposals.
    pub(crate) fn announced(&self) -> watch::Receiver<Option<LogId>> {
        self.inner.announced.subscribe()
    }

    /// The name in the certificate of a member.
    pub fn name(&self, node: NodeId) -> PeerName {
        PeerName::Node(NodeName {
            cluster: self.inner.cluster,
            node,
        })
    }

    /// The cached connection to a member, or a new one if its address has changed.
    fn connection(&self, node: NodeId, address: &MemberAddress) -> Arc<PeerConnection> {
        let mut connections = self.inner.connections.lock();
        if let Some(connection) = connections.get(&node)
            && connection.at == address.host_port
        {
            return connection.clone();
        }

        let channel = self.channel(node, address);
        let client = ClusterClient::new(channel)
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES);
        let connection = Arc::new(PeerConnection {
            at: address.host_port.clone(),
            pings: ClusterClient::new(self.channel(node, address)),
            proposals: ProposalStream::new(
                self.inner.runtime.clone(),
                client.clone(),
                self.inner.announced.clone(),
            ),
            client,
        });

        connections.insert(node, connection.clone());
        connection
    }

    /// A new connection to a member.
    pub fn channel(&self, node: NodeId, address: &MemberAddress) -> Channel {
        let _entered = self.inner.runtime.enter();
        self.inner
            .dialer
            .channel(&address.host_port, self.name(node))
    }

    /// A new connection for file contents. Its small window limits buffering for a slow reader.
    pub(crate) fn channel_for_files(&self, node: NodeId, address: &MemberAddress) -> Channel {
        let _entered = self.inner.runtime.enter();
        let dialer = &self.inner.dialer;
        dialer.channel_with_window(&address.host_port, self.name(node), FILE_WINDOW)
    }

    /// Sends a proposal to the leader and returns the index at which it was applied.
    ///
    /// # Errors
    /// [`RaftCallError::Retry`]: the proposal may or may not be in the log.
    pub async fn propose(
        &self,
        leader: NodeId,
        address: &MemberAddress,
        payload: Bytes,
    ) -> Result<u64, RaftCallError> {
        self.connection(leader, address)
            .proposals
            .propose(payload)
            .await
    }

    /// The index that a new read must include. `term` is the one in which this node follows `leader`.
    pub async fn read_index(
        &self,
        leader: NodeId,
        address: &MemberAddress,
        term: Option<u64>,
    ) -> Result<u64, RaftCallError> {
        let mut client = self.connection(leader, address).client.clone();
        let response = within(RPC_TIMEOUT, client.read_index(ReadIndexRequest { term }))
            .await
            .map_err(|_| RaftCallError::Retry)?;
        response.index.ok_or(RaftCallError::Retry)
    }

    /// # Errors
    /// The leader is unreachable, cannot confirm its leadership, or does not know this node.
    pub(crate) async fn heartbeat(
        &self,
        leader: NodeId,
        address: &MemberAddress,
        heartbeat: HeartbeatRequest,
    ) -> Result<HeartbeatResponse, Status> {
        let mut client = self.connection(leader, address).client.clone();
        let response = within(RPC_TIMEOUT, client.heartbeat(heartbeat)).await?;

        match response.index {
            Some(_) => Ok(response),
            None => Err(Status::unavailable(
                "the node cannot confirm its leadership",
            )),
        }
    }

    /// Waits for the response without a timeout. Returns how long the node has delayed it, if it says so.
    pub async fn ping(
        &self,
        node: NodeId,
        address: &MemberAddress,
    ) -> Result<Option<Duration>, Status> {
        let mut client = self.connection(node, address).pings.clone();
        let response = client.ping(PingRequest {}).await?.into_inner();
        Ok(response.delay_micros.map(Duration::from_micros))
    }

    /// Asks a voter whether it suspects the leader. No response counts as no.
    pub(crate) async fn suspects(
        &self,
        voter: NodeId,
        address: &MemberAddress,
        leader: NodeId,
    ) -> bool {
        let mut client = self.connection(voter, address).pings.clone();
        within(RPC_TIMEOUT, client.suspects(SuspectsRequest { leader }))
            .await
            .is_ok_and(|response| response.suspects)
    }

    /// Requests a share of a quota from the leader.
    pub(crate) async fn share(
        &self,
        leader: NodeId,
        address: &MemberAddress,
        request: ShareRequest,
    ) -> Result<ShareResponse, Status> {
        let mut client = self.connection(leader, address).client.clone();
        within(RPC_TIMEOUT, client.share(request)).await
    }

    pub async fn status(
        &self,
        node: NodeId,
        address: &MemberAddress,
        request: StatusRequest,
        limit: Duration,
    ) -> Result<StatusResponse, Status> {
        let mut client = self.connection(node, address).client.clone();
        within(limit, client.status(request)).await
    }

    /// The status of whichever node has this address.
    pub(crate) async fn status_at(
        &self,
        at: &str,
        limit: Duration,
    ) -> Result<StatusResponse, Status> {
        within(
            limit,
            seed(&self.inner.dialer, at).status(StatusRequest::default()),
        )
        .await
    }

    pub(crate) async fn history(
        &self,
        node: NodeId,
        address: &MemberAddress,
        request: HistoryRequest,
        limit: Duration,
    ) -> Result<HistoryResponse, Status> {
        let mut client = self.connection(node, address).client.clone();
        within(limit, client.history(request)).await
    }

    pub(crate) async fn read_table(
        &self,
        node: NodeId,
        address: &MemberAddress,
        request: ReadTableRequest,
    ) -> Result<ReadTableResponse, Status> {
        let mut client = self.connection(node, address).client.clone();
        within(RPC_TIMEOUT, client.read_table(request)).await
    }

    /// Waits for the response without a timeout.
    pub(crate) async fn compact(
        &self,
        node: NodeId,
        address: &MemberAddress,
        request: CompactRequest,
    ) -> Result<CompactResponse, Status> {
        let mut client = self.connection(node, address).client.clone();
        client.compact(request).await.map(Response::into_inner)
    }

    pub(crate) async fn scrub(
        &self,
        node: NodeId,
        address: &MemberAddress,
        request: ScrubRequest,
    ) -> Result<ScrubResponse, Status> {
        let mut client = self.connection(node, address).client.clone();
        within(ADMIN_RPC_TIMEOUT, client.scrub(request)).await
    }

    pub(crate) async fn find_damage(
        &self,
        node: NodeId,
        address: &MemberAddress,
        request: FindDamageRequest,
    ) -> Result<FindDamageResponse, Status> {
        let mut client = self.connection(node, address).client.clone();
        within(ADMIN_RPC_TIMEOUT, client.find_damage(request)).await
    }

    /// Asks the leader to add a node, or to record its new address.
    pub async fn join(
        &self,
        leader: NodeId,
        address: &MemberAddress,
        request: JoinRequest,
    ) -> Result<JoinResponse, Status> {
        let mut client = self.connection(leader, address).client.clone();
        within(ADMIN_RPC_TIMEOUT, client.join(request)).await
    }

    /// See [`Dialer::check`].
    pub(crate) async fn check_connection(&self, node: NodeId, at: &str) -> std::io::Result<()> {
        self.inner.dialer.check(at, self.name(node)).await
    }

    /// Identifies the process that gets the calls to a member. Waits for the response without a timeout.
    pub(crate) async fn identify(
        &self,
        node: NodeId,
        address: &MemberAddress,
    ) -> Result<ProbeResponse, Status> {
        let mut client = self.connection(node, address).pings.clone();
        client
            .probe(ProbeRequest::default())
            .await
            .map(Response::into_inner)
    }

    /// Identifies the node at this address.
    pub(crate) async fn probe(&self, at: &str) -> Result<ProbeResponse, Status> {
        self.probe_with(at, ProbeRequest::default()).await
    }

    pub(crate) async fn probe_with(
        &self,
        at: &str,
        request: ProbeRequest,
    ) -> Result<ProbeResponse, Status> {
        within(RPC_TIMEOUT, seed(&self.inner.dialer, at).probe(request)).await
    }

    /// Asks the node at this address to forward the request to the leader. It must belong to this
    /// cluster.
    pub(crate) async fn join_via(
        &self,
        at: &str,
        request: JoinRequest,
    ) -> Result<JoinResponse, Status> {
        let probed = self.probe(at).await?;
        if probed.cluster.as_deref() != Some(self.inner.cluster.as_bytes()) {
            return Err(Status::unavailable("it is not in this cluster"));
        }
        // A refusal stops this node, so it must not come from a foreign node behind the same DNS name.
        let channel = self.inner.dialer.channel(at, self.name(probed.node));
        within(ADMIN_RPC_TIMEOUT, ClusterClient::new(channel).join(request)).await
    }

    pub async fn transfer(
        &self,
        leader: NodeId,
        address: &MemberAddress,
        request: TransferRequest,
    ) -> Result<TransferResponse, Status> {
        let mut client = self.connection(leader, address).client.clone();
        let (request, _forward) = super::traced::forward(request);
        within(ADMIN_RPC_TIMEOUT, client.transfer(request)).await
    }

    pub async fn drain(
        &self,
        node: NodeId,
        address: &MemberAddress,
        request: DrainRequest,
    ) -> Result<DrainResponse, Status> {
        let mut client = self.connection(node, address).client.clone();
        let (request, _forward) = super::traced::forward(request);
        within(ADMIN_RPC_TIMEOUT, client.drain(request)).await
    }

    pub async fn remove(
        &self,
        leader: NodeId,
        address: &MemberAddress,
        request: RemoveRequest,
    ) -> Result<RemoveResponse, Status> {
        let mut client = self.connection(leader, address).client.clone();
        let (request, _forward) = super::traced::forward(request);
        within(ADMIN_RPC_TIMEOUT, client.remove(request)).await
    }
}

/// The response, or an error after `limit`.
pub(crate) async fn within<T>(
    limit: Duration,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, Status> {
    match timeout(limit, call).await {
        Ok(response) => response.map(Response::into_inner),
        Err(_) => Err(Status::deadline_exceeded("no answer in time")),
    }
}

/// A client for a node known only by its address.
pub(crate) fn seed(dialer: &Dialer, at: &str) -> ClusterClient<Channel> {
    ClusterClient::new(dialer.channel(at, PeerName::Member))
}
