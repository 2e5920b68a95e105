//! Two clients that talk to each other, so that one test covers both chats and rooms.

use serde_json::{Value, json};

use super::{ChatApi, case, correction};
use crate::harness::{Checked, Element, Json, TestNode, User, body, message};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Chat,
    /// Bob owns it, and the nicknames are `Ann` and `Bob`.
    Room,
}

/// How Ann sends or changes a message.
#[derive(Clone, Copy, Debug)]
pub(crate) enum By {
    Api,
    Client,
}

/// Each method that sends something returns the stanza that the other user gets.
pub(crate) struct Dialogue<'a> {
    node: &'a TestNode,
    api: ChatApi,
    pub is_room: bool,
    pub ann: User,
    pub bob: User,
    pub to_ann: String,
    pub to_bob: String,
    /// The owner of the archive in which Ann's messages can be changed.
    pub archive: String,
    pub bobs_archive: String,
}

impl<'a> Dialogue<'a> {
    pub(crate) fn new(node: &'a TestNode, kind: Kind) -> Self {
        let (ann, bob) = (node.online(), node.online());
        let room = (kind == Kind::Room).then(|| node.create_room(&bob.jid));
        if let Some(room) = &room {
            bob.join(room, "Bob");
            ann.join(room, "Ann");
        }
        let room_or = |other| room.as_ref().unwrap_or(other).clone();
        Self {
            node,
            api: ChatApi::new(node),
            is_room: room.is_some(),
            to_ann: room_or(&ann.jid),
            to_bob: room_or(&bob.jid),
            archive: room_or(&ann.name),
            bobs_archive: room_or(&bob.name),
            ann,
            bob,
        }
    }

    /// A chat and then a room, each with new users.
    pub(crate) fn each_kind(node: &'a TestNode) -> impl Iterator<Item = Self> {
        [Kind::Chat, Kind::Room].into_iter().map(|kind| {
            case(&kind);
            Self::new(node, kind)
        })
    }

    /// Sends a text from Ann.
    #[track_caller]
    pub(crate) fn say(&self, by: By, text: &str) -> Element {
        match by {
            By::Api => self.post(json!({"body": text})),
            By::Client => self.write(&body(text)),
        }
    }

    /// Sends as Ann through the API.
    #[track_caller]
    pub(crate) fn post(&self, fields: Value) -> Element {
        let request = fields.with(json!({"from": self.ann.name, "to": self.to_bob}));
        let sent = self.api.submit(request).with_status(201);
        loop {
            let stanza = self.bob.expect(message().having("stanza-id"));
            if sent["id"] == stanza.stanza_id() {
                return stanza;
            }
        }
    }

    /// Sends from Ann's client.
    #[track_caller]
    pub(crate) fn write(&self, content: &str) -> Element {
        self.write_with_id(&self.node.unique("message"), content)
    }

    #[track_caller]
    pub(crate) fn write_with_id(&self, id: &str, content: &str) -> Element {
        self.ann.message_with_id(&self.to_bob, id, content);
        self.delivery(&self.ann, &self.bob, id)
    }

    /// Sends from Bob's client.
    #[track_caller]
    pub(crate) fn answer(&self, content: &str) -> Element {
        let id = self.node.unique("message");
        self.bob.message_with_id(&self.to_ann, &id, content);
        self.delivery(&self.bob, &self.ann, &id)
    }

    #[track_caller]
    fn delivery(&self, sender: &User, recipient: &User, id: &str) -> Element {
        if self.is_room {
            sender.expect(message().id(id));
        }
        recipient.expect(message().id(id))
    }

    #[track_caller]
    pub(crate) fn edit(&self, by: By, original: &Element, text: &str) -> Element {
        match by {
            By::Client => self.write(&correction(text, original.attr("id"))),
            By::Api => {
                self.api
                    .edit(&self.archive, original.stanza_id(), text)
                    .ok();
                self.bob.expect(message().having("replace"))
            }
        }
    }

    /// In a room, the API's retraction is a moderation notice.
    #[track_caller]
    pub(crate) fn retract(&self, by: By, original: &Element) -> Element {
        match by {
            By::Client => _ = self.ann.retract(&self.to_bob, self.reference(original)),
            By::Api => _ = self.api.retract(&self.archive, original.stanza_id()).ok(),
        }
        self.bob.expect(message().having("retract"))
    }

    /// The id by which a reply, a reaction, a marker or a retraction refers to a message.
    pub(crate) fn reference<'m>(&self, stanza: &'m Element) -> &'m str {
        match self.is_room {
            true => stanza.stanza_id(),
            false => stanza.attr("id"),
        }
    }

    /// The current state of a message.
    #[track_caller]
    pub(crate) fn state(&self, stanza: &Element) -> Value {
        self.api.fetch(&self.archive, stanza.stanza_id())
    }

    /// The current state of each message.
    #[track_caller]
    pub(crate) fn states(&self) -> Value {
        self.api.updates().archived(&self.archive)
    }

    /// Each version of each message.
    #[track_caller]
    pub(crate) fn versions(&self) -> Value {
        self.api.archived(&self.archive)
    }

    /// The last text and the unread count of Bob's only conversation.
    #[track_caller]
    pub(crate) fn inbox(&self) -> Value {
        let [conversation] = super::exactly(&self.api.conversations(&self.bob.name));
        assert_eq!(conversation[0], self.to_ann);
        conversation.items()[1..].into()
    }

    /// The feed parameter that selects Ann's messages.
    pub(crate) fn feed_filter(&self) -> (&str, &str) {
        (if self.is_room { "room" } else { "to" }, &self.bobs_archive)
    }
}
