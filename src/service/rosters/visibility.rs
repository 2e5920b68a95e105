//! Presence visibility, as determined by rosters, shared groups and privacy lists.

use std::collections::BTreeSet;

use hearth_base::jid::BareJid;
use hearth_state::State;
use hearth_state::blocks::StanzaKind;
use hearth_state::groups::{MergedJids, Viewer};
use hearth_state::sessions::Session;

/// Whether the session `watcher` may see the presence of the session `user`.
pub fn may_see(state: &State, watcher: &Session, user: &Session) -> bool {
    let (one, other) = (&watcher.jid.bare, &user.jid.bare);
    one == other || is_granted(state, one, other) && lists_allow_presence(state, watcher, user)
}

/// Whether the privacy lists of both sessions let the presence of `user` through to `watcher`. A
/// session may come from an event or another state, so its active list is looked up in `state`.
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

/// Whether the account `watcher` may see the presence of the account `user`.
pub fn may_see_account(state: &State, watcher: &BareJid, user: &BareJid) -> bool {
    watcher == user || is_granted(state, watcher, user) && !is_blocked(state, watcher, user)
}

/// Whether `watcher` has a presence subscription to `user`, directly or through a shared group.
pub fn is_granted(state: &State, watcher: &BareJid, user: &BareJid) -> bool {
    is_subscribed(state, watcher, user) || state.groups.sees(Viewer::user(watcher), user)
}

/// Whether the default privacy list of either user denies all traffic with the other.
pub fn is_blocked(state: &State, one: &BareJid, other: &BareJid) -> bool {
    let blocks = |by: &BareJid, target: &BareJid| {
        let filter = state.privacy_filter(by, &target.clone().into());
        !filter.allows(None, StanzaKind::Other)
    };
    blocks(one, other) || blocks(other, one)
}

/// Whether the stored roster of `user` grants `watcher` a presence subscription.
fn is_subscribed(state: &State, watcher: &BareJid, user: &BareJid) -> bool {
    let name = user.node().unwrap_or_default();
    let entry = state.rosters.contact(name, watcher);
    entry.is_some_and(|entry| entry.subscription.has_from())
}

/// The distinct subscribers to a user's presence; `None` if there could be more than `max`.
pub fn watchers<'s>(
    state: &'s State,
    user: &'s BareJid,
    max: usize,
) -> Option<BTreeSet<&'s BareJid>> {
    let stored = state.rosters.of(user.node().unwrap_or_default());
    let stored = stored.filter(|(_, entry)| entry.subscription.has_from());
    let mut watchers: BTreeSet<_> = stored.map(|(jid, _)| jid).collect();
    for (_, group) in state.groups.shared_of(user) {
        if group.sharing.with_everybody {
            return None;
        }
        let others = group.sharing.with_groups.iter();
        let others = others.filter_map(|name| state.groups.get(name));
        for group in others.chain([group]) {
            if group.len() > max {
                return None;
            }
            watchers.extend(group.members());
        }
    }
    (watchers.len() <= max).then_some(watchers)
}

/// The contacts whose presence a user is subscribed to, before privacy lists are applied.
pub fn watched(state: &State, user: &BareJid) -> MergedJids {
    let stored = state.rosters.of(user.node().unwrap_or_default());
    let stored = stored.filter(|(_, entry)| entry.subscription.has_to());
    let groups = state.groups.seen_by(Viewer::user(user)).into_iter();
    let crowd = MergedJids::default().with_jids(stored.map(|(jid, _)| jid.clone()).collect());
    groups.fold(crowd, |crowd, (_, group)| crowd.with_group(group))
}
