//! Message retraction by the author (XEP-0424) and by a moderator (XEP-0425).
//!
//! The node that takes the request searches its archive and proposes the tombstones, so applying a log
//! entry needs no search. The author's retraction stanza is then routed like any other message.

mod by_author;
mod moderation;
mod search;
mod version;

use std::io;

use hearth_base::jid::{BareJid, Jid};
use hearth_base::telemetry::trace;
use hearth_state::Command;
use hearth_state::messages::{
    self, ModerationNotice, Removal, Retraction, RoomRetraction, Tombstone,
};
use hearth_state::rooms::Address;
use hearth_xml::{Element, StanzaText};
use tokio::sync::Semaphore;

pub use self::by_author::MessagesOfAuthor;
pub use self::moderation::{Moderation, Moderator};
use self::search::RetractionSearch;
pub use self::version::author_markers;
pub(super) use self::version::{Version, batches, tombstones_of};
use super::MessageManager;
use crate::chat::archive::{ArchiveError, ArchiveIds, scan};
use crate::chat::rooms::{HISTORY_LENGTH, occupant_id_secret};
use crate::common::backend;
use crate::{AuditText, Caller, ServiceError};

/// Placeholders for removed text in a room's history, as shown by the API and the console.
pub(super) const RETRACTED_TEXT: &str = "[retracted by the author]";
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

/// A retraction request: its sender, its conversation and the content of its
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
        ServiceError::from(ArchiveError::from(error)).into()
    }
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

        let Request {
            by,
            serial,
            conversation,
            markers,
        } = request;
        let tombstones = self.prepare_tombstones(&by.bare, &conversation, markers, find);

        for batch in batches(&tombstones.await?) {
            let room = match &conversation {
                Conversation::Room(address) => Some(RoomRetraction {
                    address: address.clone(),
                    placeholder: RETRACTED_TEXT.into(),
                    notice: None,
                }),
                Conversation::Chat(_) | Conversation::Private(_) => None,
            };
            self.retract(&by, serial, batch.to_vec(), room).await?;
        }
        Ok(())
    }

    /// A moderator replaces a message of a room and its corrections with tombstones, and the room
    /// announces that. If the message has been removed already, nothing happens.
    ///
    /// # Errors
    /// See [`RetractionError`].
    pub async fn moderate_message(
        &self,
        moderator: Moderator,
        mut moderation: Moderation,
    ) -> Result<(), RetractionError> {
        moderation.by = Some((moderator.nick, moderator.occupant_id));
        for Removal { tombstones, room } in self.prepare_removals(&moderation).await? {
            self.retract(&moderator.session, moderator.serial, tombstones, Some(room))
                .await?;
        }
        Ok(())
    }

    /// Like [`Self::moderate_message`], for an API caller. Occupants see the room as the moderator.
    ///
    /// # Errors
    /// See [`RetractionError`].
    pub async fn remove_message(
        &self,
        caller: &Caller,
        moderation: Moderation,
    ) -> Result<(), RetractionError> {
        let summary = format!("removed a message of MUC room {}", moderation.room.room);
        let details = [
            format!("id = {}", moderation.stanza_id),
            format!(
                "reason = {}",
                moderation.reason.as_deref().unwrap_or_default()
            ),
        ];

        // Only the first log entry of a removal gets an audit entry.
        let mut text = Some(AuditText::with_details(summary, details).about_room(&moderation.room));
        let mut remove = async |removal, key| {
            let command = Command::Messages(messages::Command::Remove(Box::new(removal)));
            let request = match text.take() {
                Some(text) => backend::Request::audited(caller, text, command),
                None => backend::Request::unaudited(caller, command),
            };
            self.backend.execute(request.with_key(key)).await
        };

        let removals = self.prepare_removals(&moderation).await?;
        for (n, removal) in removals.into_iter().enumerate() {
            let key = caller
                .idempotency_key
                .filter(|_| removal.room.notice.is_some());
            remove(removal, key.map(|key| key.nth(n))).await?;
        }

        // An edit can be committed after the search for versions, but not after the removal. The original is
        // left only after a dry run, or if it was in the history alone.
        let left = self.prepare_removals(&moderation).await?;
        if left
            .first()
            .is_some_and(|first| first.room.notice.is_none())
        {
            for removal in left {
                remove(removal, None).await?;
            }
        }
        Ok(())
    }

    /// The log entries of a moderation. The notice is part of the first, so nothing is written if the
    /// room rejects the moderator.
    async fn prepare_removals(
        &self,
        moderation: &Moderation,
    ) -> Result<Vec<Removal>, RetractionError> {
        let stanza_id = moderation.stanza_id.clone();
        let find = move |search: &RetractionSearch| search.any_message(&stanza_id);
        let server = BareJid::new(None, self.backend.domain());
        let conversation = Conversation::Room(moderation.room.clone());
        let tombstones =
            self.prepare_tombstones(&server, &conversation, moderation.markers(), find);
        let mut tombstones = tombstones.await?;

        let state = self.backend.local();
        let is_retracted =
            |tombstone: &Tombstone| state.messages.retracted.contains(tombstone.message);
        if tombstones.iter().all(is_retracted) {
            return Ok(Vec::new());
        }

        // The original has the lowest number, and its latest correction the highest.
        tombstones.sort_by_key(|one| one.message);
        let ids = ArchiveIds::new(state.properties.cluster_key(), &state.messages);
        let original = tombstones.first().map(|one| ids.of(one.message));
        let original = original.unwrap_or_else(|| moderation.stanza_id.clone());

        let removal = |tombstones: &[Tombstone], notice: Option<Element>| Removal {
            tombstones: tombstones.to_vec(),
            room: RoomRetraction {
                address: moderation.room.clone(),
                placeholder: MODERATED_TEXT.into(),
                notice: notice.map(|notice| ModerationNotice {
                    stanza: StanzaText::new(notice).as_str().into(),
                    text: MODERATION_TEXT.into(),
                    history: HISTORY_LENGTH,
                }),
            },
        };

        let is_announced = tombstones.first().is_some_and(is_retracted);
        let mut notice = (!is_announced).then(|| moderation.notice(&original));
        let batches = batches(&tombstones);
        let mut removals: Vec<_> = batches.map(|batch| removal(batch, notice.take())).collect();

        if let [_, .., latest] = &tombstones[..] {
            let notice = moderation.notice_for_correction(&ids.of(latest.message), original);
            removals.push(removal(&[], Some(notice)));
        }
        Ok(removals)
    }

    async fn prepare_tombstones(
        &self,
        by: &BareJid,
        conversation: &Conversation,
        markers: Vec<Element>,
        find: impl FnOnce(&RetractionSearch) -> Result<Vec<Version>, RetractionError> + Send + 'static,
    ) -> Result<Vec<Tombstone>, RetractionError> {
        let _permit = SEARCHES.acquire().await.map_err(ServiceError::internal)?;

        let archive = self.archive.open(self.backend.read().await?).await;
        let archive = archive.map_err(ServiceError::from)?;
        let search = RetractionSearch {
            domain: self.backend.domain().clone(),
            secret: occupant_id_secret(&archive.state),
            archive,
            conversation: conversation.clone(),
            user: by.local_user(self.backend.domain()),
            jid: by.clone(),
        };

        let prepare = move || -> Result<Vec<Tombstone>, RetractionError> {
            let versions = find(&search)?.into_iter();
            Ok(versions
                .map(|one| one.into_tombstone(&markers, &search.archive.state.messages))
                .collect())
        };
        let prepared = trace::spawn_blocking(prepare).await;
        prepared.map_err(ServiceError::internal)?
    }

    async fn retract(
        &self,
        by: &Jid,
        serial: u64,
        tombstones: Vec<Tombstone>,
        room: Option<RoomRetraction>,
    ) -> Result<(), ServiceError> {
        let retraction = Retraction {
            by: by.clone(),
            serial,
            tombstones,
            room,
        };
        let command = Command::Messages(messages::Command::Retract(Box::new(retraction)));
        self.backend
            .execute(backend::Request::as_node(command))
            .await
    }
}
