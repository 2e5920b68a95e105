//! Message types and their handling flags.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::Jid;
use serde::{Deserialize, Serialize};

use super::Purpose;
use crate::sessions::Session;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    pub from: Jid,
    pub to: Jid,
    /// The stanza as canonical XML in the namespace `jabber:client`, without `from` and `to`.
    pub stanza: Arc<str>,
    pub handling: Handling,
}

/// What follows from a message's type, its content and its processing hints (XEP-0334).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Handling {
    /// Part of a conversation: if the addressed resource is unavailable, the user's other resources
    /// receive it.
    pub is_chat: bool,
    /// It has a body, so it counts as unread.
    pub has_body: bool,
    /// It must not be retrievable from the archive once it is delivered.
    pub is_transient: bool,
    /// The other sessions of both users get no carbon copies (XEP-0280).
    pub is_private: bool,
    #[serde(with = "Since::<4>")]
    pub purpose: Purpose,
}

/// A message as stored in the archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Archived {
    pub at: Timestamp,
    pub message: Message,
    /// The real JID of the sender of a groupchat message.
    pub publisher: Option<Jid>,
    /// Present if the message feed has the message: it was neither imported nor kept out of the
    /// archives.
    #[serde(with = "Since::<3>")]
    pub feed: Option<FeedInfo>,
    /// The stanza of a recorded message that a tombstone has replaced. Only the compliance search may show it.
    #[serde(with = "Since::<5>")]
    pub original: Option<Arc<str>>,
}

impl Archived {
    /// The message as it was sent, if that was recorded.
    #[must_use]
    pub fn with_original(mut self) -> Self {
        if let Some(original) = &self.original {
            self.message.stanza = Arc::clone(original);
        }
        self
    }
}

/// What the message feed reports about the sending of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedInfo {
    /// No connected client of the recipient got it. Always false in a room.
    pub is_offline: bool,
    /// See [`Post::caller`](super::Post::caller). `None` for a client's message.
    pub caller: Option<Arc<str>>,
}

/// A message that a client sends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewMessage {
    /// Its sequence number among all stanzas of the session.
    pub number: u64,
    pub to: Jid,
    /// See [`Message::stanza`].
    pub stanza: Arc<str>,
    pub handling: Handling,
    /// `None` if it is not for a room.
    pub room: Option<RoomMessageKind>,
}

/// The kind of a message to a room.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RoomMessageKind {
    /// A groupchat message to all occupants.
    Body(Box<str>),
    Subject(Box<str>),
    /// A private message to one occupant.
    Private,
}

/// An archived message with the sessions that receive it immediately.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sent {
    /// Its number in the archive.
    pub id: u64,
    pub message: Message,
    /// Empty for an offline message.
    pub recipients: Vec<Arc<Session>>,
    /// The recipient's other sessions that get a carbon copy.
    pub copied: Vec<Arc<Session>>,
    /// Whether the carbon copies must be acknowledged too.
    pub confirms_copies: bool,
}
