//! Handles the stanzas that a component sends.
//!
//! A component can reach users and other components. The server itself answers only its pings and
//! `disco#info` requests.

use hearth_base::jid::{BareJid, Jid};
use hearth_service::domains::DomainOwner;
use hearth_state::blocks::StanzaKind;
use hearth_state::rosters::InboundSubscription;
use hearth_xml::{Element, StanzaText, StreamCondition, StreamError, ns, result};

use super::stream::ComponentStream;
use crate::connection::channel::StreamEnd;
use crate::delivery::handling::must_be_stored;
use crate::delivery::outbox::Outgoing;
use crate::disco;
use crate::message::{new_message, remove_forged};
use crate::presence::{self, subscriptions};
use crate::stanza_error::{StanzaCondition, StanzaError};

impl ComponentStream<'_> {
    pub(super) async fn handle(&mut self, mut stanza: Element) -> Result<(), StreamEnd> {
        if stanza.namespace() != ns::CLIENT
            || !matches!(stanza.name(), "message" | "presence" | "iq")
        {
            return Err(StreamCondition::UnsupportedStanzaType.into());
        }
        let from = self.sender(&stanza)?;
        stanza.set_attr("from", from.to_string());
        self.received += 1;
        let service = &self.server.service;
        let to = Jid::parse(stanza.attr("to").unwrap_or(service.domain()));
        let handled = match (self.channel.check_size(&stanza), to) {
            (Err(error), _) => Err(error),
            (_, Err(_)) => Err(StanzaCondition::JidMalformed.into()),
            (Ok(()), Ok(to)) => {
                let owner = service.owner_of(&service.local(), to.domain());
                if stanza.name() == "message" {
                    remove_forged(&mut stanza, &from, service.domain());
                }
                // A result from the component's own archive belongs in no other one.
                let is_stored = stanza.name() == "message"
                    && must_be_stored(&stanza)
                    && stanza.child("result", ns::MAM).is_none();
                if is_stored && owner == DomainOwner::Accounts {
                    let message = (from, new_message(stanza.clone(), to, self.received));
                    let checked = service.components.check_message(&message);
                    checked
                        .map(|()| self.pending.push(message))
                        .map_err(StanzaError::from)
                } else {
                    self.commit().await?;
                    self.send(&from, &to, &stanza).await
                }
            }
        };
        if let Some(reply) = handled.err().and_then(|error| error.reply_to(&stanza)) {
            self.channel.put(&reply);
        }
        Ok(())
    }

    /// A component can speak only for its own domain.
    fn sender(&self, stanza: &Element) -> Result<Jid, StreamError> {
        let domain = &self.link.domain;
        match stanza.attr("from").map(Jid::parse) {
            None => Ok(BareJid::new(None, domain).into()),
            Some(Ok(from)) if from.domain() == domain.as_str() => Ok(from),
            Some(_) => {
                let error = StreamError::new(StreamCondition::InvalidFrom);
                Err(error.with_text(format!("from must be an address at {domain}")))
            }
        }
    }

    /// Handles a stanza that bypasses the log.
    async fn send(&mut self, from: &Jid, to: &Jid, stanza: &Element) -> Result<(), StanzaError> {
        let (server, service) = (self.server, &self.server.service);
        if !self.channel.is_caught_up {
            service
                .lease()
                .while_valid(std::pin::pin!(service.read()))
                .await?;
            self.channel.is_caught_up = true;
        }
        let state = service.local();
        let nodes = state.sessions.of_jid(&to.bare).map(|session| session.node);
        self.routed_to
            .extend(nodes.filter(|node| *node != service.own_node()));
        match (stanza.name(), service.owner_of(&state, to.domain())) {
            ("message", _) => server.send_unlogged(from, to, stanza),
            ("presence", DomainOwner::Accounts) => self.send_presence(from, to, stanza).await,
            ("iq", DomainOwner::Accounts) if !to.bare.has_node() => {
                let payload = stanza
                    .children()
                    .next()
                    .filter(|_| stanza.attr("type") == Some("get"));
                let payload =
                    match payload.map(|payload| (payload.namespace(), payload.attr("node"))) {
                        Some((ns::PING, _)) => None,
                        Some((ns::DISCO_INFO, None)) => Some(disco::server_info(&state)),
                        _ => return Err(StanzaCondition::ServiceUnavailable.into()),
                    };
                self.channel.put(&result(stanza).with_children(payload));
                Ok(())
            }
            _ if state.privacy_allows(service.domain(), to, from, StanzaKind::Iq) => {
                server.route(&state, to, stanza)
            }
            _ => Err(StanzaCondition::ServiceUnavailable.into()),
        }
    }

    /// The component cannot tell whether the user exists or blocks it (RFC 6121 §8.5).
    async fn send_presence(
        &self,
        from: &Jid,
        to: &Jid,
        stanza: &Element,
    ) -> Result<(), StanzaError> {
        let service = &self.server.service;
        let (state, kind) = (service.local(), stanza.attr("type"));
        if let Some(kind) = kind.and_then(subscriptions::stanza) {
            let exists = to
                .bare
                .local_user(service.domain())
                .is_some_and(|name| state.users.contains(&name));
            if exists && state.privacy_allows(service.domain(), to, from, StanzaKind::Other) {
                let inbound = InboundSubscription {
                    owner: to.bare.clone(),
                    contact: from.bare.clone(),
                    stanza: kind,
                    children: presence::serialize_children(stanza.children()),
                };
                service.rosters.receive_subscription(inbound).await?;
                self.server.wait_until_dispatched().await;
            }
            return Ok(());
        }
        match kind {
            Some("probe") => self.link.answer_probe(&state, &to.bare, from),
            None | Some("unavailable" | "error") => {
                let recipients = presence::recipients(&state, to);
                let recipients = recipients
                    .filter(|one| state.session_allows(one, from, StanzaKind::PresenceIn));
                let recipients: Vec<_> = recipients.cloned().collect();
                self.server.deliver(
                    &recipients,
                    &Outgoing::new(StanzaText::addressed(stanza).into()),
                );
            }
            Some(_) => return Err(StanzaCondition::BadRequest.into()),
        }
        Ok(())
    }
}
