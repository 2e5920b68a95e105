//! Which stanzas wait until this node has all that other nodes have acknowledged (D5).
//!
//! Handlers read the state of this node, which may be a moment behind. So a stanza waits before any
//! of them sees it, unless this file says why it need not.

use super::messages::{is_chat_state, is_logged};
use super::session::Session;
use super::stream::Element;
use super::{ns, rooms};
use crate::actions::ServiceError;
use crate::base::jid::Jid;
use crate::state::blocks::StanzaKind;

impl Session {
    /// Brings the state of this node up to date, if the stanza needs that. Stanzas that came together
    /// share one question to the leader.
    pub async fn read_barrier(
        &self,
        is_caught_up: &mut bool,
        stanza: &Element,
        to: Option<&Jid>,
    ) -> Result<(), ServiceError> {
        if !*is_caught_up && !self.fits_any_state(stanza, to) {
            self.service().read().await?;
            *is_caught_up = true;
        }
        Ok(())
    }

    fn fits_any_state(&self, stanza: &Element, to: Option<&Jid>) -> bool {
        // An answer: this node had what the other one knew before it passed the question on.
        if matches!(stanza.attr("type"), Some("result" | "error")) {
            return true;
        }
        let is_own = |to: &Jid| to.resource.is_none() && to.bare == self.jid.bare;
        let is_server = |to: &Jid| to.bare.as_str() == self.service().domain().as_str();
        match stanza.name() {
            "message" => to.is_some_and(|to| self.is_plain_message(stanza, to)),
            // It tests the connection alone.
            "iq" if stanza.child("ping", ns::PING).is_some() => to.is_none_or(is_server),
            // The log decides about these two.
            "iq" => is_publication(stanza) && to.is_none_or(is_own),
            _ => to.is_none(),
        }
    }

    /// The log decides about what people say, and chat states may be lost. But neither is refused or
    /// dropped for what only an old state says.
    fn is_plain_message(&self, stanza: &Element, to: &Jid) -> bool {
        let state = self.service().local();
        if to.domain() != self.service().domain().as_str() {
            let is_for_all = stanza.attr("type") == Some("groupchat") && rooms::is_room(&state, to);
            return is_for_all && (is_logged(stanza) || is_chat_state(stanza));
        }
        let is_form = stanza.child("x", ns::DATA).is_some();
        if is_form || !state.privacy_allows(&self.jid, to, StanzaKind::Other) {
            return false;
        }
        if !is_chat_state(stanza) {
            return is_logged(stanza);
        }
        let mut sessions = state.sessions.of(to.node().unwrap_or_default());
        sessions.any(|one| match to.resource {
            Some(_) => one.jid == *to,
            None => one.accepts_messages(),
        })
    }
}

fn is_publication(stanza: &Element) -> bool {
    let request = stanza.child("pubsub", ns::PUBSUB);
    request.is_some_and(|request| request.child("publish", ns::PUBSUB).is_some())
}
