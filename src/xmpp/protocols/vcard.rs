//! vCards (XEP-0054). They are the same ones that the REST API serves.

use hearth_base::jid::BareJid;
use hearth_service::profiles::user_vcards::USER_VCARD_MAX;
use hearth_state::State;
use hearth_xml::Element;

use crate::foundations::iq::{IqRequest, IqResult, IqTarget};
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// A user's vCard, with the photo if the client may see it. An account without a vCard is
/// indistinguishable from one that does not exist.
pub(crate) async fn vcard_of(sender: &Sender, state: &State, owner: &BareJid) -> IqResult {
    let service = sender.service();
    let name = owner.local_user(service.domain());
    let name = name.ok_or(StanzaCondition::ItemNotFound)?;
    let stored = service
        .profiles
        .vcard_for(state, &name, &sender.jid.bare)
        .await?;
    let stored = stored.ok_or(StanzaCondition::ItemNotFound)?;
    Element::stored(&stored)
        .map(Some)
        .map_err(|_| StanzaCondition::InternalServerError.into())
}

impl IqRequest<'_> {
    pub(crate) async fn vcard(&self) -> IqResult {
        match (&self.to, self.is_set) {
            (IqTarget::Account, true) => self.set_vcard().await,
            (IqTarget::Account, false) => self.show_vcard(&self.session.jid.bare).await,
            (IqTarget::Other(other), false) => self.show_vcard(other).await,
            (IqTarget::Other(_), true) => Err(StanzaCondition::Forbidden.into()),
            (IqTarget::Server | IqTarget::PubSub | IqTarget::Upload | IqTarget::Search, _) => {
                Err(StanzaCondition::ServiceUnavailable.into())
            }
        }
    }

    async fn show_vcard(&self, owner: &BareJid) -> IqResult {
        vcard_of(self.session, &self.session.service().local(), owner).await
    }

    /// An administrator or an import may have stored a vCard above the limit. Its user can still
    /// save it, as long as it does not grow.
    fn is_within_limit(&self, vcard: &str) -> bool {
        if vcard.len() <= USER_VCARD_MAX {
            return true;
        }
        let (service, user) = (self.session.service(), &self.session.user);
        let state = service.local();
        let counted = |vcard: &str| service.profiles.counted_vcard_len(&state, user, vcard);
        let stored = state.vcards.get(user);
        let stored = stored.and_then(|stored| Element::stored(stored).ok());
        let stored_len = stored.map_or(0, |stored| counted(&stored.to_string()));
        counted(vcard) <= USER_VCARD_MAX.max(stored_len)
    }

    async fn set_vcard(&self) -> IqResult {
        let text = self.payload.to_string();
        if !self.is_within_limit(&text) {
            let error = StanzaError::new(StanzaCondition::PolicyViolation);
            let max_kib = USER_VCARD_MAX / 1024;
            return Err(error.with_text(format!(
                "the vCard exceeds {max_kib} KiB, or its photo exceeds the size limit for avatars"
            )));
        }
        let (session, service) = (self.session, self.session.service());
        service.profiles.check_vcard_quota(&session.user, &text)?;
        service
            .profiles
            .set_vcard(&session.caller(), session.user.clone(), text)
            .await?;
        Ok(None)
    }
}
