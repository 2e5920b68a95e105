//! What an archived message says, and the form in which the API shows it.
//!
//! The names and doc comments of the public types appear in the OpenAPI document.

use hearth_state::messages::Archived;
use hearth_xml::{Element, StanzaText, ns};
use schemars::JsonSchema;
use serde::Serialize;

use super::ArchiveIds;
use crate::DateTime;

/// The parsed stanza of an archived message.
pub(crate) struct Content(pub Element);

impl Content {
    /// A stanza that cannot be parsed counts as empty.
    pub(crate) fn of(archived: &Archived) -> Self {
        let text = StanzaText::from_serialized(archived.message.stanza.to_string()).to_document();
        Self(Element::stored(&text).unwrap_or_else(|_| Element::new("message", ns::CLIENT)))
    }

    /// The text in every language that the message has.
    pub(crate) fn bodies(&self) -> impl Iterator<Item = &Element> {
        let children = self.0.children();
        children.filter(|child| child.is("body", ns::CLIENT))
    }

    /// Whether a person wrote it, in contrast to a receipt, a marker or a retraction request.
    pub(crate) fn is_written(&self) -> bool {
        let is_retraction = self.0.child("retract", ns::RETRACT).is_some()
            || self.0.child("apply-to", ns::FASTEN).is_some();
        (self.bodies().next().is_some() || self.is_encrypted()) && !is_retraction
    }

    /// Whether an archive lists it: it was written by a person, and may have been retracted since.
    pub(crate) fn is_listed(&self) -> bool {
        self.is_written() || self.is_tombstone()
    }

    /// Whether it replaces the text of an earlier message (XEP-0308).
    pub(crate) fn is_correction(&self) -> bool {
        self.0
            .child("replace", "urn:xmpp:message-correct:0")
            .is_some()
    }

    fn is_tombstone(&self) -> bool {
        self.0.child("retracted", ns::RETRACT).is_some()
    }

    /// OMEMO messages without a payload only exchange keys.
    fn is_encrypted(&self) -> bool {
        self.0.children().any(|child| match child.name() {
            "encrypted" => child.children().any(|part| part.name() == "payload"),
            "openpgp" => true,
            _ => child.is("x", "jabber:x:encrypted"),
        })
    }
}

/// A message between users, or in a room.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ChatMessage {
    /// The archive id. XMPP clients know it as the stanza id (XEP-0359).
    pub id: String,
    /// When the server accepted the message.
    pub time: DateTime,
    #[serde(rename = "type")]
    pub kind: ChatType,
    /// The bare JID of the sender, or the domain if the server sent it. A private message from a
    /// room's occupant has the JID of the room.
    pub from: String,
    /// The bare JID of the recipient, or of the room.
    pub to: String,
    /// The sender's nickname in the room.
    pub nick: Option<String>,
    /// The text. An encrypted message has at most a fallback text, and a retracted one has none.
    pub body: Option<String>,
    /// Whether the message is end-to-end encrypted.
    pub encrypted: bool,
    /// Whether the author or a moderator has removed the message.
    pub retracted: bool,
    /// Who sent it through the API, such as `API key portal`; null for an XMPP client.
    pub sent_by: Option<String>,
    /// The whole message as XML.
    pub stanza: String,
}

/// `chat` between two parties, or `groupchat` in a room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ChatType {
    Chat,
    Groupchat,
}

impl ChatMessage {
    pub(crate) fn new(ids: &ArchiveIds, id: u64, archived: &Archived, content: &Content) -> Self {
        let message = &archived.message;
        let (from, to) = (message.from.to_string(), message.to.to_string());
        let sender = archived.publisher.as_ref().unwrap_or(&message.from);
        let is_from_room = message.from.bare == message.to.bare && archived.publisher.is_some();
        let is_private = content.0.child("x", ns::MUC_USER).is_some()
            && message.from.domain() != message.to.domain()
            && message.from.domain().ends_with(message.to.domain());
        let nick = message.from.resource.as_ref();
        let caller = archived.feed.as_ref().and_then(|feed| feed.caller.as_ref());
        Self {
            id: ids.of(id),
            time: DateTime(archived.at),
            kind: match is_from_room {
                true => ChatType::Groupchat,
                false => ChatType::Chat,
            },
            from: sender.bare.to_string(),
            to: message.to.bare.to_string(),
            nick: nick
                .filter(|_| is_from_room || is_private)
                .map(ToString::to_string),
            body: content.bodies().next().map(|body| body.text().into_owned()),
            encrypted: content.is_encrypted(),
            retracted: content.is_tombstone(),
            sent_by: caller.map(ToString::to_string),
            stanza: StanzaText::archived(&message.stanza, &from, Some(&to), &[]).to_document(),
        }
    }
}
