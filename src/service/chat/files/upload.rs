//! Accepts uploads and serves downloads.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::Stream;
use hearth_base::clock::Timestamp;
use hearth_base::jid::BareJid;
use hearth_base::sync::Mutex;
use hearth_cluster::{ChunkStream, StoreFileError};
use hearth_state::files::{Command as Change, File, FileId, Owner, Upload};
use hearth_state::{Command, Refusal};

use super::FileManager;
use super::{Slot, SlotError, file_url, limits};
use crate::common::backend::Request;
use crate::{Caller, ServiceError};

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
    Slot(#[from] SlotError),
    #[error("this server does not accept uploads")]
    Disabled,
    #[error("{0}")]
    Storage(#[from] StoreFileError<E>),
    #[error("the upload was rejected: {0}")]
    Refused(#[from] ServiceError),
}

/// The owners of the uploads in progress on this node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Uploads(Arc<Mutex<Vec<Owner>>>);

/// Counts an upload as in progress until it is dropped.
struct UploadPermit(Uploads, Owner);

impl Uploads {
    fn begin(&self, owner: &Owner) -> Option<UploadPermit> {
        let mut all = self.0.lock();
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
        let mut all = self.0.0.lock();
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
        let upload = self.receive(slot, kind, chunks).await?;
        self.backend
            .execute(Request::as_node(Command::Files(Change::Add(upload))))
            .await?;
        Ok(())
    }

    /// Like [`Self::store_upload`], for an API caller, who needs no slot. Returns the file's URL.
    ///
    /// # Errors
    /// See [`UploadError`].
    pub async fn upload<E>(
        &self,
        caller: &Caller,
        owner: &BareJid,
        (name, size, kind): (&str, u64, Option<&str>),
        chunks: impl Stream<Item = Result<Bytes, E>> + Unpin,
    ) -> Result<String, UploadError<E>> {
        let (state, domain) = (self.backend.read().await?, self.backend.domain());
        let base = self.base_url(&state).ok_or(UploadError::Disabled)?;
        let owner = owner
            .local_user(domain)
            .map_or_else(|| Owner::Domain(domain.clone()), Owner::User);
        if let Some(user) = owner.user().filter(|user| !state.users.contains(user)) {
            return Err(ServiceError::from(Refusal::UserNotFound(user.to_string())).into());
        }
        // A retry with the same idempotency key gets the same URL.
        let id = self.backend.secret_bytes(caller, b"file")?;
        let id = id.first_chunk().copied().map(FileId);
        let mut slot = match id.and_then(|id| state.files.with_id(&id)) {
            Some(file) if file.size == size => Slot::of(file),
            _ => self.new_slot(owner, name, size, kind)?.0,
        };
        slot.id = id.unwrap_or(slot.id);
        drop(state);
        let upload = self.receive(slot, None, chunks).await?;
        let (id, hash) = (upload.file.id, upload.file.hash);
        self.backend
            .execute(Request::metered(
                caller,
                Command::Files(Change::Add(upload)),
            ))
            .await?;
        match self.backend.local().files.with_id(&id) {
            Some(file) if file.hash != hash => {
                Err(ServiceError::from(Refusal::RequestMismatch).into())
            }
            _ => Ok(file_url(&base, &id, name)),
        }
    }

    /// Stores the content on a quorum, and returns what the log must record.
    async fn receive<E>(
        &self,
        slot: Slot,
        kind: Option<&str>,
        chunks: impl Stream<Item = Result<Bytes, E>> + Unpin,
    ) -> Result<Upload, UploadError<E>> {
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
        Ok(Upload { file, limits })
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
