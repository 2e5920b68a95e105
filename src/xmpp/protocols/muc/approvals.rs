//! Requests that need approval: voice in a moderated room (XEP-0045 §7.13, §8.6) and membership
//! (§9.9).
//!
//! The room does not store pending requests. The approval form names the requester, and the
//! approver must have the privilege to make the change directly.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid, Resource};
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::{Address, Change, ModerationAction, Occupant, Role, Room};
use hearth_xml::Element;
use hearth_xml::forms::{Submitted, field_with_options, parse_bool};
use hearth_xml::ns;

use super::{address, nickname};
use crate::foundations::reach::Contact;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

const ROLE: &str = "muc#role";
const OCCUPANT: &str = "muc#jid";
const ROOM_NICK: &str = "muc#roomnick";
const GRANT: &str = "muc#request_allow";
/// The nickname that a user wants to reserve.
pub(crate) const NICK: &str = "muc#register_roomnick";
const ADMIT: &str = "muc#register_allow";
/// The user who requests membership. The XEP defines no field for this.
const USER: &str = "x-muc#register_jid";

/// Handles a voice or membership form in a message to a room. Returns false if the message has
/// neither.
pub(crate) async fn send(sender: &Sender, to: &Jid, stanza: &Element) -> Result<bool, StanzaError> {
    let Some(form) = Submitted::within(stanza) else {
        return Ok(false);
    };
    match form.first("FORM_TYPE").as_deref() {
        Some(ns::MUC_REQUEST) if form.first(GRANT).is_some() => {
            decide_voice(sender, &address(to)?, form).await?;
        }
        Some(ns::MUC_REQUEST) => request_voice(sender, &address(to)?, form)?,
        Some(ns::MUC_REGISTER) => decide_membership(sender, &address(to)?, form).await?,
        _ => return Ok(false),
    }
    Ok(true)
}

fn question(form_type: &str, title: &str, fields: impl IntoIterator<Item = Element>) -> Element {
    let form = Element::new("x", ns::DATA)
        .with_attr("type", "form")
        .with_child(Element::new("title", ns::DATA).with_text(title))
        .with_child(field_with_options(
            "FORM_TYPE",
            "hidden",
            "",
            &[form_type],
            &[],
        ))
        .with_children(fields);
    Element::new("message", ns::CLIENT).with_child(form)
}

/// Forwards a voice request to the moderators in the room.
fn request_voice(sender: &Sender, at: &Address, form: Submitted) -> Result<(), StanzaError> {
    let state = sender.service().local();
    let room = state.rooms.get(&at.service, &at.room);
    let room = room.ok_or(StanzaCondition::ItemNotFound)?;
    let own = room.occupant(sender.serial);
    let own = own.ok_or(StanzaCondition::NotAcceptable)?;
    if form.first(ROLE).as_deref() != Some(Role::Participant.as_str()) {
        return Err(StanzaCondition::BadRequest.into());
    }
    if own.role != Role::Visitor {
        return Err(StanzaCondition::NotAllowed.into());
    }
    let moderators = room.iter().filter(|one| one.role == Role::Moderator);
    let moderators = moderators.filter(|one| {
        sender
            .check_reach(&one.session.bare, Contact::Request)
            .is_ok()
    });
    let moderators: Vec<_> = moderators.cloned().collect();
    if moderators.is_empty() {
        let error = StanzaError::new(StanzaCondition::ServiceUnavailable);
        return Err(error.with_text("no moderator is in the room"));
    }
    let question = voice_approval_form(own).with_attr("from", at.jid().to_string());
    sender
        .server
        .rooms
        .send_to_occupants(&state, &moderators, question);
    Ok(())
}

fn voice_approval_form(own: &Occupant) -> Element {
    let (jid, nick) = (own.session.to_string(), own.nick.to_string());
    let role = Role::Participant.as_str();
    let fields = [
        field_with_options(ROLE, "list-single", "Role", &[role], &[role]),
        field_with_options(OCCUPANT, "jid-single", "User", &[&jid], &[]),
        field_with_options(ROOM_NICK, "text-single", "Nickname", &[&nick], &[]),
        field_with_options(GRANT, "boolean", "Grant voice to this person?", &["0"], &[]),
    ];
    question(ns::MUC_REQUEST, "Voice request", fields)
}

/// The approval form that a room's admins receive when a user requests membership.
pub(crate) fn membership_approval_form(user: &BareJid, nick: &Resource) -> Element {
    let fields = [
        field_with_options(USER, "jid-single", "User", &[user.as_str()], &[]),
        field_with_options(NICK, "text-single", "Nickname", &[nick.as_str()], &[]),
        field_with_options(
            ADMIT,
            "boolean",
            "Grant membership to this person?",
            &["0"],
            &[],
        ),
    ];
    question(ns::MUC_REGISTER, "Membership request", fields)
}

async fn decide_voice(
    sender: &Sender,
    at: &Address,
    form: Submitted<'_>,
) -> Result<(), StanzaError> {
    let state = sender.service().local();
    let room = state.rooms.get(&at.service, &at.room);
    let room = room.ok_or(StanzaCondition::ItemNotFound)?;
    let own = room.occupant(sender.serial);
    if own.is_none_or(|own| own.role != Role::Moderator) {
        return Err(StanzaCondition::Forbidden.into());
    }
    if !parse_bool(&form.first(GRANT).unwrap_or_default())? {
        return Ok(());
    }
    let visitor = find_visitor(room, form).ok_or(StanzaCondition::ItemNotFound)?;
    let voice = ModerationAction::Role(visitor.nick.clone(), Some(Role::Participant));
    change(sender, at, vec![voice]).await
}

/// The occupant who requested voice, if they are still a visitor.
fn find_visitor<'r>(room: &'r Room, form: Submitted) -> Option<&'r Arc<Occupant>> {
    let (jid, nick) = (form.first(OCCUPANT)?, form.first(ROOM_NICK)?);
    let jid = Jid::parse(&jid).ok()?;
    room.with_nick(&nick)
        .find(|one| one.role == Role::Visitor && one.session == jid)
}

async fn decide_membership(
    sender: &Sender,
    at: &Address,
    form: Submitted<'_>,
) -> Result<(), StanzaError> {
    let field = |name| form.first(name).ok_or(StanzaCondition::BadRequest);
    if !parse_bool(&field(ADMIT)?)? {
        return Ok(());
    }
    let user = BareJid::parse(&field(USER)?).map_err(|_| StanzaCondition::JidMalformed)?;
    let nick = nickname(&field(NICK)?).ok_or(StanzaCondition::NotAcceptable)?;
    let state = sender.service().local();
    let room = state.rooms.get(&at.service, &at.room);
    let room = room.ok_or(StanzaCondition::ItemNotFound)?;
    // Another admin may already have decided, possibly differently.
    if room
        .affiliations
        .of(&Affiliate::User(user.clone()))
        .is_some()
    {
        return Err(StanzaCondition::Conflict.into());
    }
    let member = ModerationAction::Affiliation(user.clone(), Some(Affiliation::Member));
    change(
        sender,
        at,
        vec![member, ModerationAction::Nickname(user, Some(nick))],
    )
    .await
}

async fn change(
    sender: &Sender,
    at: &Address,
    new: Vec<ModerationAction>,
) -> Result<(), StanzaError> {
    let new = new.into_iter();
    let changes = new
        .map(|what| Change {
            action: what,
            reason: None,
        })
        .collect();
    let (jid, serial) = (sender.jid.clone(), sender.serial);
    let service = sender.service();
    Ok(service
        .rooms
        .moderate_room(at.clone(), jid, serial, changes)
        .await?)
}
