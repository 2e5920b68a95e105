//! vCard4 (XEP-0292): requests for its PEP node, and its IQ form.

use hearth_base::jid::Localpart;
use hearth_service::ServiceError;
use hearth_service::profiles::user_vcards::USER_VCARD_MAX;
use hearth_service::profiles::vcard4::{self, ITEM_ID, NODE};
use hearth_state::pubsub::{Address, Fault, Host, NewItem, Setting};
use hearth_xml::Element;
use hearth_xml::ns;

use super::{NodeRequest, errors, readable_node};
use crate::foundations::iq::{IqResult, PublicRequest};
use crate::foundations::session::Session;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// Handles the IQ protocol, which XEP-0292 had before version 0.12.
pub(crate) async fn handle_iq(iq: &PublicRequest<'_>, host: Host) -> IqResult {
    let (sender, vcard, is_set) = (iq.sender, iq.payload, iq.is_set);
    let (state, address) = (sender.service().local(), Address::new(host, NODE));
    let user = vcard4::owner(&address).ok_or(StanzaCondition::ServiceUnavailable)?;
    if !is_set {
        readable_node(sender, &state, &address)?;
        let profile = sender.service().profiles.vcard4(&state, user).await?;
        return Ok(Some(profile.ok_or(Fault::NoNode)?));
    }
    let item = NewItem {
        id: ITEM_ID.into(),
        payload: vcard.to_string().into(),
    };
    publish(iq.session, user, (item, vcard), Vec::new()).await?;
    Ok(None)
}

async fn publish(
    session: Option<&Session>,
    owner: &Localpart,
    item: (NewItem, &Element),
    options: Vec<Setting>,
) -> Result<(), StanzaError> {
    let session = session.filter(|session| session.user == *owner);
    let session = session.ok_or(Fault::NotPublisher)?;
    let (service, caller) = (session.service(), session.caller());
    let published =
        service
            .profiles
            .publish_vcard4(&caller, (owner, session.actor()), item, options);
    published.await.map_err(|error| match error {
        ServiceError::TooLarge => StanzaError::new(StanzaCondition::PolicyViolation)
            .with_text(format!("the vCard exceeds {} KiB", USER_VCARD_MAX / 1024)),
        error => error.into(),
    })
}

impl NodeRequest<'_> {
    /// The user whose vCard4 node the request is about.
    pub(super) fn profile_owner(&self) -> Option<Localpart> {
        vcard4::owner(&self.address().ok()?).cloned()
    }

    pub(super) async fn publish_vcard4(&self, owner: &Localpart) -> IqResult {
        let item = self.new_item()?.ok_or(Fault::ItemRequired)?;
        let vcard = self.operation.child("item", ns::PUBSUB);
        let vcard = vcard.and_then(|item| item.child("vcard", ns::VCARD4));
        let invalid = || errors::error(StanzaCondition::BadRequest, "invalid-payload");
        let (vcard, id) = (vcard.ok_or_else(invalid)?, item.id.to_string());
        publish(self.session, owner, (item, vcard), self.publish_options()?).await?;
        self.published(Some(id))
    }

    /// Prepares a request that is then handled as for any node: stores the node if the request needs
    /// one, and clears the shared fields if it removes the profile. Returns true if nothing is left to do.
    pub(super) async fn prepare_vcard4(
        &mut self,
        owner: &Localpart,
        is_set: bool,
    ) -> Result<bool, StanzaError> {
        let (service, address) = (self.sender.service(), vcard4::address(owner));
        let (action, is_own) = (self.operation.name(), self.session_of(owner).is_some());
        let Ok(node) = readable_node(self.sender, &self.state, &address) else {
            return Ok(false);
        };
        let needs_node = match action {
            "items" | "create" => false,
            "subscribe" => true,
            _ => is_own,
        };
        if needs_node && self.state.pubsub.get(&address).is_none() {
            service.profiles.create_vcard4_node(owner).await?;
            self.state = service.local();
        }
        let is_named = |id: &str| {
            self.operation
                .children()
                .any(|one| one.attr("id") == Some(id))
        };
        let retracted = node.items().last().filter(|item| is_named(&item.id));
        let removes_profile = match (action, self.payload.namespace()) {
            ("retract", ns::PUBSUB) => node.config.persists && retracted.is_some(),
            ("purge", ns::PUBSUB_OWNER) => node.config.persists,
            ("delete", ns::PUBSUB_OWNER) => true,
            _ => false,
        };
        if !(is_set && removes_profile) {
            return Ok(false);
        }
        let caller = self.session_of(owner).ok_or(Fault::NotPrivileged)?.caller();
        service.profiles.clear_shared_fields(&caller, owner).await?;
        Ok(action == "retract" && retracted.is_some_and(|item| item.number == 0))
    }
}
