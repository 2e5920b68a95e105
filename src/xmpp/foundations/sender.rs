//! The sender of a stanza, for the handlers that also serve components and users of other servers.

use std::sync::Arc;

use hearth_base::addresses::ClientAddress;
use hearth_base::jid::Jid;
use hearth_service::domains::DomainOwner;
use hearth_service::{Caller, Service};
use hearth_state::rooms::remote_serial;

use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::server::Server;
use crate::foundations::session::clients::Client;

/// It has no username, so that no handler can take `ann@elsewhere` for the local `ann`.
pub(crate) struct Sender {
    pub server: Arc<Server>,
    pub jid: Jid,
    /// The serial of its session, or what stands for one in a room.
    pub serial: u64,
    /// The address of a local client's current connection.
    pub address: ClientAddress,
    /// `None` if it is at another domain.
    pub local_client: Option<Arc<Client>>,
}

impl Sender {
    /// An address at a component or another server.
    pub(crate) fn foreign(server: &Arc<Server>, jid: Jid) -> Self {
        Self {
            server: Arc::clone(server),
            serial: remote_serial(&jid),
            jid,
            address: ClientAddress::Absent,
            local_client: None,
        }
    }

    pub(crate) fn is_foreign(&self) -> bool {
        self.local_client.is_none()
    }

    pub(crate) fn service(&self) -> &Arc<Service> {
        &self.server.service
    }

    /// The sender as the audit log names it.
    pub(crate) fn caller(&self) -> Caller {
        let (service, jid) = (self.service(), &self.jid.bare);
        let name = jid.local_name(service.domain()).unwrap_or(jid.as_str());
        Caller::new(name, self.address, crate::foundations::session::VIA)
    }

    /// Who handles the stanzas to this JID.
    pub(crate) fn owner_of(&self, to: &Jid) -> DomainOwner {
        self.service()
            .owner_of(&self.service().local(), to.domain())
    }

    /// Sends a stanza back to the sender.
    pub(crate) fn send(&self, outgoing: Outgoing) {
        match &self.local_client {
            Some(client) => client.outbox.push(outgoing),
            None => self.server.router.respond(outgoing.to_element(&self.jid)),
        }
    }
}
