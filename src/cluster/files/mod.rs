//! Replicates uploaded files between nodes. Their content is not in the Raft log.
//!
//! A node that has received an upload notifies the voters, which then fetch it. The same read call
//! serves nodes that are catching up, and proxies a file to a client.

mod catch_up;
mod inventory;
mod uploads;

use std::io;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use bytes::Bytes;
pub use catch_up::FetchError;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream, FuturesUnordered};
use hearth_raft::{MemberAddress, NodeId};
use hearth_state::files::{File, FileHash};
use hearth_store::FileStore;
use hearth_transport::files::files_client::FilesClient;
use hearth_transport::files::{KeepRequest, Piece, ReadRequest};
pub(crate) use inventory::{Inventory, handle_inventory};
use ring::digest::{self, SHA256};
use tokio::time::{sleep, timeout};
use tonic::Status;
use tonic::transport::Channel;
pub use uploads::StoreFileError;
use uploads::Uploads;

use super::openraft_group::OpenraftGroup;
use super::raft_group::{RaftClient, RaftMember};
use super::rpc::client::PeerClient;

/// How long a peer may take to start its response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a peer may stall in the middle of a file.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// The time a node gets to fetch a file is this plus one second per [`FETCH_BYTES_PER_S`].
const FETCH_BASE_TIMEOUT: Duration = Duration::from_secs(20);
const FETCH_BYTES_PER_S: u64 = 1024 * 1024;
/// How often a replication starts, if the voters keep changing.
const REPLICATION_ATTEMPTS: usize = 3;
/// How often a failed transfer to one node is repeated, and after which pause.
const TRANSFER_RETRIES: usize = 3;
const TRANSFER_RETRY_DELAY: Duration = Duration::from_millis(100);
/// The slowest rate at which a peer is expected to verify a file before it responds.
const VERIFIED_BYTES_PER_S: u64 = 10 * 1024 * 1024;

/// The content of a file, in chunks.
pub type ChunkStream = BoxStream<'static, io::Result<Bytes>>;

/// What the background workers last found.
#[derive(Debug, Default)]
pub struct FileGauges {
    /// Files that this node lacks.
    pub missing: AtomicUsize,
    /// Files stored on fewer than a quorum of the voters. Only the leader counts them.
    pub under_replicated: AtomicUsize,
}

/// Transfers files between this node and its peers. Clones share the uploads in progress.
#[derive(Clone)]
pub(crate) struct FileReplicator {
    group: OpenraftGroup,
    uploads: Uploads,
}

impl FileReplicator {
    pub(crate) fn new(group: OpenraftGroup) -> Self {
        Self {
            group,
            uploads: Uploads::default(),
        }
    }

    /// The files on the disk of this node.
    pub(crate) fn store(&self) -> &FileStore {
        self.group.node().files()
    }

    /// Waits until a quorum of the voters has stored a file that this node has. False if too few
    /// can. A transfer that overlaps a membership change is repeated for the new voters.
    async fn replicate_file(&self, hash: FileHash, size: u64) -> bool {
        for _ in 0..REPLICATION_ATTEMPTS {
            let voters = self.voter_ids();
            let has_quorum = self.replicate_to(&voters, hash, size).await;
            if self.voter_ids() == voters {
                return has_quorum;
            }
        }
        false
    }

    fn voter_ids(&self) -> Vec<NodeId> {
        let members = self.group.members().into_iter();
        let voters = members.filter(|member| member.voter);
        voters.map(|voter| voter.id).collect()
    }

    async fn replicate_to(&self, voters: &[NodeId], hash: FileHash, size: u64) -> bool {
        let quorum = voters.len() / 2 + 1;
        let mut others = voters.to_vec();
        others.retain(|voter| *voter != self.group.me());
        let mut stored = voters.len() - others.len();

        // The requests are spawned, so that slower transfers continue after a quorum is reached.
        let mut pending = FuturesUnordered::new();
        if let Ok(calls) = self.group.peer_client() {
            for node in others {
                let replicator = self.clone();
                let request = async move { replicator.request_replication(node, hash, size).await };
                pending.push(calls.runtime().spawn(request));
            }
        }

        while stored < quorum {
            match pending.next().await {
                Some(Ok(Ok(()))) => stored += 1,
                Some(Ok(Err(status))) => {
                    tracing::warn!(%status, "cannot replicate a file to a node")
                }
                Some(Err(_)) => {} // the task panicked, which is already logged
                None => return false,
            }
        }
        true
    }

    /// Asks a node to fetch a file. That takes a new connection in each direction, whose handshake has only a second,
    /// so one failure does not mean that the node is down. All attempts share one deadline.
    async fn request_replication(
        &self,
        node: NodeId,
        hash: FileHash,
        size: u64,
    ) -> Result<(), Status> {
        let attempts = async {
            for _ in 0..TRANSFER_RETRIES {
                match self.transfer(node, hash, size).await {
                    Ok(()) => return Ok(()),
                    Err(status) => tracing::debug!(%status, "repeating a file transfer"),
                }
                sleep(TRANSFER_RETRY_DELAY).await;
            }
            self.transfer(node, hash, size).await
        };

        let timed_out = |_| Status::deadline_exceeded("the file transfer timed out");
        let stored = timeout(fetch_timeout(size), attempts).await;
        stored.map_err(timed_out)?
    }

    async fn transfer(&self, node: NodeId, hash: FileHash, size: u64) -> Result<(), Status> {
        let name = hash.to_string();
        let mut client = self.files_client(node)?;
        client.keep(KeepRequest { name, size }).await.map(drop)
    }

    fn files_client(&self, node: NodeId) -> Result<FilesClient<Channel>, Status> {
        let (calls, address) = route(&self.group, node)?;
        Ok(FilesClient::new(calls.channel_for_files(node, &address)))
    }

    /// Streams a byte range of a file, from a peer if this node has no intact copy. `None` if no
    /// reachable node has one.
    pub(crate) async fn read_file(
        &self,
        file: &File,
        from: u64,
        length: u64,
    ) -> Option<ChunkStream> {
        let is_whole = length == file.size;
        // A whole download is worth hashing the file again; a range relies on a recent result.
        if (!is_whole || self.store().verify(file.hash).await.is_ok())
            && let Ok(chunks) = self.store().read(&file.hash, from, length).await
        {
            return Some(chunks.boxed());
        }

        let members = self.group.members().into_iter();
        for member in members.filter(|member| member.id != self.group.me()) {
            let chunks = self.read_file_at(member.id, file.hash, from, length, IDLE_TIMEOUT);
            match chunks.await {
                Ok(chunks) if is_whole => return Some(verified(chunks, file.hash, file.size)),
                Ok(chunks) => return Some(chunks),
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
        idle_timeout: Duration,
    ) -> Result<ChunkStream, Status> {
        read_range(self.files_client(node)?, hash, from, length, idle_timeout).await
    }

    pub(super) async fn store_file(
        &self,
        hash: FileHash,
        size: u64,
        chunks: ChunkStream,
    ) -> Result<(), String> {
        match self.store().receive(size, chunks).await {
            Ok(received) if received == hash => Ok(()),
            Ok(_) => Err("the received content does not match the hash".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }
}

fn route(group: &OpenraftGroup, node: NodeId) -> Result<(&PeerClient, MemberAddress), Status> {
    let unknown = || Status::unavailable("the node cannot be reached");
    let calls = group.peer_client().map_err(|_| unknown())?;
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
    idle_timeout: Duration,
) -> Result<ChunkStream, Status> {
    let request = ReadRequest {
        name: hash.to_string(),
        from,
        length,
    };

    let limit = RESPONSE_TIMEOUT + Duration::from_secs(length / VERIFIED_BYTES_PER_S);
    let timed_out = |_| Status::deadline_exceeded("no answer in time");
    let begun = timeout(limit, client.read(request)).await;
    let chunks = begun.map_err(timed_out)??.into_inner();

    let next = move |mut chunks: tonic::Streaming<Piece>| async move {
        let chunk = timeout(idle_timeout, chunks.message()).await;
        let chunk = chunk.map_err(io::Error::from)?.map_err(io::Error::other)?;
        Ok::<_, io::Error>(chunk.map(|chunk| (chunk.bytes, chunks)))
    };
    Ok(stream::try_unfold(chunks, next).boxed())
}

/// Passes a whole file through, but yields an error in place of the last chunk if the content does
/// not match the hash. The reader therefore never receives a complete corrupt file.
fn verified(chunks: ChunkStream, hash: FileHash, size: u64) -> ChunkStream {
    let mut context = digest::Context::new(&SHA256);
    let mut remaining = size;
    let check = move |chunk: io::Result<Bytes>| {
        let chunk = chunk?;
        context.update(&chunk);
        remaining = remaining.saturating_sub(chunk.len() as u64);
        if remaining == 0 && context.clone().finish().as_ref() != hash.0 {
            let reason = "the content does not match the hash";
            return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
        }
        Ok(chunk)
    };
    chunks.map(check).boxed()
}

/// How long a node may take to fetch a file.
fn fetch_timeout(size: u64) -> Duration {
    FETCH_BASE_TIMEOUT + Duration::from_secs(size / FETCH_BYTES_PER_S)
}

/// Parses a file name, which is its hash, from a peer's request.
pub(crate) fn parse_name(name: &str) -> Result<FileHash, Status> {
    let wrong = |()| Status::invalid_argument("the file name is not a valid hash");
    name.parse().map_err(wrong)
}
