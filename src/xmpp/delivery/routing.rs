//! Routes stanzas to sessions on this or another node, bypassing the Raft log.
//!
//! Client-to-client IQs and other ephemeral stanzas need not survive a node failure.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use hearth_base::jid::Jid;
use hearth_state::State;
use hearth_state::sessions::Session;
use hearth_xml::{Element, Limits, StanzaText};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::outbox::Outgoing;
use crate::server::Server;
use crate::sm::handover;
use crate::stanza_error::{StanzaCondition, StanzaError};

/// A stanza that is forwarded to another node.
#[derive(Debug, Serialize, Deserialize)]
struct Parcel {
    /// The stream ids of the recipient sessions. Never empty: an empty list would encode as
    /// [`handover::MARK`].
    streams: Vec<u64>,
    stanza: String,
    /// See [`Outgoing::is_addressed`].
    is_addressed: bool,
    shown: Option<Shown>,
}

/// The sender of directed presence, and whether it is available or unavailable presence.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Shown {
    pub sender: Jid,
    pub is_available: bool,
}

/// Receives stanzas from other nodes until this node stops.
pub async fn receive(server: Arc<Server>) {
    while let Some(delivery) = server.service.receive().await {
        // This node has applied what the sender had applied. Those events must reach its clients
        // first.
        server.all_told().await;
        for content in &delivery.contents {
            if let Some(word) = content.strip_prefix(&[handover::MARK]) {
                server.hear(delivery.from, word);
                continue;
            }
            match postcard::from_bytes(content) {
                Ok(parcel) => server.accept_parcel(parcel),
                Err(error) => {
                    tracing::warn!(from = %delivery.from, %error, "cannot decode a stanza from another node");
                }
            }
        }
    }
}

impl Server {
    /// Sends a stanza to sessions on any node.
    pub fn deliver(&self, sessions: &[Arc<Session>], outgoing: &Outgoing) {
        self.deliver_shown(sessions, outgoing, None);
    }

    /// Like [`Server::deliver`], but also tracks the stanza if it is directed presence.
    pub fn deliver_shown(
        &self,
        sessions: &[Arc<Session>],
        outgoing: &Outgoing,
        shown: Option<&Shown>,
    ) {
        let mut elsewhere = BTreeMap::<Uuid, Vec<u64>>::new();
        for session in sessions {
            if session.node == self.service.parts.node {
                if !self.put(session.stream, outgoing, shown) {
                    self.bounce(&outgoing.stanza);
                }
            } else {
                let streams = elsewhere.entry(session.node).or_default();
                streams.push(session.stream);
            }
        }
        for (node, streams) in elsewhere {
            self.send_parcel(node, streams, outgoing, shown);
        }
    }

    /// Queues a stanza for a local client, or forwards it if the session has moved to another node.
    /// Returns false if the session is unknown.
    fn put(&self, stream: u64, outgoing: &Outgoing, shown: Option<&Shown>) -> bool {
        if let Some(client) = self.clients.get(stream) {
            let may_get_it = shown.is_none_or(|shown| self.note(shown, stream));
            if !may_get_it || client.outbox.accept(outgoing.clone()) {
                return true;
            }
        }
        let moved = self.clients.moved_to(stream);
        if let Some(node) = moved {
            self.send_parcel(node, vec![stream], outgoing, shown);
        }
        moved.is_some()
    }

    /// Tracks directed presence to a client. Returns whether the stanza may be delivered.
    fn note(&self, shown: &Shown, stream: u64) -> bool {
        let Shown {
            sender,
            is_available,
        } = shown;
        if !is_available {
            self.directed.remove(sender, stream);
            return true;
        }
        if !self.directed.add(sender, stream, &self.clients) {
            return false;
        }
        // If the sender's session has already ended, no unavailable presence would ever follow.
        let is_there = self.service.local().sessions.get(sender).is_some();
        if !is_there {
            self.directed.remove(sender, stream);
        }
        is_there
    }

    fn send_parcel(
        &self,
        node: Uuid,
        streams: Vec<u64>,
        outgoing: &Outgoing,
        shown: Option<&Shown>,
    ) {
        let parcel = Parcel {
            streams,
            stanza: outgoing.stanza.as_str().to_owned(),
            is_addressed: outgoing.is_addressed,
            shown: shown.cloned(),
        };
        let content = postcard::to_allocvec(&parcel).map(Bytes::from);
        let sent = content.map(|content| self.service.send(node, content));
        if !matches!(sent, Ok(Ok(()))) {
            self.bounce(&outgoing.stanza);
        }
    }

    fn accept_parcel(&self, parcel: Parcel) {
        let outgoing = Outgoing {
            is_addressed: parcel.is_addressed,
            ..Outgoing::new(StanzaText::of_node(parcel.stanza).into())
        };
        let (streams, shown) = (parcel.streams.iter(), parcel.shown.as_ref());
        let delivered = streams.filter(|one| self.put(**one, &outgoing, shown));
        if delivered.count() == 0 {
            self.bounce(&outgoing.stanza);
        }
    }

    /// Returns `service-unavailable` to the sender of an undeliverable IQ request.
    pub fn bounce(&self, stanza: &StanzaText) {
        if !stanza.as_str().starts_with("<iq") {
            return;
        }
        let stanza = stanza.to_document();
        let Ok(stanza) = Element::parse(stanza.as_bytes(), &Limits::AFTER_LOGIN) else {
            return;
        };
        let error = StanzaError::new(StanzaCondition::ServiceUnavailable);
        let sender = stanza.attr("from").and_then(|from| Jid::parse(from).ok());
        if let (Some(answer), Some(sender)) = (error.answer(&stanza), sender) {
            self.deliver_to(&self.service.local(), &sender, &answer);
        }
    }

    /// Sends a fully addressed stanza to the session of a full JID. Returns whether that session
    /// exists.
    pub fn deliver_to(&self, state: &State, to: &Jid, stanza: &Element) -> bool {
        let session = state.sessions.get(to);
        if let Some(session) = session {
            let outgoing = Outgoing::new(StanzaText::addressed(stanza).into());
            self.deliver(std::slice::from_ref(session), &outgoing);
        }
        session.is_some()
    }
}
