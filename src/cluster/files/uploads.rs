//! Receives file uploads. A node that is out of disk space streams the upload on to a node that has
//! space, while the client is still sending.
//!
//! The upload is first offered to the other node, which then fetches it from this one like any
//! file.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use hearth_base::ids::random_bytes;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_raft::NodeId;
use hearth_state::files::FileHash;
use hearth_store::ReceiveError;
use hearth_transport::files::TakeRequest;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{ChunkStream, FETCH_BASE_TIMEOUT, FileReplicator, fetch_timeout, parse_name};
use crate::raft_group::{RaftClient, RaftMember};

/// How many chunks of an upload are buffered for the other node.
const BUFFERED_CHUNKS: usize = 4;
/// How long the other node waits on a stalled upload. It exceeds the one minute allowed to a
/// client.
const STALL_TIMEOUT: Duration = Duration::from_secs(90);

/// Why an upload was not stored on a quorum.
#[derive(Debug, thiserror::Error)]
pub enum StoreFileError<E> {
    #[error("cannot receive the file: {0}")]
    NotReceived(#[from] ReceiveError<E>),
    #[error("too few nodes are available to store the file")]
    NoQuorum,
}

/// Uploads that another node can fetch from this one, under unguessable names. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Uploads(Arc<Mutex<HashMap<FileHash, ChunkStream>>>);

/// An upload offered to nodes with disk space. Dropping this withdraws the offer.
struct Offer {
    uploads: Uploads,
    name: FileHash,
}

impl Uploads {
    fn lock(&self) -> MutexGuard<'_, HashMap<FileHash, ChunkStream>> {
        self.0.lock()
    }

    fn offer(&self, chunks: ChunkStream) -> Option<Offer> {
        let name = FileHash(random_bytes().ok()?);
        self.lock().insert(name, chunks);
        Some(Offer {
            uploads: self.clone(),
            name,
        })
    }

    fn take(&self, name: &FileHash) -> Option<ChunkStream> {
        self.lock().remove(name)
    }
}

impl Offer {
    fn is_taken(&self) -> bool {
        !self.uploads.lock().contains_key(&self.name)
    }
}

impl Drop for Offer {
    fn drop(&mut self) {
        self.uploads.take(&self.name);
    }
}

impl FileReplicator {
    /// Claims the stream of an upload that this node offers. Only the first caller gets it.
    pub(crate) fn claim_upload(&self, name: &FileHash) -> Option<ChunkStream> {
        self.uploads.take(name)
    }

    /// Stores a new file. On success, a quorum has it on disk.
    ///
    /// # Errors
    /// See [`StoreFileError`].
    pub(crate) async fn store_upload<E>(
        &self,
        size: u64,
        chunks: impl Stream<Item = Result<Bytes, E>> + Unpin,
    ) -> Result<FileHash, StoreFileError<E>> {
        match self.store().has_space(size) {
            true => self.store_upload_locally(size, chunks).await,
            false => self.forward_upload(size, chunks).await,
        }
    }

    async fn store_upload_locally<E>(
        &self,
        size: u64,
        chunks: impl Stream<Item = Result<Bytes, E>> + Unpin,
    ) -> Result<FileHash, StoreFileError<E>> {
        let hash = self.store().receive(size, chunks).await?;
        let has_quorum = self.replicate_file(hash, size).await;
        has_quorum.then_some(hash).ok_or(StoreFileError::NoQuorum)
    }

    async fn forward_upload<E>(
        &self,
        size: u64,
        mut chunks: impl Stream<Item = Result<Bytes, E>> + Unpin,
    ) -> Result<FileHash, StoreFileError<E>> {
        let (sender, receiver) = mpsc::channel(BUFFERED_CHUNKS);
        let offered = ReceiverStream::new(receiver).map(Ok).boxed();
        let offer = self
            .uploads
            .offer(offered)
            .ok_or(StoreFileError::NoQuorum)?;

        // This ends only with a failure: the client's upload breaks off, or the other node takes too long.
        let feeding = async move {
            while let Some(chunk) = chunks.next().await {
                let chunk = chunk.map_err(ReceiveError::Stream)?;
                if sender
                    .send_timeout(chunk, FETCH_BASE_TIMEOUT)
                    .await
                    .is_err()
                {
                    break; // the other node has stopped reading, and its response has the reason
                }
            }
            drop(sender);

            sleep(fetch_timeout(size)).await;
            Err(StoreFileError::NoQuorum)
        };

        tokio::select! {
            biased;
            taken = self.find_node_with_space(&offer, size) => taken,
            failed = feeding => failed,
        }
    }

    /// Offers the upload to one node after another until one accepts it.
    async fn find_node_with_space<E>(
        &self,
        offer: &Offer,
        size: u64,
    ) -> Result<FileHash, StoreFileError<E>> {
        let members = self.group.members().into_iter();
        for member in members.filter(|member| member.id != self.group.me()) {
            match self.offer_to(member.id, offer, size).await {
                Ok(hash) => return Ok(hash),
                Err(status) if offer.is_taken() => {
                    tracing::warn!(%status, "cannot forward an upload to another node");
                    return Err(StoreFileError::NoQuorum);
                }
                Err(_) => {} // it is out of space too, or unreachable
            }
        }
        Err(ReceiveError::NoSpace.into())
    }

    async fn offer_to(&self, node: NodeId, offer: &Offer, size: u64) -> Result<FileHash, Status> {
        let upload = offer.name.to_string();
        let mut client = self.files_client(node)?;
        let taken = client.take(TakeRequest { upload, size }).await?;
        parse_name(&taken.get_ref().name)
    }

    /// Stores an upload forwarded by a node that is out of disk space.
    pub(crate) async fn store_forwarded(
        &self,
        node: NodeId,
        request: &TakeRequest,
    ) -> Result<FileHash, Status> {
        let TakeRequest { upload, size } = request;
        if !self.store().has_space(*size) {
            return Err(Status::resource_exhausted("not enough disk space"));
        }

        let chunks = self.read_file_at(node, parse_name(upload)?, 0, *size, STALL_TIMEOUT);
        let taken = self.store_upload_locally(*size, chunks.await?).await;
        taken.map_err(|error| Status::unavailable(error.to_string()))
    }
}
