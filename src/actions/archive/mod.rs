//! The archive of a user: its messages by contact, by time and by number.

#[cfg(test)]
mod backfill_tests;
mod ids;
mod person;
mod reader;
mod retention;
#[cfg(test)]
pub mod tests;
mod timeline;
mod verify;

use std::io;
use std::sync::Arc;

use tokio::sync::Semaphore;

pub use self::ids::ArchiveIds;
pub use self::person::{Archive, Found};
use self::reader::Reader;
pub use self::retention::start_retention;
pub use self::verify::Expected;
use crate::base::clock::Timestamp;
use crate::base::jid::{BareJid, Jid, Localpart};
use crate::state::messages::Archived;
use crate::state::{Ledger, State};

use super::{Service, ServiceError};

/// The most messages in one page.
pub const PAGE_MAX: usize = 100;
/// How many queries run at once. Each blocks a thread.
const QUERIES_MAX: usize = 8;

static QUERIES: Semaphore = Semaphore::const_new(QUERIES_MAX);

/// Whose archive is read.
#[derive(Clone, Debug)]
pub enum Owner {
    User(Localpart),
    /// The room that was created at this log index.
    Room(BareJid, u64),
}

/// Which messages are wanted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Query {
    /// Only messages from or to this JID. A bare one stands for all clients of that user. In a room
    /// it is the address of an occupant, or a real JID.
    pub with: Option<Jid>,
    /// Only messages from then on.
    pub start: Option<Timestamp>,
    /// Only messages up to then.
    pub end: Option<Timestamp>,
    /// Only messages after all of these.
    pub after: Vec<u64>,
    /// Only messages before all of these.
    pub before: Vec<u64>,
    /// Only these messages.
    pub ids: Vec<u64>,
    /// The newest of them are wanted, not the oldest.
    pub from_end: bool,
    /// How many are wanted, at most [`PAGE_MAX`]. With 0 they are only counted.
    pub limit: usize,
}

/// Some of the messages that a query asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Page {
    /// With their numbers, the oldest first.
    pub messages: Vec<(u64, Archived)>,
    /// Whether there are no more in this direction.
    pub is_complete: bool,
    /// How many there are in all, if that is easy to say.
    pub count: Option<usize>,
}

/// A message and its time.
pub type End = (u64, Timestamp);

#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    #[error("a message that the query names is not in the archive")]
    Unknown,
    #[error("too many messages would have to be read; ask for a shorter time")]
    TooMany,
    /// The disk failed, or the archive is damaged.
    #[error("the archive cannot be read: {0}")]
    Damaged(#[from] io::Error),
}

impl Service {
    /// Reads a page from an archive.
    ///
    /// # Errors
    /// The inner one if the query cannot be answered, the outer one if this node cannot try.
    pub async fn archive_page(
        &self,
        owner: Owner,
        query: Query,
    ) -> Result<Result<Page, ArchiveError>, ServiceError> {
        let read = move |reader: Reader| reader.page(&query);
        self.read_archive(owner, read).await
    }

    /// The oldest and the newest message in an archive.
    ///
    /// # Errors
    /// As [`Service::archive_page`].
    pub async fn archive_ends(
        &self,
        owner: Owner,
    ) -> Result<Result<Option<(End, End)>, ArchiveError>, ServiceError> {
        let read = |reader: Reader| reader.ends();
        self.read_archive(owner, read).await
    }

    /// The archive as this state knows it.
    ///
    /// # Errors
    /// Its index is not ready.
    pub async fn archive(&self, state: Arc<State>) -> Result<Archive, ServiceError> {
        let index = &self.parts.archive_index;
        if !index.is_ready().await {
            let why = "the index of the archive is being made";
            return Err(ServiceError::NotNow(why.into()));
        }
        let index = Arc::new(index.clone());
        Ok(Archive { index, state })
    }

    async fn read_archive<T: Send + 'static>(
        &self,
        owner: Owner,
        read: impl FnOnce(Reader) -> Result<T, ArchiveError> + Send + 'static,
    ) -> Result<Result<T, ArchiveError>, ServiceError> {
        let Archive { index, state } = self.archive(self.read().await?).await?;
        let _permit = QUERIES.acquire().await.map_err(ServiceError::internal)?;
        let reader = Reader {
            ledger: Arc::clone(&self.parts.ledgers),
            index,
            archived: state.ledger_keys(Ledger::Archive),
            erased: state.messages.erased.clone(),
            times: state.messages.times.clone(),
            backfill: state.messages.backfill.clone(),
            archives: state.messages.archives.clone(),
            owner,
        };
        let read = tokio::task::spawn_blocking(move || read(reader));
        read.await.map_err(ServiceError::internal)
    }
}
