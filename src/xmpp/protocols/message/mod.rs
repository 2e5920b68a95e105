//! Handles messages from clients (RFC 6121 §5).
//!
//! Messages with content go through the Raft log, so they are on disk on a quorum before they count
//! as accepted. Chat states are sent straight to the recipient's node and may be lost.
//!
//! ```text
//! events   delivers committed messages to the clients on this node
//! ```

mod events;

pub(crate) use events::{
    bounce_message, deliver_message, deliver_offline_messages, error_reply, refusal_error,
};
use hearth_base::jid::{Domain, Jid};
use hearth_service::ServiceError;
use hearth_service::domains::DomainOwner;
use hearth_state::State;
use hearth_state::messages::NewMessage;
use hearth_state::sessions::{carbon_recipients, permitted, recipients};
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText};

use crate::foundations::delivery::handling::{
    handling, is_chat_state, is_conversational, is_logged, is_private, must_be_recorded,
    must_be_stored,
};
use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::delivery::submission::MessageOutcome;
use crate::foundations::routing::router::Router;
use crate::foundations::session::Session;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::blocking::check_recipient;
use crate::protocols::carbons::{Direction, copy, sender_carbon_sessions};
use crate::protocols::retraction::is_retraction;

/// A larger retraction counts as new data.
const MAX_RETRACTION_BYTES: usize = 2048;

impl Session {
    /// Handles a message, which is the `number`th stanza of the session.
    pub(crate) fn message(
        &self,
        mut stanza: Element,
        to: Option<Jid>,
        owner: DomainOwner,
        number: u64,
    ) -> MessageOutcome {
        let to = match to {
            Some(to) => to,
            None if stanza.attr("to").is_none() => Jid::from(self.jid.bare.clone()),
            None => return refuse(&stanza, StanzaCondition::JidMalformed),
        };

        if stanza.attr("type") != Some("error")
            && let Err(error) = check_recipient(self, &to)
        {
            return MessageOutcome::Done(error.reply_to(&stanza));
        }

        remove_forged(&mut stanza, &self.jid, self.service().domain());
        if self.goes_through_log(&stanza, &to, owner) {
            return MessageOutcome::Logged(new_message(stanza, to, number));
        }
        send_unstored(&self.server.router, &self.jid, to, stanza, number)
    }

    /// Whether a message is proposed to the log, regardless of who is online to receive it.
    fn goes_through_log(&self, stanza: &Element, to: &Jid, owner: DomainOwner) -> bool {
        let is_kept = || is_logged(stanza) || must_be_recorded(stanza, self.service());
        match owner {
            DomainOwner::Accounts => must_be_stored(stanza),
            DomainOwner::Component => is_kept(),
            DomainOwner::Remote => {
                let state = self.service().local();
                let router = &self.server.router;
                is_kept() && router.check_link(&state, &self.jid, to, false).is_ok()
            }
            _ => false,
        }
    }

    /// Turns a message that exceeds the budget of a log entry into an error for its sender.
    pub(crate) fn within_budget(&self, outcome: MessageOutcome) -> MessageOutcome {
        let MessageOutcome::Logged(message) = &outcome else {
            return outcome;
        };
        let checked = self.service().messages.check_message(&self.jid, message);
        let Err(error) = except_retraction(checked, &self.jid, message) else {
            return outcome;
        };
        MessageOutcome::Done(reject(&self.jid, message, &error.into()))
    }
}

/// Handles a message that no archive or offline queue is meant to have. It bypasses the log, unless
/// it must be recorded for compliance.
pub(crate) fn send_unstored(
    router: &Router,
    from: &Jid,
    to: Jid,
    stanza: Element,
    number: u64,
) -> MessageOutcome {
    match try_send_directly(router, from, &to, &stanza) {
        Ok(Unlogged::Handled) => MessageOutcome::Done(None),
        Ok(Unlogged::MustBeRecorded) => MessageOutcome::Logged(new_message(stanza, to, number)),
        Err(error) => MessageOutcome::Done(error.reply_to(&stanza)),
    }
}

enum Unlogged {
    Handled,
    /// It has a recipient, but was not sent: all messages are recorded, so it must go through the log.
    MustBeRecorded,
}

/// Sends a message that bypasses the log, to whoever can receive it now.
fn try_send_directly(
    router: &Router,
    from: &Jid,
    to: &Jid,
    stanza: &Element,
) -> Result<Unlogged, StanzaError> {
    let state = router.service.local();
    let stanza = stanza
        .clone()
        .with_attr("from", from.to_string())
        .with_attr("to", to.to_string());

    match router.service.owner_of(&state, to.domain()) {
        DomainOwner::Accounts => return send_to_user(router, &state, from, to, &stanza),
        DomainOwner::Component if is_chat_state(&stanza) => {
            let _ = router.route(&state, to, &stanza); // a chat state may be lost
        }
        _ => router.route(&state, to, &stanza)?,
    }
    Ok(Unlogged::Handled)
}

/// Sends a fully addressed message that bypasses the log to the sessions of a local user.
fn send_to_user(
    router: &Router,
    state: &State,
    from: &Jid,
    to: &Jid,
    stanza: &Element,
) -> Result<Unlogged, StanzaError> {
    let sessions: Vec<_> = state.sessions.of_jid(&to.bare).cloned().collect();
    let kind = stanza.attr("type");

    // Neither of these types is delivered to a bare JID (RFC 6121 §8.5.2.1.1).
    let needs_resource = matches!(kind, Some("groupchat" | "error"));
    let found = recipients(&sessions, to, is_conversational(stanza));
    let found = found.filter(|_| !needs_resource || to.resource.is_some());

    let filter = state.privacy_filter(router.service.domain(), &to.bare, from);
    let targets = found.filter(|found| !found.is_empty()).and_then(|found| {
        let copied = carbon_recipients(&sessions, from, &found);
        permitted(&filter, found, copied)
    });
    let Some((found, copied)) = targets else {
        // These messages can be dropped if the recipient is offline, but a `groupchat` message
        // must be bounced.
        return match kind {
            Some("groupchat") => Err(StanzaCondition::ServiceUnavailable.into()),
            _ => Ok(Unlogged::Handled),
        };
    };

    if must_be_recorded(stanza, &router.service) {
        return Ok(Unlogged::MustBeRecorded);
    }

    let outgoing = Outgoing::new(StanzaText::addressed(stanza).into());
    router.deliver(&found, &outgoing);

    if is_conversational(stanza) && !is_private(stanza) {
        let sender_sessions = sender_carbon_sessions(&router.service, state, from, to);
        let direction = Direction::to_recipient(from, to);
        for (direction, sessions) in [(direction, copied), (Direction::Sent, sender_sessions)] {
            if let Some(copy) = copy(direction, &sessions, kind, &outgoing.stanza) {
                router.deliver(&sessions, &copy);
            }
        }
    }
    Ok(Unlogged::Handled)
}

/// A message as it enters the log. A groupchat message to another domain is in no archive and is not
/// copied, because the room there reflects it. Nor do archives have a message that is logged only to be recorded.
pub(crate) fn new_message(mut stanza: Element, to: Jid, number: u64) -> NewMessage {
    let mut handling = handling(&stanza);
    if !must_be_stored(&stanza) {
        handling.is_transient = true;
        handling.is_private |= !handling.is_chat;
    }

    stanza.remove_attr("from");
    NewMessage {
        number,
        to,
        stanza: StanzaText::new(stanza).as_str().into(),
        handling,
        room: None,
    }
}

/// The error stanza that returns a message which was meant for the log.
pub(crate) fn reject(from: &Jid, message: &NewMessage, error: &StanzaError) -> Option<Element> {
    error.reply_to(&parse(from, message)?)
}

fn parse(from: &Jid, message: &NewMessage) -> Option<Element> {
    let from = from.to_string();
    let to = message.to.to_string();
    let text = StanzaText::archived(&message.stanza, &from, Some(&to), &[]).to_document();
    Element::stored(&text).ok()
}

/// Lets a retraction pass although the disks are full. Its tombstone is written already, and the recipients must learn of it.
pub(crate) fn except_retraction(
    checked: Result<(), ServiceError>,
    from: &Jid,
    message: &NewMessage,
) -> Result<(), ServiceError> {
    match checked {
        Err(ServiceError::DiskFull)
            if message.stanza.len() <= MAX_RETRACTION_BYTES
                && parse(from, message).is_some_and(|stanza| is_retraction(&stanza)) =>
        {
            Ok(())
        }
        checked => checked,
    }
}

fn refuse(stanza: &Element, condition: StanzaCondition) -> MessageOutcome {
    MessageOutcome::Done(StanzaError::new(condition).reply_to(stanza))
}

/// Removes elements that only the server for `domain` may add. A client may add a `<delay/>` in its own
/// name. A component or another server may add all of them for its own domain, apart from carbons.
pub(crate) fn remove_forged(stanza: &mut Element, sender: &Jid, domain: &Domain) {
    let foreign_domain = Some(sender.domain()).filter(|own| *own != domain.as_str());
    let claims_this_server = |by: Option<&str>| {
        let by = by.and_then(|by| Jid::parse(by).ok());
        by.is_none_or(|by| {
            let is_ours =
                by.domain() == domain.as_str() || by.domain().ends_with(&format!(".{domain}"));
            is_ours && Some(by.domain()) != foreign_domain
        })
    };
    let claims_sender = |by: Option<&str>| {
        by.is_none_or(|by| Jid::parse(by).is_ok_and(|by| by.bare == sender.bare))
    };

    stanza.retain_children(|child| match child.namespace() {
        ns::STANZA_ID if child.name() == "stanza-id" => !claims_this_server(child.attr("by")),
        ns::DELAY => claims_sender(child.attr("from")) || !claims_this_server(child.attr("from")),
        ns::CARBONS => child.name() == "private",
        ns::MAM | ns::OCCUPANT_ID => foreign_domain.is_some(),
        _ => true,
    });
}
