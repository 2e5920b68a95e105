//! The routing decision: who owns a domain, and whether stanzas can go there.

use hearth_base::jid::{BareJid, Domain, Jid};
use hearth_state::federation::{LinkId, Policy};
use hearth_state::{Refusal, State, pubsub};

use crate::common::properties::{
    FEDERATION_IS_OPEN, PUBSUB_ENABLED, SEARCH_ENABLED, SEARCH_SUBDOMAIN, UPLOAD_ENABLED,
};

/// Who handles the stanzas to a domain. If several claim it, the first one here has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DomainOwner {
    /// The server itself, its users and its guests.
    Accounts,
    /// A chat service.
    Rooms,
    PubSub,
    Upload,
    Search,
    /// An external component (XEP-0114).
    Component,
    /// Another server.
    Remote,
}

/// The owner of `domain` on the server for `own`.
pub fn owner(state: &State, own: &Domain, domain: &str) -> DomainOwner {
    let is = |service: Option<BareJid>| service.is_some_and(|jid| jid.as_str() == domain);
    // COMPAT(openfire): the subdomain of its upload plugin, which Spark uses without discovery.
    let is_upload_alias = || domain.strip_prefix("httpfileupload.") == Some(own.as_str());

    if domain == own.as_str() {
        DomainOwner::Accounts
    } else if state.services.get(domain).is_some() {
        DomainOwner::Rooms
    } else if is(pubsub_service(state, own)) {
        DomainOwner::PubSub
    } else if is(upload_service(state, own))
        || is_upload_alias() && upload_service(state, own).is_some()
    {
        DomainOwner::Upload
    } else if is(user_search_service(state, own)) {
        DomainOwner::Search
    } else if state.components.get(domain).is_some() {
        DomainOwner::Component
    } else {
        DomainOwner::Remote
    }
}

impl DomainOwner {
    /// Whether other servers can exchange stanzas with it.
    pub fn federates(self) -> bool {
        matches!(self, Self::Accounts | Self::Rooms | Self::PubSub)
    }
}

/// The JID of the PubSub service, or `None` if it is not offered.
pub fn pubsub_service(state: &State, own: &Domain) -> Option<BareJid> {
    let is_enabled = PUBSUB_ENABLED.get(state);
    pubsub::service(own).filter(|jid| is_enabled && is_unclaimed(state, jid))
}

/// The JID of the upload service, or `None` if it is not offered.
pub fn upload_service(state: &State, own: &Domain) -> Option<BareJid> {
    let is_enabled = UPLOAD_ENABLED.get(state);
    let jid = BareJid::parse(&format!("upload.{own}")).ok();
    jid.filter(|jid| is_enabled && is_unclaimed(state, jid))
}

/// The JID of the user search service, or `None` if it is not offered.
pub fn user_search_service(state: &State, own: &Domain) -> Option<BareJid> {
    let name = SEARCH_SUBDOMAIN
        .get(state)
        .filter(|_| SEARCH_ENABLED.get(state))?;
    let jid = BareJid::parse(&format!("{name}.{own}")).ok();
    jid.filter(|jid| is_unclaimed(state, jid))
}

/// A chat service takes precedence over a built-in service with the same name.
fn is_unclaimed(state: &State, service: &BareJid) -> bool {
    state.services.get(service.domain()).is_none()
}

/// Why a stanza cannot go to a domain.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unroutable {
    #[error("this server does not federate")]
    FederationOff,
    #[error("this server does not federate with {0}")]
    Denied(Domain),
    #[error("{0} is allowed for push notifications only")]
    PushOnly(Domain),
    #[error("{0} does not accept this kind of stanza")]
    Service(Domain),
    #[error(transparent)]
    Full(Refusal),
}

/// What the rules say about the domain of another server.
pub fn policy(state: &State, domain: &str) -> Policy {
    match state.federation.rule_for(domain) {
        Some(rule) => rule.policy,
        None if FEDERATION_IS_OPEN.get(state) => Policy::Allow,
        None => Policy::Deny,
    }
}

/// Checks that the rules allow a link: for an IQ if `is_iq`, which the policy `push` permits, and otherwise for any stanza.
///
/// # Errors
/// They do not, or this cluster does not federate.
pub fn check_link(
    state: &State,
    own: &Domain,
    link: &LinkId,
    is_iq: bool,
) -> Result<(), Unroutable> {
    if !state.is_federating() {
        return Err(Unroutable::FederationOff);
    }

    let can_federate = owner(state, own, &link.remote) == DomainOwner::Remote
        && owner(state, own, &link.local).federates();
    match policy(state, &link.remote) {
        Policy::Allow if can_federate => Ok(()),
        Policy::Push if can_federate && is_iq => Ok(()),
        Policy::Push if can_federate => Err(Unroutable::PushOnly(link.remote.clone())),
        _ => Err(Unroutable::Denied(link.remote.clone())),
    }
}

/// Checks that an invitation or a subscription would reach its recipient or wait for them. The state
/// machine cannot refuse those.
///
/// # Errors
/// It would be dropped.
pub fn check_can_queue(
    state: &State,
    own: &Domain,
    from: &Jid,
    to: &Jid,
) -> Result<(), Unroutable> {
    let link = LinkId::between(from, to);
    match owner(state, own, to.domain()) {
        DomainOwner::Accounts | DomainOwner::Component => Ok(()),
        DomainOwner::Remote => {
            check_link(state, own, &link, false)?;
            let capacity = state.federation.queues.capacity(&link, &from.bare);
            capacity.check().map_err(Unroutable::Full)
        }
        _ => Err(Unroutable::Service(link.remote)),
    }
}
