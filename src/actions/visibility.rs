//! Who may see the presence of whom: by rosters, shared groups and privacy lists.

use std::collections::BTreeSet;

use crate::base::jid::BareJid;
use crate::state::State;
use crate::state::blocks::StanzaKind;
use crate::state::groups::{Crowd, Viewer};
use crate::state::sessions::Session;

/// Whether one client may see how available another one is.
pub fn may_see(state: &State, watcher: &Session, user: &Session) -> bool {
    let (one, other) = (&watcher.jid.bare, &user.jid.bare);
    one == other || is_granted(state, one, other) && lists_allow_presence(state, watcher, user)
}

/// Whether the privacy lists of both sessions let the presence of `user` through to `watcher`. A session
/// can come from an event or another state: the list that is active in `state` counts.
pub fn lists_allow_presence(state: &State, watcher: &Session, user: &Session) -> bool {
    let allows = |own: &Session, peer: &Session, kind| {
        let has_lists = state
            .blocks
            .lists(own.jid.node().unwrap_or_default())
            .is_some();
        !has_lists || {
            let latest = state.sessions.latest(own).map_or(own, |latest| latest);
            state.session_allows(latest, &peer.jid, kind)
        }
    };
    allows(user, watcher, StanzaKind::PresenceOut) && allows(watcher, user, StanzaKind::PresenceIn)
}

/// Whether somebody may know when a user is here.
pub fn may_know(state: &State, watcher: &BareJid, user: &BareJid) -> bool {
    watcher == user || is_granted(state, watcher, user) && !is_blocked(state, watcher, user)
}

/// Whether the user has let the watcher see him, or a shared group does.
pub fn is_granted(state: &State, watcher: &BareJid, user: &BareJid) -> bool {
    is_subscribed(state, watcher, user) || state.groups.sees(Viewer::user(watcher), user)
}

/// Whether the default list of one of the two denies all traffic with the other.
pub fn is_blocked(state: &State, one: &BareJid, other: &BareJid) -> bool {
    let blocks = |by: &BareJid, who: &BareJid| {
        let filter = state.privacy_filter(by, &who.clone().into());
        !filter.allows(None, StanzaKind::Other)
    };
    blocks(one, other) || blocks(other, one)
}

/// What the user's own roster says.
fn is_subscribed(state: &State, watcher: &BareJid, user: &BareJid) -> bool {
    let name = user.node().unwrap_or_default();
    let entry = state.rosters.contact(name, watcher);
    entry.is_some_and(|entry| entry.subscription.is_seen())
}

/// Everybody who may see a user, each once; `None` if that could be more than `most` people.
pub fn watchers<'s>(
    state: &'s State,
    user: &'s BareJid,
    most: usize,
) -> Option<BTreeSet<&'s BareJid>> {
    let stored = state.rosters.of(user.node().unwrap_or_default());
    let stored = stored.filter(|(_, entry)| entry.subscription.is_seen());
    let mut watchers: BTreeSet<_> = stored.map(|(jid, _)| jid).collect();
    for (_, group) in state.groups.shared_of(user) {
        if group.sharing.with_everybody {
            return None;
        }
        let others = group.sharing.with_groups.iter();
        let others = others.filter_map(|name| state.groups.get(name));
        for group in others.chain([group]) {
            if group.len() > most {
                return None;
            }
            watchers.extend(group.people());
        }
    }
    (watchers.len() <= most).then_some(watchers)
}

/// Everybody whom a user sees, if they want to be seen.
pub fn watched(state: &State, user: &BareJid) -> Crowd {
    let stored = state.rosters.of(user.node().unwrap_or_default());
    let stored = stored.filter(|(_, entry)| entry.subscription.sees());
    let groups = state.groups.seen_by(Viewer::user(user)).into_iter();
    let crowd = Crowd::default().with_people(stored.map(|(jid, _)| jid.clone()).collect());
    groups.fold(crowd, |crowd, (_, group)| crowd.with_group(group))
}
