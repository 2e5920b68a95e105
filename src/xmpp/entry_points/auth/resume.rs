//! Finds the session that a client wants to resume instead of binding a resource (XEP-0198 §5).

use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_state::sessions::Activity;
use hearth_xml::{Element, StreamCondition, StreamError};

use super::negotiation::{Negotiation, no_quorum_error};
use crate::foundations::session::clients::Client;
use crate::foundations::sm::handover::take_over;
use crate::foundations::sm::{ResumptionId, failed};

/// How many times to look up a session that keeps moving.
const LOOKUP_ATTEMPTS: usize = 3;

/// A session and how many stanzas its client has received, or the `<failed/>` element.
type ResumeLookup = Result<(Arc<Client>, u32), Element>;

impl Negotiation<'_> {
    /// Finds the session that a client wants to resume, and takes it over if it is on another node.
    /// After a failure the client can bind a resource. A node without quorum closes the stream
    /// instead, so that the client tries another node.
    pub(crate) async fn find_session(
        &self,
        user: &Localpart,
        request: &Element,
    ) -> Result<ResumeLookup, StreamError> {
        tokio::select! {
            biased;
            () = self.server.service.lease().lost() => Err(no_quorum_error()),
            found = self.look_for_session(user, request) => found,
        }
    }

    async fn look_for_session(
        &self,
        user: &Localpart,
        request: &Element,
    ) -> Result<ResumeLookup, StreamError> {
        let id = request.attr("previd").and_then(ResumptionId::parse);
        let received = request.attr("h").and_then(|count| count.parse().ok());
        let Some((id, received)) = id.zip(received) else {
            return Ok(Err(failed("item-not-found")));
        };

        let service = &self.server.service;
        // The session may move during the lookup.
        for _ in 0..LOOKUP_ATTEMPTS {
            let state = service.read().await.map_err(|_| no_quorum_error())?;
            if self.proof.check(&state, user).is_err() {
                return Err(StreamCondition::NotAuthorized.into());
            }

            // The id is not a secret, so only the authenticated user's own sessions are searched.
            let mut sessions = state.sessions.of(user);
            let Some(session) = sessions.find(|session| session.serial == id.serial) else {
                break;
            };

            // A session has the restrictions of the login that opened it.
            let login_token = self.proof.login_token();
            if login_token.is_some() && login_token != session.login_token {
                return Ok(Err(failed("item-not-found")));
            }

            let client = self.server.router.clients.get(session.stream);
            if let Some(client) = client.filter(|client| client.has(session)) {
                return Ok(Ok((client, received)));
            }
            if let Some(client) = take_over(self.server, session).await {
                return Ok(Ok((client, received)));
            }
        }

        self.end_unreachable_session(user, id.serial).await;
        let state = service.local();
        Ok(Err(id.failed(state.sessions.last_message(user, id.serial))))
    }

    /// Ends a session that cannot be taken over, because its node does not respond. After that
    /// none of its messages can reach the log, so their count is exact.
    async fn end_unreachable_session(&self, user: &Localpart, serial: u64) {
        let service = &self.server.service;
        let state = service.local();
        let mut sessions = state.sessions.of(user);
        let Some(session) = sessions.find(|session| session.serial == serial) else {
            return;
        };

        // Its node is asked first, because only that node knows what the client has acknowledged.
        service.sessions.replace_session(session).await;

        // This has no effect if that node has closed the session.
        let last = Activity {
            jid: session.jid.clone(),
            serial,
            active: session.active,
            confirmed: 0,
        };
        let is_replaced = false;
        service.sessions.close_session(last, is_replaced).await;
    }
}
