//! The message archive (MAM, XEP-0313) of users and rooms: queries, and the messages of the chat API.
//!
//! ```text
//! reader, text, timeline   find the records of one archive by contact, time, text and id
//! listed                   hides the messages that are stored only to be delivered
//! stored, content, extras  what a record and its stanza say
//! resolver                 follows corrections, reactions, replies and retractions
//! metadata, occupants      an application's JSON, and the other party of a private message
//! presenter, viewer        the API's form of a message, and who may read it
//! access, conversations    the API's reads
//! compliance               the search across all archives
//! removal                  clears rooms, and discards what older formats kept
//! retention, verify        purge and check the archive
//! ```

mod access;
#[cfg(test)]
mod backfill_tests;
mod by_user;
pub mod compliance;
mod content;
mod conversations;
mod extras;
mod ids;
mod legacy_formats;
mod listed;
mod metadata;
mod occupants;
mod presenter;
mod reader;
mod record;
mod removal;
mod resolver;
mod retention;
pub(crate) mod scan;
mod stored;
#[cfg(test)]
pub mod tests;
mod text;
mod timeline;
mod verify;
mod viewer;

use std::io;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Jid, Localpart};
use hearth_state::State;
use hearth_state::messages::{Archived, Audience};
use tokio::sync::Semaphore;

pub use self::access::MessagePage;
pub(crate) use self::by_user::{Archive, IndexedMessage};
pub use self::content::purpose;
pub(crate) use self::content::{Content, XHTML_IM, all_occupants, archive_reference};
pub use self::conversations::{Conversation, ConversationPage};
pub(crate) use self::conversations::{Summariser, rank, synced_stanza_id};
pub(crate) use self::extras::check_text;
pub use self::extras::{Attachment, Extras};
pub use self::ids::ArchiveIds;
pub use self::metadata::Metadata;
pub(crate) use self::presenter::Presenter;
pub use self::presenter::{ChatMessage, ChatType, Reaction};
use self::reader::Reader;
pub(crate) use self::resolver::Resolver;
pub(crate) use self::stored::{Author, Stored};
pub use self::text::TextFilter;
pub(crate) use self::verify::ExpectedMessage;
pub(crate) use self::viewer::{Viewer, room_of};
use crate::common::blocking;
use crate::{Backend, Caller, ServiceError};

/// The maximum number of messages in one page.
pub const PAGE_MAX: usize = 100;
/// A page of the API ends when this many messages have been read for its corrections and reactions.
pub(crate) const PAGE_READS_MAX: usize = 50_000;
/// How many queries run at once. Each blocks a thread.
const MAX_CONCURRENT_QUERIES: usize = 8;

static QUERIES: Semaphore = Semaphore::const_new(MAX_CONCURRENT_QUERIES);

/// Whose archive is read.
#[derive(Clone, Debug)]
pub enum Owner {
    User(Localpart),
    /// The room that was created at this log index.
    Room(BareJid, u64),
}

/// Which kinds of stanza a query returns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Selection {
    #[default]
    All,
    /// Those that people wrote, without receipts and markers.
    Written,
    /// The versions of texts and payloads, without reactions. The API shows each message in its current state.
    Messages,
}

/// The filters and paging of an archive query.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Query {
    /// Only messages from or to this JID. A bare JID matches all resources of that user. For a
    /// room, it is an occupant JID or a real JID.
    pub with: Option<Jid>,
    /// Only messages from this time on.
    pub start: Option<Timestamp>,
    /// Only messages up to this time.
    pub end: Option<Timestamp>,
    /// Only messages with this text.
    pub text: Option<TextFilter>,
    pub selection: Selection,
    /// Only messages after all of these.
    pub after: Vec<u64>,
    /// Only messages before all of these.
    pub before: Vec<u64>,
    /// Only these messages.
    pub ids: Vec<u64>,
    /// Whether to page backwards from the newest message.
    pub from_end: bool,
    /// The page size, at most [`PAGE_MAX`]. With 0, the messages are only counted.
    pub limit: usize,
}

/// One page of the results of a query.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Page {
    /// The messages with their ids, oldest first.
    pub messages: Vec<(u64, Archived)>,
    /// Whether there are no more in this direction.
    pub is_complete: bool,
    /// The last message that a search has read, if it stopped before the page was full.
    pub resume: Option<u64>,
    /// The total number of results, if it is cheap to determine.
    pub count: Option<usize>,
}

/// The id and time of the oldest or newest message.
pub type ArchiveBound = (u64, Timestamp);

#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    #[error("a message that the query names is not in the archive")]
    Unknown,
    #[error("too many messages would have to be read; narrow the time range")]
    TooMany,
    #[error("this node is still indexing the message archive; try again later")]
    IndexNotReady,
    /// The disk failed, or the archive is damaged.
    #[error("the archive cannot be read: {0}")]
    Damaged(#[source] io::Error),
}

impl From<io::Error> for ArchiveError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::WouldBlock => Self::IndexNotReady,
            _ => Self::Damaged(error),
        }
    }
}

/// Reads, verifies and purges the message archive.
pub struct ArchiveManager {
    backend: Arc<Backend>,
    audited: access::AuditedReads,
    inboxes: conversations::Inboxes,
}

impl ArchiveManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            audited: access::AuditedReads::default(),
            inboxes: conversations::Inboxes::default(),
        })
    }

    /// Reads a page from an archive.
    ///
    /// # Errors
    /// The inner error means that the query failed, the outer one that it could not be run.
    pub async fn page(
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
    /// As [`Self::page`].
    pub async fn bounds(
        &self,
        owner: Owner,
    ) -> Result<Result<Option<(ArchiveBound, ArchiveBound)>, ArchiveError>, ServiceError> {
        let read = |reader: Reader| reader.bounds();
        self.read_archive(owner, read).await
    }

    /// A view of the archive as of this state.
    ///
    /// # Errors
    /// The archive index is not ready.
    pub async fn open(&self, state: Arc<State>) -> Result<Archive, ArchiveError> {
        let index = &self.backend.archive_index;
        if !index.is_ready().await {
            return Err(ArchiveError::IndexNotReady);
        }
        let index = Arc::new(index.clone());
        Ok(Archive {
            index,
            state,
            audience: Audience::Participants,
        })
    }

    pub(crate) fn viewer(&self, caller: &Caller) -> Viewer {
        Viewer::of(caller, self.backend.domain())
    }

    /// Runs `work` on a blocking thread, with the listed messages as of this state.
    pub(crate) async fn present<T: Send + 'static>(
        &self,
        caller: &Caller,
        state: Arc<State>,
        work: impl FnOnce(&Presenter) -> Result<T, ServiceError> + Send + 'static,
    ) -> Result<T, ServiceError> {
        self.present_with_unlisted(caller, state, |all| {
            work(&Presenter {
                resolver: Resolver::new(&all.resolver.archive.listed(), all.resolver.domain),
                viewer: all.viewer,
            })
        })
        .await
    }

    /// Like [`Self::present`], for work that refers to a message without returning it.
    pub(crate) async fn present_with_unlisted<T: Send + 'static>(
        &self,
        caller: &Caller,
        state: Arc<State>,
        work: impl FnOnce(&Presenter) -> Result<T, ServiceError> + Send + 'static,
    ) -> Result<T, ServiceError> {
        if !self.backend.archive_index.is_ready().await {
            return Err(ArchiveError::IndexNotReady.into());
        }
        self.present_within(&QUERIES, caller, state, work).await?
    }

    /// Like [`Self::present_with_unlisted`], with one of these permits.
    pub(crate) async fn present_within<T: Send + 'static>(
        &self,
        permits: &'static Semaphore,
        caller: &Caller,
        state: Arc<State>,
        work: impl FnOnce(&Presenter) -> T + Send + 'static,
    ) -> Result<T, ServiceError> {
        let permit = permits.acquire().await.map_err(ServiceError::internal)?;
        let index = Arc::new(self.backend.archive_index.view(state.messages.archived()));
        let (archive, viewer) = (
            Archive {
                index,
                state,
                audience: Audience::Applications,
            },
            self.viewer(caller),
        );
        let domain = self.backend.domain().clone();
        let work = move || {
            work(&Presenter {
                resolver: Resolver::new(&archive, &domain),
                viewer: &viewer,
            })
        };
        blocking::run(permit, work).await
    }

    async fn read_archive<T: Send + 'static>(
        &self,
        owner: Owner,
        read: impl FnOnce(Reader) -> Result<T, ArchiveError> + Send + 'static,
    ) -> Result<Result<T, ArchiveError>, ServiceError> {
        let Archive { index, state, .. } = match self.open(self.backend.read().await?).await {
            Ok(archive) => archive.listed(),
            Err(error) => return Ok(Err(error)),
        };
        let permit = QUERIES.acquire().await.map_err(ServiceError::internal)?;
        let reader = Reader {
            table: Arc::clone(&self.backend.tables),
            index,
            archived: state.messages.retained(),
            erased: state.messages.erased.clone(),
            unlisted: state.messages.unlisted().clone(),
            hidden: state.messages.hidden().clone(),
            times: state.messages.times.clone(),
            backfill: state.messages.backfill.clone(),
            archives: state.messages.archives.clone(),
            owner,
        };
        blocking::run(permit, move || read(reader)).await
    }
}
