//! Builds the stanzas that several modules deliver: stored messages and unavailable presence.

use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Domain;
use hearth_base::jid::{BareJid, Jid};
use hearth_service::archive::ArchiveIds;
use hearth_state::messages::{Archived, Message, Sent};
use hearth_xml::{Element, StanzaText, ns};

const NOTICEABLE_DELAY: Duration = Duration::from_secs(5);

/// The `<stanza-id/>` of an archived message (XEP-0359).
fn stanza_id(id: String, by: &BareJid) -> Element {
    Element::new("stanza-id", ns::STANZA_ID)
        .with_attr("by", by.to_string())
        .with_attr("id", id)
}

/// The message's id in the archive of the user `by`. `None` for a transient message.
fn own_id(ids: &ArchiveIds, id: u64, message: &Message, by: &BareJid) -> Option<Element> {
    (!message.handling.is_transient).then(|| stanza_id(ids.of(id), by))
}

/// A stored message with its addresses, and with `more` children.
pub(crate) fn message_text(message: &Message, more: &[Element]) -> StanzaText {
    let from = message.from.to_string();
    let to = message.to.to_string();
    StanzaText::archived(&message.stanza, &from, Some(&to), more)
}

/// A message as it is delivered live to this user's clients.
pub(crate) fn live(sent: &Sent, ids: &ArchiveIds, user: &BareJid) -> StanzaText {
    let id = own_id(ids, sent.id, &sent.message, user);
    message_text(&sent.message, id.as_slice())
}

fn delay(by: &str, archived: &Archived) -> Element {
    Element::new("delay", ns::DELAY)
        .with_attr("from", by)
        .with_attr("stamp", archived.at.to_stamp())
}

/// A message for another domain. If it has waited, it says since when (XEP-0203), unless a room
/// would take it for history.
pub(crate) fn outbound(archived: &Archived) -> StanzaText {
    let message = &archived.message;
    let is_late =
        archived.at.later(NOTICEABLE_DELAY) < Timestamp::now() && !message.handling.is_transient;
    let delay = is_late.then(|| delay(message.from.domain(), archived));
    message_text(message, delay.as_slice())
}

/// An offline message, with its `<delay/>` (XEP-0160).
pub(crate) fn delayed(id: u64, archived: &Archived, ids: &ArchiveIds) -> StanzaText {
    let message = &archived.message;
    let delay = delay(message.to.domain(), archived);
    let id = own_id(ids, id, message, &message.to.bare);
    let more: Vec<Element> = id.into_iter().chain([delay]).collect();
    message_text(message, &more)
}

/// A room message, without the `to` of the receiving occupant.
pub(crate) fn room_message(
    from: &Jid,
    stanza: &str,
    id: Option<String>,
    more: &[Element],
) -> StanzaText {
    let id = id.map(|id| stanza_id(id, &from.bare));
    let all: Vec<Element> = id.into_iter().chain(more.iter().cloned()).collect();
    StanzaText::archived(stanza, &from.to_string(), None, &all)
}

/// A message from a room's history. `by` is the sender's occupant id.
pub(crate) fn room_history_message(
    id: String,
    archived: &Archived,
    by: Option<Element>,
) -> StanzaText {
    let message = &archived.message;
    let delay = delay(&message.to.to_string(), archived);
    let more: Vec<Element> = [delay].into_iter().chain(by).collect();
    let id = (!message.handling.is_transient).then_some(id);
    room_message(&message.from, &message.stanza, id, &more)
}

/// Unavailable presence on behalf of `jid`.
pub(crate) fn unavailable(jid: &Jid) -> Element {
    Element::new("presence", ns::CLIENT)
        .with_attr("from", jid.to_string())
        .with_attr("type", "unavailable")
}

/// A headline message from the server to its clients.
pub(crate) fn announcement(domain: &Domain, subject: Option<&str>, text: &str) -> Element {
    let subject = subject.map(|text| Element::new("subject", ns::CLIENT).with_text(text));
    Element::new("message", ns::CLIENT)
        .with_attr("from", domain.as_str())
        .with_attr("type", "headline")
        .with_children(subject)
        .with_child(Element::new("body", ns::CLIENT).with_text(text))
}
