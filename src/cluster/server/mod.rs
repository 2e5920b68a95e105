//! The gRPC servers for other nodes: cluster RPCs here, file transfers and the relay in submodules.

mod files;
mod relay;

use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

pub use files::FileService;
use futures_util::{Stream, StreamExt};
use hearth_base::ids::process;
use hearth_base::telemetry::recent;
use hearth_raft::{Damage, Identity, NodeId, table_space};
use hearth_store::checked::OnGap;
use hearth_transport::cluster::cluster_server::{Cluster as Calls, ClusterServer};
use hearth_transport::cluster::{
    Answers, DrainRequest, DrainResponse, HeartbeatRequest, HeartbeatResponse, HistoryRequest,
    HistoryResponse, JoinRequest, JoinResponse, PingRequest, PingResponse, ProbeRequest,
    ProbeResponse, Proposals, ReadIndexRequest, ReadIndexResponse, RemoveRequest, RemoveResponse,
    ShareRequest, ShareResponse, StatusRequest, StatusResponse, SuspectsRequest, SuspectsResponse,
    TransferRequest, TransferResponse, join_response,
};
use hearth_transport::cluster::{
    CheckRejoinRequest, CheckRejoinResponse, CompactRequest, CompactResponse, DiagnosticsRequest,
    DiagnosticsResponse, ExitRequest, ExitResponse, FindDamageRequest, FindDamageResponse,
    LoginThrottleRequest, LoginThrottleResponse, ReadTableRequest, ReadTableResponse, ScrubRequest,
    ScrubResponse, TableRecord,
};
use hearth_transport::{NodeName, Peer};
pub use relay::RelayService;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};
use uuid::Uuid;

use super::batcher::Forwarded;
use super::liveness::failover::{handle_ping, handle_suspects};
use super::membership::admin::AdminError;
use super::membership::heartbeats::{DUPLICATE_PROCESS, receive_heartbeat};
use super::membership::lineage::Lineage;
use super::raft_group::{HeartbeatError, RaftClient, RaftMember};
use super::read_index::index_for_follower;
use super::rpc::client::MAX_MESSAGE_BYTES;
use super::rpc::traced::{RpcSpan, Ticket};
use super::status::absence::NOT_JOINED;
use super::{Cluster, OpenraftGroup, StartupWait};

/// How many messages with a follower's proposals may await their answers.
const RESPONSE_QUEUE_CAPACITY: usize = 1024;
/// How long this node may take to reach the index of a checksum.
const CHECKSUM_INDEX_TIMEOUT: Duration = Duration::from_secs(5);

/// The cluster gRPC service. Until the node has joined a cluster, it serves only `Probe`.
pub struct ClusterService {
    cluster: Arc<OnceLock<Cluster>>,
    identity: Arc<OnceLock<Identity>>,
    uuid: Uuid,
    seeds: String,
    /// The newest store format that this node may write.
    format: u8,
    wait: StartupWait,
}

type RpcResult<T> = Result<Response<T>, Status>;

impl ClusterService {
    /// Serves `cluster` as soon as it is set. `identity` is set earlier: a node that has data and
    /// is still starting must not look like one without a cluster, or another node might create a
    /// second one.
    pub fn new(
        cluster: Arc<OnceLock<Cluster>>,
        identity: Arc<OnceLock<Identity>>,
        uuid: Uuid,
        seeds: String,
        format: u8,
        wait: StartupWait,
    ) -> ClusterServer<Self> {
        let service = Self {
            cluster,
            identity,
            uuid,
            seeds,
            format,
            wait,
        };
        ClusterServer::new(service)
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES)
    }

    fn for_member<T>(&self, request: &Request<T>) -> Result<(&Cluster, NodeId), Status> {
        for_member(&self.cluster, request)
    }
}

fn joined(cluster: &OnceLock<Cluster>) -> Result<&Cluster, Status> {
    let cluster = cluster.get();
    cluster.ok_or_else(|| Status::unavailable(NOT_JOINED))
}

/// Returns the cluster and the caller's id. Fails unless the caller is a member.
fn for_member<'c, T>(
    cluster: &'c OnceLock<Cluster>,
    request: &Request<T>,
) -> Result<(&'c Cluster, NodeId), Status> {
    let cluster = joined(cluster)?;
    let peer = request.extensions().get::<Peer>();
    match peer.and_then(|peer| peer.node) {
        Some(NodeName { cluster: id, node })
            if id == cluster.group.node().identity().cluster_id =>
        {
            Ok((cluster, node))
        }
        _ => Err(Status::permission_denied(
            "the caller is not a member of this cluster",
        )),
    }
}

fn unavailable(error: impl std::fmt::Debug) -> Status {
    Status::unavailable(format!("{error:?}"))
}

/// A refusal goes into the response body. A temporary error becomes a gRPC status, which the caller
/// retries.
fn split_admin_error<T>(result: Result<T, AdminError>) -> Result<Result<T, String>, Status> {
    match result {
        Ok(result) => Ok(Ok(result)),
        Err(AdminError::Refused(reason)) => Ok(Err(reason)),
        Err(AdminError::Temporary(reason)) => Err(Status::unavailable(reason)),
    }
}

#[tonic::async_trait]
impl Calls for ClusterService {
    async fn probe(&self, request: Request<ProbeRequest>) -> RpcResult<ProbeResponse> {
        let peer = request.extensions().get::<Peer>();
        if let Some((cluster, caller)) = self.cluster.get().zip(peer.and_then(|peer| peer.node)) {
            cluster.observe_probe(caller.cluster, request.get_ref());
        }

        let identity = self.identity.get();
        if identity.is_none() {
            // A node whose identity is damaged must not look like one without a cluster.
            self.wait.check()?;
        }

        Ok(Response::new(ProbeResponse {
            cluster: identity.map(|identity| identity.cluster_id.into_bytes().to_vec().into()),
            node: identity.map_or(0, |identity| identity.node_id),
            seeds: self.seeds.clone(),
            uuid: identity
                .map_or(self.uuid, |identity| identity.uuid)
                .into_bytes()
                .to_vec()
                .into(),
            process: process().into_bytes().to_vec().into(),
            format: self.format.into(),
            is_up: self.cluster.get().is_some_and(Cluster::is_up),
            predecessors: identity
                .map(|identity| Lineage::of(identity).encode_predecessors())
                .unwrap_or_default(),
        }))
    }

    async fn join(&self, request: Request<JoinRequest>) -> RpcResult<JoinResponse> {
        // A node that is a member already reports its current address this way.
        if let Ok((cluster, from)) = self.for_member(&request)
            && from == request.get_ref().node
        {
            if is_duplicate_process(&cluster.group, request.get_ref()).await {
                return Ok(Response::new(JoinResponse {
                    result: Some(join_response::Result::Refused(DUPLICATE_PROCESS.to_owned())),
                }));
            }
            cluster
                .group
                .node()
                .peer_addresses()
                .report(from, &request.get_ref().address);
        }

        let cluster = joined(&self.cluster)?;
        let request = request.into_inner();
        let group = &cluster.group;
        let leader = group
            .leader()
            .ok_or_else(|| Status::unavailable("no leader is known"))?;
        if leader != group.me() {
            return forward_join(group, leader, request).await;
        }

        let response = cluster.admin.handle_join(request).await;
        response
            .map(Response::new)
            .map_err(|error| Status::unavailable(error.to_string()))
    }

    type ProposeStream = Pin<Box<dyn Stream<Item = Result<Answers, Status>> + Send>>;

    async fn propose(
        &self,
        request: Request<Streaming<Proposals>>,
    ) -> RpcResult<Self::ProposeStream> {
        let (cluster, from) = self.for_member(&request)?;
        let (responses, outgoing) = mpsc::channel(RESPONSE_QUEUE_CAPACITY);
        tokio::spawn(serve_proposals(
            cluster.group.clone(),
            from,
            request.into_inner(),
            responses,
        ));
        Ok(Response::new(Box::pin(
            ReceiverStream::new(outgoing).map(Ok),
        )))
    }

    async fn read_index(&self, request: Request<ReadIndexRequest>) -> RpcResult<ReadIndexResponse> {
        let (cluster, from) = self.for_member(&request)?;
        let group = &cluster.group;
        let term = request.get_ref().term;
        let index = index_for_follower(group, group.node().raft(), from, term).await;

        // The follower now waits for this index, so its commit must not be held back.
        group.node().commit_demand().record(from);
        Ok(Response::new(ReadIndexResponse { index }))
    }

    async fn heartbeat(&self, request: Request<HeartbeatRequest>) -> RpcResult<HeartbeatResponse> {
        let (cluster, from) = self.for_member(&request)?;
        let heartbeat = request.into_inner();
        cluster.prefer_reachable_process(from, &heartbeat).await;

        match receive_heartbeat(
            &cluster.group,
            &cluster.views,
            &cluster.heartbeats,
            from,
            heartbeat,
        )
        .await
        {
            Ok(response) => Ok(Response::new(response.unwrap_or_default())),
            Err(HeartbeatError::Removed(reason)) => Err(Status::failed_precondition(reason)),
            Err(HeartbeatError::Temporary(reason)) => Err(Status::unavailable(reason)),
        }
    }

    async fn ping(&self, request: Request<PingRequest>) -> RpcResult<PingResponse> {
        let (cluster, _) = self.for_member(&request)?;
        let received = cluster.group.now();
        handle_ping(&cluster.group).await;
        let delay = cluster.group.now().saturating_sub(received);
        let delay_micros = delay.as_micros().try_into().ok();
        Ok(Response::new(PingResponse { delay_micros }))
    }

    async fn suspects(&self, request: Request<SuspectsRequest>) -> RpcResult<SuspectsResponse> {
        let (cluster, _) = self.for_member(&request)?;
        let leader = request.into_inner().leader;
        let suspects = handle_suspects(&cluster.group, &cluster.suspicion, leader).await;
        Ok(Response::new(SuspectsResponse { suspects }))
    }

    async fn diagnostics(
        &self,
        request: Request<DiagnosticsRequest>,
    ) -> RpcResult<DiagnosticsResponse> {
        let (cluster, _) = self.for_member(&request)?;
        cluster.diagnostics.respond().await.map(Response::new)
    }

    async fn login_throttle(
        &self,
        request: Request<LoginThrottleRequest>,
    ) -> RpcResult<LoginThrottleResponse> {
        let (cluster, _) = self.for_member(&request)?;
        cluster
            .login_throttle
            .respond(request.get_ref())
            .map(Response::new)
    }

    async fn read_table(&self, request: Request<ReadTableRequest>) -> RpcResult<ReadTableResponse> {
        let (cluster, _) = self.for_member(&request)?;
        let ReadTableRequest {
            space,
            start,
            end,
            index,
            detects_gaps,
        } = request.into_inner();

        let space = table_space(space).map_err(unavailable)?;
        let keys = start..end;
        let on_gap = if detects_gaps {
            OnGap::Skip
        } else {
            OnGap::Fail
        };
        let page = cluster
            .group
            .node()
            .read_for_repair(Damage { space, keys }, index, on_gap)
            .await;

        let records = page
            .map_err(unavailable)?
            .into_iter()
            .map(|(key, value)| TableRecord { key, value });
        Ok(Response::new(ReadTableResponse {
            records: records.collect(),
        }))
    }

    async fn scrub(&self, request: Request<ScrubRequest>) -> RpcResult<ScrubResponse> {
        let (cluster, _) = self.for_member(&request)?;
        Ok(Response::new(cluster.scrub(request.get_ref().index).await))
    }

    async fn find_damage(
        &self,
        request: Request<FindDamageRequest>,
    ) -> RpcResult<FindDamageResponse> {
        let (cluster, _) = self.for_member(&request)?;
        let damage = cluster.find_damage(request.into_inner()).await;
        damage
            .map(Response::new)
            .map_err(|error| Status::internal(error.to_string()))
    }

    async fn compact(&self, request: Request<CompactRequest>) -> RpcResult<CompactResponse> {
        let (cluster, _) = self.for_member(&request)?;
        let set_aside = cluster
            .compact(request.get_ref().index)
            .await
            .map_err(Status::internal)?;
        Ok(Response::new(CompactResponse { set_aside }))
    }

    /// The caller may have lost its identity, so the cluster's secret is enough.
    async fn check_rejoin(
        &self,
        request: Request<CheckRejoinRequest>,
    ) -> RpcResult<CheckRejoinResponse> {
        let refused = joined(&self.cluster)?
            .check_rejoin(request.into_inner())
            .await
            .err();
        Ok(Response::new(CheckRejoinResponse { refused }))
    }

    /// The caller may have failed before it got its certificate, so the cluster's secret is enough.
    async fn report_exit(&self, request: Request<ExitRequest>) -> RpcResult<ExitResponse> {
        let peer = request.extensions().get::<Peer>().copied();
        let peer = peer.ok_or_else(|| Status::unauthenticated("the caller is unknown"))?;

        joined(&self.cluster)?.observe_exit(request.into_inner(), peer.ip);
        Ok(Response::new(ExitResponse {}))
    }

    async fn share(&self, request: Request<ShareRequest>) -> RpcResult<ShareResponse> {
        let (cluster, _) = self.for_member(&request)?;
        Ok(Response::new(cluster.rate_limiter.share(request.get_ref())))
    }

    async fn status(&self, request: Request<StatusRequest>) -> RpcResult<StatusResponse> {
        self.wait.check()?;
        let (cluster, _) = self.for_member(&request)?;
        let StatusRequest {
            checksum_at,
            warnings,
            relay_to,
            caller,
            incidents_digest,
        } = request.into_inner();

        // A caller that this node cannot reach sends its own status along with the request.
        if let Some(status) =
            caller.filter(|status| cluster.unreachable_members().contains(&status.node))
        {
            let group = &cluster.group;
            cluster
                .peers
                .pushed
                .insert(status, group.now(), group.applied());
        }

        if let Some(node) = relay_to {
            let request = StatusRequest {
                incidents_digest,
                ..StatusRequest::default()
            };
            let status = cluster.request_status(node, request).await;
            return status
                .map(Response::new)
                .ok_or_else(|| Status::unavailable("the node does not answer"));
        }

        let mut status = cluster
            .own_status(checksum_at, CHECKSUM_INDEX_TIMEOUT)
            .await;
        if warnings {
            status.warnings = recent::warnings();
        }
        let records = cluster.incident_store.records();
        if incidents_digest.is_some_and(|digest| digest != records.digest()) {
            status.incidents = records.encode();
        }
        Ok(Response::new(status))
    }

    async fn history(&self, request: Request<HistoryRequest>) -> RpcResult<HistoryResponse> {
        let (cluster, _) = self.for_member(&request)?;
        cluster.serve_history(request.get_ref()).map(Response::new)
    }

    async fn transfer(&self, request: Request<TransferRequest>) -> RpcResult<TransferResponse> {
        let (cluster, _) = self.for_member(&request)?;
        let span = RpcSpan::start("Transfer", &request);
        let to = request.into_inner().to;

        let transfer = cluster.transfer_leadership((to > 0).then_some(to), true);
        let response = match split_admin_error(span.run(transfer).await)? {
            Ok(to) => TransferResponse { refused: None, to },
            Err(reason) => TransferResponse {
                refused: Some(reason),
                to: 0,
            },
        };
        Ok(Response::new(response))
    }

    async fn drain(&self, request: Request<DrainRequest>) -> RpcResult<DrainResponse> {
        let (cluster, _) = self.for_member(&request)?;
        let drain = async {
            cluster.set_draining(request.get_ref().draining).await;
            Ok::<_, Status>(Response::new(DrainResponse {}))
        };
        RpcSpan::start("Drain", &request).run(drain).await
    }

    async fn remove(&self, request: Request<RemoveRequest>) -> RpcResult<RemoveResponse> {
        let (cluster, _) = self.for_member(&request)?;
        let span = RpcSpan::start("Remove", &request);
        let RemoveRequest { node, force, .. } = request.into_inner();
        let removed = span.run(cluster.remove_node(node, force, true)).await;
        Ok(Response::new(RemoveResponse {
            refused: split_admin_error(removed)?.err(),
        }))
    }
}

/// Forwards a join request to the leader, unless another node has forwarded it already.
async fn forward_join(
    group: &OpenraftGroup,
    leader: NodeId,
    request: JoinRequest,
) -> RpcResult<JoinResponse> {
    let address = group
        .address_of(leader)
        .filter(|_| !request.forwarded)
        .ok_or_else(|| Status::unavailable("not the leader"))?;

    let request = JoinRequest {
        forwarded: true,
        ..request
    };
    let peer_client = group.peer_client().map_err(unavailable)?;
    let response = peer_client.join(leader, &address, request).await?;
    Ok(Response::new(response))
}

/// Whether another process is still running as this member at its previous address.
async fn is_duplicate_process(group: &OpenraftGroup, request: &JoinRequest) -> bool {
    if request.node == group.me() {
        return request.process != process().as_bytes()[..];
    }

    let (Ok(peer_client), Some(known)) = (group.peer_client(), group.address_of(request.node))
    else {
        return false;
    };
    if known.host_port == request.address {
        return false;
    }

    peer_client
        .probe(&known.host_port)
        .await
        .is_ok_and(|found| {
            found.cluster == request.cluster
                && found.uuid == request.uuid
                && found.process != request.process
        })
}

/// Passes a follower's proposals to the batcher, in order.
async fn serve_proposals(
    group: OpenraftGroup,
    from: NodeId,
    mut incoming: Streaming<Proposals>,
    responses: mpsc::Sender<Answers>,
) {
    while let Ok(Some(message)) = incoming.message().await {
        // With this room, a follower that does not read its answers holds up no other.
        let Ok(response) = responses.clone().reserve_owned().await else {
            return;
        };

        let received = hearth_base::telemetry::trace::now();
        let (tickets, payloads) = message
            .proposals
            .into_iter()
            .map(|proposal| Ticket::split(proposal, received))
            .unzip();
        let forwarded = Forwarded {
            follower: from,
            tickets,
            notices: message.wants_durable.then(|| responses.clone()),
            response,
        };

        if group.batcher().forward(payloads, forwarded).await.is_err() {
            return;
        }
    }
}
