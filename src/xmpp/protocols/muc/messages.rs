//! Groupchat messages, private messages and subject changes (XEP-0045 §7.4, §7.5, §8.1).

use std::sync::Arc;

use hearth_base::jid::Jid;
use hearth_service::ServiceError;
use hearth_service::messages::retraction::RETRACTION_TEXT;
use hearth_state::blocks::StanzaKind;
use hearth_state::messages::{NewMessage, RoomMessageKind};
use hearth_state::rooms::Occupant;
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText};

use super::occupant::occupant_id_of;
use super::{address, approvals, invitations, retraction};
use crate::foundations::delivery::handling::{
    handling, has_hint, is_worth_storing, must_be_recorded,
};
use crate::foundations::delivery::submission::MessageOutcome;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::retraction::is_retraction;

/// Handles a message whose spoofed elements have been stripped. It is the `number`th stanza of the
/// session.
pub(crate) async fn send(
    sender: &Sender,
    to: Jid,
    mut stanza: Element,
    number: u64,
) -> MessageOutcome {
    // An error is never answered (RFC 6120 §8.3.1).
    if stanza.attr("type") == Some("error") {
        return MessageOutcome::Done(None);
    }

    let is_groupchat = stanza.attr("type") == Some("groupchat");
    if is_groupchat && to.resource.is_some() {
        let error = StanzaError::new(StanzaCondition::BadRequest);
        return MessageOutcome::Done(error.reply_to(&stanza));
    }
    if !is_groupchat && to.resource.is_none() {
        // It is for the room itself: a voice or membership form, or else an invitation.
        let done = match approvals::send(sender, &to, &stanza).await {
            Ok(false) => invitations::send(sender, &to, &stanza).await,
            done => done.map(drop),
        };
        return MessageOutcome::Done(done.err().and_then(|error| error.reply_to(&stanza)));
    }

    // Only the room may assert an occupant's identity.
    stanza.retain_children(|child| !child.is("x", ns::MUC_USER));
    if let Err(error) = retraction::on_message(sender, &to, &mut stanza).await {
        return MessageOutcome::Done(error.reply_to(&stanza));
    }

    let kind = logged_kind(sender, &stanza, is_groupchat);

    // The route is needed only for its checks: the state machine does not apply blocks and privacy
    // lists to a private message.
    if !is_groupchat && let Err(error) = private_route(sender, &to) {
        return MessageOutcome::Done(error.reply_to(&stanza));
    }

    // A logged groupchat message gets its occupant id when it is broadcast.
    if !is_groupchat || kind.is_none() {
        stanza.push(occupant_id_of(sender.service(), &to.bare, &sender.jid.bare));
    }
    let Some(kind) = kind else {
        let sent = forward(sender, &to, &stanza);
        return MessageOutcome::Done(sent.err().and_then(|error| error.reply_to(&stanza)));
    };

    if !is_groupchat {
        // Marks the message as a MUC private message for the recipient's clients (§7.5).
        stanza.push(Element::new("x", ns::MUC_USER));
    }
    MessageOutcome::Logged(new_message(to, stanza, number, kind))
}

/// The kind of message that is proposed to the log. `None` if it bypasses the log, as a chat state does.
fn logged_kind(sender: &Sender, stanza: &Element, is_groupchat: bool) -> Option<RoomMessageKind> {
    let text_of = |name| stanza.child(name, ns::CLIENT).map(|one| one.text().into());
    match (text_of("body"), text_of("subject")) {
        (None, Some(subject)) if is_groupchat => Some(RoomMessageKind::Subject(subject)),
        (Some(body), _) if is_groupchat => Some(RoomMessageKind::Body(body)),
        (Some(_), _) => Some(RoomMessageKind::Private),
        (None, _) if !is_worth_storing(stanza) && !must_be_recorded(stanza, sender.service()) => {
            None
        }
        (None, _) if !is_groupchat => Some(RoomMessageKind::Private),
        // The history keeps only messages with a body, and occupants who rejoin need the
        // retraction.
        (None, _) if is_retraction(stanza) => Some(RoomMessageKind::Body(RETRACTION_TEXT.into())),
        (None, _) => Some(RoomMessageKind::Body(Box::default())),
    }
}

/// A message to a room or an occupant, as it enters the log.
fn new_message(to: Jid, mut stanza: Element, number: u64, kind: RoomMessageKind) -> NewMessage {
    let mut handling = handling(&stanza);
    handling.is_transient |= has_hint(&stanza, "no-store");

    stanza.remove_attr("from");
    NewMessage {
        number,
        to,
        stanza: StanzaText::new(stanza).as_str().into(),
        handling,
        room: Some(kind),
    }
}

/// The sender's occupant JID and the recipients.
type RouteResult = Result<(Jid, Vec<Arc<Occupant>>), StanzaError>;

fn groupchat_route(sender: &Sender, to: &Jid) -> RouteResult {
    let state = sender.service().local();
    let address = address(to)?;
    let room = state.rooms.get(&address.service, &address.room);
    let room = room.ok_or(StanzaCondition::ItemNotFound)?;

    let speaker = room.speaker(sender.serial);
    let speaker = speaker.map_err(ServiceError::Refused)?;
    let from = Jid::new(address.jid(), Some(speaker.nick.clone()));
    Ok((from, room.iter().cloned().collect()))
}

fn private_route(sender: &Sender, to: &Jid) -> RouteResult {
    let state = sender.service().local();
    let address = address(to)?;
    let room = state.rooms.get(&address.service, &address.room);
    let room = room.ok_or(StanzaCondition::ItemNotFound)?;

    let own = room.private_sender(sender.serial);
    let own = own.map_err(ServiceError::Refused)?;
    let from = Jid::new(address.jid(), Some(own.nick.clone()));
    let others = sender.recipient_occupants(&state, room, &from, to, StanzaKind::Message)?;
    Ok((from, others))
}

/// Sends a message that is not stored to the current occupants. Delivery is best effort.
fn forward(sender: &Sender, to: &Jid, stanza: &Element) -> Result<(), StanzaError> {
    let state = sender.service().local();
    let (from, recipients) = match &to.resource {
        None => groupchat_route(sender, to)?,
        Some(_) => private_route(sender, to)?,
    };
    let stanza = stanza.clone().with_attr("from", from.to_string());
    sender
        .server
        .rooms
        .send_to_occupants(&state, &recipients, stanza);
    Ok(())
}
