//! The state of a client's session, which all stanza handlers share. Its task is in `c2s`.
//!
//! ```text
//! sending, fairness   write a client's backlog; schedule the sending of long lists
//! progress            the in-flight state between the server and one client
//! clients, forwarding the registry of this node's clients; where sessions have moved
//! maintenance         periodic maintenance, and fencing of sessions
//! ```

pub(crate) mod clients;
pub(crate) mod fairness;
mod forwarding;
pub(crate) mod maintenance;
pub(crate) mod progress;
mod sending;

use std::sync::Arc;

use clients::{BoundClient, RegisteredClient};
use hearth_base::addresses::ClientAddress;
use hearth_base::jid::{BareJid, Localpart};
use hearth_service::{Caller, ServiceError};
use progress::InFlight;

use crate::foundations::sender::Sender;
use crate::foundations::server::Server;

/// The name of this interface in the audit log.
pub(crate) const VIA: &str = "XMPP";

pub(crate) struct Session {
    pub sender: Sender,
    pub user: Localpart,
    pub client: RegisteredClient,
}

impl std::ops::Deref for Session {
    type Target = Sender;

    fn deref(&self) -> &Sender {
        &self.sender
    }
}

impl Session {
    pub(crate) fn new(
        server: Arc<Server>,
        user: Localpart,
        address: ClientAddress,
        bound: BoundClient,
    ) -> Self {
        let BoundClient {
            client,
            jid,
            serial,
        } = bound;
        let sender = Sender {
            server,
            jid,
            serial,
            address,
            local_client: Some(Arc::clone(&client)),
        };
        Self {
            sender,
            user,
            client,
        }
    }

    pub(crate) fn caller(&self) -> Caller {
        Caller::new(&self.user, self.address, VIA)
    }

    /// Whether the client logged in as the account's owner, and not with a login token.
    pub(crate) fn has_full_credentials(&self) -> bool {
        let state = self.service().local();
        let session = state.sessions.get(&self.jid);
        session.is_some_and(|one| one.serial == self.serial && one.login_token.is_none())
    }

    /// The bare JID of a local account.
    pub(crate) fn account(&self, name: &Localpart) -> BareJid {
        BareJid::new(Some(name), self.service().domain())
    }

    /// Waits until all in-flight messages are committed.
    pub(crate) async fn commit_pending_messages(
        &self,
        progress: &mut InFlight,
    ) -> Result<(), ServiceError> {
        while !progress.messages.is_empty() {
            let messages = &mut progress.messages;
            messages
                .advance(self.service(), &self.jid, self.serial)
                .await?;
        }
        Ok(())
    }

    /// Bounces the IQ requests that the client has not acknowledged.
    pub(crate) fn bounce_unacked(&self, progress: &mut InFlight) {
        let missed = progress.management.iter_mut().flat_map(|one| one.unacked());
        missed.for_each(|one| self.server.router.bounce(&one.stanza));
    }
}
