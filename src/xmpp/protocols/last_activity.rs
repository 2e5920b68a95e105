//! Last activity (XEP-0012): when a user was last online, and the server's uptime.

use hearth_base::clock::Timestamp;
use hearth_base::jid::BareJid;
use hearth_service::rosters::visibility::may_see_account;
use hearth_state::State;
use hearth_state::blocks::StanzaKind;
use hearth_xml::Element;
use hearth_xml::ns;

use crate::foundations::iq::{IqResult, IqTarget, PublicRequest};
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

impl PublicRequest<'_> {
    pub(crate) fn last_activity(&self) -> IqResult {
        self.require_get()?;
        let state = self.sender.service().local();
        let now = Timestamp::now();
        let since = match &self.to {
            IqTarget::Server => state.nodes.senior().map_or(now, |node| node.joined),
            IqTarget::Other(other) => self.last_seen(&state, other)?.unwrap_or(now),
            _ => now,
        };
        let seconds = now.seconds().saturating_sub(since.seconds()).max(0);
        let query = Element::new("query", ns::LAST_ACTIVITY);
        Ok(Some(query.with_attr("seconds", seconds.to_string())))
    }

    /// When a contact was last online, or `None` if they are online now. Requires permission to see
    /// their presence.
    fn last_seen(&self, state: &State, other: &BareJid) -> Result<Option<Timestamp>, StanzaError> {
        let own = &self.sender.jid.bare;
        let domain = self.sender.service().domain();
        let name = other.local_user(domain);
        let name = name.filter(|_| may_see_account(state, domain, own, other));
        let name = name.ok_or(StanzaCondition::Forbidden)?;
        // A session that hides its presence from the client counts as offline.
        let filter = state.privacy_filter(domain, other, &self.sender.jid);
        let mut sessions = state.sessions.of(&name);
        if sessions.any(|one| filter.allows(Some(one), StanzaKind::PresenceOut)) {
            return Ok(None);
        }
        if !filter.allows(None, StanzaKind::PresenceOut) {
            return Err(StanzaCondition::Forbidden.into());
        }
        let seen = state.sessions.last_seen(&name);
        seen.map(Some)
            .ok_or_else(|| StanzaCondition::ItemNotFound.into())
    }
}
