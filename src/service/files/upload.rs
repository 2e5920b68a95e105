//! Accepts uploads and serves downloads.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use futures_util::Stream;
use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_cluster::{ChunkStream, StoreFileError};
use hearth_state::Command;
use hearth_state::files::{Command as Change, File, FileId, Upload};

use super::FileManager;
use super::{Slot, limits};
use crate::ServiceError;
use crate::backend::Request;

/// The maximum number of concurrent uploads per node.
const CONCURRENT_UPLOADS_MAX: usize = 64;
/// The maximum number of concurrent uploads per user on a node.
const CONCURRENT_UPLOADS_PER_USER_MAX: usize = 8;
/// The media type of a file for which the client specified none.
const DEFAULT_MEDIA_TYPE: &str = "application/octet-stream";

/// Why an upload failed.
#[derive(Debug, thiserror::Error)]
pub enum UploadError<E> {
    #[error("too many uploads are in progress")]
    Busy,
    #[error("{0}")]
    Storage(#[from] StoreFileError<E>),
    #[error("the upload was rejected: {0}")]
    Refused(#[from] ServiceError),
}

/// The owners of the uploads in progress on this node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Uploads(Arc<Mutex<Vec<Localpart>>>);

/// Counts an upload as in progress until it is dropped.
struct UploadPermit(Uploads, Localpart);

impl Uploads {
    fn begin(&self, owner: &Localpart) -> Option<UploadPermit> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let own = all.iter().filter(|other| *other == owner).count();
        if all.len() >= CONCURRENT_UPLOADS_MAX || own >= CONCURRENT_UPLOADS_PER_USER_MAX {
            return None;
        }
        all.push(owner.clone());
        Some(UploadPermit(self.clone(), owner.clone()))
    }
}

impl Drop for UploadPermit {
    fn drop(&mut self) {
        let mut all = self.0.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(at) = all.iter().position(|owner| *owner == self.1) {
            all.swap_remove(at);
        }
    }
}

impl FileManager {
    /// Stores the content of a file for a slot. When this returns, a quorum has the content on
    /// disk, and the file is visible on every node.
    ///
    /// # Errors
    /// See [`UploadError`].
    pub async fn store_upload<E>(
        &self,
        slot: Slot,
        kind: Option<&str>,
        chunks: impl Stream<Item = Result<Bytes, E>> + Unpin,
    ) -> Result<(), UploadError<E>> {
        let _permit = self.uploads.begin(&slot.owner).ok_or(UploadError::Busy)?;
        let hash = self.backend.cluster.store_upload(slot.size, chunks).await?;
        let kind = slot.kind.as_deref().or(kind).unwrap_or(DEFAULT_MEDIA_TYPE);
        let file = File {
            id: slot.id,
            owner: slot.owner,
            name: slot.name,
            media_type: kind.to_ascii_lowercase().into(),
            size: slot.size,
            hash,
            uploaded: Timestamp::now(),
        };
        let limits = limits(&self.backend.local());
        let add = Command::Files(Change::Add(Upload { file, limits }));
        self.backend.execute(Request::as_node(add)).await?;
        Ok(())
    }

    /// Finds a file by id, even if it was just uploaded through another node.
    ///
    /// # Errors
    /// The file is not in the local state, and the cluster is unavailable.
    pub async fn find_file(&self, id: &FileId) -> Result<Option<Arc<File>>, ServiceError> {
        match self.backend.local().files.with_id(id) {
            Some(file) => Ok(Some(Arc::clone(file))),
            None => Ok(self.backend.read().await?.files.with_id(id).cloned()),
        }
    }

    /// Streams a byte range of a file, from another node if this one has no intact copy.
    ///
    /// # Errors
    /// No reachable node has an intact copy.
    pub async fn read_file(&self, file: &File, from: u64, length: u64) -> io::Result<ChunkStream> {
        let chunks = self.backend.cluster.read_file(file, from, length).await;
        chunks.ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}
