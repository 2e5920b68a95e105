//! What guests may do (XEP-0175): exchange stanzas with users, and take part in existing rooms.
//!
//! A request that the server answers is refused unless it is listed here.

use hearth_base::jid::Jid;
use hearth_service::domains::DomainOwner;
use hearth_service::reach::Reach;
use hearth_xml::{Element, ns};

use crate::foundations::disco_info::{identity, info};
use crate::foundations::session::Session;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The namespaces of the `get` requests to the server or to the guest's own JID. The roster and the
/// blocklist are always empty.
const SERVER_QUERIES: &[&str] = &[
    ns::DISCO_INFO,
    ns::DISCO_ITEMS,
    ns::PING,
    ns::VERSION,
    ns::TIME,
    ns::ROSTER,
    ns::BLOCKING,
];
/// The namespaces of the `set` requests that change only the session.
const SESSION_CHANGES: &[&str] = &[ns::SESSION, ns::CARBONS];
/// The namespaces of the requests to a room, which applies its own rules to them.
const ROOM_REQUESTS: &[&str] = &[
    ns::DISCO_INFO,
    ns::DISCO_ITEMS,
    ns::PING,
    ns::VCARD,
    ns::MAM,
    ns::MUC_ADMIN,
];

impl Session {
    pub(crate) fn is_guest(&self) -> bool {
        hearth_base::guests::is_guest(&self.user)
    }

    /// Checks a stanza from a guest. `owner` is the owner of the recipient's domain.
    pub(crate) fn check_guest(
        &self,
        stanza: &Element,
        to: Option<&Jid>,
        owner: DomainOwner,
    ) -> Result<(), StanzaError> {
        let kind = stanza.attr("type").unwrap_or_default();
        let is_for_client = to.is_some_and(|to| to.resource.is_some());
        let is_allowed = match (owner, stanza.name(), kind) {
            (DomainOwner::Accounts | DomainOwner::Rooms, "iq", "get" | "set") if !is_for_client => {
                let is_own = to.is_none_or(|to| !to.bare.has_node() || to.bare == self.jid.bare);
                let allowed = match (owner, kind) {
                    (DomainOwner::Rooms, _) => ROOM_REQUESTS,
                    _ if !is_own => &[],
                    (_, "get") => SERVER_QUERIES,
                    _ => SESSION_CHANGES,
                };
                stanza
                    .children()
                    .all(|payload| allowed.contains(&payload.namespace()))
            }
            // The server answers for an occupant's vCard.
            (DomainOwner::Rooms, "iq", "get" | "set") => stanza.child("vCard", ns::VCARD).is_none(),
            (DomainOwner::Accounts, "presence", _) => matches!(kind, "" | "unavailable" | "error"),
            _ => true,
        };
        let is_allowed = is_allowed
            && to.is_none_or(|to| {
                self.service().reach(&self.jid.bare, &to.bare) != Reach::Unsupported
            });
        let error =
            || StanzaError::new(StanzaCondition::NotAllowed).with_text("this needs an account");
        is_allowed.then_some(()).ok_or_else(error)
    }
}

/// The `disco#info` result of a guest's bare JID (§4).
pub(crate) fn account_info() -> Element {
    info(
        [identity("account", "anonymous")],
        &[ns::DISCO_INFO, ns::DISCO_ITEMS, ns::PING],
    )
}
