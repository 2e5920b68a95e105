//! The path of a stanza from sender to recipient. This file delivers committed messages to the
//! clients on this node.
//!
//! ```text
//! messages ─▶ submission ─▶ Raft log ─▶ dispatcher ─▶ outbox ─▶ backlog ─▶ client
//! ```
//!
//! ```text
//! messages     handles messages from clients
//! submission   batches one client's messages and proposes them
//! dispatcher   dispatches state machine events to clients, in log order
//! outbox       the bounded outgoing queue of one client
//! backlog      the ordered items that are waiting to be written to a client
//! routing      routes stanzas that bypass the Raft log
//! ```

pub(crate) mod backlog;
pub(crate) mod dispatcher;
pub(crate) mod messages;
pub(crate) mod outbox;
pub(crate) mod routing;
pub(crate) mod submission;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use hearth_base::jid::{BareJid, Jid};
use hearth_service::ServiceError;
use hearth_service::archive::ArchiveIds;
use hearth_state::messages::{Archived, Message, Sent};
use hearth_state::sessions::Session;
use hearth_state::{Refusal, State};
use hearth_xml::ns;
use hearth_xml::{Element, Limits, StanzaText};
use outbox::Outgoing;

use super::carbons::{Direction, copy};
use super::server::Server;
use super::session::clients::Client;
use crate::stanza_error::{StanzaCondition, StanzaError};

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

fn text(message: &Message, more: &[Element]) -> StanzaText {
    let (from, to) = (message.from.to_string(), message.to.to_string());
    StanzaText::archived(&message.stanza, &from, Some(&to), more)
}

/// A message as it is delivered live to this user's clients.
fn live(sent: &Sent, ids: &ArchiveIds, user: &BareJid) -> StanzaText {
    let id = own_id(ids, sent.id, &sent.message, user);
    text(&sent.message, id.as_slice())
}

/// An offline message, with its `<delay/>` (XEP-0160).
pub fn delayed(id: u64, archived: &Archived, ids: &ArchiveIds) -> StanzaText {
    let message = &archived.message;
    let delay = Element::new("delay", ns::DELAY)
        .with_attr("from", message.to.domain())
        .with_attr("stamp", archived.at.to_stamp());
    let id = own_id(ids, id, message, &message.to.bare);
    let more: Vec<Element> = id.into_iter().chain([delay]).collect();
    text(message, &more)
}

/// A room message, without the `to` of the receiving occupant.
pub fn room_message(from: &Jid, stanza: &str, id: Option<String>, more: &[Element]) -> StanzaText {
    let id = id.map(|id| stanza_id(id, &from.bare));
    let all: Vec<Element> = id.into_iter().chain(more.iter().cloned()).collect();
    StanzaText::archived(stanza, &from.to_string(), None, &all)
}

/// A message from a room's history. `by` is the sender's occupant id.
pub fn room_history_message(id: String, archived: &Archived, by: Option<Element>) -> StanzaText {
    let message = &archived.message;
    let delay = Element::new("delay", ns::DELAY)
        .with_attr("from", message.to.to_string())
        .with_attr("stamp", archived.at.to_stamp());
    let more: Vec<Element> = [delay].into_iter().chain(by).collect();
    let id = (!message.handling.is_transient).then_some(id);
    room_message(&message.from, &message.stanza, id, &more)
}

impl Server {
    /// The client of a session, if this node delivers events to it. The state may be ahead of the
    /// dispatcher and already show the session on another node.
    pub fn local_client(&self, session: &Session) -> Option<Arc<Client>> {
        let client = self.clients.get(session.stream)?;
        let is_match = match client.session.get() {
            Some((_, serial)) => *serial == session.serial,
            // The client is still binding, so the stream id and the node identify it.
            None => session.node == self.service.deps.node,
        };
        (is_match && client.is_local.load(Ordering::Relaxed)).then_some(client)
    }

    /// Sends a carbon to those of the sessions that are on this node.
    fn deliver_carbon(&self, sessions: &[Arc<Session>], copied: impl FnOnce() -> Option<Outgoing>) {
        let here = sessions.iter().filter_map(|one| self.local_client(one));
        let here: Vec<_> = here.collect();
        if let Some(copy) = (!here.is_empty()).then(copied).flatten() {
            here.iter().for_each(|one| one.outbox.push(copy.clone()));
        }
    }

    /// Delivers a message to its recipients on this node, and carbons to the other clients of both
    /// users.
    pub fn deliver_message(&self, state: &State, sent: &Sent) {
        let message = &sent.message;
        let ids = self.service.archive_ids(state);
        let stanza = Arc::new(live(sent, &ids, &message.to.bare));
        for client in sent
            .recipients
            .iter()
            .filter_map(|one| self.local_client(one))
        {
            client.outbox.push(Outgoing::archived(Arc::clone(&stanza)));
        }
        if message.handling.is_private {
            return;
        }
        let kind = message.handling.is_chat.then_some("chat");
        let direction = Direction::to_recipient(&message.from, &message.to);
        self.deliver_carbon(&sent.copied, || {
            let is_archived = sent.confirms_copies;
            copy(direction, &sent.copied, kind, &stanza).map(|copy| Outgoing {
                is_archived,
                ..copy
            })
        });
        let copied = self.sender_carbon_sessions(state, &message.from, &message.to);
        self.deliver_carbon(&copied, || {
            let stanza = live(sent, &ids, &message.from.bare);
            copy(Direction::Sent, &copied, kind, &stanza)
        });
    }

    /// Delivers offline messages to a client.
    pub fn deliver_offline_messages(&self, session: &Session, messages: &[u64]) {
        if let Some(client) = self.local_client(session) {
            client.outbox.push_offline(messages.to_vec());
        }
    }

    /// Bounces an undeliverable message to its sender (RFC 6121 §8.5).
    pub fn bounce_message(&self, session: &Session, message: &Message, refusal: &Refusal) {
        let Some(client) = self.local_client(session) else {
            return;
        };
        let stanza = text(message, &[]).to_document();
        let error = match refusal {
            Refusal::UserNotFound(_) | Refusal::Blocked => {
                StanzaCondition::ServiceUnavailable.into()
            }
            refusal => StanzaError::from(ServiceError::Refused(refusal.clone())),
        };
        let response = Element::parse(stanza.as_bytes(), &Limits::AFTER_LOGIN).ok();
        let response = response.and_then(|stanza| error.reply_to(&stanza));
        if let Some(response) = response {
            let response = Arc::new(StanzaText::addressed(&response));
            client.outbox.push(Outgoing::new(response));
        }
    }
}
