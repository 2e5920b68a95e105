//! Who may address whom: users, guests, components and the users of other servers.
//!
//! It is asked about the original sender and the final recipient, both where a stanza enters and wherever a
//! room passes one on. Blocklists, a room's own rules and the rules for domains apply in addition.

use hearth_base::jid::{BareJid, Domain};
use hearth_state::State;

use crate::domains::{DomainOwner, owner};

/// Whether `from` may send stanzas to `to`, on the server for `own`.
pub(crate) fn may_reach(state: &State, own: &Domain, from: &BareJid, to: &BareJid) -> bool {
    use DomainOwner::{Accounts, Component, PubSub, Remote, Rooms, Upload};
    let recipient = owner(state, own, to.domain());
    match owner(state, own, from.domain()) {
        Accounts if from.is_guest() => matches!(recipient, Accounts | Rooms),
        Component if recipient == Upload => state
            .components
            .get(from.domain())
            .is_some_and(|one| one.may_upload),
        Component => matches!(recipient, Accounts | Component),
        // Only a room passes a stanza from one server to another.
        Remote if recipient == Accounts => !to.is_guest(),
        Remote => matches!(recipient, Rooms | PubSub | Remote),
        _ => true,
    }
}

impl crate::Service {
    /// See [`may_reach`].
    pub fn may_reach(&self, from: &BareJid, to: &BareJid) -> bool {
        may_reach(&self.local(), self.domain(), from, to)
    }
}
