//! Mediated invitations and declines (XEP-0045 §7.8.2).

use hearth_base::jid::Jid;
use hearth_service::domains::check_can_queue;
use hearth_state::blocks::StanzaKind;
use hearth_state::rooms::{Address, UserOrGroup};
use hearth_xml::Element;
use hearth_xml::ns;

use super::address;
use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::reach::Contact;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// Handles a message to a room that carries invitations or a decline.
pub(crate) async fn send(sender: &Sender, to: &Jid, stanza: &Element) -> Result<(), StanzaError> {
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
        return decline_invitation(sender, &address, &jid(decline)?, reason(decline)).await;
    }
    let invites = x
        .children()
        .filter(|child| child.is("invite", ns::MUC_USER));
    let mut reasons = None;
    let mut names = Vec::new();
    for invite in invites {
        let invitee = jid(invite)?;
        sender.check_reach(&invitee.bare, Contact::Request)?;
        let service = sender.service();
        check_can_queue(
            &service.local(),
            service.domain(),
            &address.jid().into(),
            &invitee,
        )?;
        names.push(UserOrGroup::Jid(invitee));
        reasons = reasons.or(reason(invite));
    }
    if names.is_empty() {
        return Err(StanzaCondition::BadRequest.into());
    }
    let by = (sender.jid.clone(), sender.serial);
    Ok(sender
        .service()
        .rooms
        .invite_to_room(address, names, reasons, by)
        .await?)
}

/// Forwards a decline to the inviter, once for each invitation.
async fn decline_invitation(
    sender: &Sender,
    room: &Address,
    to: &Jid,
    reason: Option<String>,
) -> Result<(), StanzaError> {
    sender.check_reach(&to.bare, Contact::Response)?;
    let (service, invitee) = (sender.service(), sender.jid.bare.clone());
    service
        .rooms
        .decline_invitation(room.clone(), invitee, to.bare.clone())
        .await?;
    let state = service.local();
    let reason = reason.map(|text| Element::new("reason", ns::MUC_USER).with_text(text));
    let decline = Element::new("decline", ns::MUC_USER)
        .with_attr("from", sender.jid.bare.to_string())
        .with_children(reason);
    let message = Element::new("message", ns::CLIENT)
        .with_attr("from", room.jid().to_string())
        .with_child(Element::new("x", ns::MUC_USER).with_child(decline));
    let Some(inviter) = to.bare.local_user(service.domain()) else {
        return sender
            .server
            .router
            .route(&state, to, &message.with_attr("to", to.to_string()));
    };
    let sessions = state.sessions.of(&inviter);
    let sessions = sessions.filter(|one| to.resource.is_none() || one.jid == *to);
    let sessions =
        sessions.filter(|one| state.session_allows(one, &sender.jid, StanzaKind::Message));
    let sessions: Vec<_> = sessions.cloned().collect();
    sender
        .server
        .router
        .deliver(&sessions, &Outgoing::from(message));
    Ok(())
}
