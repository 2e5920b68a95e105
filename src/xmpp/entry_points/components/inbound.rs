//! Handles the stanzas that a component sends.

use hearth_base::jid::{BareJid, Jid};
use hearth_service::domains::DomainOwner;
use hearth_service::reach::Reach;
use hearth_xml::{Element, StreamCondition, StreamError, ns};

use super::stream::ComponentStream;
use crate::entry_points::foreign::{Inbox, Response, catch_up};
use crate::foundations::connection::channel::StreamEnd;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

impl ComponentStream<'_> {
    pub(super) async fn handle(&mut self, mut stanza: Element) -> Result<(), StreamEnd> {
        if stanza.namespace() != ns::CLIENT
            || !matches!(stanza.name(), "message" | "presence" | "iq")
        {
            return Err(StreamCondition::UnsupportedStanzaType.into());
        }

        let Some(from) = self.sender(&stanza)? else {
            stanza.set_attr("from", self.link.domain.as_str());
            let error = StanzaError::new(StanzaCondition::JidMalformed)
                .with_text("from is not a valid JID");
            self.respond(error.reply_to(&stanza));
            return Ok(());
        };
        stanza.set_attr("from", from.to_string());

        let (to, owner) = match self.recipient(&from, &stanza) {
            Ok(recipient) => recipient,
            Err(error) => {
                self.respond(error.reply_to(&stanza));
                return Ok(());
            }
        };
        stanza.set_attr("to", to.to_string());

        if !Inbox::can_batch(owner, &stanza) {
            self.commit().await?;
            catch_up(&self.server.service, self.channel).await?;
        }

        let handled = self.inbox.handle(self.server, from, to, owner, stanza);
        let (Response::Reply(response) | Response::Bounce(response)) = handled.await;
        self.respond(response);
        Ok(())
    }

    fn respond(&mut self, response: Option<Element>) {
        if let Some(response) = response {
            self.channel.put(&response);
        }
    }

    fn recipient(
        &mut self,
        from: &Jid,
        stanza: &Element,
    ) -> Result<(Jid, DomainOwner), StanzaError> {
        self.channel.check_size(stanza)?;

        let service = &self.server.service;
        let to = Jid::parse(stanza.attr("to").unwrap_or(service.domain()));
        let to = to.map_err(|_| StanzaCondition::JidMalformed)?;

        match service.owner_of(&service.local(), to.domain()) {
            owner if service.reach(&from.bare, &to.bare) != Reach::Unsupported => Ok((to, owner)),
            DomainOwner::Remote => Err(StanzaCondition::RemoteServerNotFound.into()),
            _ => Err(StanzaCondition::ServiceUnavailable.into()),
        }
    }

    /// The sender of a stanza, which must be at the component's own domain.
    ///
    /// `None` for a malformed address at that domain. That does not end the stream, because bridges derive such addresses
    /// from the identifiers of other networks.
    fn sender(&self, stanza: &Element) -> Result<Option<Jid>, StreamError> {
        let domain = &self.link.domain;
        let Some(text) = stanza.attr("from") else {
            return Ok(Some(BareJid::new(None, domain).into()));
        };
        let claimed = text
            .split('/')
            .next()
            .and_then(|bare| bare.rsplit('@').next());
        match Jid::parse(text) {
            Ok(from) if from.domain() == domain.as_str() => Ok(Some(from)),
            Err(_) if claimed == Some(domain.as_str()) => Ok(None),
            _ => {
                let error = StreamError::new(StreamCondition::InvalidFrom);
                Err(error.with_text(format!("from must be an address at {domain}")))
            }
        }
    }
}
