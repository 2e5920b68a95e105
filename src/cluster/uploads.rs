//! Receives file uploads. A node that is out of disk space streams the upload on to a node that has
//! space, while the client is still sending.
//!
//! The upload is first offered to the other node, which then fetches it from this one like any
//! file.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use hearth_base::ids::random_bytes;
use hearth_raft::NodeId;
use hearth_state::files::FileHash;
use hearth_store::NotReceived;
use hearth_transport::files::TakeRequest;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::Cluster;
use super::files::{KEEPING, Pieces, keeping_time, name};
use super::raft_group::{RaftClient, RaftMember};

/// How many chunks of an upload are buffered for the other node.
const WAITING: usize = 4;
/// How long the other node waits on a stalled upload. It exceeds the one minute allowed to a
/// client.
const STANDSTILL: Duration = Duration::from_secs(90);

/// Why an upload was not stored on a quorum.
#[derive(Debug, thiserror::Error)]
pub enum NotKept<E> {
    #[error("cannot receive the file: {0}")]
    NotReceived(#[from] NotReceived<E>),
    #[error("too few nodes are available to store the file")]
    NoMajority,
}

/// Uploads that another node can fetch from this one, under unguessable names. Clones share them.
#[derive(Clone, Default)]
pub struct Uploads(Arc<Mutex<HashMap<FileHash, Pieces>>>);

/// An upload offered to nodes with disk space. Dropping this withdraws the offer.
struct Offer(Uploads, FileHash);

impl Uploads {
    fn lock(&self) -> MutexGuard<'_, HashMap<FileHash, Pieces>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn offer(&self, pieces: Pieces) -> Option<Offer> {
        let name = FileHash(random_bytes().ok()?);
        self.lock().insert(name, pieces);
        Some(Offer(self.clone(), name))
    }

    /// Claims the stream of an upload. Only the first caller gets it.
    pub fn take(&self, name: &FileHash) -> Option<Pieces> {
        self.lock().remove(name)
    }
}

impl Offer {
    fn is_taken(&self) -> bool {
        !self.0.lock().contains_key(&self.1)
    }
}

impl Drop for Offer {
    fn drop(&mut self) {
        self.0.take(&self.1);
    }
}

impl Cluster {
    /// Stores a new file. On success, a quorum has it on disk.
    ///
    /// # Errors
    /// See [`NotKept`].
    pub async fn take_file<E>(
        &self,
        size: u64,
        pieces: impl Stream<Item = Result<Bytes, E>> + Unpin,
    ) -> Result<FileHash, NotKept<E>> {
        match self.files().has_room(size) {
            true => self.take_file_here(size, pieces).await,
            false => self.pass_on(size, pieces).await,
        }
    }

    async fn take_file_here<E>(
        &self,
        size: u64,
        pieces: impl Stream<Item = Result<Bytes, E>> + Unpin,
    ) -> Result<FileHash, NotKept<E>> {
        let hash = self.files().receive(size, pieces).await?;
        let has_majority = self.spread_file(hash, size).await;
        has_majority.then_some(hash).ok_or(NotKept::NoMajority)
    }

    async fn pass_on<E>(
        &self,
        size: u64,
        mut pieces: impl Stream<Item = Result<Bytes, E>> + Unpin,
    ) -> Result<FileHash, NotKept<E>> {
        let (feed, fed) = mpsc::channel(WAITING);
        let fed = ReceiverStream::new(fed).map(Ok).boxed();
        let offer = self.uploads.offer(fed).ok_or(NotKept::NoMajority)?;
        let feeding = async move {
            while let Some(piece) = pieces.next().await {
                let piece = piece.map_err(NotReceived::Broken)?;
                if feed.send_timeout(piece, KEEPING).await.is_err() {
                    break; // the other node has stopped reading, and its response has the reason
                }
            }
            drop(feed);
            sleep(keeping_time(size)).await;
            Err(NotKept::NoMajority)
        };
        tokio::select! {
            biased;
            taken = self.find_room(&offer, size) => taken,
            failed = feeding => failed,
        }
    }

    /// Offers the upload to one node after another until one accepts it.
    async fn find_room<E>(&self, offer: &Offer, size: u64) -> Result<FileHash, NotKept<E>> {
        let members = self.group.members().into_iter();
        for member in members.filter(|member| member.id != self.group.me()) {
            match self.ask_to_take(member.id, offer, size).await {
                Ok(hash) => return Ok(hash),
                Err(status) if offer.is_taken() => {
                    tracing::warn!(%status, "cannot forward an upload to another node");
                    return Err(NotKept::NoMajority);
                }
                Err(_) => {} // it is out of space too, or unreachable
            }
        }
        Err(NotReceived::NoRoom.into())
    }

    async fn ask_to_take(
        &self,
        node: NodeId,
        offer: &Offer,
        size: u64,
    ) -> Result<FileHash, Status> {
        let upload = offer.1.to_string();
        let mut client = self.files_at(node)?;
        let taken = client.take(TakeRequest { upload, size }).await?;
        name(&taken.get_ref().name)
    }

    /// Stores an upload forwarded by a node that is out of disk space.
    pub(super) async fn take_from(
        &self,
        node: NodeId,
        request: &TakeRequest,
    ) -> Result<FileHash, Status> {
        let TakeRequest { upload, size } = request;
        if !self.files().has_room(*size) {
            return Err(Status::resource_exhausted("not enough disk space"));
        }
        let pieces = self.read_file_at(node, name(upload)?, 0, *size, STANDSTILL);
        let taken = self.take_file_here(*size, pieces.await?).await;
        taken.map_err(|error| Status::unavailable(error.to_string()))
    }
}
