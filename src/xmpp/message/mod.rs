//! Handles messages from clients (RFC 6121 §5).
//!
//! Messages with content go through the Raft log, so they are on disk on a quorum before they count
//! as accepted. Chat states are sent straight to the recipient's node and may be lost.
//!
//! ```text
//! events   delivers committed messages to the clients on this node
//! ```

mod events;

use hearth_base::jid::Jid;
use hearth_state::messages::NewMessage;
use hearth_state::sessions::{carbon_recipients, permitted, recipients};
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText};

use crate::blocking::check_recipient;
use crate::carbons::{Direction, copy};
use crate::delivery::handling::{handling, is_conversational, is_private, must_be_stored};
use crate::delivery::outbox::Outgoing;
use crate::delivery::submission::MessageOutcome;
use crate::session::Session;
use crate::stanza_error::{StanzaCondition, StanzaError};

impl Session {
    /// Handles a message, which is the `number`th stanza of the session.
    pub(crate) fn message(
        &self,
        mut stanza: Element,
        to: Option<Jid>,
        number: u64,
    ) -> MessageOutcome {
        let to = match to {
            Some(to) => to,
            None if stanza.attr("to").is_none() => Jid::from(self.jid.bare.clone()),
            None => return refuse(&stanza, StanzaCondition::JidMalformed),
        };
        if to.domain() != self.service().domain().as_str() {
            return refuse(&stanza, StanzaCondition::RemoteServerNotFound);
        }
        if stanza.attr("type") != Some("error")
            && let Err(error) = check_recipient(self, &to)
        {
            return MessageOutcome::Done(error.reply_to(&stanza));
        }
        remove_forged(&mut stanza, &self.jid);
        if must_be_stored(&stanza) {
            let handling = handling(&stanza);
            stanza.remove_attr("from");
            let stanza = StanzaText::new(stanza);
            return MessageOutcome::Logged(NewMessage {
                number,
                to,
                stanza: stanza.as_str().into(),
                handling,
                room: None,
            });
        }
        self.send_directly(&stanza, to)
    }

    /// Turns a message that exceeds the budget of a log entry into an error for its sender.
    pub(crate) fn within_budget(&self, outcome: MessageOutcome) -> MessageOutcome {
        let MessageOutcome::Logged(message) = &outcome else {
            return outcome;
        };
        let Err(error) = self.service().messages.check_message(&self.jid, message) else {
            return outcome;
        };
        let (from, to) = (self.jid.to_string(), message.to.to_string());
        let text = StanzaText::archived(&message.stanza, &from, Some(&to), &[]).to_document();
        let stanza = Element::stored(&text).ok();
        MessageOutcome::Done(stanza.and_then(|stanza| StanzaError::from(error).reply_to(&stanza)))
    }

    /// Sends a message to the recipient's current sessions, bypassing the log.
    fn send_directly(&self, stanza: &Element, addressee: Jid) -> MessageOutcome {
        let (state, to) = (self.service().local(), &addressee);
        let sessions: Vec<_> = state.sessions.of_jid(&to.bare).cloned().collect();
        let kind = stanza.attr("type").unwrap_or_default();
        let found = recipients(&sessions, to, is_conversational(stanza));
        let found =
            found.filter(|_| kind != "groupchat" && kind != "error" || to.resource.is_some());
        let filter = state.privacy_filter(self.service().domain(), &to.bare, &self.jid);
        let targets = found.filter(|found| !found.is_empty()).and_then(|found| {
            let copied = carbon_recipients(&sessions, &self.jid, &found);
            permitted(&filter, found, copied)
        });
        let Some((found, copied)) = targets else {
            // These messages can be dropped if the recipient is offline, but a `groupchat` message
            // must be bounced.
            return match kind {
                "groupchat" => refuse(stanza, StanzaCondition::ServiceUnavailable),
                _ => MessageOutcome::Done(None),
            };
        };
        let stanza = stanza
            .clone()
            .with_attr("from", self.jid.to_string())
            .with_attr("to", to.to_string());
        let outgoing = Outgoing::new(StanzaText::addressed(&stanza).into());
        self.server.deliver(&found, &outgoing);
        if is_conversational(&stanza) && !is_private(&stanza) {
            let sender_sessions = self
                .server
                .sender_carbon_sessions(&state, &self.jid, &addressee);
            let direction = Direction::to_recipient(&self.jid, &addressee);
            let kind = stanza.attr("type");
            for (direction, sessions) in [(direction, copied), (Direction::Sent, sender_sessions)] {
                if let Some(copy) = copy(direction, &sessions, kind, &outgoing.stanza) {
                    self.server.deliver(&sessions, &copy);
                }
            }
        }
        MessageOutcome::Done(None)
    }
}

fn refuse(stanza: &Element, condition: StanzaCondition) -> MessageOutcome {
    MessageOutcome::Done(StanzaError::new(condition).reply_to(stanza))
}

/// Removes elements that only the server may add. A client may add a `<delay/>` in its own name.
pub(crate) fn remove_forged(stanza: &mut Element, sender: &Jid) {
    let domain = sender.domain();
    let is_of_server = |by: Option<&str>| {
        let by = by.and_then(|by| Jid::parse(by).ok());
        by.is_none_or(|by| by.domain() == domain || by.domain().ends_with(&format!(".{domain}")))
    };
    let is_own = |by: Option<&str>| {
        by.is_none_or(|by| Jid::parse(by).is_ok_and(|by| by.bare == sender.bare))
    };
    stanza.retain_children(|child| match child.namespace() {
        ns::STANZA_ID if child.name() == "stanza-id" => !is_of_server(child.attr("by")),
        ns::DELAY => is_own(child.attr("from")) || !is_of_server(child.attr("from")),
        ns::CARBONS => child.name() == "private",
        ns::MAM | ns::OCCUPANT_ID => false,
        _ => true,
    });
}
