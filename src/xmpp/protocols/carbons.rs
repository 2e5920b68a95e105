//! Message carbons (XEP-0280): copies for the other clients of the sender and the recipient.

use std::sync::Arc;

use hearth_base::jid::Jid;
use hearth_service::Service;
use hearth_state::State;
use hearth_state::sessions::Session;
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText};

use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::iq::{IqRequest, IqResult, IqTarget};
use crate::foundations::stanza_error::StanzaCondition;
use crate::protocols::muc;

/// Whether a carbon copies a received message, or one sent by another of the user's clients.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Direction {
    Received,
    Sent,
}

impl Direction {
    /// The direction of the carbons for the recipient's clients.
    pub(crate) fn to_recipient(from: &Jid, to: &Jid) -> Self {
        match from.bare == to.bare {
            true => Self::Sent,
            false => Self::Received,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Received => "received",
            Self::Sent => "sent",
        }
    }
}

impl IqRequest<'_> {
    /// Enables or disables message carbons.
    pub(crate) async fn carbons(&self, is_enabled: bool) -> IqResult {
        self.require_target(&[IqTarget::Account])?;
        if !self.is_set {
            return Err(StanzaCondition::BadRequest.into());
        }

        let session = &self.session;
        session
            .service()
            .sessions
            .set_carbons(session.jid.clone(), session.serial, is_enabled)
            .await?;
        Ok(None)
    }
}

/// The sender's other sessions that have enabled carbons. None for a message to oneself, which
/// reaches all clients anyway.
pub(crate) fn sender_carbon_sessions(
    service: &Service,
    state: &State,
    from: &Jid,
    to: &Jid,
) -> Vec<Arc<Session>> {
    let sender = from.bare.local_name(service.domain());
    let sender = sender.filter(|_| from.bare != to.bare);
    let sessions = sender.iter().flat_map(|sender| state.sessions.of(sender));
    let wants = |one: &&Arc<Session>| {
        one.carbons && one.jid != *from && muc::receives_carbon(state, to, from, one)
    };
    sessions.filter(wants).cloned().collect()
}

/// A carbon for sessions of one user. It keeps the type of the message (§9).
pub(crate) fn copy(
    direction: Direction,
    sessions: &[Arc<Session>],
    kind: Option<&str>,
    stanza: &StanzaText,
) -> Option<Outgoing> {
    let user = &sessions.first()?.jid.bare;
    let forwarded = Element::new("forwarded", ns::FORWARD).with_serialized(stanza.to_document());
    let copy = Element::new("message", ns::CLIENT)
        .with_attr("from", user.to_string())
        .with_optional_attr("type", kind)
        .with_child(Element::new(direction.name(), ns::CARBONS).with_child(forwarded));
    Some(Outgoing::to_client(Arc::new(StanzaText::new(copy))))
}
