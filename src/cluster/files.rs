//! Copies uploaded files from node to node. Their bytes are not in the log.
//!
//! A node that has taken a file tells the voters, and they fetch it. The same call serves those that
//! were away, and passes a file through to a client.

use std::io;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream, FuturesUnordered};
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use super::Cluster;
use super::raft_group::{RaftClient, RaftMember};
use super::server::for_member;
use crate::raft::{FileStore, NodeId};
use crate::state::files::FileHash;
use crate::wire::files::files_client::FilesClient;
use crate::wire::files::files_server::{Files, FilesServer};
use crate::wire::files::{
    KeepRequest, KeepResponse, Piece, ReadRequest, TakeRequest, TakeResponse,
};

/// How long another node may take to begin with its answer.
const ANSWERING: Duration = Duration::from_secs(5);
/// How long it may be silent within a file.
const SILENCE: Duration = Duration::from_secs(10);
/// What a node may take to fetch a file: this, and a second for so many bytes.
pub const KEEPING: Duration = Duration::from_secs(20);
const BYTES_PER_S: u64 = 1024 * 1024;
/// The pause after each piece, as a multiple of the time that it took, while a node catches up.
const PAUSE_FACTOR: u32 = 4;
const MAX_PAUSE: Duration = Duration::from_millis(500);

/// The bytes of a file.
pub type Pieces = BoxStream<'static, io::Result<Bytes>>;

impl Cluster {
    /// The files on the disk of this node.
    pub fn files(&self) -> &FileStore {
        self.group.node().files()
    }

    /// Waits until a majority of the voters has a file on disk. This node has it. False if too few can
    /// take it.
    pub(super) async fn spread_file(&self, hash: FileHash, size: u64) -> bool {
        let mut voters = self.group.members();
        voters.retain(|member| member.voter);
        let majority = voters.len() / 2 + 1;
        let others = voters.iter().filter(|voter| voter.id != self.group.me());
        let others: Vec<NodeId> = others.map(|voter| voter.id).collect();
        let mut kept = voters.len() - others.len();
        let mut asked = FuturesUnordered::new();
        // Those that are still at it when there is a majority go on.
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
                Some(Ok(Err(status))) => tracing::warn!(%status, "a node does not take a file"),
                Some(Err(_)) => {} // it panicked, and the log says so
                None => return false,
            }
        }
        true
    }

    async fn ask_to_keep(&self, node: NodeId, hash: FileHash, size: u64) -> Result<(), Status> {
        let name = hash.to_string();
        let mut client = self.files_at(node)?;
        let kept = timeout(keeping_time(size), client.keep(KeepRequest { name, size })).await;
        let late = |_| Status::deadline_exceeded("it takes too long");
        kept.map_err(late)?.map(drop)
    }

    pub(super) fn files_at(&self, node: NodeId) -> Result<FilesClient<Channel>, Status> {
        let unknown = || Status::unavailable("the node cannot be reached");
        let calls = self.group.calls().map_err(|_| unknown())?;
        let address = self.group.address_of(node).ok_or_else(unknown)?;
        Ok(FilesClient::new(calls.channel_for_files(node, &address)))
    }

    /// A part of a file that this node does not have, from any other node.
    pub async fn read_file_elsewhere(
        &self,
        hash: FileHash,
        from: u64,
        length: u64,
    ) -> Option<Pieces> {
        let members = self.group.members().into_iter();
        for member in members.filter(|member| member.id != self.group.me()) {
            let pieces = self.read_file_at(member.id, hash, from, length, SILENCE);
            if let Ok(pieces) = pieces.await {
                return Some(pieces);
            }
        }
        None
    }

    /// Each piece may take as long as `silence`.
    pub(super) async fn read_file_at(
        &self,
        node: NodeId,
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
        let mut client = self.files_at(node)?;
        let late = |_| Status::deadline_exceeded("no answer in time");
        let begun = timeout(ANSWERING, client.read(request)).await;
        let pieces = begun.map_err(late)??.into_inner();
        let next = move |mut pieces: tonic::Streaming<Piece>| async move {
            let piece = timeout(silence, pieces.message()).await;
            let piece = piece.map_err(io::Error::from)?.map_err(io::Error::other)?;
            Ok::<_, io::Error>(piece.map(|piece| (piece.bytes, pieces)))
        };
        Ok(stream::try_unfold(pieces, next).boxed())
    }

    /// Fetches a file that this node lacks, with pauses: others use its disk and the network, too.
    ///
    /// # Errors
    /// No node has it now, or this one cannot keep it. The text says which.
    pub async fn catch_up_with_file(&self, hash: FileHash, size: u64) -> Result<(), String> {
        let pieces = self.read_file_elsewhere(hash, 0, size).await;
        let pieces = pieces.ok_or("no other node has it now")?;
        let slowly = stream::unfold(pieces, |mut pieces| async move {
            let since = Instant::now();
            let piece = pieces.next().await?;
            sleep((since.elapsed() * PAUSE_FACTOR).min(MAX_PAUSE)).await;
            Some((piece, pieces))
        });
        self.keep(hash, size, slowly.boxed()).await
    }

    async fn keep(&self, hash: FileHash, size: u64, pieces: Pieces) -> Result<(), String> {
        let _coming = self.files().announce(hash);
        match self.files().receive(size, pieces).await {
            Ok(received) if received == hash => Ok(()),
            Ok(_) => Err("its bytes have changed on the way".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }
}

/// Gives files to other nodes, and takes new ones.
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

/// Reads a name as nodes send it.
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
        if !cluster.files().need(&hash) {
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
