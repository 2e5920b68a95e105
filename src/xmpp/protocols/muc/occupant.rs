//! Builds occupant presence and occupant ids (XEP-0045 §7.2.3, XEP-0421).

use hearth_base::jid::{BareJid, Jid, Resource};
use hearth_service::Service;
use hearth_service::rooms::occupant_id_element;
use hearth_state::affiliations::Affiliation;
use hearth_state::rooms::{Address, Cause, Occupant, Role, Room};
use hearth_xml::Element;
use hearth_xml::ns;

/// An occupant's presence, ready to be serialized.
pub(crate) struct Presence<'p> {
    pub address: &'p Address,
    pub occupant: &'p Occupant,
    /// The occupant id (XEP-0421).
    pub id: &'p str,
    pub is_available: bool,
    /// The children of the client's own presence stanza, as canonical XML.
    pub payload: &'p str,
    /// MUC status codes.
    pub codes: &'p [u16],
    /// The new nickname, if this is the unavailable presence of a nickname change.
    pub new_nick: Option<&'p Resource>,
    pub cause: &'p Cause,
}

impl Presence<'_> {
    /// Builds the stanza, with or without the real JID. Self-presence always has it, and status
    /// 110.
    pub(crate) fn write(&self, with_jid: bool, is_own: bool) -> Element {
        let occupant = self.occupant;
        let affiliation = occupant.affiliation.map_or("none", Affiliation::as_str);
        let role = match self.is_available || self.new_nick.is_some() {
            true => occupant.role.as_str(),
            false => "none",
        };
        let mut item = Element::new("item", ns::MUC_USER)
            .with_attr("affiliation", affiliation)
            .with_attr("role", role)
            .with_optional_attr("nick", self.new_nick.map(ToString::to_string));
        if with_jid || is_own {
            item.set_attr("jid", occupant.session.to_string());
        }
        let own = is_own.then_some(&110);
        let statuses = self.codes.iter().chain(own).map(|code| status(*code));
        let x = Element::new("x", ns::MUC_USER)
            .with_child(item.with_children(actor_and_reason(self.cause)))
            .with_children(statuses);
        let from = Jid::new(self.address.jid(), Some(occupant.nick.clone()));
        let presence = Element::new("presence", ns::CLIENT)
            .with_attr("from", from.to_string())
            .with_optional_attr("type", (!self.is_available).then_some("unavailable"));
        let presence = match self.payload {
            "" => presence,
            payload => presence.with_serialized(payload.to_owned()),
        };
        presence.with_child(id_element(self.id)).with_child(x)
    }
}

/// Whether the room broadcasts presence for this occupant's role. An empty list means all roles.
pub(crate) fn is_broadcast(room: &Room, occupant: &Occupant) -> bool {
    let roles = &room.settings.broadcast;
    roles.is_empty() || roles.contains(&occupant.role)
}

/// Whether the room is non-anonymous (status 100).
pub(crate) fn shows_jids(room: &Room) -> bool {
    room.settings.can_anyone_discover_jid
}

/// Whether this occupant may see real JIDs.
pub(crate) fn sees_jids(room: &Room, occupant: &Occupant) -> bool {
    shows_jids(room) || occupant.role == Role::Moderator
}

/// The `<occupant-id/>` element.
pub(crate) fn id_element(id: &str) -> Element {
    Element::new("occupant-id", ns::OCCUPANT_ID).with_attr("id", id)
}

pub(crate) fn status(code: u16) -> Element {
    Element::new("status", ns::MUC_USER).with_attr("code", code.to_string())
}

/// The `<actor/>` and `<reason/>` elements.
pub(crate) fn actor_and_reason(cause: &Cause) -> impl Iterator<Item = Element> {
    let actor = cause.actor.as_ref().map(|nick| {
        let actor = Element::new("actor", ns::MUC_USER);
        actor.with_attr("nick", nick.to_string())
    });
    let reason = cause.reason.as_deref();
    let reason = reason.map(|text| Element::new("reason", ns::MUC_USER).with_text(text));
    actor.into_iter().chain(reason)
}

/// A user's `<occupant-id/>` in a room (XEP-0421).
pub(crate) fn occupant_id_of(service: &Service, room: &BareJid, user: &BareJid) -> Element {
    occupant_id_element(&service.local(), room, user)
}
