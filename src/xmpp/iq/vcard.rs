//! vCards (XEP-0054): the same that the API shows.

use super::{Answer, Request, To};
use crate::actions::pubsub;
use crate::actions::vcards::OWN_MAX;
use crate::base::jid::BareJid;
use crate::state::State;
use crate::xmpp::session::Session;
use crate::xmpp::stream::{Element, StanzaCondition, StanzaError};

/// The vCard of somebody, with the picture if the client may see that. Nobody can tell an account
/// without a vCard from a name that nobody has.
pub async fn vcard_of(session: &Session, state: &State, owner: &BareJid) -> Answer {
    let service = session.service();
    let name = owner.local_user(service.domain());
    let name = name.ok_or(StanzaCondition::ItemNotFound)?;
    let shows_photo = pubsub::shows_avatar(service.domain(), state, &name, &session.jid.bare);
    let stored = service.vcard(state, &name, shows_photo).await?;
    let stored = stored.ok_or(StanzaCondition::ItemNotFound)?;
    Element::stored(&stored)
        .map(Some)
        .map_err(|_| StanzaCondition::InternalServerError.into())
}

impl Request<'_> {
    pub async fn vcard(&self) -> Answer {
        match (&self.to, self.is_set) {
            (To::Account, true) => self.set_vcard().await,
            (To::Account, false) => self.show_vcard(&self.session.jid.bare).await,
            (To::Other(other), false) => self.show_vcard(other).await,
            (To::Other(_), true) => Err(StanzaCondition::Forbidden.into()),
            (To::Server | To::PubSub | To::Upload | To::Search, _) => {
                Err(StanzaCondition::ServiceUnavailable.into())
            }
        }
    }

    async fn show_vcard(&self, owner: &BareJid) -> Answer {
        vcard_of(self.session, &self.session.service().local(), owner).await
    }

    async fn set_vcard(&self) -> Answer {
        let text = self.payload.to_string();
        if text.len() > OWN_MAX {
            let error = StanzaError::new(StanzaCondition::PolicyViolation);
            let most = OWN_MAX / 1024;
            return Err(error.with_text(format!("a vCard has {most} KiB at most")));
        }
        let (session, service) = (self.session, self.session.service());
        service.check_vcard_quota(&session.user, &text)?;
        service
            .set_vcard(&session.caller(), session.user.clone(), text)
            .await?;
        Ok(None)
    }
}
