//! Finds and counts sessions. The sessions of a dead node are hidden from readers.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid};
use imbl::OrdMap;
use uuid::Uuid;

use super::{Session, Sessions, key};
use crate::util::prefix_scan::prefix_scan;

impl Sessions {
    /// All sessions, including those of dead nodes.
    pub(crate) fn with_hidden(&self) -> impl Iterator<Item = &Arc<Session>> {
        self.by_user.values().flat_map(OrdMap::values)
    }

    /// The session of a full JID.
    pub fn get(&self, jid: &Jid) -> Option<&Arc<Session>> {
        self.stored(jid).filter(|session| self.is_visible(session))
    }

    /// The current version of a session taken from an event or an older state. `None` if it has
    /// ended.
    pub fn latest(&self, session: &Session) -> Option<&Arc<Session>> {
        self.get(&session.jid)
            .filter(|one| one.serial == session.serial)
    }

    /// The sessions of a user, sorted by resource.
    pub fn of(&self, username: &str) -> impl Iterator<Item = &Arc<Session>> {
        // Most users have one session, and an iterator over a map allocates.
        let (only, several) = match self.by_user.get(username) {
            Some(own) if own.len() == 1 => (own.get_min().map(|(_, session)| session), None),
            own => (None, own),
        };
        let sessions = only
            .into_iter()
            .chain(several.into_iter().flat_map(OrdMap::values));
        sessions.filter(|session| self.is_visible(session))
    }

    /// The sessions of a bare JID, sorted by resource. A user of another domain has none.
    pub fn of_jid(&self, user: &BareJid) -> impl Iterator<Item = &Arc<Session>> {
        self.of(key(user)).filter(move |one| one.jid.bare == *user)
    }

    /// The number of the last message that was committed from this session, even if it has recently
    /// ended.
    pub fn last_message(&self, username: &str, serial: u64) -> Option<u64> {
        // Includes the hidden sessions of a dead node that have not been removed yet.
        let open = self.by_user.get(username).into_iter();
        let mut open = open.flat_map(OrdMap::values);
        let open = open.find(|session| session.serial == serial);
        let ended = || self.ended.iter().find(|(ended, _)| *ended == serial);
        open.map(|session| session.last_message)
            .or_else(|| ended().map(|(_, last)| *last))
    }

    /// All sessions, sorted by user and resource.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Session>> {
        let sessions = self.by_user.values().flat_map(OrdMap::values);
        sessions.filter(|session| self.is_visible(session))
    }

    /// The sessions after `jid`, or all of them, sorted by user and resource.
    pub fn after<'s>(
        &'s self,
        jid: Option<&Jid>,
    ) -> impl Iterator<Item = &'s Arc<Session>> + use<'s> {
        let user = jid.map_or("", |jid| key(&jid.bare));
        let resource = jid.and_then(|jid| jid.resource.clone());
        let same = self.by_user.get(user).into_iter();
        let same = same.flat_map(OrdMap::values);
        let same = same.filter(move |session| session.jid.resource > resource);
        let others = prefix_scan(&self.by_user, "", user);
        let others = others.flat_map(|(_, sessions)| sessions.values());
        let sessions = same.chain(others);
        sessions.filter(|session| self.is_visible(session))
    }

    /// The number of users with sessions.
    pub fn users(&self) -> usize {
        self.by_user.len()
    }

    fn counts(&self) -> impl Iterator<Item = (Uuid, usize)> {
        let up = self.by_incarnation.iter();
        let up = up.filter(|(incarnation, _)| !self.dead_incarnations.contains(*incarnation));
        up.map(|(_, on_node)| (on_node.node, on_node.jids.len()))
    }

    pub fn len(&self) -> usize {
        self.counts().map(|(_, count)| count).sum()
    }

    /// The number of sessions on a node.
    pub fn len_on(&self, node: Uuid) -> usize {
        let here = self.counts().filter(|(on, _)| *on == node);
        here.map(|(_, count)| count).sum()
    }

    /// An ended incarnation that still has sessions. The leader keeps declaring it down until none
    /// are left.
    pub fn orphaned(&self) -> Option<(Uuid, u64)> {
        let incarnation = self.dead_incarnations.get_min()?;
        let on_node = self.by_incarnation.get(incarnation)?;
        Some((on_node.node, *incarnation))
    }
}
