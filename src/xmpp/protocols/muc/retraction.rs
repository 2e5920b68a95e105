//! Retraction in rooms: by the author (XEP-0424), and by a moderator (XEP-0425) in the current form or
//! in version 0.2, which uses fastening.

use hearth_base::jid::Jid;
use hearth_service::ServiceError;
use hearth_service::messages::retraction::{Conversation, Moderation, Moderator};
use hearth_xml::Element;
use hearth_xml::ns;

use super::address;
use super::occupant::occupant_id_of;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::retraction::{self, is_retraction};

pub(crate) fn features() -> impl Iterator<Item = &'static str> {
    let retraction = retraction::FEATURES.iter().copied();
    retraction.chain([ns::MODERATE, ns::MODERATE_0])
}

/// Rejects an occupant's message that imitates a moderation notice or a tombstone, and executes a
/// retraction.
pub(crate) async fn on_message(
    sender: &Sender,
    to: &Jid,
    stanza: &mut Element,
) -> Result<(), StanzaError> {
    if stanza.children().any(is_or_has_reserved) {
        let error = StanzaError::new(StanzaCondition::Forbidden);
        return Err(error.with_text("only the room can send moderation notices and tombstones"));
    }
    if !is_retraction(stanza) {
        return Ok(());
    }
    if to.resource.is_some() {
        // The private messages of a remote occupant have no index by author.
        if sender.is_foreign() {
            return Ok(());
        }
        let conversation = Conversation::Private(to.bare.clone());
        return sender.retract(stanza, conversation).await;
    }
    // The occupants must learn of the retraction, so the author has to be able to speak.
    let (state, address) = (sender.service().read().await?, address(to)?);
    let room = state.rooms.get(&address.service, &address.room);
    let room = room.ok_or(StanzaCondition::ItemNotFound)?;
    room.speaker(sender.serial).map_err(ServiceError::Refused)?;
    sender.retract(stanza, Conversation::Room(address)).await
}

fn is_or_has_reserved(element: &Element) -> bool {
    is_reserved(element) || element.children().any(is_reserved)
}

fn is_reserved(element: &Element) -> bool {
    match element.namespace() {
        ns::MODERATE | ns::MODERATE_0 => true,
        ns::RETRACT | ns::RETRACT_0 => element.name() == "retracted",
        _ => false,
    }
}

/// Executes a moderator's request, whose payload is `<moderate/>` or `<apply-to/>`.
pub(crate) async fn moderate(
    sender: &Sender,
    to: &Jid,
    payload: &Element,
) -> Result<(), StanzaError> {
    let (stanza_id, reason) = parse(payload)?;
    let (service, address) = (sender.service(), address(to)?);
    let state = service.local();
    let room = state.rooms.get(&address.service, &address.room);
    let room = room.ok_or(StanzaCondition::ItemNotFound)?;
    let moderator = room.moderator(sender.serial);
    let moderator = moderator.map_err(ServiceError::Refused)?;
    let moderation = Moderation::new(address, stanza_id, reason).map_err(|invalid| {
        StanzaError::new(StanzaCondition::NotAcceptable).with_text(invalid.to_string())
    })?;
    let moderator = Moderator {
        session: sender.jid.clone(),
        serial: sender.serial,
        nick: moderator.nick.clone(),
        occupant_id: occupant_id_of(sender.service(), &to.bare, &sender.jid.bare),
    };
    Ok(Box::pin(service.messages.moderate_message(moderator, moderation)).await?)
}

/// The stanza id and the reason of a request.
fn parse(payload: &Element) -> Result<(String, Option<String>), StanzaError> {
    let (moderate, retract) = match payload.namespace() {
        ns::FASTEN => (payload.child("moderate", ns::MODERATE_0), ns::RETRACT_0),
        _ => (Some(payload), ns::RETRACT),
    };
    let moderate = moderate.filter(|one| one.child("retract", retract).is_some());
    let Some((moderate, id)) = moderate.zip(payload.attr("id")) else {
        let error = StanzaError::new(StanzaCondition::BadRequest);
        return Err(
            error.with_text("a moderation request requires a stanza id and a <retract/> element")
        );
    };
    let reason = moderate.child("reason", moderate.namespace());
    let reason = reason.map(|reason| reason.text().into_owned());
    Ok((id.trim().to_owned(), reason))
}
