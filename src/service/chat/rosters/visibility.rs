//! Presence visibility, as determined by rosters, shared groups and privacy lists.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain};
use hearth_state::State;
use hearth_state::blocks::StanzaKind;
use hearth_state::groups::{Group, MergedJids, Viewer};
use hearth_state::sessions::Session;

/// Whether the session `watcher` may see the presence of the session `user`.
pub fn may_see(state: &State, watcher: &Session, user: &Session) -> bool {
    let (one, other) = (&watcher.jid.bare, &user.jid.bare);
    let is_granted = || grants(state, (user.username(), other), one);
    one == other || is_granted() && lists_allow_presence(state, watcher, user)
}

/// The shared groups of one user. Their members see each other, which settles most of [`may_see`] with one lookup.
#[derive(Default)]
pub struct Colleagues(Vec<Arc<Group>>);

impl Colleagues {
    pub fn of(state: &State, user: &BareJid) -> Self {
        Self(
            state
                .groups
                .shared_of(user)
                .map(|(_, group)| Arc::clone(group))
                .collect(),
        )
    }

    /// The same as [`may_see`], for a session of this user and one of `other`, in either order.
    pub fn may_see(
        &self,
        state: &State,
        other: &BareJid,
        watcher: &Session,
        user: &Session,
    ) -> bool {
        match self.0.iter().any(|group| group.role(other).is_some()) {
            true => watcher.jid.bare == user.jid.bare || lists_allow_presence(state, watcher, user),
            false => may_see(state, watcher, user),
        }
    }
}

/// Whether the privacy lists of both sessions let the presence of `user` through to `watcher`. A
/// session may come from an event or another state, so its active list is looked up in `state`.
pub fn lists_allow_presence(state: &State, watcher: &Session, user: &Session) -> bool {
    let allows = |own: &Session, peer: &Session, kind| {
        let has_lists = state.blocks.lists(own.username()).is_some();
        !has_lists || {
            let latest = state.sessions.latest(own).map_or(own, |latest| latest);
            state.session_allows(latest, &peer.jid, kind)
        }
    };
    allows(user, watcher, StanzaKind::PresenceOut) && allows(watcher, user, StanzaKind::PresenceIn)
}

/// Whether the account `watcher` may see the presence of the account `user`.
pub fn may_see_account(state: &State, domain: &Domain, watcher: &BareJid, user: &BareJid) -> bool {
    watcher == user
        || is_granted(state, domain, watcher, user) && !is_blocked(state, domain, watcher, user)
}

/// Whether `watcher` has a presence subscription to `user`, directly or through a shared group.
pub fn is_granted(state: &State, domain: &Domain, watcher: &BareJid, user: &BareJid) -> bool {
    match user.local_user(domain) {
        Some(name) => grants(state, (&name, user), watcher),
        None => state.groups.sees(Viewer::user(watcher), user),
    }
}

/// Whether the default privacy list of either user denies all traffic with the other.
pub fn is_blocked(state: &State, domain: &Domain, one: &BareJid, other: &BareJid) -> bool {
    let blocks = |by: &BareJid, target: &BareJid| {
        let filter = state.privacy_filter(domain, by, &target.clone().into());
        !filter.allows(None, StanzaKind::Other)
    };
    blocks(one, other) || blocks(other, one)
}

/// [`is_granted`] for a local user.
fn grants(state: &State, (name, user): (&str, &BareJid), watcher: &BareJid) -> bool {
    let entry = state.rosters.contact(name, watcher);
    entry.is_some_and(|entry| entry.subscription.has_from())
        || state.groups.sees(Viewer::of(watcher, user), user)
}

/// The distinct subscribers to a user's presence; `None` if there could be more than `max`.
pub fn watchers<'s>(
    state: &'s State,
    domain: &Domain,
    user: &'s BareJid,
    max: usize,
) -> Option<BTreeSet<&'s BareJid>> {
    let stored = state.rosters.of_jid(domain, user);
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
pub fn watched(state: &State, domain: &Domain, user: &BareJid) -> MergedJids {
    let stored = state.rosters.of_jid(domain, user);
    let stored = stored.filter(|(_, entry)| entry.subscription.has_to());
    let groups = state.groups.seen_by(Viewer::user(user)).into_iter();
    let crowd = MergedJids::default().with_jids(stored.map(|(jid, _)| jid.clone()).collect());
    groups.fold(crowd, |crowd, (_, group)| crowd.with_group(group))
}
