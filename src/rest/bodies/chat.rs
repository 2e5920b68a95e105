//! JSON bodies for sending, reading and moderating messages.

use hearth_service::archive::{Attachment, ChatMessage, Metadata};
use hearth_service::feed::{ChangesLostEvent, FeedEvent, MessageEvent};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::changes::StreamPosition;

/// A message to send. It has either `to` or `group`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct MessageRequest {
    /// The recipient: a username, the bare JID of a user or a room, or the JID of an occupant in a room.
    pub to: Option<String>,
    /// A group, each of whose members gets the message.
    pub group: Option<String>,
    /// The text, up to 32 KiB. A message with attachments or metadata needs none.
    #[serde(default)]
    pub body: String,
    /// The user who sends it. Without one, it comes from the account of the API key, or else from the server.
    pub from: Option<String>,
    /// The sender's nickname in the room.
    pub nick: Option<String>,
    /// Up to 20 files that the message links to.
    #[serde(default)]
    pub attachments: Vec<Attachment>,
    /// A JSON object of up to 16 KiB for applications, which clients do not show.
    pub metadata: Option<Metadata>,
    /// The archive id of the message that this one replies to, in the same conversation.
    pub reply_to: Option<String>,
    /// The thread that the message belongs to, up to 256 bytes.
    pub thread: Option<String>,
}

/// The new text of a message.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct MessageEdit {
    /// The text, up to 32 KiB.
    pub body: String,
}

/// How far a conversation is read.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct ReadMarker {
    /// The archive id of the last message that the user has seen. Without one, all messages are read.
    pub up_to: Option<String>,
}

/// A file that the cluster has stored.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct FileLink {
    /// Where anybody who knows this URL can download the file.
    pub url: String,
}

/// A message that the cluster has stored.
#[derive(Serialize, JsonSchema)]
pub(crate) struct SentMessage {
    /// How many users have accepted the message; 1 for a room.
    pub accepted: u64,
    /// The archive id. For a group, that of the first member's copy; editing or retracting it changes all copies.
    pub id: String,
    /// How many of the accepting users have no connected client that gets it.
    pub offline: u64,
    /// How many members of the group have rejected it.
    pub rejected: u64,
    /// The first 20 of those members.
    pub rejections: Vec<Rejection>,
}

/// A member of a group who did not get a message.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Rejection {
    /// Why, such as a blocklist, a communication rule or a full offline queue.
    pub reason: String,
    /// The member.
    pub username: String,
}

/// One page of an archive.
#[derive(Serialize, JsonSchema)]
pub(crate) struct ArchivedMessages {
    /// The messages, in the requested order.
    pub messages: Vec<ChatMessage>,
    /// The `after` of the next page; null on the last one. A page of a search can be empty and still
    /// have a next one.
    pub next: Option<String>,
}

/// Consecutive events of the message feed.
#[derive(Serialize, JsonSchema)]
pub(crate) struct MessageBatch {
    /// The events, oldest first.
    #[schemars(with = "Vec<MessageEvent>")]
    pub events: Vec<FeedEvent>,
    /// The position to pass as `after` in the next request.
    pub next: String,
}

/// The data of a server-sent event of the message feed.
#[derive(JsonSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "the type only contributes its schema")]
pub(crate) enum MessageStreamData {
    Message(Box<MessageEvent>),
    Lost(ChangesLostEvent),
    Position(StreamPosition),
}

/// A new role for an occupant.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RoleChange {
    pub role: OccupantRole,
    /// The reason, which the occupants see.
    pub reason: Option<String>,
}

/// A role in a room. A `visitor` cannot write in a moderated room.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
pub(crate) enum OccupantRole {
    Moderator,
    Participant,
    Visitor,
}
