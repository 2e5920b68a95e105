//! Presence updates when a privacy list starts or stops blocking a user (XEP-0016 §2.10, §2.11,
//! XEP-0191 §3.3).
//!
//! A list can change its verdict because it was edited, because another list applies, or because the
//! roster or a shared group has changed. All cases are handled by comparing two states.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid, Localpart};
use hearth_service::rosters::visibility::{is_blocked, is_granted, lists_allow_presence, watched};
use hearth_state::blocks::{List, StanzaKind};
use hearth_state::groups::AffectedContacts;
use hearth_state::sessions::Session;
use hearth_state::{Event, State};

use super::broadcaster::Broadcaster;
use crate::foundations::delivery::stanzas::unavailable;
use crate::foundations::session::clients::Client;

/// The states before and after the batch of events that is being dispatched.
#[derive(Clone, Copy)]
pub(crate) struct Transition<'s> {
    pub before: &'s State,
    pub after: &'s State,
}

impl Transition<'_> {
    /// The users whose presence in one direction the lists of `owner` may treat differently now.
    /// `None` if that could be anybody.
    fn affected(&self, owner: &Localpart, kind: StanzaKind) -> Option<BTreeSet<&BareJid>> {
        let mut affected = BTreeSet::new();
        for state in [self.before, self.after] {
            for list in lists_in_use(state, owner) {
                affected.extend(list.denied_users(kind)?);
            }
        }
        Some(affected)
    }
}

/// The default list of a user, and the lists that apply to their sessions.
fn lists_in_use<'s>(state: &'s State, owner: &Localpart) -> Vec<&'s Arc<List>> {
    let Some(lists) = state.blocks.lists(owner) else {
        return Vec::new();
    };
    let sessions = state.sessions.of(owner).map(|one| Some(&**one));
    let names = sessions
        .chain([None])
        .filter_map(|one| lists.effective_name(one));
    let names: BTreeSet<_> = names.collect();
    names
        .into_iter()
        .filter_map(|name| lists.get(name))
        .collect()
}

impl Broadcaster {
    /// Sends the presence updates that privacy lists require after an event.
    pub(crate) fn apply_privacy_lists(&self, states: Transition<'_>, event: &Event) {
        let roster_users = states.after.blocks.roster_users();
        match event {
            Event::PrivacyChanged { owner, .. } => self.refresh_user(states, owner),
            Event::RosterChanged { owner, contact, .. } if roster_users.contains(owner) => {
                let owner = self.service.jid(owner);
                self.refresh_between(states, &owner, contact);
                self.revoke_directed(states.after, &owner);
            }
            Event::Regrouped(regrouping) => {
                let is_online =
                    |name: &&Localpart| states.before.sessions.of(name).next().is_some();
                for name in roster_users.iter().filter(is_online) {
                    let owner = self.service.jid(name);
                    match regrouping.affected_contacts(&owner) {
                        None => {}
                        Some(AffectedContacts::WholeRoster) => self.refresh_user(states, name),
                        Some(AffectedContacts::Only(others)) => {
                            for other in others.iter() {
                                self.refresh_between(states, &owner, other);
                            }
                            self.revoke_directed(states.after, &owner);
                        }
                    }
                }
            }
            _ => {}
        }
    }

    /// Updates all presence that a user sends and receives.
    fn refresh_user(&self, states: Transition<'_>, name: &Localpart) {
        let (before, owner) = (states.before, self.service.jid(name));
        let watchers = match states.affected(name, StanzaKind::PresenceOut) {
            Some(users) => Vec::from_iter(
                users
                    .into_iter()
                    .flat_map(|one| self.router.clients_of(before, one)),
            ),
            None => self.audience(before, &owner),
        };
        for (watcher, client) in watchers {
            self.refresh(states, (watcher, &client), &owner);
        }
        for (watcher, client) in self.router.clients_of(before, &owner) {
            let refresh = |user: &BareJid| self.refresh(states, (watcher, &client), user);
            match states.affected(name, StanzaKind::PresenceIn) {
                Some(users) => users.into_iter().for_each(refresh),
                None => {
                    watched(before, self.service.domain(), &owner).for_each(|user| refresh(&user))
                }
            }
        }
        self.revoke_directed(states.after, &owner);
    }

    fn refresh_between(&self, states: Transition<'_>, one: &BareJid, other: &BareJid) {
        for (watcher, user) in [(one, other), (other, one)] {
            for (watcher, client) in self.router.clients_of(states.before, watcher) {
                self.refresh(states, (watcher, &client), user);
            }
        }
    }

    /// Hides or shows the sessions of `user` for which the verdict has changed. `watcher` is from the
    /// earlier state: a session that has become available since gets all presence anyway.
    fn refresh(
        &self,
        states: Transition<'_>,
        (watcher, client): (&Session, &Client),
        user: &BareJid,
    ) {
        let Transition { before, after } = states;
        let own = &watcher.jid.bare;
        let domain = self.service.domain();
        let is_local = user.domain() == domain.as_str();
        if !watcher.presence.available || !is_local || !is_granted(before, domain, own, user) {
            return;
        }
        let sessions = before.sessions.of_jid(user);
        for old in sessions.filter(|session| session.presence.available) {
            let current = after.sessions.latest(old);
            let was_allowed = lists_allow_presence(before, watcher, old);
            let is_allowed = lists_allow_presence(after, watcher, old);
            if was_allowed && !is_allowed {
                self.hide(after, client, &old.jid);
            } else if is_allowed
                && !was_allowed
                && is_granted(after, domain, own, user)
                && let Some(current) = current.filter(|one| one.presence.available)
            {
                self.show(after, client, current);
            }
        }
        if is_blocked(before, domain, own, user) && !is_blocked(after, domain, own, user) {
            self.pubsub.send_last_items(after, client, user);
        }
    }

    /// Ends directed presence from or to a user that a list denies now.
    fn revoke_directed(&self, state: &State, user: &BareJid) {
        let domain = self.service.domain();
        let is_denied = |sender: &Jid, stream: u64| {
            let client = self.router.clients.get(stream);
            let session = client.as_ref().and_then(|client| client.session.get());
            session.is_some_and(|(recipient, _)| {
                (sender.bare == *user || recipient.bare == *user)
                    && !(state.privacy_allows(domain, sender, recipient, StanzaKind::PresenceOut)
                        && state.privacy_allows(domain, recipient, sender, StanzaKind::PresenceIn))
            })
        };
        for (sender, stream) in self.router.directed.take_if(is_denied) {
            if let Some(client) = self.router.clients.get(stream) {
                client.outbox.push(unavailable(&sender).into());
            }
        }
    }
}
