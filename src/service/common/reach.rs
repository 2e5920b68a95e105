//! Who may address whom: users, guests, components and the users of other servers.
//!
//! It is asked about the original sender and the final recipient, both where a stanza enters and wherever a
//! room passes one on. Blocklists, a room's own rules and the rules for domains apply in addition.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain};
use hearth_state::State;
use hearth_state::communication_rules::{Action, Rule, Target};

use crate::common::domains::{DomainOwner, owner};

/// Whether one address may contact another, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// No communication rule applies.
    Allowed,
    /// The communication rule with this id decides.
    ByRule(u64, Action),
    /// This kind of sender can never address this kind of recipient.
    Unsupported,
}

impl Reach {
    pub fn is_allowed(self) -> bool {
        matches!(self, Self::Allowed | Self::ByRule(_, Action::Allow))
    }

    pub fn is_denied_by_rule(self) -> bool {
        matches!(self, Self::ByRule(_, Action::Deny))
    }
}

/// Whether `from` may contact `to`, on the server for `own`.
pub fn reach(state: &State, own: &Domain, from: &BareJid, to: &BareJid) -> Reach {
    decide(state, own, from, to, |target| {
        state
            .communication_rules
            .first_match(&state.groups, own, from, target)
    })
}

/// [`reach`] for one sender and many recipients. It selects the sender's rules once.
pub fn reach_from<'s>(
    state: &'s State,
    own: &Domain,
    from: &'s BareJid,
) -> impl Fn(&BareJid) -> Reach + use<'s> {
    let rules = state
        .communication_rules
        .of_sender(&state.groups, own, from);
    let own = own.clone();
    move |to| decide(state, &own, from, to, |target| rules.first_match(target))
}

fn decide<'s>(
    state: &State,
    own: &Domain,
    from: &BareJid,
    to: &BareJid,
    first_match: impl FnOnce(Target) -> Option<&'s (u64, Arc<Rule>)>,
) -> Reach {
    use DomainOwner::{Accounts, Component, PubSub, Remote, Rooms, Search, Upload};
    let [sender, recipient] = [from, to].map(|jid| owner(state, own, jid.domain()));
    let is_supported = match sender {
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
    };
    let target = match (sender, recipient) {
        _ if !is_supported => return Reach::Unsupported,
        (Rooms | PubSub | Upload | Search, _) | (_, PubSub | Upload | Search) => {
            return Reach::Allowed;
        }
        (_, Rooms) => Target::Room(to),
        _ => Target::Peer(to),
    };
    first_match(target).map_or(Reach::Allowed, |(id, rule)| Reach::ByRule(*id, rule.action))
}
