//! Message retraction by the author (XEP-0424) and by a moderator (XEP-0425).
//!
//! The node that takes the request searches its archive and proposes the tombstones, so applying a log
//! entry needs no search. The author's retraction stanza is then routed like any other message.

mod scan;
mod search;
mod version;

use std::io;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid};
use hearth_base::telemetry::trace;
use hearth_state::messages::{
    self, ModerationNotice, Retraction, RoomRetraction, TOMBSTONES_MAX, Tombstone,
};
use hearth_state::rooms::Address;
use hearth_state::{Command, State};
use hearth_xml::Element;
use tokio::sync::Semaphore;

use self::search::RetractionSearch;
use self::version::Version;
pub use self::version::repeatable;
use super::MessageManager;
use crate::ServiceError;
use crate::rooms::HISTORY_LENGTH;
use crate::rooms::occupant_id_secret;

/// Placeholders for removed text in a room's history, as shown by the API and the console.
const RETRACTED_TEXT: &str = "[retracted by the author]";
const MODERATED_TEXT: &str = "[removed by a moderator]";
/// Placeholders for the bodiless stanzas that announce a removal.
pub const RETRACTION_TEXT: &str = "[retracted a message]";
const MODERATION_TEXT: &str = "[removed a message]";

/// Limits how many searches run at once. Each blocks a thread.
static SEARCHES: Semaphore = Semaphore::const_new(4);

/// Where the retracted message was sent.
#[derive(Clone, Debug)]
pub enum Conversation {
    /// To this user.
    Chat(BareJid),
    /// To all occupants of this room.
    Room(Address),
    /// To one occupant of this room.
    Private(BareJid),
}

/// A retraction or moderation request: its sender, its conversation and the content of its
/// tombstones.
pub struct Request {
    pub by: Jid,
    pub serial: u64,
    pub conversation: Conversation,
    /// The elements that replace the content.
    pub markers: Vec<Element>,
}

#[derive(Debug, thiserror::Error)]
pub enum RetractionError {
    #[error("there is no message with this id that you can remove from this conversation")]
    NotFound,
    #[error("only the author of a message can retract it")]
    NotAuthor,
    #[error(
        "the message is too old to be retracted: the search ends after {} newer messages or 64 MiB",
        scan::MESSAGES_MAX
    )]
    TooOld,
    #[error(transparent)]
    Service(#[from] ServiceError),
}

impl From<io::Error> for RetractionError {
    fn from(error: io::Error) -> Self {
        ServiceError::internal(error).into()
    }
}

/// Whether the cluster writes a format that has tombstones.
pub fn has_tombstones(state: &State) -> bool {
    state.nodes.format() >= 3
}

impl MessageManager {
    /// Replaces the caller's messages with these ids, and their corrections, with tombstones.
    ///
    /// # Errors
    /// See [`RetractionError`]. If one of the ids is rejected, nothing is replaced.
    pub async fn retract_messages(
        &self,
        request: Request,
        ids: Vec<String>,
    ) -> Result<(), RetractionError> {
        let find = move |search: &RetractionSearch| -> Result<Vec<Version>, RetractionError> {
            let mut versions = Vec::new();
            for id in &ids {
                versions.extend(search.own_message(id)?);
            }
            Ok(versions)
        };
        let tombstones = self.prepare_tombstones(&request, find).await?;
        let written = self.write_tombstones(&request, &tombstones, RETRACTED_TEXT, None);
        Ok(written.await?)
    }

    /// Replaces a message of a room and its corrections with tombstones, and has the room send
    /// `notice`. If the message has been removed already, nothing happens.
    ///
    /// # Errors
    /// See [`RetractionError`].
    pub async fn moderate_message(
        &self,
        request: Request,
        stanza_id: String,
        notice: Arc<str>,
    ) -> Result<(), RetractionError> {
        let find = move |search: &RetractionSearch| search.any_message(&stanza_id);
        let tombstones = self.prepare_tombstones(&request, find).await?;
        let retracted = self.backend.local().messages.retracted.clone();
        if tombstones.iter().all(|one| retracted.contains(one.message)) {
            return Ok(());
        }
        let notice = Some(ModerationNotice {
            stanza: notice,
            text: MODERATION_TEXT.into(),
            history: HISTORY_LENGTH,
        });
        let written = self.write_tombstones(&request, &tombstones, MODERATED_TEXT, notice);
        Ok(written.await?)
    }

    async fn prepare_tombstones(
        &self,
        request: &Request,
        find: impl FnOnce(&RetractionSearch) -> Result<Vec<Version>, RetractionError> + Send + 'static,
    ) -> Result<Vec<Tombstone>, RetractionError> {
        let _permit = SEARCHES.acquire().await.map_err(ServiceError::internal)?;
        let archive = self.archive.open(self.backend.read().await?).await?;
        let jid = request.by.bare.clone();
        let search = RetractionSearch {
            secret: occupant_id_secret(&archive.state),
            archive,
            conversation: request.conversation.clone(),
            user: jid
                .local_user(self.backend.domain())
                .ok_or(RetractionError::NotAuthor)?,
            jid,
        };
        let markers = request.markers.clone();
        let prepare = move || -> Result<Vec<Tombstone>, RetractionError> {
            let versions = find(&search)?.into_iter();
            Ok(versions.map(|one| one.into_tombstone(&markers)).collect())
        };
        let prepared = trace::spawn_blocking(prepare).await;
        prepared.map_err(ServiceError::internal)?
    }

    /// The notice is part of the first entry, so nothing is written if the room rejects the moderator.
    async fn write_tombstones(
        &self,
        request: &Request,
        tombstones: &[Tombstone],
        placeholder: &str,
        mut notice: Option<ModerationNotice>,
    ) -> Result<(), ServiceError> {
        for batch in tombstones.chunks(TOMBSTONES_MAX) {
            let room = match &request.conversation {
                Conversation::Room(address) => Some(RoomRetraction {
                    address: address.clone(),
                    placeholder: placeholder.into(),
                    notice: notice.take(),
                }),
                Conversation::Chat(_) | Conversation::Private(_) => None,
            };
            let retraction = Retraction {
                by: request.by.clone(),
                serial: request.serial,
                tombstones: batch.to_vec(),
                room,
            };
            let command = messages::Command::Retract(Box::new(retraction));
            self.backend
                .execute_as_node(Command::Messages(command))
                .await?;
        }
        Ok(())
    }
}
