//! The directed presence that sessions send to components and other servers (RFC 6121 §4.6).

use hearth_base::jid::Jid;
use hearth_service::Service;
use hearth_service::ServiceError;
use hearth_service::domains::DomainOwner;
use hearth_state::State;
use hearth_state::directed_presence::Directed;
use hearth_state::sessions::SessionRef;
use hearth_xml::Element;

use crate::foundations::delivery::stanzas::unavailable;
use crate::foundations::sender::Sender;
use crate::foundations::session::Session;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

pub(crate) async fn set_directed(
    service: &Service,
    directed: Directed,
    is_available: bool,
) -> Result<(), ServiceError> {
    match service.owner_of(&service.local(), directed.to.domain()) {
        DomainOwner::Component => {
            service
                .components
                .set_directed(directed, is_available)
                .await
        }
        _ => {
            service
                .federation
                .set_directed(directed, is_available)
                .await
        }
    }
}

impl Sender {
    /// The sender has answered a session's directed presence with an error, so it needs no unavailable presence later.
    pub(super) async fn forget_directed_from(&self, state: &State, client: &Jid) {
        let Some(session) = state.sessions.get(client) else {
            return;
        };
        let directed = Directed {
            session: SessionRef {
                jid: client.clone(),
                serial: session.serial,
            },
            to: self.jid.clone(),
        };
        let _ = set_directed(self.service(), directed, false).await; // it also ends with the session
    }
}

impl Session {
    /// Sends directed presence, and records in the state who has it.
    pub(crate) async fn direct_to_other_domain(
        &self,
        to: &Jid,
        stanza: &Element,
        is_available: bool,
    ) -> Result<(), StanzaError> {
        let server = &self.server;
        let service = self.service();
        let session = SessionRef {
            jid: self.jid.clone(),
            serial: self.serial,
        };
        let directed = Directed {
            session,
            to: to.clone(),
        };

        if self.owner_of(to) == DomainOwner::Remote {
            server
                .router
                .check_link(&service.local(), &self.jid, to, false)?;
        } else if service.local().component_connection(to.domain()).is_none() {
            return Err(StanzaCondition::ServiceUnavailable.into());
        }

        // The recipient must be in the state for as long as it may consider the session available. So it is added before
        // available presence is sent, and removed after unavailable presence.
        if is_available {
            set_directed(service, directed, true).await?;
            return server.router.route(&service.local(), to, stanza);
        }
        server.router.route(&service.local(), to, stanza)?;
        Ok(set_directed(service, directed, false).await?)
    }

    /// Ends all directed presence of the session, when its client broadcasts unavailable presence. A recipient that is
    /// unreachable now gets that when the session ends.
    pub(crate) async fn end_directed_to_other_domains(&self) {
        let state = self.service().local();
        let all = state.components.iter().map(|(_, one)| &one.directed);
        let all = all.chain([&state.federation.directed]);
        let own = all.filter_map(|one| one.of(self.serial));
        let recipients: Vec<Jid> = own
            .flat_map(|(_, recipients)| recipients)
            .cloned()
            .collect();

        for to in &recipients {
            let stanza = unavailable(&self.jid).with_attr("to", to.to_string());
            let _ = self.direct_to_other_domain(to, &stanza, false).await;
        }
    }
}
