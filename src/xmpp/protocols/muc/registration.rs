//! Registering with a room to become a member and reserve a nickname (XEP-0045 §7.10, §7.12).

use std::sync::Arc;

use hearth_base::jid::{Jid, Resource};
use hearth_state::State;
use hearth_state::affiliations::Affiliation;
use hearth_state::rooms::Registration;
use hearth_xml::forms::{Submitted, field_with_options};
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText};

use super::approvals::{NICK, membership_approval_form};
use super::{address, nickname};
use crate::foundations::disco_info::identity;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The disco node at which a client queries its reserved nickname.
pub(crate) const RESERVED_NICK: &str = "x-roomuser-item";

/// Returns the registration form and the user's current registration, if any.
pub(crate) fn get(sender: &Sender, state: &State, to: &Jid) -> Result<Element, StanzaError> {
    let address = address(to)?;
    let room = state.rooms.get(&address.service, &address.room);
    let room = room.ok_or(StanzaCondition::ItemNotFound)?;
    let user = &sender.jid.bare;
    let affiliation = hearth_service::rooms::affiliation(state, room, user);
    let is_allowed = room.settings.registration_enabled && !room.is_locked;
    if !is_allowed || affiliation == Some(Affiliation::Outcast) {
        return Err(StanzaCondition::NotAllowed.into());
    }
    let own = room.affiliations.nick(user).map(ToString::to_string);
    let registered = own.as_ref().map(|nick| {
        let username = Element::new("username", ns::REGISTER).with_text(nick.clone());
        [Element::new("registered", ns::REGISTER), username]
    });
    let required = Element::new("required", ns::DATA);
    let nick = field_with_options(NICK, "text-single", "Nickname", &[], &[]);
    let nick = nick.with_children(own.map(|nick| Element::new("value", ns::DATA).with_text(nick)));
    let form = Element::new("x", ns::DATA)
        .with_attr("type", "form")
        .with_child(Element::new("title", ns::DATA).with_text("Room registration"))
        .with_child(field_with_options(
            "FORM_TYPE",
            "hidden",
            "",
            &[ns::MUC_REGISTER],
            &[],
        ))
        .with_child(nick.with_child(required));
    let query = Element::new("query", ns::REGISTER);
    let query = query.with_children(registered.into_iter().flatten());
    Ok(query.with_child(form))
}

/// Registers or unregisters the user.
pub(crate) async fn set(sender: &Sender, to: &Jid, query: &Element) -> Result<(), StanzaError> {
    let address = address(to)?;
    let nick = match query.child("remove", ns::REGISTER) {
        Some(_) => None,
        None => Some(requested_nick(query)?),
    };
    let user = sender.jid.bare.clone();
    let question = nick.as_ref().map(|nick| {
        let question = membership_approval_form(&user, nick);
        Arc::from(StanzaText::new(question).as_str())
    });
    let registration = Registration {
        address,
        user,
        nick,
        approval_request: question.unwrap_or_default(),
    };
    Ok(sender
        .service()
        .rooms
        .register_with_room(registration)
        .await?)
}

fn requested_nick(query: &Element) -> Result<Resource, StanzaError> {
    let form = Submitted::within(query).ok_or(StanzaCondition::BadRequest)?;
    let is_registration_form = form
        .first("FORM_TYPE")
        .is_none_or(|kind| kind == ns::MUC_REGISTER);
    let nick = form.first(NICK).filter(|_| is_registration_form);
    let nick = nick.ok_or(StanzaCondition::BadRequest)?;
    nickname(&nick).ok_or_else(|| StanzaCondition::NotAcceptable.into())
}

/// The nickname that is reserved for the client.
pub(crate) fn reserved_nick(
    sender: &Sender,
    state: &State,
    to: &Jid,
) -> Result<Element, StanzaError> {
    let address = address(to)?;
    let room = state.rooms.get(&address.service, &address.room);
    let room = room.ok_or(StanzaCondition::ItemNotFound)?;
    let nick = room.affiliations.nick(&sender.jid.bare);
    let nick = nick.map(|nick| identity("conference", "text").with_attr("name", nick.to_string()));
    let query = Element::new("query", ns::DISCO_INFO).with_attr("node", RESERVED_NICK);
    Ok(query.with_children(nick))
}
