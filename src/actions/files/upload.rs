//! Takes uploads, and gives files back.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use futures_util::Stream;

use crate::actions::{Service, ServiceError};
use crate::base::clock::Timestamp;
use crate::base::jid::Localpart;
use crate::cluster::{NotKept, Pieces};
use crate::state::Command;
use crate::state::files::{Command as Change, File, FileId, Upload};

use super::{Slot, limits};

/// How many uploads a node takes at a time,
const TOGETHER: usize = 64;
/// and how many of one person.
const OF_PERSON: usize = 8;
/// What a file is whose type nobody knows.
const UNKNOWN_KIND: &str = "application/octet-stream";

/// Why a file was not taken.
#[derive(Debug, thiserror::Error)]
pub enum NotTaken<E> {
    #[error("too many uploads are under way")]
    Busy,
    #[error("{0}")]
    NotKept(#[from] NotKept<E>),
    #[error("the file is not taken: {0}")]
    Refused(#[from] ServiceError),
}

/// Whose uploads this node takes now.
#[derive(Clone, Debug, Default)]
pub struct Uploads(Arc<Mutex<Vec<Localpart>>>);

/// An upload that is under way.
struct Running(Uploads, Localpart);

impl Uploads {
    fn begin(&self, owner: &Localpart) -> Option<Running> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let own = all.iter().filter(|other| *other == owner).count();
        if all.len() >= TOGETHER || own >= OF_PERSON {
            return None;
        }
        all.push(owner.clone());
        Some(Running(self.clone(), owner.clone()))
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let mut all = self.0.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(at) = all.iter().position(|owner| *owner == self.1) {
            all.swap_remove(at);
        }
    }
}

impl Service {
    /// Takes the bytes of a file for a slot. When this returns, a majority has them on disk, and every
    /// node knows the file.
    ///
    /// # Errors
    /// See [`NotTaken`].
    pub async fn take_file<E>(
        &self,
        slot: Slot,
        kind: Option<&str>,
        pieces: impl Stream<Item = Result<Bytes, E>> + Unpin,
    ) -> Result<(), NotTaken<E>> {
        let _running = self.uploads.begin(&slot.owner).ok_or(NotTaken::Busy)?;
        let hash = self.parts.cluster.take_file(slot.size, pieces).await?;
        let kind = slot.kind.as_deref().or(kind).unwrap_or(UNKNOWN_KIND);
        let file = File {
            id: slot.id,
            owner: slot.owner,
            name: slot.name,
            kind: kind.to_ascii_lowercase().into(),
            size: slot.size,
            hash,
            uploaded: Timestamp::now(),
        };
        let limits = limits(&self.local());
        let add = Command::Files(Change::Add(Upload { file, limits }));
        self.act_alone(add).await?;
        Ok(())
    }

    /// The file of this id, also if it was uploaded at another node a moment ago.
    ///
    /// # Errors
    /// This node does not know the file, and cannot ask the others.
    pub async fn find_file(&self, id: &FileId) -> Result<Option<Arc<File>>, ServiceError> {
        match self.local().files.with_id(id) {
            Some(file) => Ok(Some(Arc::clone(file))),
            None => Ok(self.read().await?.files.with_id(id).cloned()),
        }
    }

    /// Streams a byte range of a file, from another node if this one has no intact copy.
    ///
    /// # Errors
    /// No reachable node has one.
    pub async fn read_file(&self, file: &File, from: u64, length: u64) -> io::Result<Pieces> {
        let pieces = self.parts.cluster.read_file(file, from, length).await;
        pieces.ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}
