//! Dispatches a session's stanzas to their handlers by type (RFC 6120 §8).

use hearth_base::jid::Jid;
use hearth_service::ServiceError;
use hearth_service::domains::DomainOwner;
use hearth_xml::ns;
use hearth_xml::{Element, StreamCondition, StreamError};

use super::iq;
use crate::foundations::connection::channel::{Channel, StreamEnd};
use crate::foundations::delivery::handling::is_logged;
use crate::foundations::delivery::submission::MessageOutcome;
use crate::foundations::session::Session;
use crate::foundations::session::progress::InFlight;
use crate::protocols::retraction::is_retraction;
use crate::protocols::{muc, presence, pubsub};

impl Session {
    /// Waits until the stanza cannot overtake the client's earlier messages, which are committed in
    /// batches (RFC 6120 §10.1).
    pub(crate) async fn preserve_order(
        &self,
        channel: &mut Channel,
        progress: &mut InFlight,
        stanza: &Element,
    ) -> Result<(), StreamEnd> {
        self.follow_routed_stanzas(progress, stanza).await;
        if !progress.messages.has_undispatched || !self.can_overtake(stanza) {
            return Ok(());
        }

        let had_pending = !progress.messages.is_empty();
        let settled = async {
            self.commit_pending_messages(progress).await?;
            self.server.node.wait_until_dispatched().await;
            Ok::<_, ServiceError>(())
        };
        let settled = tokio::select! {
            biased;
            settled = settled => settled,
            stop = self.client.outbox.ended() => return Err(stop),
        };
        if let Err(error) = settled {
            return Err(self.commit_failed(error).await);
        }

        progress.messages.has_undispatched = false;
        if had_pending {
            self.acknowledge(channel, progress);
        }
        Ok(())
    }

    /// Keeps a message to another domain behind the client's earlier stanzas to it, such as the presence
    /// that joins one of its rooms.
    async fn follow_routed_stanzas(&self, progress: &mut InFlight, stanza: &Element) {
        let Some(node) = self.exit_node(stanza) else {
            return;
        };

        let bypasses_log = stanza.name() != "message" || !is_logged(stanza);
        let routed_to = bypasses_log.then_some(node);
        let earlier = std::mem::replace(&mut progress.messages.routed_to, routed_to);

        // Stanzas that are routed to the same node stay in order. The log can be faster than they are.
        if let Some(earlier) = earlier
            && routed_to != Some(earlier)
        {
            self.server.router.wait_until_routed(earlier).await;
        }
    }

    /// The other node through which the stanza leaves, if it is for a component or another server.
    fn exit_node(&self, stanza: &Element) -> Option<uuid::Uuid> {
        let state = self.service().local();
        if state.components.iter().next().is_none() && !state.is_federating() {
            return None;
        }

        let to = Jid::parse(stanza.attr("to")?).ok()?;
        let node = match self.service().owner_of(&state, to.domain()) {
            DomainOwner::Component => state.component_connection(to.domain())?.endpoint.node,
            DomainOwner::Remote => state.link_owner()?.node,
            _ => return None,
        };
        (node != self.service().own_node()).then_some(node)
    }

    /// Whether others could observe the stanza ahead of earlier messages. An IQ `get` to the server
    /// is harmless, and need not wait.
    fn can_overtake(&self, stanza: &Element) -> bool {
        match stanza.name() {
            // A retraction searches the archive, which must have the message by then.
            "message" => !is_logged(stanza) || is_retraction(stanza),
            "iq" => {
                let to = stanza.attr("to");
                let is_for_server = to.is_none_or(|to| to == self.service().domain().as_str());
                stanza.attr("type") != Some("get") || !is_for_server
            }
            _ => true,
        }
    }

    /// Handles the `number`th stanza of the session. `to` is its recipient, if it has a valid one.
    pub(crate) async fn handle_stanza(
        &self,
        mut stanza: Element,
        to: Option<Jid>,
        number: u64,
    ) -> Result<MessageOutcome, StreamError> {
        if stanza.namespace() != ns::CLIENT {
            return Err(StreamCondition::UnsupportedStanzaType.into());
        }
        self.check_sender(&stanza)?;

        let owner = to
            .as_ref()
            .map_or(DomainOwner::Accounts, |to| self.owner_of(to));
        if self.is_guest()
            && let Err(error) = self.check_guest(&stanza, to.as_ref(), owner)
        {
            return Ok(MessageOutcome::Done(error.reply_to(&stanza)));
        }
        if let Some(to) = &to
            && let Err(reply) = self.check_rules(&stanza, to, owner)
        {
            // The author can still remove a text from the archives. The reply is an error either way.
            if stanza.name() == "message" && owner != DomainOwner::Rooms {
                drop(self.retract_in_chat(&mut stanza, Some(to)).await);
            }
            return Ok(MessageOutcome::Done(reply));
        }

        let to = match to {
            Some(to) if owner == DomainOwner::Rooms => {
                return muc::handle_stanza(self, to, stanza, number).await;
            }
            to => to,
        };
        Ok(match stanza.name() {
            "message" => match pubsub::handle_authorization_message(self, &stanza).await {
                Some(outcome) => outcome,
                None => match self.retract_in_chat(&mut stanza, to.as_ref()).await {
                    Ok(()) => self.message(stanza, to, owner, number),
                    Err(error) => MessageOutcome::Done(error.reply_to(&stanza)),
                },
            },
            "iq" => {
                MessageOutcome::Done(iq::handle_iq((self, Some(self)), &stanza, to, owner).await)
            }
            "presence" => MessageOutcome::Done(presence::handle_presence(self, &stanza).await),
            _ => return Err(StreamCondition::UnsupportedStanzaType.into()),
        })
    }

    /// A client may only use its own JID as `from` (RFC 6120 §8.1.2.1).
    fn check_sender(&self, stanza: &Element) -> Result<(), StreamError> {
        let Some(from) = stanza.attr("from") else {
            return Ok(());
        };

        let is_own = |from: Jid| from == self.jid || from == Jid::from(self.jid.bare.clone());
        match Jid::parse(from).is_ok_and(is_own) {
            true => Ok(()),
            false => Err(StreamCondition::InvalidFrom.into()),
        }
    }
}
