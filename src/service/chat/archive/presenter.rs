//! The form in which the API shows an archived message. All functions block.
//!
//! The names and doc comments of the public types appear in the OpenAPI document.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

use hearth_base::jid::Jid;
use hearth_xml::{StanzaText, ns};
use schemars::JsonSchema;
use serde::Serialize;

use super::extras::{Extras, body_without};
use super::resolver::{Resolver, Updates};
use super::stored::Stored;
use super::viewer::Viewer;
use crate::DateTime;

/// How many different reactions a message shows, and how many senders each of them names.
const REACTIONS_MAX: usize = 50;
const SENDERS_MAX: usize = 100;
/// A longer text is no emoji, in bytes.
const EMOJI_MAX: usize = 64;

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
    /// room's occupant has the occupant's JID in the room.
    pub from: String,
    /// The recipient, in the same form, or the bare JID of the room.
    pub to: String,
    /// The sender's nickname in the room.
    pub nick: Option<String>,
    /// The text. An encrypted message has at most a fallback text, and a retracted one has none.
    pub body: Option<String>,
    #[serde(flatten)]
    pub extras: Extras,
    /// The archive id of the message that this one replies to (XEP-0461).
    pub reply_to: Option<String>,
    /// Whether the message is end-to-end encrypted.
    pub encrypted: bool,
    /// Whether the author or a moderator has removed the message.
    pub retracted: bool,
    /// When the author last edited the message. Only its current state has this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub edited: Option<DateTime>,
    /// The reactions, the most frequent first. Only the message's current state has them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reactions: Option<Vec<Reaction>>,
    /// Who sent it through the API, such as `API key portal`; null for an XMPP client.
    pub sent_by: Option<String>,
    /// The whole message as XML. After an edit, its current state has the correction's.
    pub stanza: String,
}

/// `chat` between two parties, or `groupchat` in a room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ChatType {
    Chat,
    Groupchat,
}

/// An emoji with which people have reacted to a message (XEP-0444).
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Reaction {
    pub emoji: String,
    /// How many have reacted with it.
    pub count: usize,
    /// The latest 100 of them, in the form of a message's `from`.
    pub from: Vec<String>,
}

pub(crate) struct Presenter<'a> {
    pub resolver: Resolver<'a>,
    pub viewer: &'a Viewer,
}

impl Presenter<'_> {
    /// A message as it was sent. Its body keeps the quotation of a reply, for programs that ignore `replyTo`.
    pub(crate) fn as_sent(&self, one: &Stored) -> io::Result<ChatMessage> {
        self.show(one, one, &[ns::OOB, ns::FILE_SHARING])
    }

    /// Like [`Self::as_sent`], without the quotation.
    pub(crate) fn as_created(&self, one: &Stored) -> io::Result<ChatMessage> {
        self.show(one, one, &[ns::OOB, ns::FILE_SHARING, ns::REPLY])
    }

    /// A message with its latest text and its reactions.
    pub(crate) fn current(&self, original: &Stored) -> io::Result<ChatMessage> {
        Ok(self.current_version(original)?.0)
    }

    /// Also returns the number of the version that has the latest text.
    pub(crate) fn current_version(&self, original: &Stored) -> io::Result<(ChatMessage, u64)> {
        let (latest, reactions) = match original.content().is_tombstone() {
            true => (None, Vec::new()),
            false => {
                let updates = self.resolver.updates(original, false)?;
                (updates.latest()?, self.reactions(&updates)?)
            }
        };
        let version = latest.as_ref().unwrap_or(original);
        let message = ChatMessage {
            edited: latest.as_ref().map(|one| DateTime(one.found.archived.at)),
            reactions: Some(reactions),
            ..self.show(original, version, &[ns::OOB, ns::FILE_SHARING, ns::REPLY])?
        };
        Ok((message, version.id()))
    }

    fn show(
        &self,
        original: &Stored,
        version: &Stored,
        fallbacks: &[&str],
    ) -> io::Result<ChatMessage> {
        let Resolver { ids, domain, .. } = &self.resolver;
        let (archived, message, content) = (
            &original.found.archived,
            original.message(),
            version.content(),
        );
        let from = self.sender(original);
        let has_nick = original.is_groupchat() || from.resource.is_some();
        let caller = archived.feed.as_ref().and_then(|feed| feed.caller.as_ref());
        // Some clients do not repeat the reply in a correction.
        let replied_to = self.resolver.replied_to(original)?;
        let [sender, recipient] =
            [&version.message().from, &version.message().to].map(Jid::to_string);
        Ok(ChatMessage {
            id: ids.of(original.id()),
            time: DateTime(archived.at),
            kind: match original.is_groupchat() {
                true => ChatType::Groupchat,
                false => ChatType::Chat,
            },
            from: from.to_string(),
            to: original.party(&message.to, domain).to_string(),
            nick: message
                .from
                .resource
                .as_ref()
                .filter(|_| has_nick)
                .map(ToString::to_string),
            body: body_without(&content.0, fallbacks),
            extras: Extras::of(&content.0),
            reply_to: replied_to.map(|one| ids.of(one.id())),
            encrypted: content.is_encrypted(),
            retracted: content.is_tombstone(),
            edited: None,
            reactions: None,
            sent_by: caller.map(ToString::to_string),
            stanza: StanzaText::archived(&version.message().stanza, &sender, Some(&recipient), &[])
                .to_document(),
        })
    }

    fn sender(&self, one: &Stored) -> Jid {
        let (state, message) = (&self.resolver.archive.state, one.message());
        match &one.found.archived.publisher {
            None => one.party(&message.from, self.resolver.domain),
            Some(real)
                if self.viewer.sees_user(&real.bare)
                    || self.viewer.sees_real_jids(state, &message.to.bare) =>
            {
                real.bare.clone().into()
            }
            Some(_) => message.from.clone(),
        }
    }

    fn reactions(&self, updates: &Updates) -> io::Result<Vec<Reaction>> {
        let mut all = BTreeMap::<String, Reaction>::new();
        updates.for_each_reaction(|one| {
            let emojis = one
                .content()
                .0
                .child("reactions", ns::REACTIONS)
                .into_iter();
            let emojis = emojis.flat_map(|all| {
                all.children()
                    .filter(|child| child.is("reaction", ns::REACTIONS))
            });
            let emojis: BTreeSet<_> = emojis
                .map(|one| one.text().trim().to_owned())
                .take(REACTIONS_MAX)
                .collect();
            for emoji in emojis
                .into_iter()
                .filter(|text| (1..=EMOJI_MAX).contains(&text.len()))
            {
                let new = || Reaction {
                    emoji: emoji.clone(),
                    count: 0,
                    from: Vec::new(),
                };
                if all.len() < REACTIONS_MAX || all.contains_key(&emoji) {
                    let reaction = all.entry(emoji.clone()).or_insert_with(new);
                    reaction.count += 1;
                    if reaction.from.len() < SENDERS_MAX {
                        reaction.from.push(self.sender(one).to_string());
                    }
                }
            }
        })?;
        let mut all: Vec<_> = all.into_values().collect();
        all.sort_by_key(|reaction| Reverse(reaction.count));
        Ok(all)
    }
}
