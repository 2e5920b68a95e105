//! Removes what one user has written in a room, such as a spammer's messages.

use std::collections::BTreeSet;

use hearth_base::jid::BareJid;
use hearth_state::rooms::Address;
use hearth_state::{Refusal, State};

use super::{Moderation, RetractionError};
use crate::chat::archive::{Owner, Query, Selection};
use crate::chat::messages::MessageManager;
use crate::{Caller, ServiceError};

/// Each removal is a log entry, and a notice to all occupants.
const MAX_REMOVED: usize = 200;
/// How many pages of the archive are searched. Messages that are already removed fill pages too.
const MAX_PAGES: usize = 50;

/// The newest messages of one author that a room still shows.
pub struct MessagesOfAuthor {
    /// Their stanza ids.
    pub ids: Vec<String>,
    /// Whether the room may have older ones.
    pub has_more: bool,
}

impl MessageManager {
    /// Searches the room's history and its archive.
    ///
    /// # Errors
    /// The room does not exist, or its archive cannot be read.
    pub async fn messages_of(
        &self,
        state: &State,
        address: &Address,
        author: &BareJid,
    ) -> Result<MessagesOfAuthor, ServiceError> {
        let room = state.rooms.get(&address.service, &address.room);
        let room = room.ok_or_else(|| Refusal::RoomNotFound(address.room.to_string()))?;
        let is_shown = |number: &u64| !state.messages.retracted.contains(*number);

        let history = room
            .history
            .iter()
            .filter(|message| message.from.bare == *author);
        let mut numbers = BTreeSet::from_iter(history.map(|message| message.id).filter(is_shown));

        let mut query = Query {
            with: Some(author.clone().into()),
            selection: Selection::Written,
            from_end: true,
            limit: MAX_REMOVED,
            ..Query::default()
        };
        let mut is_complete = false;
        for _ in 0..MAX_PAGES {
            let owner = Owner::Room(address.jid(), room.since);
            let page = self.archive.page(owner, query.clone()).await??;
            numbers.extend(
                page.messages
                    .iter()
                    .map(|(number, _)| *number)
                    .filter(is_shown),
            );

            let oldest = page
                .resume
                .or(page.messages.first().map(|(number, _)| *number));
            is_complete = page.is_complete || oldest.is_none();
            query.before = Vec::from_iter(oldest);
            if is_complete || numbers.len() > MAX_REMOVED {
                break;
            }
        }

        let ids = self.archive.ids(state);
        Ok(MessagesOfAuthor {
            has_more: !is_complete || numbers.len() > MAX_REMOVED,
            ids: Vec::from_iter(
                numbers
                    .iter()
                    .rev()
                    .take(MAX_REMOVED)
                    .map(|number| ids.of(*number)),
            ),
        })
    }

    /// Removes messages one by one, as [`Self::remove_message`] does. Returns how many of them the room had.
    ///
    /// # Errors
    /// The caller may not remove messages, or the cluster is unavailable.
    pub async fn remove_messages(
        &self,
        caller: &Caller,
        address: &Address,
        ids: Vec<String>,
        reason: Option<&str>,
    ) -> Result<usize, ServiceError> {
        // A removal can be repeated, and a second attempt has other ids.
        let caller = Caller {
            idempotency_key: None,
            ..caller.clone()
        };

        let mut count = 0;
        for id in ids {
            let moderation = Moderation::new(address.clone(), id, reason.map(str::to_owned))?;
            match self.remove_message(&caller, moderation).await {
                Ok(()) => count += 1,
                Err(RetractionError::Service(error)) => return Err(error),
                // It has expired meanwhile.
                Err(_) => {}
            }
        }
        Ok(count)
    }
}
