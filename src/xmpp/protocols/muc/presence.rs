//! Joining and leaving a room, nickname changes and presence updates (XEP-0045 §7).

use std::sync::Arc;

use chrono::DateTime;
use hearth_base::clock::Timestamp;
use hearth_base::jid::Jid;
use hearth_service::ServiceError;
use hearth_state::Refusal;
use hearth_state::rooms::{HistoryRequest, JoinRequest, Password};
use hearth_xml::ns;
use hearth_xml::{Element, Transport};

use super::occupant::status;
use super::{address, nickname};
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// Handles presence that a client sends to a room.
pub(crate) async fn set(sender: &Sender, to: &Jid, stanza: &Element) -> Result<(), StanzaError> {
    let (service, serial) = (sender.service(), sender.serial);
    match stanza.attr("type") {
        None => {
            let x = stanza.child("x", ns::MUC);
            let nick = match (&to.resource, x) {
                (Some(nick), _) => nickname(nick),
                // COMPAT(openfire): Spark sends status changes to the bare JID of the room.
                (None, None) => address(to)
                    .ok()
                    .and_then(|room| sender.occupant_jid(&service.local(), &room)?.resource),
                (None, Some(_)) => None,
            };
            let nick = nick.ok_or(StanzaCondition::JidMalformed)?;
            let password = x.and_then(|x| x.child("password", ns::MUC));
            let entrant = JoinRequest {
                create: None,
                session: sender.jid.clone(),
                serial,
                nick,
                presence: children(&sender.with_avatar(stanza, &to.bare)),
                password: password.map(|password| Password::new(password.text())),
                history: x.map(history).transpose()?.unwrap_or_default(),
                is_update: x.is_none(),
            };
            match service.rooms.enter_room(address(to)?, entrant).await {
                Err(ServiceError::Refused(Refusal::NotAnOccupant)) => {
                    sender.send(not_an_occupant(to).into());
                    Ok(())
                }
                // §10.1.1. A locked room stays hidden (§7.2.10).
                Err(ServiceError::Refused(Refusal::RoomNotFound(_))) if !exists(sender, to) => {
                    Err(StanzaError::new(StanzaCondition::NotAllowed)
                        .with_text("the room does not exist, and you cannot create rooms"))
                }
                entered => Ok(entered?),
            }
        }
        Some("unavailable") => match address(to) {
            Ok(address) => Ok(service
                .rooms
                .leave_room(address, serial, children(stanza))
                .await?),
            Err(_) => Ok(()),
        },
        Some("error") => Ok(()),
        Some(_) => Err(StanzaCondition::BadRequest.into()),
    }
}

/// The error reply to a presence. Clients recognise a refused join by its `<x/>` element (§7.2.5 to §7.2.10).
pub(crate) fn refusal(stanza: &Element, error: StanzaError) -> Option<Element> {
    let error = match stanza.child("x", ns::MUC) {
        Some(_) => error.with_request(Element::new("x", ns::MUC)),
        None => error,
    };
    error.reply_to(stanza)
}

fn exists(sender: &Sender, room: &Jid) -> bool {
    let state = sender.service().local();
    address(room).is_ok_and(|at| state.rooms.get(&at.service, &at.room).is_some())
}

/// Leaves all rooms when the client broadcasts unavailable presence (RFC 6121 §4.5.2).
pub(crate) async fn leave_all(sender: &Sender, stanza: &Element) -> Result<(), StanzaError> {
    let (service, serial) = (sender.service(), sender.serial);
    let rooms: Vec<_> = service.local().rooms.entered_by(&serial).cloned().collect();
    for room in rooms {
        service
            .rooms
            .leave_room(room, serial, children(stanza))
            .await?;
    }
    Ok(())
}

/// The kick presence for a client that sent a presence update, rather than a join, to a room that
/// it is not in (§7.2.1).
pub(crate) fn not_an_occupant(to: &Jid) -> Element {
    let reason = Element::new("reason", ns::MUC_USER).with_text("You are not in the room.");
    let item = Element::new("item", ns::MUC_USER)
        .with_attr("affiliation", "none")
        .with_attr("role", "none");
    let x = Element::new("x", ns::MUC_USER)
        .with_child(item.with_child(reason))
        .with_children([110, 307, 333].map(status));
    Element::new("presence", ns::CLIENT)
        .with_attr("type", "unavailable")
        .with_attr("from", to.to_string())
        .with_child(x)
}

/// The children of the stanza that are relayed to other occupants.
fn children(stanza: &Element) -> Arc<str> {
    let is_shown =
        |child: &&Element| !matches!(child.namespace(), ns::MUC | ns::MUC_USER | ns::OCCUPANT_ID);
    let mut text = String::new();
    for child in stanza.children().filter(is_shown) {
        child.write(Transport::Tcp, &mut text);
    }
    text.into()
}

/// Parses the client's discussion history request (§7.2.13).
fn history(x: &Element) -> Result<HistoryRequest, StanzaError> {
    let mut request = HistoryRequest::default();
    let Some(history) = x.child("history", ns::MUC) else {
        return Ok(request);
    };
    let number = |name| history.attr(name).map(|text| text.trim().parse::<u32>());
    let bad = |_| StanzaCondition::BadRequest;
    if let Some(max) = number("maxstanzas") {
        request.max_messages = max.map_err(bad)?;
    }
    if number("maxchars") == Some(Ok(0)) {
        request.max_messages = 0;
    }
    if let Some(seconds) = number("seconds") {
        let span = i64::from(seconds.map_err(bad)?) * 1000;
        request.since = Timestamp(Timestamp::now().millis() - span);
    }
    if let Some(since) = history.attr("since") {
        let since = DateTime::parse_from_rfc3339(since.trim());
        let since = since.map_err(|_| StanzaCondition::BadRequest)?;
        request.since = request.since.max(Timestamp(since.timestamp_millis()));
    }
    Ok(request)
}
