//! Which stanzas count as contact under the communication rules, and the error for those that are denied.

use hearth_base::jid::{BareJid, Jid};
use hearth_service::ServiceError;
use hearth_service::domains::DomainOwner;
use hearth_service::reach::Reach;
use hearth_state::Refusal;
use hearth_xml::{Element, ns};

use crate::foundations::delivery::handling::is_automatic;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Contact {
    /// A message, an invitation, a subscription request or a call.
    Request,
    /// A rule has one direction, so whoever may be contacted may answer.
    Response,
}

impl Sender {
    /// Checks that the sender may reach the final recipient of a stanza.
    pub(crate) fn check_reach(&self, to: &BareJid, contact: Contact) -> Result<(), StanzaError> {
        let (service, from) = (self.service(), &self.jid.bare);
        match service.reach(from, to) {
            Reach::Unsupported => Err(StanzaCondition::NotAllowed.into()),
            reach if reach.is_allowed() => Ok(()),
            _ if contact == Contact::Response && service.reach(to, from).is_allowed() => Ok(()),
            _ => Err(ServiceError::from(Refusal::DeniedByRule).into()),
        }
    }

    /// Applies the rules to a stanza that enters the server. The error is the reply to it, if it needs one.
    pub(crate) fn check_rules(
        &self,
        stanza: &Element,
        to: &Jid,
        owner: DomainOwner,
    ) -> Result<(), Option<Element>> {
        let Some(contact) = self.contact(stanza, to, owner) else {
            return Ok(());
        };
        let checked = self.check_reach(&to.bare, contact);
        // A client would show an error although its user has sent nothing.
        checked.map_err(|error| error.reply_to(stanza).filter(|_| !is_automatic(stanza)))
    }

    /// `None` if no rule applies to the stanza.
    fn contact(&self, stanza: &Element, to: &Jid, owner: DomainOwner) -> Option<Contact> {
        let is_for_account = owner == DomainOwner::Accounts;
        let is_join = || owner == DomainOwner::Rooms || stanza.child("x", ns::MUC).is_some();
        match (stanza.name(), stanza.attr("type").unwrap_or_default()) {
            // The server answers these itself, with profiles and keys.
            ("iq", _) if is_for_account && to.resource.is_none() => None,
            ("iq", "result") | (_, "error") => Some(Contact::Response),
            // Leaving a room and ending a subscription are always possible.
            ("presence", "unsubscribe" | "unsubscribed" | "probe") => None,
            ("presence", "unavailable") if self.is_foreign() || !is_for_account => None,
            ("presence", kind) if kind != "subscribe" && !is_join() => Some(Contact::Response),
            _ => Some(Contact::Request),
        }
    }
}
