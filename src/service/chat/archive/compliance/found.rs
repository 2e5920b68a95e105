//! A message as a search returns it.
//!
//! The names and doc comments of the public types appear in the OpenAPI document.

use hearth_xml::{Element, ns};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::parties::Parties;
use crate::chat::archive::content::XHTML_IM;
use crate::chat::archive::{Attachment, Extras, Metadata, Resolver, Stored};

/// One version of a message, as it was sent.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FoundMessage {
    /// The archive id.
    pub id: String,
    /// When the server accepted the message, in UTC.
    #[schemars(extend("format" = "date-time"))]
    pub time: String,
    #[serde(rename = "type")]
    pub kind: FoundType,
    /// The sender's bare JID at that time, or the occupant JID if the archive lacks the real one.
    pub from: String,
    /// The recipient in the same form, or the room.
    pub to: String,
    /// The room, also for a private message in it.
    pub room: Option<String>,
    /// The sender's nickname in the room.
    pub nick: Option<String>,
    /// The subject of the message, or the new subject of the room.
    pub subject: Option<String>,
    /// The whole text, in all its languages. An encrypted message has at most a fallback text.
    pub body: Option<String>,
    /// The files that the message links to.
    pub attachments: Vec<Attachment>,
    /// The JSON object for applications (XEP-0432).
    pub metadata: Option<Metadata>,
    /// The namespaces of its other payloads, whose content is not searched.
    #[serde(default)]
    pub payloads: Vec<String>,
    /// Whether the message is end-to-end encrypted.
    pub encrypted: bool,
    /// Whether the author or a moderator has removed it. Only a recorded message then still has its content.
    pub retracted: bool,
    /// Whether it replaces the text of an earlier message.
    pub correction: bool,
    /// The archive id of that message, if the archive has it.
    pub corrects: Option<String>,
    /// Who sent it through the API; null for an XMPP client.
    pub sent_by: Option<String>,
}

/// `chat` between two parties, `groupchat` to a room, or `private` between two occupants of a room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FoundType {
    Chat,
    Groupchat,
    Private,
}

/// Adds the formatted version of a body (XEP-0071) if it says something else, because that is what many clients show.
fn with_formatted(plain: Option<String>, formatted: String) -> Option<String> {
    let letters = |text: &str| text.replace(|one: char| !one.is_alphanumeric(), "");
    match plain {
        plain if formatted.trim().is_empty() => plain,
        Some(plain) if letters(&plain).contains(&letters(&formatted)) => Some(plain),
        Some(plain) => Some(format!("{plain}\n{formatted}")),
        None => Some(formatted),
    }
}

/// The text of an invitation to a room. One that a room forwards (XEP-0045) names its author only in there.
fn invitation_texts(message: &Element) -> impl Iterator<Item = String> {
    let mediated = || {
        let invite = message
            .child("x", ns::MUC_USER)?
            .child("invite", ns::MUC_USER)?;
        let reason = invite.child("reason", ns::MUC_USER)?.text();
        Some(format!("Invitation by {}: {reason}", invite.attr("from")?))
    };
    let direct = || message.child("x", "jabber:x:conference")?.attr("reason");
    mediated()
        .into_iter()
        .chain(direct().map(|reason| format!("Invitation: {reason}")))
}

impl FoundMessage {
    /// `None` if the record has neither content nor a payload. No element that a sender adds can hide a text.
    pub(super) fn of(one: &Stored, parties: Parties, resolver: &Resolver) -> Option<Self> {
        let (archived, content) = (&one.found.archived, one.content());
        let is_retracted = resolver.archive.state.messages.retracted.contains(one.id());
        let is_removed = is_retracted && archived.original.is_none();
        let text_of = |name: &str| {
            let elements = content
                .0
                .children()
                .filter(|child| !is_removed && child.is(name, ns::CLIENT));
            let texts: Vec<_> = elements.map(|element| element.text()).collect();
            (!texts.is_empty()).then(|| texts.join("\n"))
        };
        let formatted = content
            .0
            .children()
            .filter(|child| !is_removed && child.is("html", XHTML_IM));
        let formatted = formatted.map(Element::text_content).collect();
        let (subject, body) = (
            text_of("subject"),
            with_formatted(text_of("body"), formatted),
        );
        let invitation = invitation_texts(&content.0).filter(|_| !is_removed);
        let body = body
            .into_iter()
            .chain(invitation)
            .reduce(|one, other| format!("{one}\n{other}"));
        let Extras {
            attachments,
            metadata,
            ..
        } = match is_removed {
            true => Extras::default(),
            false => Extras::of(&content.0),
        };
        let payloads = content.payloads().filter(|_| !is_removed);
        let mut payloads: Vec<_> = payloads.map(|one| one.namespace().to_owned()).collect();
        let is_metadata = |name: &String| {
            metadata.is_some() && [ns::JSON_MESSAGE, ns::JSON].contains(&name.as_str())
        };
        if let Some(position) = payloads.iter().position(is_metadata) {
            payloads.remove(position);
        }
        let has_content = content.has_content() || content.payloads().next().is_some();
        let retracted = is_retracted || content.is_tombstone() && !has_content;
        let caller = archived.feed.as_ref().and_then(|feed| feed.caller.as_ref());
        (has_content || retracted).then(|| Self {
            id: resolver.ids.of(one.id()),
            time: archived.at.to_stamp(),
            kind: match (one.is_groupchat(), &parties.room) {
                (true, _) => FoundType::Groupchat,
                (false, Some(_)) => FoundType::Private,
                (false, None) => FoundType::Chat,
            },
            from: parties.from.jid.to_string(),
            to: parties.to.jid.to_string(),
            room: parties.room.as_ref().map(ToString::to_string),
            nick: parties.nick.as_ref().map(ToString::to_string),
            subject,
            body,
            attachments,
            metadata,
            payloads,
            encrypted: content.is_encrypted(),
            retracted,
            correction: content.corrects().is_some(),
            corrects: None,
            sent_by: caller.map(ToString::to_string),
        })
    }

    /// The URL and the description of each attachment.
    pub fn attachment_lines(&self) -> Vec<String> {
        let line = |one: &Attachment| match &one.description {
            Some(description) => format!("{} ({description})", one.url),
            None => one.url.clone(),
        };
        self.attachments.iter().map(line).collect()
    }

    /// A labelled line for the metadata and for each other payload.
    pub fn data_lines(&self) -> Vec<String> {
        let metadata = self
            .metadata
            .iter()
            .map(|json| format!("Metadata: {}", json.as_str().replace(['\r', '\n'], " ")));
        let payloads = self
            .payloads
            .iter()
            .map(|name| format!("Payload (not searched): {name}"));
        metadata.chain(payloads).collect()
    }

    /// Those of `correction`, `encrypted` and `retracted` that apply.
    pub fn flags(&self) -> Vec<&'static str> {
        let all = [
            ("correction", self.correction),
            ("encrypted", self.encrypted),
            ("retracted", self.retracted),
        ];
        all.into_iter()
            .filter_map(|(name, is_set)| is_set.then_some(name))
            .collect()
    }

    pub(super) fn searchable_parts(&self) -> Vec<String> {
        let mut parts = self.attachment_lines();
        parts.extend(self.subject.iter().chain(&self.body).cloned());
        if let Some(json) = &self.metadata {
            parts.push(json.as_str().to_owned());
            parts.extend(json_strings(json.as_str()));
        }
        parts
    }
}

/// The keys and string values of a JSON text, with their escapes decoded. Unlike a parsed object, it includes repeated keys.
fn json_strings(mut json: &str) -> impl Iterator<Item = String> {
    std::iter::from_fn(move || {
        json = json.get(json.find('"')?..)?;
        let mut strings = serde_json::Deserializer::from_str(json).into_iter::<String>();
        let string = strings.next()?.ok()?;
        json = json.get(strings.byte_offset()..)?;
        Some(string)
    })
}
