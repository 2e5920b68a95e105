//! Routes stanzas to sessions, components and other servers, bypassing the Raft log.
//!
//! Client-to-client IQs and other ephemeral stanzas need not survive a node failure.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use hearth_base::jid::Jid;
use hearth_service::cluster::RelayError;
use hearth_service::domains::DomainOwner;
use hearth_state::State;
use hearth_state::sessions::Session;
use hearth_xml::{Element, StanzaText};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::router::Router;
use crate::foundations::catch_up::Topic;
use crate::foundations::delivery::handling::is_chat_state;
use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::session::clients::Client;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// With this much waiting for a client or a component, senders are refused before the recipient would be disconnected.
const MAX_RECIPIENT_BYTES: usize = 4 << 20;

/// A stanza that is forwarded to another node.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RoutedStanza {
    /// The stream ids of the recipient sessions, or of a component. Never empty: an empty list would encode as
    /// the prefix of a handover message.
    streams: Vec<u64>,
    stanza: String,
    /// See [`Outgoing::is_addressed`].
    is_addressed: bool,
    directed: Option<DirectedSender>,
}

/// The sender of directed presence, and whether it is available or unavailable presence.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct DirectedSender {
    pub sender: Jid,
    pub is_available: bool,
}

impl Router {
    /// Sends a stanza to sessions on any node.
    pub(crate) fn deliver(&self, sessions: &[Arc<Session>], outgoing: &Outgoing) {
        self.deliver_directed(sessions, outgoing, None);
    }

    /// Like [`Router::deliver`], but also tracks the stanza if it is directed presence.
    pub(crate) fn deliver_directed(
        &self,
        sessions: &[Arc<Session>],
        outgoing: &Outgoing,
        directed: Option<&DirectedSender>,
    ) {
        let mut remote = BTreeMap::<Uuid, Vec<u64>>::new();
        for session in sessions {
            if session.node == self.service.own_node() {
                if !self.enqueue_or_forward(session.stream, outgoing, directed) {
                    self.bounce(&outgoing.stanza);
                }
            } else {
                let streams = remote.entry(session.node).or_default();
                streams.push(session.stream);
            }
        }

        for (node, streams) in remote {
            self.forward_to_node(node, streams, outgoing, directed);
        }
    }

    /// Queues a stanza for a local client, or forwards it if the session has moved to another node.
    /// Returns false if the session is unknown.
    fn enqueue_or_forward(
        &self,
        stream: u64,
        outgoing: &Outgoing,
        directed: Option<&DirectedSender>,
    ) -> bool {
        if let Some(client) = self.clients.get(stream) {
            if self.offer_to_client(&client, outgoing, directed) {
                return true;
            }
        } else if let Some(link) = self.components.by_stream(stream) {
            let is_refused = link.queued_bytes() > MAX_RECIPIENT_BYTES
                && self.refuse_if_awaited(&outgoing.stanza);
            return is_refused || link.push(Arc::clone(&outgoing.stanza));
        }

        let moved = self.clients.moved_to(stream);
        if let Some(node) = moved {
            self.forward_to_node(node, vec![stream], outgoing, directed);
        }
        moved.is_some()
    }

    /// Queues, refuses or drops a stanza for a local client. Returns false if its session has been
    /// handed over to another node.
    fn offer_to_client(
        &self,
        client: &Client,
        outgoing: &Outgoing,
        directed: Option<&DirectedSender>,
    ) -> bool {
        if client.outbox.queued_bytes() > MAX_RECIPIENT_BYTES
            && self.refuse_if_awaited(&outgoing.stanza)
        {
            return true;
        }

        if let Some(directed) = directed {
            if !self.track_directed_presence(directed, client.stream) {
                return true;
            }
            let topic = Topic::Presence(directed.sender.clone());
            client.outbox.supersede(&self.journal.entry(topic));
        }

        client.outbox.try_push(outgoing.clone())
    }

    /// Returns a message or a request for which there is no room. Presence and responses are not refused.
    fn refuse_if_awaited(&self, stanza: &StanzaText) -> bool {
        let Ok(parsed) = Element::stored(&stanza.to_document()) else {
            return false;
        };
        let is_refused =
            parsed.name() != "presence" && !matches!(parsed.attr("type"), Some("result" | "error"));
        if is_refused && !is_chat_state(&parsed) {
            self.refuse(&parsed, &StanzaCondition::ResourceConstraint.into());
        }
        is_refused
    }

    /// Tracks directed presence to a client. Returns whether the stanza may be delivered.
    fn track_directed_presence(&self, directed: &DirectedSender, stream: u64) -> bool {
        let DirectedSender {
            sender,
            is_available,
        } = directed;
        if !is_available {
            self.directed.remove(sender, stream);
            return true;
        }

        if !self.directed.add(sender, stream, &self.clients) {
            return false;
        }

        // If the sender's session has already ended, no unavailable presence would ever follow.
        let is_online = self.service.local().sessions.get(sender).is_some();
        if !is_online {
            self.directed.remove(sender, stream);
        }
        is_online
    }

    fn forward_to_node(
        &self,
        node: Uuid,
        streams: Vec<u64>,
        outgoing: &Outgoing,
        directed: Option<&DirectedSender>,
    ) {
        let routed = RoutedStanza {
            streams,
            stanza: outgoing.stanza.as_str().to_owned(),
            is_addressed: outgoing.is_addressed,
            directed: directed.cloned(),
        };
        let content = postcard::to_allocvec(&routed).map(Bytes::from);

        let sent = content.map(|content| self.service.messages.send_to_node(node, content));
        match sent {
            Ok(Ok(())) => self.relayed.record(Some(node), &outgoing.stanza),
            Ok(Err(RelayError::Full)) => {
                self.refuse_if_awaited(&outgoing.stanza);
            }
            _ => self.bounce(&outgoing.stanza),
        }
    }

    /// Delivers a stanza that another node has forwarded to this one.
    pub(crate) fn deliver_routed(&self, routed: RoutedStanza) {
        let outgoing = Outgoing {
            is_addressed: routed.is_addressed,
            ..Outgoing::new(StanzaText::from_serialized(routed.stanza).into())
        };
        self.relayed.record(None, &outgoing.stanza);

        let mut has_recipient = false;
        for stream in &routed.streams {
            has_recipient |= self.enqueue_or_forward(*stream, &outgoing, routed.directed.as_ref());
        }
        if !has_recipient {
            self.bounce(&outgoing.stanza);
        }
    }

    /// Returns `service-unavailable` to the sender of an undeliverable IQ request.
    pub(crate) fn bounce(&self, stanza: &StanzaText) {
        if stanza.name() != "iq" {
            return;
        }
        if let Ok(stanza) = Element::stored(&stanza.to_document()) {
            self.refuse(&stanza, &StanzaCondition::ServiceUnavailable.into());
        }
    }

    /// Returns a stanza that has bypassed the log, if its sender waits for something.
    pub(crate) fn return_routed(&self, stanza: &StanzaText, error: &StanzaError) {
        let is_awaited = |stanza: &Element| match stanza.name() {
            "presence" => stanza.attr("type").is_none(),
            "message" => !is_chat_state(stanza),
            _ => true,
        };
        if let Some(stanza) = Element::stored(&stanza.to_document())
            .ok()
            .filter(is_awaited)
        {
            self.refuse(&stanza, error);
        }
    }

    /// Returns a fully addressed stanza to its sender.
    pub(crate) fn refuse(&self, stanza: &Element, error: &StanzaError) {
        if !self.fail_request(stanza) {
            self.respond(error.reply_to(stanza));
        }
    }

    /// Routes a fully addressed response. If that fails, there is nobody to tell.
    pub(crate) fn respond(&self, response: Option<Element>) {
        let to = response
            .as_ref()
            .and_then(|one| Jid::parse(one.attr("to")?).ok());
        if let Some((response, to)) = response.zip(to) {
            let _ = self.route(&self.service.local(), &to, &response);
        }
    }

    /// Routes a fully addressed stanza to any JID: a client's full JID, or an address at a
    /// component or another server. The error is the one for its sender.
    pub(crate) fn route(
        &self,
        state: &State,
        to: &Jid,
        stanza: &Element,
    ) -> Result<(), StanzaError> {
        let owner = self.service.owner_of(state, to.domain());
        let endpoint = match owner {
            DomainOwner::Accounts => state.sessions.get(to).map(|one| (one.node, one.stream)),
            DomainOwner::Component => {
                let connection = state.component_connection(to.domain());
                connection.map(|one| (one.endpoint.node, one.endpoint.stream))
            }
            DomainOwner::Remote => return self.route_to_server(state, to, stanza),
            _ => None,
        };
        let (node, stream) = endpoint.ok_or(StanzaCondition::ServiceUnavailable)?;

        let outgoing = Outgoing::new(StanzaText::addressed(stanza).into());
        if node != self.service.own_node() {
            self.forward_to_node(node, vec![stream], &outgoing, None);
        } else if !self.enqueue_or_forward(stream, &outgoing, None) {
            return Err(StanzaCondition::ServiceUnavailable.into());
        }
        Ok(())
    }
}
