//! The directed presence that sessions send to components (RFC 6121 §4.6).

use hearth_base::jid::Jid;
use hearth_service::ServiceError;
use hearth_state::components::Directed;
use hearth_state::sessions::SessionRef;
use hearth_xml::Element;

use super::stream::ComponentStream;
use crate::delivery::stanzas::unavailable;
use crate::session::Session;
use crate::stanza_error::{StanzaCondition, StanzaError};

impl Session {
    /// A recipient is in the state for as long as it may consider the session available.
    pub(crate) async fn direct_to_component(
        &self,
        to: &Jid,
        stanza: &Element,
        is_available: bool,
    ) -> Result<(), StanzaError> {
        let service = self.service();
        let session = SessionRef {
            jid: self.jid.clone(),
            serial: self.serial,
        };
        let directed = Directed {
            session,
            to: to.clone(),
        };
        if service.local().component_connection(to.domain()).is_none() {
            return Err(StanzaCondition::ServiceUnavailable.into());
        }
        if is_available {
            service.components.set_directed(directed, true).await?;
            return self.server.route(&service.local(), to, stanza);
        }
        self.server.route(&service.local(), to, stanza)?;
        Ok(service.components.set_directed(directed, false).await?)
    }

    /// Ends all directed presence to components, when the client broadcasts unavailable presence. A
    /// component that is not connected gets it when the session ends.
    pub(crate) async fn leave_components(&self) {
        let state = self.service().local();
        let all = state
            .components
            .iter()
            .filter_map(|(_, one)| one.directed.of(self.serial));
        let recipients: Vec<Jid> = all
            .flat_map(|(_, recipients)| recipients)
            .cloned()
            .collect();
        for to in &recipients {
            let stanza = unavailable(&self.jid).with_attr("to", to.to_string());
            let _ = self.direct_to_component(to, &stanza, false).await;
        }
    }
}

impl ComponentStream<'_> {
    /// Sends unavailable presence for the next session that has ended, if there is one.
    pub(super) async fn end_directed_presence(&self) -> Result<(), ServiceError> {
        let (link, service) = (self.link, &self.server.service);
        while let Some(serial) = link.next_departed() {
            let state = service.local();
            if let Some(component) = state.components.get(&link.domain)
                && let Some((jid, recipients)) = component.directed.of(serial)
                && state
                    .sessions
                    .get(jid)
                    .is_none_or(|one| one.serial != serial)
            {
                for to in recipients {
                    link.send(&unavailable(jid).with_attr("to", to.to_string()));
                }
                return service
                    .components
                    .end_directed(link.domain.clone(), serial)
                    .await;
            }
        }
        Ok(())
    }
}
