//! The routing decision: who owns a domain.

use hearth_base::jid::{BareJid, Domain};
use hearth_state::State;

use crate::search::user_search_service;
use crate::{files, pubsub};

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
    } else if is(pubsub::access::service(state, own)) {
        DomainOwner::PubSub
    } else if is(files::service(state, own))
        || is_upload_alias() && files::service(state, own).is_some()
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
