//! Classifies messages by their type, content and processing hints (XEP-0334): which are stored,
//! and which are copied to other clients.

use hearth_service::Service;
use hearth_service::archive::purpose;
use hearth_state::messages::Handling;
use hearth_xml::{Element, ns};

pub(crate) fn has_hint(stanza: &Element, name: &str) -> bool {
    stanza.child(name, ns::HINTS).is_some()
}

/// Whether the message goes through the log because of its content, to a user or to a room. Others
/// may too; see [`must_be_recorded`].
pub(crate) fn is_logged(stanza: &Element) -> bool {
    if stanza.attr("type") != Some("groupchat") {
        return must_be_stored(stanza);
    }
    has_body(stanza) || stanza.child("subject", ns::CLIENT).is_some() || is_worth_storing(stanza)
}

/// Whether a message to a user is stored, and queued while the user is offline.
pub(crate) fn must_be_stored(stanza: &Element) -> bool {
    let kind = stanza.attr("type").unwrap_or("normal");
    let is_for_user = !matches!(kind, "groupchat" | "headline" | "error");
    is_for_user && is_worth_storing(stanza)
}

/// Whether a message that would bypass the log has to go through it, because all messages are recorded.
pub(crate) fn must_be_recorded(stanza: &Element, service: &Service) -> bool {
    let is_protocol = || {
        stanza.attr("type") == Some("error")
            || stanza.child("result", ns::MAM).is_some()
            || stanza.child("event", ns::PUBSUB_EVENT).is_some()
    };
    !is_automatic(stanza)
        && service.local().messages.records_all()
        && (has_body(stanza) || !is_protocol())
}

/// Everything but chat states is stored, between users and in rooms, unless a hint says otherwise
/// (XEP-0160 §3, XEP-0334).
pub(crate) fn is_worth_storing(stanza: &Element) -> bool {
    !has_hint(stanza, "no-store")
        && (has_hint(stanza, "store") || !(is_chat_state(stanza) || is_message_event(stanza)))
}

/// Whether the message is only a legacy event such as "displayed" (XEP-0022). Like a chat state, it is
/// dropped without an error if its recipient has left (RFC 6121 §8.5.3.2.1).
fn is_message_event(stanza: &Element) -> bool {
    let is_event = |child: &Element| child.is("x", ns::MESSAGE_EVENTS);
    stanza.children().any(is_event)
        && stanza
            .children()
            .all(|child| is_event(child) || accompanies_chat_state(child))
}

/// Whether the message contains at most a chat state, such as "composing". An empty message counts too.
pub(crate) fn is_chat_state(stanza: &Element) -> bool {
    stanza.children().all(accompanies_chat_state)
}

/// Whether the message has only what clients send by themselves: chat states, receipts and markers.
pub(crate) fn is_automatic(stanza: &Element) -> bool {
    let namespaces = [ns::RECEIPTS, ns::MARKERS, ns::MESSAGE_EVENTS];
    stanza.name() == "message"
        && stanza
            .children()
            .all(|child| accompanies_chat_state(child) || namespaces.contains(&child.namespace()))
}

/// Whether the element is a chat state, or metadata that has no content of its own.
fn accompanies_chat_state(child: &Element) -> bool {
    match child.namespace() {
        ns::CHAT_STATES | ns::HINTS | ns::STANZA_ID | ns::CARBONS | ns::DELAY => true,
        ns::CLIENT => child.name() == "thread",
        _ => false,
    }
}

/// Whether the message is part of a conversation. Some clients send receipts, markers and the like
/// without a type (XEP-0280 §6.1).
pub(crate) fn is_conversational(stanza: &Element) -> bool {
    let belongs = |child: &Element| {
        let namespace = child.namespace();
        [ns::CHAT_STATES, ns::RECEIPTS, ns::MARKERS, ns::REACTIONS].contains(&namespace)
    };
    match stanza.attr("type") {
        Some("chat") => true,
        None | Some("normal") => !has_body(stanza) && stanza.children().any(belongs),
        _ => false,
    }
}

fn has_body(stanza: &Element) -> bool {
    stanza.child("body", ns::CLIENT).is_some()
}

pub(crate) fn is_private(stanza: &Element) -> bool {
    has_hint(stanza, "no-copy") || stanza.child("private", ns::CARBONS).is_some()
}

pub(crate) fn handling(stanza: &Element) -> Handling {
    Handling {
        purpose: purpose(stanza),
        is_chat: is_conversational(stanza),
        has_body: has_body(stanza),
        is_transient: has_hint(stanza, "no-permanent-store"),
        is_private: is_private(stanza),
    }
}
