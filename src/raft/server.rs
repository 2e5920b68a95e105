//! The gRPC server for other nodes' Raft RPCs.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};

use futures_util::{Stream, StreamExt, stream};
use hearth_actors::Replica;
use hearth_state::Table;
use hearth_store::engine;
use hearth_store::tables::blocking;
use hearth_transport::progress::{self, TRANSFER_DEADLINE};
use hearth_transport::raft::raft_server::{Raft, RaftServer};
use hearth_transport::raft::snapshot_part::Part;
use hearth_transport::raft::{
    AppendRequest, AppendResponse, FetchSnapshotRequest, LedgerEndsRequest, LedgerEndsResponse,
    SnapshotPart, SnapshotResponse, TransferRequest, TransferResponse, VoteRequest, VoteResponse,
};
use hearth_transport::{NodeName, Peer};
use openraft::Snapshot;
use openraft::raft::AppendEntriesRequest;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tonic::{Request, Response, Status, Streaming};

use super::codec;
use super::divergence::SnapshotCheck;
use super::network::{MAX_MESSAGE_BYTES, convert};
use super::node::RaftNode;
use super::snapshot::fetch::Chunks;
use super::snapshot::{SnapshotFile, SnapshotReceiver, table_space};
use super::transfer::TableReceiver;
use super::types::{NodeId, SnapshotMeta, TypeConfig};

/// How many received snapshot parts may wait to be written.
const SNAPSHOT_QUEUE_CAPACITY: usize = 4;

/// The gRPC service. It refuses requests until its node has started.
pub struct RaftService<R: Replica> {
    node: Arc<OnceLock<RaftNode<R>>>,
}

impl<R: Replica> RaftService<R> {
    /// Serves `node` once it is set.
    pub fn new(node: Arc<OnceLock<RaftNode<R>>>) -> RaftServer<Self> {
        RaftServer::new(Self { node })
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES)
    }

    /// Returns the node and the caller's node id. The caller's certificate must name a node of the
    /// same cluster.
    fn authorize<T>(&self, request: &Request<T>) -> Result<(&RaftNode<R>, NodeId), Status> {
        let node = self
            .node
            .get()
            .ok_or_else(|| Status::unavailable("this node has not joined a cluster yet"))?;
        let caller = request
            .extensions()
            .get::<Peer>()
            .and_then(|peer| peer.node);
        match caller {
            Some(NodeName {
                cluster,
                node: from,
            }) if cluster == node.identity().cluster_id => Ok((node, from)),
            _ => Err(Status::permission_denied(
                "the caller is not a member of this cluster",
            )),
        }
    }
}

fn stopped(error: impl std::fmt::Display) -> Status {
    Status::unavailable(error.to_string())
}

type Responses = Pin<Box<dyn Stream<Item = Result<AppendResponse, Status>> + Send>>;

#[tonic::async_trait]
impl<R: Replica> Raft for RaftService<R> {
    type AppendStream = Responses;

    async fn append(
        &self,
        request: Request<Streaming<AppendRequest>>,
    ) -> Result<Response<Responses>, Status> {
        let (node, _) = self.authorize(&request)?;
        let (requests, error) = decode_appends(node.clone(), request.into_inner());
        let responses = node.raft().stream_append(Box::pin(requests));
        let responses =
            responses.map(|response| response.map(convert::append_response).map_err(stopped));

        // If a request was invalid, its error follows the responses to the earlier ones.
        let error = stream::once(error).filter_map(|error| async { error.ok().map(Err) });
        Ok(Response::new(Box::pin(responses.chain(error))))
    }

    async fn vote(&self, request: Request<VoteRequest>) -> Result<Response<VoteResponse>, Status> {
        let (node, _) = self.authorize(&request)?;
        let own_vote = node
            .raft()
            .with_raft_state(|state| *state.vote_ref())
            .await
            .map_err(stopped)?;
        let request = convert::from_vote_request(request.into_inner(), Some(own_vote))?;
        let term = request.vote.leader_id.term;
        let candidate_last = request.last_log_id;

        let response = node.raft().vote(request).await.map_err(stopped)?;
        if !response.vote_granted && response.last_log_id > candidate_last {
            node.election_hints().candidate_refused(term);
        }
        Ok(Response::new(convert::vote_response(&response)))
    }

    async fn pre_vote(
        &self,
        request: Request<VoteRequest>,
    ) -> Result<Response<VoteResponse>, Status> {
        let (node, _) = self.authorize(&request)?;
        let response = node
            .raft()
            .pre_vote(convert::from_vote_request(request.into_inner(), None)?)
            .await
            .map_err(stopped)?;
        Ok(Response::new(convert::vote_response(&response)))
    }

    async fn transfer_leader(
        &self,
        request: Request<TransferRequest>,
    ) -> Result<Response<TransferResponse>, Status> {
        let (node, _) = self.authorize(&request)?;
        let response = node
            .raft()
            .handle_transfer_leader(convert::from_transfer_request(request.into_inner())?)
            .await
            .map_err(stopped)?;
        Ok(Response::new(convert::transfer_response(response)))
    }

    async fn ledger_ends(
        &self,
        request: Request<LedgerEndsRequest>,
    ) -> Result<Response<LedgerEndsResponse>, Status> {
        let (node, _) = self.authorize(&request)?;
        let node = node.clone();
        let ends = move || -> io::Result<LedgerEndsResponse> {
            Ok(LedgerEndsResponse {
                audit: node.transfer_start(Table::Audit)?,
                archive: node.transfer_start(Table::Archive)?,
                payloads: node.transfer_start(Table::Payloads)?,
                changes: node.transfer_start(Table::Changes)?,
                detects_gaps: true,
            })
        };
        let ends = tokio::task::spawn_blocking(ends).await.map_err(stopped)?;
        Ok(Response::new(ends.map_err(stopped)?))
    }

    type FetchSnapshotStream = Chunks;

    async fn fetch_snapshot(
        &self,
        request: Request<FetchSnapshotRequest>,
    ) -> Result<Response<Chunks>, Status> {
        let (node, _) = self.authorize(&request)?;
        let chunks = node
            .stream_snapshot(request.get_ref().index)
            .await
            .map_err(stopped)?;
        Ok(Response::new(Box::pin(progress::expect_reader(
            chunks,
            TRANSFER_DEADLINE,
        ))))
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<SnapshotPart>>,
    ) -> Result<Response<SnapshotResponse>, Status> {
        let (node, from) = self.authorize(&request)?;

        let mut parts = request.into_inner();
        let Some(Part::Head(head)) = parts.message().await?.and_then(|part| part.part) else {
            return Err(Status::invalid_argument(
                "a snapshot transfer must begin with its header",
            ));
        };
        let vote = convert::from_vote(head.vote)?;
        let meta = codec::decode_meta(&head.meta)
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        tracing::info!(
            from,
            index = meta.last_log_id.map_or(0, |id| id.index),
            bytes = head.length,
            "receiving a snapshot"
        );

        let check = Arc::new(node.check_snapshot(&vote, meta.last_log_id)?);
        let snapshot =
            receive_snapshot(node, head.length, meta.clone(), parts, Arc::clone(&check)).await?;
        let snapshot = snapshot.map_err(|error| {
            tracing::warn!(from, %error, "refused a snapshot");
            Status::aborted(format!("the snapshot cannot be stored: {error}"))
        })?;

        let response = node
            .raft()
            .install_full_snapshot(vote, Snapshot { meta, snapshot })
            .await
            .map_err(stopped)?;
        check.installed()?;

        let node = node.clone();
        blocking(move || node.end_transfer())
            .await
            .map_err(stopped)?;
        Ok(Response::new(SnapshotResponse {
            vote: Some(convert::vote(&response.vote)),
        }))
    }
}

/// Decodes requests until the connection breaks, or a request is invalid or shows that this node
/// has diverged. The error is sent to the returned receiver.
fn decode_appends<R: Replica>(
    node: RaftNode<R>,
    incoming: Streaming<AppendRequest>,
) -> (
    impl Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + 'static,
    oneshot::Receiver<Status>,
) {
    let (sender, receiver) = oneshot::channel();
    let requests = stream::unfold(
        (node, incoming, sender),
        |(node, mut incoming, sender)| async move {
            let message = incoming.message().await;
            let decoded = message
                .and_then(|request| request.map(|one| decode_and_check(&node, one)).transpose());
            match decoded {
                Ok(Some(request)) => Some((request, (node, incoming, sender))),
                Ok(None) => None,
                Err(status) => {
                    let _ = sender.send(status); // the caller may be gone
                    None
                }
            }
        },
    );
    (requests, receiver)
}

fn decode_and_check<R: Replica>(
    node: &RaftNode<R>,
    request: AppendRequest,
) -> Result<AppendEntriesRequest<TypeConfig>, Status> {
    let request = convert::from_append_request(request)?;
    let entries = request.entries.iter().map(|entry| entry.log_id);
    let others = request.prev_log_id.into_iter().chain(request.leader_commit);
    node.check_leader_log(&request.vote, others.chain(entries))?;
    Ok(request)
}

/// Writes an incoming snapshot to disk and verifies it. The outer error is a connection error; the
/// inner one is a snapshot or disk error.
async fn receive_snapshot<R: Replica>(
    node: &RaftNode<R>,
    length: u64,
    meta: SnapshotMeta,
    mut parts: Streaming<SnapshotPart>,
    check: Arc<SnapshotCheck<R>>,
) -> Result<io::Result<SnapshotFile>, Status> {
    let (forward, received) = mpsc::channel(SNAPSHOT_QUEUE_CAPACITY);
    let node = node.clone();
    let writing =
        tokio::task::spawn_blocking(move || write_snapshot(&node, length, &meta, received, &check));

    while let Some(part) = timeout(TRANSFER_DEADLINE, parts.message())
        .await
        .map_err(|_| progress::stalled())??
    {
        if forward.send(part).await.is_err() {
            break;
        }
    }

    // The blocking task reads until the channel is closed.
    drop(forward);
    writing.await.map_err(stopped)
}

/// Stores the snapshot's file, and then the table records that follow it. Blocks.
fn write_snapshot<R: Replica>(
    node: &RaftNode<R>,
    length: u64,
    meta: &SnapshotMeta,
    mut parts: mpsc::Receiver<SnapshotPart>,
    check: &SnapshotCheck<R>,
) -> io::Result<SnapshotFile> {
    let mut parts = std::iter::from_fn(|| parts.blocking_recv().map(|part| part.part)).peekable();

    let mut file = SnapshotReceiver::begin(node.snapshots(), length)?;
    while let Some(Some(Part::File(bytes))) =
        parts.next_if(|part| matches!(part, Some(Part::File(_))))
    {
        file.add_file_part(&bytes)?;
    }
    let snapshot = file.finish(meta)?;

    let mut tables = TableReceiver::begin(node, &snapshot)?;
    for part in parts {
        match part {
            Some(Part::Records(part)) => {
                let space = table_space(part.space)?;
                let records = part.records.into_iter();
                let records: Vec<_> = records.map(|record| (record.key, record.value)).collect();
                for (key, value) in &records {
                    check.record(space, *key, value)?;
                }
                tables.add(space, records)?;
            }
            Some(Part::End(true)) => return tables.save().map(|()| snapshot),
            _ => {
                return Err(engine::damaged(
                    "a snapshot transfer contains an unknown message type",
                ));
            }
        }
    }

    // Keep what has arrived, so that the next transfer can resume from there.
    tables.save()?;
    Err(engine::damaged("the snapshot is truncated"))
}
