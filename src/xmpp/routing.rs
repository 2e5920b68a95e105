//! Brings stanzas to sessions, on this node or on another one, without the log.
//!
//! What a client asks another one, or tells it in passing, need not survive a node.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::handover;
use super::outbox::Outgoing;
use super::server::Server;
use super::stream::{Element, Limits, StanzaCondition, StanzaError, StanzaText};
use crate::base::jid::Jid;
use crate::state::State;
use crate::state::sessions::Session;

/// A stanza on its way to another node.
#[derive(Debug, Serialize, Deserialize)]
struct Parcel {
    /// The streams of the sessions that it is for. There is at least one: [`handover::MARK`] stands for
    /// none.
    streams: Vec<u64>,
    stanza: String,
    /// See [`Outgoing::is_addressed`].
    is_addressed: bool,
    shown: Option<Shown>,
}

/// Who shows himself by a presence stanza, or hides again.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Shown {
    pub sender: Jid,
    pub is_available: bool,
}

/// Takes stanzas from other nodes until this one stops.
pub async fn receive(server: Arc<Server>) {
    while let Some(delivery) = server.service.receive().await {
        // This node has applied what the sender had. Its clients have to know that first.
        server.all_told().await;
        for content in &delivery.contents {
            if let Some(word) = content.strip_prefix(&[handover::MARK]) {
                server.hear(delivery.from, word);
                continue;
            }
            match postcard::from_bytes(content) {
                Ok(parcel) => server.accept_parcel(parcel),
                Err(error) => {
                    tracing::warn!(from = %delivery.from, %error, "another node has sent a stanza that cannot be read");
                }
            }
        }
    }
}

impl Server {
    /// Sends a stanza to sessions, wherever they are.
    pub fn deliver(&self, sessions: &[Arc<Session>], outgoing: &Outgoing) {
        self.deliver_shown(sessions, outgoing, None);
    }

    /// Like [`Server::deliver`]; of presence it says whom it shows.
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

    /// Puts a stanza into the outbox of a client, or sends it after a client that has gone on at
    /// another node. False if there is neither.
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

    /// Remembers that somebody shows himself to a client; whether the client may get the stanza.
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
        // If the sender has gone by now, nobody else would say so.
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

    /// Tells the sender of a request that nobody will answer it.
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

    /// Sends a stanza with its addresses to the session of a full JID; whether there is one.
    pub fn deliver_to(&self, state: &State, to: &Jid, stanza: &Element) -> bool {
        let session = state.sessions.get(to);
        if let Some(session) = session {
            let outgoing = Outgoing::new(StanzaText::addressed(stanza).into());
            self.deliver(std::slice::from_ref(session), &outgoing);
        }
        session.is_some()
    }
}
