//! Read barriers: which stanzas wait until this node has applied every write that the cluster has
//! acknowledged.
//!
//! Handlers read the local state, which may be slightly stale. So every stanza passes a read
//! barrier before its handler runs, unless this file exempts it.

use hearth_base::jid::Jid;
use hearth_service::ServiceError;
use hearth_service::domains::DomainOwner;
use hearth_service::reach::reach;
use hearth_state::Refusal;
use hearth_state::blocks::StanzaKind;
use hearth_xml::Element;
use hearth_xml::ns;

use crate::foundations::delivery::handling::{is_chat_state, is_logged};
use crate::foundations::session::Session;

impl Session {
    /// Brings the local state up to date if the stanza requires it. Stanzas that arrived together
    /// share one round trip to the leader. Fails if the session has ended in that state.
    pub(crate) async fn read_barrier(
        &self,
        is_caught_up: &mut bool,
        stanza: &Element,
        to: Option<&Jid>,
    ) -> Result<(), ServiceError> {
        if !*is_caught_up {
            if self.tolerates_stale_state(stanza, to) {
                return Ok(());
            }
            self.service().read().await?;
            *is_caught_up = true;
        }

        // The session's rights end with it, even if its connection has not been closed yet.
        let state = self.service().local();
        let session = state.sessions.get(&self.jid);
        match session.is_some_and(|session| session.serial == self.serial) {
            true => Ok(()),
            false => Err(Refusal::SessionNotFound(self.jid.to_string()).into()),
        }
    }

    fn tolerates_stale_state(&self, stanza: &Element, to: Option<&Jid>) -> bool {
        // A response: this node caught up with the requester's node before it forwarded the
        // request.
        if matches!(stanza.attr("type"), Some("result" | "error")) {
            return true;
        }

        let is_own = |to: &Jid| to.resource.is_none() && to.bare == self.jid.bare;
        let is_server = |to: &Jid| to.bare.as_str() == self.service().domain().as_str();
        match stanza.name() {
            "message" => to.is_some_and(|to| self.message_tolerates_stale_state(stanza, to)),
            // A ping only tests the connection.
            "iq" if stanza.child("ping", ns::PING).is_some() => to.is_none_or(is_server),
            // Publications and broadcast presence are validated when they are applied from the log.
            "iq" => is_publication(stanza) && to.is_none_or(is_own),
            _ => to.is_none(), // presence without a recipient is broadcast
        }
    }

    /// Messages are validated when they are applied from the log, and chat states may be lost. But
    /// neither may be rejected or dropped on the basis of stale state, so a message needs the barrier
    /// if the local state would stop it.
    fn message_tolerates_stale_state(&self, stanza: &Element, to: &Jid) -> bool {
        let state = self.service().local();
        if reach(&state, self.service().domain(), &self.jid.bare, &to.bare).is_denied_by_rule() {
            return false;
        }

        let may_use_link = || {
            let router = &self.server.router;
            router.check_link(&state, &self.jid, to, false).is_ok()
        };
        match self.service().owner_of(&state, to.domain()) {
            DomainOwner::Accounts => {}
            DomainOwner::Rooms if stanza.attr("type") == Some("groupchat") => {
                return is_logged(stanza) || is_chat_state(stanza);
            }
            // The owner of the link checks the rules again.
            DomainOwner::Remote if is_logged(stanza) && may_use_link() => {}
            _ => return false,
        }

        // A form may answer a PubSub subscription request, and its handler reads the local state.
        let is_form = stanza.child("x", ns::DATA).is_some();
        if is_form
            || !state.privacy_allows(self.service().domain(), &self.jid, to, StanzaKind::Other)
        {
            return false;
        }
        if !is_chat_state(stanza) {
            return is_logged(stanza);
        }

        // A chat state is dropped if it has no recipient, whose login this node may not have applied yet.
        let mut sessions = state.sessions.of_jid(&to.bare);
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
