//! Replicates uploaded files between nodes. Their content is not in the Raft log.
//!
//! A node that has received an upload notifies the voters, which then fetch it. The same read call
//! serves nodes that are catching up, and proxies a file to a client.

mod catch_up;
mod guard;
mod inventory;

use std::io;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
pub use catch_up::FetchError;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream, FuturesUnordered};
pub use guard::{Change, FileGuard};
use hearth_raft::{Address, NodeId};
use hearth_state::files::{File, FileHash};
use hearth_store::FileStore;
use hearth_transport::files::files_client::FilesClient;
use hearth_transport::files::files_server::{Files, FilesServer};
use hearth_transport::files::{
    InventoryRequest, InventoryResponse, KeepRequest, KeepResponse, Piece, ReadRequest,
    TakeRequest, TakeResponse,
};
pub use inventory::Inventory;
use ring::digest::{self, SHA256};
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use super::raft_group::{RaftClient, RaftMember};
use super::rpc::client::PeerClient;
use super::server::for_member;
use super::{Cluster, OpenraftGroup};

/// How long a peer may take to start its response.
const ANSWERING: Duration = Duration::from_secs(5);
/// How long a peer may stall in the middle of a file.
const SILENCE: Duration = Duration::from_secs(10);
/// The time a node gets to fetch a file is this plus one second per [`BYTES_PER_S`].
pub const KEEPING: Duration = Duration::from_secs(20);
const BYTES_PER_S: u64 = 1024 * 1024;
const SPREAD_ATTEMPTS: usize = 3;
/// The slowest rate at which a peer is expected to verify a file before it responds.
const VERIFIED_BYTES_PER_S: u64 = 10 * 1024 * 1024;

/// The content of a file, in chunks.
pub type Pieces = BoxStream<'static, io::Result<Bytes>>;

/// What the background workers last found.
#[derive(Debug, Default)]
pub struct FileGauges {
    /// Files that this node lacks.
    pub missing: AtomicUsize,
    /// Files stored on fewer than a quorum of the voters. Only the leader counts them.
    pub under_replicated: AtomicUsize,
}

impl Cluster {
    pub fn file_gauges(&self) -> &FileGauges {
        &self.file_gauges
    }

    /// The files on the disk of this node.
    pub fn files(&self) -> &FileStore {
        self.group.node().files()
    }

    /// Waits until a quorum of the voters has stored a file that this node has. False if too few
    /// can. A transfer that overlaps a membership change is repeated for the new voters.
    pub(super) async fn spread_file(&self, hash: FileHash, size: u64) -> bool {
        for _ in 0..SPREAD_ATTEMPTS {
            let voters = self.voter_ids();
            let has_majority = self.spread_to(&voters, hash, size).await;
            if self.voter_ids() == voters {
                return has_majority;
            }
        }
        false
    }

    fn voter_ids(&self) -> Vec<NodeId> {
        let members = self.group.members().into_iter();
        let voters = members.filter(|member| member.voter);
        voters.map(|voter| voter.id).collect()
    }

    async fn spread_to(&self, voters: &[NodeId], hash: FileHash, size: u64) -> bool {
        let majority = voters.len() / 2 + 1;
        let mut others = voters.to_vec();
        others.retain(|voter| *voter != self.group.me());
        let mut kept = voters.len() - others.len();
        let mut asked = FuturesUnordered::new();
        // Spawned, so that slower transfers continue after a quorum is reached.
        if let Ok(calls) = self.group.calls() {
            for node in others {
                let cluster = self.clone();
                let ask = async move { cluster.ask_to_keep(node, hash, size).await };
                asked.push(calls.runtime().spawn(ask));
            }
        }
        while kept < majority {
            match asked.next().await {
                Some(Ok(Ok(()))) => kept += 1,
                Some(Ok(Err(status))) => {
                    tracing::warn!(%status, "cannot replicate a file to a node")
                }
                Some(Err(_)) => {} // the task panicked, which is already logged
                None => return false,
            }
        }
        true
    }

    async fn ask_to_keep(&self, node: NodeId, hash: FileHash, size: u64) -> Result<(), Status> {
        let name = hash.to_string();
        let mut client = self.files_at(node)?;
        let kept = timeout(keeping_time(size), client.keep(KeepRequest { name, size })).await;
        let late = |_| Status::deadline_exceeded("the file transfer timed out");
        kept.map_err(late)?.map(drop)
    }

    pub(super) fn files_at(&self, node: NodeId) -> Result<FilesClient<Channel>, Status> {
        let (calls, address) = route(&self.group, node)?;
        Ok(FilesClient::new(calls.channel_for_files(node, &address)))
    }

    /// Asks all members which of these files they store.
    pub async fn file_inventory(&self, files: &hearth_state::files::Files) -> Inventory {
        Inventory::collect(&self.group, files).await
    }

    /// Streams a byte range of a file, from a peer if this node has no intact copy. `None` if no
    /// reachable node has one.
    pub async fn read_file(&self, file: &File, from: u64, length: u64) -> Option<Pieces> {
        let is_whole = length == file.size;
        // A whole download is worth hashing the file again; a range relies on a recent result.
        if (!is_whole || self.files().verify(file.hash).await.is_ok())
            && let Ok(pieces) = self.files().read(&file.hash, from, length).await
        {
            return Some(pieces.boxed());
        }
        let members = self.group.members().into_iter();
        for member in members.filter(|member| member.id != self.group.me()) {
            let pieces = self.read_file_at(member.id, file.hash, from, length, SILENCE);
            match pieces.await {
                // Releases before store format 3 do not verify what they send.
                Ok(pieces) if is_whole => return Some(verified(pieces, file.hash, file.size)),
                Ok(pieces) => return Some(pieces),
                Err(_) => {}
            }
        }
        None
    }

    /// Streams a byte range of a file from `node`. Each chunk may take up to `idle_timeout`.
    pub(super) async fn read_file_at(
        &self,
        node: NodeId,
        hash: FileHash,
        from: u64,
        length: u64,
        silence: Duration,
    ) -> Result<Pieces, Status> {
        read_range(self.files_at(node)?, hash, from, length, silence).await
    }

    async fn keep(&self, hash: FileHash, size: u64, pieces: Pieces) -> Result<(), String> {
        match self.files().receive(size, pieces).await {
            Ok(received) if received == hash => Ok(()),
            Ok(_) => Err("the received content does not match the hash".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }
}

fn route(group: &OpenraftGroup, node: NodeId) -> Result<(&PeerClient, Address), Status> {
    let unknown = || Status::unavailable("the node cannot be reached");
    let calls = group.calls().map_err(|_| unknown())?;
    Ok((calls, group.address_of(node).ok_or_else(unknown)?))
}

/// A new connection for many concurrent calls. Its large flow-control window fills a long link.
fn bulk_client(group: &OpenraftGroup, node: NodeId) -> Result<FilesClient<Channel>, Status> {
    let (calls, address) = route(group, node)?;
    Ok(FilesClient::new(calls.channel(node, &address)))
}

async fn read_range(
    mut client: FilesClient<Channel>,
    hash: FileHash,
    from: u64,
    length: u64,
    silence: Duration,
) -> Result<Pieces, Status> {
    let request = ReadRequest {
        name: hash.to_string(),
        from,
        length,
    };
    let limit = ANSWERING + Duration::from_secs(length / VERIFIED_BYTES_PER_S);
    let late = |_| Status::deadline_exceeded("no answer in time");
    let begun = timeout(limit, client.read(request)).await;
    let pieces = begun.map_err(late)??.into_inner();
    let next = move |mut pieces: tonic::Streaming<Piece>| async move {
        let piece = timeout(silence, pieces.message()).await;
        let piece = piece.map_err(io::Error::from)?.map_err(io::Error::other)?;
        Ok::<_, io::Error>(piece.map(|piece| (piece.bytes, pieces)))
    };
    Ok(stream::try_unfold(pieces, next).boxed())
}

/// Passes a whole file through, but yields an error in place of the last chunk if the content does
/// not match the hash. The reader therefore never receives a complete corrupt file.
fn verified(pieces: Pieces, hash: FileHash, size: u64) -> Pieces {
    let (mut context, mut remaining) = (digest::Context::new(&SHA256), size);
    let check = move |piece: io::Result<Bytes>| {
        let piece = piece?;
        context.update(&piece);
        remaining = remaining.saturating_sub(piece.len() as u64);
        if remaining == 0 && context.clone().finish().as_ref() != hash.0 {
            let reason = "the content does not match the hash";
            return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
        }
        Ok(piece)
    };
    pieces.map(check).boxed()
}

/// The gRPC service that serves files to other nodes and accepts new ones.
pub struct FileService {
    cluster: Arc<OnceLock<Cluster>>,
}

impl FileService {
    /// Serves `cluster` as soon as it is set.
    pub fn new(cluster: Arc<OnceLock<Cluster>>) -> FilesServer<Self> {
        FilesServer::new(Self { cluster })
    }
}

/// How long a node may take to fetch a file.
pub fn keeping_time(size: u64) -> Duration {
    KEEPING + Duration::from_secs(size / BYTES_PER_S)
}

/// Parses a file name, which is its hash, from a peer's request.
pub fn name(name: &str) -> Result<FileHash, Status> {
    let wrong = |()| Status::invalid_argument("not the name of a file");
    name.parse().map_err(wrong)
}

#[tonic::async_trait]
impl Files for FileService {
    async fn keep(&self, request: Request<KeepRequest>) -> Result<Response<KeepResponse>, Status> {
        let (cluster, from) = for_member(&self.cluster, &request)?;
        let &KeepRequest { ref name, size } = request.get_ref();
        let hash = self::name(name)?;
        let store = cluster.files();
        if !store.need(&hash) || store.verify(hash).await.is_err() {
            let _coming = store.announce(hash);
            let pieces = cluster.read_file_at(from, hash, 0, size, SILENCE).await?;
            let kept = cluster.keep(hash, size, pieces).await;
            kept.map_err(Status::unavailable)?;
        }
        Ok(Response::new(KeepResponse {}))
    }

    async fn take(&self, request: Request<TakeRequest>) -> Result<Response<TakeResponse>, Status> {
        let (cluster, from) = for_member(&self.cluster, &request)?;
        let taken = cluster.take_from(from, request.get_ref()).await?;
        let name = taken.to_string();
        Ok(Response::new(TakeResponse { name }))
    }

    async fn inventory(
        &self,
        request: Request<InventoryRequest>,
    ) -> Result<Response<InventoryResponse>, Status> {
        let (cluster, _) = for_member(&self.cluster, &request)?;
        let answer = inventory::answer(cluster.files(), request.get_ref());
        answer.await.map(Response::new)
    }

    type ReadStream = BoxStream<'static, Result<Piece, Status>>;

    async fn read(
        &self,
        request: Request<ReadRequest>,
    ) -> Result<Response<Self::ReadStream>, Status> {
        let (cluster, _) = for_member(&self.cluster, &request)?;
        let ReadRequest { name, from, length } = request.get_ref();
        let name = self::name(name)?;
        let pieces = match cluster.uploads.take(&name) {
            Some(pieces) => pieces,
            None => {
                let pieces = cluster.files().read(&name, *from, *length).await;
                let absent = |error: io::Error| Status::not_found(error.to_string());
                pieces.map_err(absent)?.boxed()
            }
        };
        let piece = |bytes| match bytes {
            Ok(bytes) => Ok(Piece { bytes }),
            Err(error) => Err(Status::internal(format!("the disk failed: {error}"))),
        };
        Ok(Response::new(pieces.map(piece).boxed()))
    }
}
