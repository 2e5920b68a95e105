//! The endpoints on this node: its clients, its components and its links to other servers.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use hearth_base::jid::BareJid;
use hearth_service::Service;
use hearth_state::State;
use hearth_state::sessions::Session;

use super::barrier::Barriers;
use super::components::ComponentLinks;
use super::directed::DirectedPresence;
use super::links::Links;
use super::relayed::RelayedIqs;
use super::requests::Requests;
use crate::foundations::catch_up::journal::Journal;
use crate::foundations::local_node::LocalNode;
use crate::foundations::session::clients::{Client, Clients};

pub(crate) struct Router {
    pub service: Arc<Service>,
    pub node: Arc<LocalNode>,
    pub clients: Arc<Clients>,
    pub journal: Journal,
    pub components: ComponentLinks,
    pub links: Links,
    pub directed: DirectedPresence,
    /// Whether this node can connect to other servers.
    pub is_gateway: bool,
    pub(super) requests: Requests,
    pub(super) barriers: Barriers,
    pub(super) relayed: RelayedIqs,
}

impl Router {
    pub(crate) fn new(service: &Arc<Service>, node: &Arc<LocalNode>, is_gateway: bool) -> Self {
        Self {
            service: Arc::clone(service),
            node: Arc::clone(node),
            clients: Arc::default(),
            journal: Journal::default(),
            components: ComponentLinks::default(),
            links: Links::default(),
            directed: DirectedPresence::default(),
            is_gateway,
            requests: Requests::default(),
            barriers: Barriers::default(),
            relayed: RelayedIqs::default(),
        }
    }

    /// The client of a session, if this node delivers events to it. The state may be ahead of the
    /// dispatcher and already show the session on another node.
    pub(crate) fn local_client(&self, session: &Session) -> Option<Arc<Client>> {
        let client = self.clients.get(session.stream)?;
        let is_match = match client.session.get() {
            Some((_, serial)) => *serial == session.serial,
            // The client is still binding, so the stream id and the node identify it.
            None => session.node == self.service.own_node(),
        };
        (is_match && client.is_local.load(Ordering::Relaxed)).then_some(client)
    }

    /// A user's clients on this node.
    pub(crate) fn clients_of<'s>(
        &'s self,
        state: &'s State,
        user: &'s BareJid,
    ) -> impl Iterator<Item = (&'s Arc<Session>, Arc<Client>)> {
        let sessions = state.sessions.of_jid(user);
        sessions.filter_map(|session| Some((session, self.local_client(session)?)))
    }

    pub(crate) fn all_clients<'s>(
        &'s self,
        state: &'s State,
    ) -> impl Iterator<Item = (&'s Arc<Session>, Arc<Client>)> {
        self.clients.all().into_iter().filter_map(|client| {
            let (jid, serial) = client.session.get()?;
            let session = state.sessions.get(jid)?;
            let is_local = *serial == session.serial && client.is_local.load(Ordering::Relaxed);
            is_local.then_some((session, client))
        })
    }
}
