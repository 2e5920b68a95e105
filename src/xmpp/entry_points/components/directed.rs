//! Ends the directed presence of sessions that have ended (RFC 6121 §4.6.3).

use hearth_service::ServiceError;

use super::stream::ComponentStream;
use crate::foundations::delivery::stanzas::unavailable;

impl ComponentStream<'_> {
    /// Sends unavailable presence for the next session that has ended, if there is one.
    pub(super) async fn end_directed_presence(&self) -> Result<(), ServiceError> {
        let link = self.link;
        let service = &self.server.service;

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
