//! Mediated invitations and declines (XEP-0045 §7.8.2).

use hearth_base::jid::Jid;
use hearth_service::domains::DomainOwner;
use hearth_state::blocks::StanzaKind;
use hearth_state::rooms::{Address, UserOrGroup};
use hearth_xml::Element;
use hearth_xml::ns;

use super::address;
use crate::delivery::outbox::Outgoing;
use crate::delivery::routing::unreachable;
use crate::session::Session;
use crate::stanza_error::{StanzaCondition, StanzaError};

/// Handles a message to a room that carries invitations or a decline.
pub(crate) async fn send(session: &Session, to: &Jid, stanza: &Element) -> Result<(), StanzaError> {
    let address = address(to)?;
    let x = stanza.child("x", ns::MUC_USER);
    let x = x.ok_or(StanzaCondition::BadRequest)?;
    let jid = |element: &Element| {
        let jid = element.attr("to").ok_or(StanzaCondition::BadRequest)?;
        Jid::parse(jid).map_err(|_| StanzaCondition::JidMalformed)
    };
    let reason = |element: &Element| {
        let reason = element.child("reason", ns::MUC_USER);
        reason.map(|reason| reason.text().into_owned())
    };
    if let Some(decline) = x.child("decline", ns::MUC_USER) {
        return decline_invitation(session, &address, &jid(decline)?, reason(decline));
    }
    let invites = x
        .children()
        .filter(|child| child.is("invite", ns::MUC_USER));
    let mut reasons = None;
    let mut names = Vec::new();
    for invite in invites {
        let invitee = jid(invite)?;
        match session.owner_of(&invitee) {
            DomainOwner::Accounts => names.push(UserOrGroup::Jid(invitee)),
            owner => return Err(unreachable(owner)),
        }
        reasons = reasons.or(reason(invite));
    }
    if names.is_empty() {
        return Err(StanzaCondition::BadRequest.into());
    }
    let by = (session.jid.clone(), session.serial);
    Ok(session
        .service()
        .rooms
        .invite_to_room(address, names, reasons, by)
        .await?)
}

/// Forwards a decline to the inviter.
fn decline_invitation(
    session: &Session,
    room: &Address,
    to: &Jid,
    reason: Option<String>,
) -> Result<(), StanzaError> {
    let (service, state) = (session.service(), session.service().local());
    if state.rooms.get(&room.service, &room.room).is_none() {
        return Err(StanzaCondition::ItemNotFound.into());
    }
    let inviter = to.bare.local_user(service.domain());
    let inviter = inviter.ok_or_else(|| unreachable(session.owner_of(to)))?;
    let reason = reason.map(|text| Element::new("reason", ns::MUC_USER).with_text(text));
    let decline = Element::new("decline", ns::MUC_USER)
        .with_attr("from", session.jid.bare.to_string())
        .with_children(reason);
    let message = Element::new("message", ns::CLIENT)
        .with_attr("from", room.jid().to_string())
        .with_child(Element::new("x", ns::MUC_USER).with_child(decline));
    let sessions = state.sessions.of(&inviter);
    let sessions = sessions.filter(|one| to.resource.is_none() || one.jid == *to);
    let sessions =
        sessions.filter(|one| state.session_allows(one, &session.jid, StanzaKind::Message));
    let sessions: Vec<_> = sessions.cloned().collect();
    session.server.deliver(&sessions, &Outgoing::from(message));
    Ok(())
}
