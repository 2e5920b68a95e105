//! One interface to the change feed and the message feed, for long polls, event streams and
//! webhooks.

use std::sync::Arc;

use hearth_base::jid::BareJid;
use hearth_base::position::Position;
use hearth_base::userref::path_user;
use hearth_state::changes::Kind;
use hearth_state::rooms::Address;
use hearth_state::webhooks::{MessageFilter, Settings};
use hearth_state::{Refusal, State};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::messages::MessageReader;
use super::{Batch, Feed, Filter, FollowError, Reader};
use crate::chat::archive::{Owner, Viewer};
use crate::chat::rooms::{NamedRoom, services};
use crate::{AuditText, Caller, Invalid, ServiceError};

/// The maximum number of users and rooms in a message filter.
const FILTER_MAX: usize = 100;

/// A feed, and which of its events are wanted.
#[derive(Clone, Debug)]
pub enum Topic {
    /// Without kinds: all that the caller may read.
    Changes(Vec<Kind>),
    Messages(MessageFilter),
}

impl From<&Settings> for Topic {
    fn from(settings: &Settings) -> Self {
        let changes = || Self::Changes(settings.kinds.clone());
        settings
            .messages
            .clone()
            .map_or_else(changes, Self::Messages)
    }
}

/// The messages that a webhook delivers, with the filters of `GET /messages`.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
pub struct RequestedMessages {
    /// Messages to these users.
    #[serde(default)]
    pub to: Vec<String>,
    /// Messages in these rooms.
    #[serde(default)]
    pub room: Vec<String>,
    /// Only messages with a recipient who is offline, or absent from the room.
    #[serde(default)]
    pub offline: bool,
    /// Also edits, reactions and retractions, and messages that have only a payload.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub updates: bool,
}

impl From<&MessageFilter> for RequestedMessages {
    fn from(filter: &MessageFilter) -> Self {
        Self {
            to: filter.users.iter().map(ToString::to_string).collect(),
            room: filter.rooms.iter().map(ToString::to_string).collect(),
            offline: filter.offline,
            updates: filter.updates,
        }
    }
}

/// A cursor into the feed of a topic.
pub struct Subscription(Cursor);

enum Cursor {
    Changes(Reader, Vec<Kind>),
    Messages(MessageReader),
}

impl Feed {
    /// Starts reading after a position, or from now on if there is none.
    ///
    /// # Errors
    /// As [`Feed::follow`].
    pub async fn subscribe(
        self: &Arc<Self>,
        topic: &Topic,
        after: Option<Position>,
    ) -> Result<Subscription, FollowError> {
        Ok(Subscription(match topic {
            Topic::Changes(kinds) => Cursor::Changes(self.follow(after).await?, kinds.clone()),
            Topic::Messages(filter) => Cursor::Messages(self.follow_messages(filter, after).await?),
        }))
    }

    /// The position of a topic's newest event in this state.
    pub(crate) fn head(&self, topic: &Topic, state: &State) -> Position {
        match topic {
            Topic::Changes(_) => self.position(state.index),
            Topic::Messages(_) => self.message_position(state.messages.archived().end - 1),
        }
    }

    /// Builds a message filter from usernames and room names, or their JIDs.
    ///
    /// # Errors
    /// The filter could never match, because a user or a room does not exist or a room is not
    /// logged; or it is too long. A reader who `resumes` is not stopped by a room that no longer logs.
    pub fn message_filter(
        &self,
        state: &State,
        caller: &Caller,
        requested: &RequestedMessages,
        resumes: bool,
    ) -> Result<MessageFilter, ServiceError> {
        let (users, rooms) = (&requested.to, &requested.room);
        let viewer = self.archive.viewer(caller);
        viewer.check_unlocked(state)?;
        if users.len() + rooms.len() > FILTER_MAX {
            let rule = format!("a filter can name at most {FILTER_MAX} users and rooms");
            return Err(Invalid::Request(rule).into());
        }
        let user = |name: &String| {
            let user = path_user(name, self.backend.domain()).local().cloned();
            if let Some(user) = &user {
                viewer.check(state, &Owner::User(user.clone()))?;
            }
            let user = user.filter(|user| state.users.contains(user));
            user.ok_or_else(|| Refusal::UserNotFound(name.clone()))
        };
        let rooms = rooms
            .iter()
            .map(|name| self.logged_room(state, &viewer, name, resumes));
        Ok(MessageFilter {
            users: users.iter().map(user).collect::<Result<_, _>>()?,
            rooms: rooms.collect::<Result<_, _>>()?,
            offline: requested.offline,
            updates: requested.updates,
        })
    }

    fn logged_room(
        &self,
        state: &State,
        viewer: &Viewer,
        name: &str,
        resumes: bool,
    ) -> Result<BareJid, ServiceError> {
        let address = match name.contains('@') {
            true => BareJid::parse(name).ok().and_then(|jid| Address::of(&jid)),
            false => NamedRoom::new(services::DEFAULT, name, self.backend.domain()).address(),
        };
        let missing = || Refusal::RoomNotFound(name.to_owned());
        let address = address.ok_or_else(missing)?;
        let room = state.rooms.get(&address.service, &address.room);
        let room = room.ok_or_else(missing)?;
        viewer.check(state, &Owner::Room(address.jid(), room.since))?;
        if !room.settings.log_enabled && !resumes {
            let rule = format!("the room {name} does not log its messages; set its logEnabled");
            return Err(Invalid::Request(rule).into());
        }
        Ok(address.jid())
    }

    /// Writes the audit entry for a caller who is about to read the message feed.
    ///
    /// # Errors
    /// The caller may not read messages, or the cluster is unavailable.
    pub async fn audit_reader(
        &self,
        caller: &Caller,
        filter: &MessageFilter,
    ) -> Result<(), ServiceError> {
        let text = AuditText::with_details("read the message feed", describe(filter));
        self.archive.audit_read(caller, text).await
    }
}

/// A message filter, for the audit log.
pub(crate) fn describe(filter: &MessageFilter) -> String {
    let users = filter.users.iter().map(|user| user.as_str());
    let names: Vec<&str> = users
        .chain(filter.rooms.iter().map(BareJid::as_str))
        .collect();
    let to = match names.is_empty() {
        true => "all users and rooms".to_owned(),
        false => names.join(", "),
    };
    format!("messages to = {to}; offline only = {}", filter.offline)
}

impl Subscription {
    /// The position up to which the feed has been consumed.
    pub fn position(&self) -> Position {
        match &self.0 {
            Cursor::Changes(reader, _) => reader.position(),
            Cursor::Messages(reader) => reader.position(),
        }
    }

    /// Adds the next events that the caller may see to a batch, without waiting for new ones. Returns
    /// the number of entries examined, which is zero if the subscription has caught up.
    ///
    /// # Errors
    /// The entries have expired, or the disk failed.
    pub async fn fill(&mut self, batch: &mut Batch, caller: &Caller) -> Result<usize, FollowError> {
        match &mut self.0 {
            Cursor::Changes(reader, kinds) => {
                batch.fill(reader, &Filter::permitted(kinds, caller)).await
            }
            Cursor::Messages(reader) => reader.fill(batch, caller).await,
        }
    }

    /// Waits until there is an entry to examine.
    pub async fn changed(&self) {
        match &self.0 {
            Cursor::Changes(reader, _) => reader.changed().await,
            Cursor::Messages(reader) => reader.changed().await,
        }
    }
}
