//! vCards (XEP-0054). They are the same ones that the REST API serves.

use hearth_base::jid::BareJid;
use hearth_service::users::vcards::OWN_MAX;
use hearth_state::State;
use hearth_xml::Element;

use super::iq::{Answer, Request, To};
use crate::session::Session;
use crate::stanza_error::{StanzaCondition, StanzaError};

/// A user's vCard, with the photo if the client may see it. An account without a vCard is
/// indistinguishable from one that does not exist.
pub async fn vcard_of(session: &Session, state: &State, owner: &BareJid) -> Answer {
    let service = session.service();
    let name = owner.local_user(service.domain());
    let name = name.ok_or(StanzaCondition::ItemNotFound)?;
    let stored = service.vcard_for(state, &name, &session.jid.bare).await?;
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

    /// An administrator or an import may have stored a vCard above the limit. Its user can still
    /// save it, as long as it does not grow.
    fn is_within_limit(&self, vcard: &str) -> bool {
        if vcard.len() <= OWN_MAX {
            return true;
        }
        let (service, user) = (self.session.service(), &self.session.user);
        let state = service.local();
        let counted = |vcard: &str| service.counted_vcard_len(&state, user, vcard);
        let stored = state.vcards.get(user);
        let stored = stored.and_then(|stored| Element::stored(stored).ok());
        let stored_len = stored.map_or(0, |stored| counted(&stored.to_string()));
        counted(vcard) <= OWN_MAX.max(stored_len)
    }

    async fn set_vcard(&self) -> Answer {
        let text = self.payload.to_string();
        if !self.is_within_limit(&text) {
            let error = StanzaError::new(StanzaCondition::PolicyViolation);
            let most = OWN_MAX / 1024;
            return Err(error.with_text(format!(
                "the vCard exceeds {most} KiB, or its photo exceeds the size limit for avatars"
            )));
        }
        let (session, service) = (self.session, self.session.service());
        service.check_vcard_quota(&session.user, &text)?;
        service
            .set_vcard(&session.caller(), session.user.clone(), text)
            .await?;
        Ok(None)
    }
}
