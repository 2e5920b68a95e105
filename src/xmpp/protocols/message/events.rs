//! Delivers committed messages, their carbons and their bounces to the clients on this node.

use std::cell::LazyCell;
use std::sync::Arc;

use hearth_service::ServiceError;
use hearth_state::messages::{Message, Sent};
use hearth_state::sessions::Session;
use hearth_state::{Refusal, State};
use hearth_xml::{Element, StanzaText};

use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::delivery::stanzas::{live, message_text};
use crate::foundations::routing::router::Router;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::carbons::{Direction, copy, sender_carbon_sessions};

/// Sends a carbon to those of the sessions that are on this node.
fn deliver_carbon(
    router: &Router,
    sessions: &[Arc<Session>],
    build_carbon: impl FnOnce() -> Option<Outgoing>,
) {
    let clients: Vec<_> = sessions
        .iter()
        .filter_map(|session| router.local_client(session))
        .collect();
    if clients.is_empty() {
        return;
    }

    if let Some(carbon) = build_carbon() {
        for client in &clients {
            client.outbox.push(carbon.clone());
        }
    }
}

/// Delivers a message to its recipients on this node, and carbons to the other clients of both
/// users.
pub(crate) fn deliver_message(router: &Router, state: &State, sent: &Sent) {
    let message = &sent.message;

    // The stanza is built lazily, because most nodes have none of the recipients.
    let ids = LazyCell::new(|| router.service.archive.ids(state));
    let stanza = LazyCell::new(|| Arc::new(live(sent, &ids, &message.to.bare)));
    let recipients = sent.recipients.iter();
    for client in recipients.filter_map(|session| router.local_client(session)) {
        client.outbox.push(Outgoing::archived(Arc::clone(&stanza)));
    }

    if message.handling.is_private {
        return;
    }
    let kind = message.handling.is_chat.then_some("chat");
    let direction = Direction::to_recipient(&message.from, &message.to);
    deliver_carbon(router, &sent.copied, || {
        let is_archived = sent.confirms_copies;
        copy(direction, &sent.copied, kind, &stanza).map(|copy| Outgoing {
            is_archived,
            ..copy
        })
    });

    let sender_sessions =
        sender_carbon_sessions(&router.service, state, &message.from, &message.to);
    deliver_carbon(router, &sender_sessions, || {
        // Built again, because its `<stanza-id/>` must name the sender's archive.
        let stanza = live(sent, &ids, &message.from.bare);
        copy(Direction::Sent, &sender_sessions, kind, &stanza)
    });
}

/// Delivers offline messages to a client.
pub(crate) fn deliver_offline_messages(router: &Router, session: &Session, messages: &[u64]) {
    if let Some(client) = router.local_client(session) {
        client.outbox.push_offline(messages.to_vec());
    }
}

/// Bounces an undeliverable message to its sender (RFC 6121 §8.5).
pub(crate) fn bounce_message(
    router: &Router,
    session: &Session,
    message: &Message,
    refusal: &Refusal,
) {
    let Some(client) = router.local_client(session) else {
        return;
    };
    if let Some(response) = error_reply(message, &refusal_error(refusal)) {
        let response = Arc::new(StanzaText::addressed(&response));
        client.outbox.push(Outgoing::new(response));
    }
}

/// The error for a message that the state machine has refused.
pub(crate) fn refusal_error(refusal: &Refusal) -> StanzaError {
    match refusal {
        Refusal::UserNotFound(_) | Refusal::Blocked => StanzaCondition::ServiceUnavailable.into(),
        refusal => StanzaError::from(ServiceError::Refused(refusal.clone())),
    }
}

/// The error stanza that returns a logged message to its sender.
pub(crate) fn error_reply(message: &Message, error: &StanzaError) -> Option<Element> {
    error.reply_to(&Element::stored(&message_text(message, &[]).to_document()).ok()?)
}
