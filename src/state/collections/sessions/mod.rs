//! Client sessions: which clients are connected to which node, and with which presence.
//!
//! Every node knows all sessions, but each connection belongs to one incarnation of one node. When
//! that incarnation ends, its sessions are hidden immediately. They are then removed in slices,
//! because there may be many and other log entries must not wait for them.

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
mod close;
mod collection;
mod command;
pub(crate) mod deliveries;
mod guests;
mod handover;
mod last_activity;
mod lookup;
mod open;
pub mod recipients;
pub(crate) mod session;
#[cfg(test)]
mod tests;
mod updates;

use std::sync::Arc;

pub(crate) use close::Departure;
pub use command::{Activity, Announcement, Command, Received};
pub use deliveries::Deliveries;
pub use guests::NewGuest;
pub use handover::Move;
use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Jid, Localpart, Resource};
use imbl::{OrdMap, OrdSet, Vector};
pub use last_activity::LastSeen;
pub use open::NewSession;
pub use recipients::{carbon_recipients, permitted, recipients};
pub use session::{EndReason, Presence, Session, SessionRef, Show};
use uuid::Uuid;

use crate::Refusal;
use crate::changes::TrackedMap;

/// The sessions of one incarnation of a node.
#[derive(Clone, Debug)]
struct IncarnationSessions {
    node: Uuid,
    /// JIDs by serial.
    jids: OrdMap<u64, Jid>,
}

#[derive(Clone, Debug, Default)]
pub struct Sessions {
    by_user: TrackedMap<Localpart, OrdMap<Resource, Arc<Session>>>,
    /// Derived from `by_user`.
    by_incarnation: OrdMap<u64, IncarnationSessions>,
    /// Derived from `by_user`.
    guests: guests::GuestCounts,
    /// Ended incarnations that still have sessions. Those sessions are hidden from readers.
    dead_incarnations: OrdSet<u64>,
    /// The serial and the last message number of recently ended sessions, oldest first.
    ended: Vector<(u64, u64)>,
    /// When each user was last online. Users who never were have no entry.
    last_seen_at: OrdMap<Localpart, Timestamp>,
}

/// The key in [`Sessions::by_user`] under which the sessions of `jid` would be. It ignores the domain.
fn key(jid: &BareJid) -> &str {
    jid.split_once('@').map_or("", |(name, _)| name)
}

impl Sessions {
    fn is_visible(&self, session: &Arc<Session>) -> bool {
        self.dead_incarnations.is_empty() || !self.dead_incarnations.contains(&session.incarnation)
    }

    /// The session of a full JID, even if its node is down.
    fn stored(&self, jid: &Jid) -> Option<&Arc<Session>> {
        let sessions = self.by_user.get(key(&jid.bare))?;
        sessions
            .get(jid.resource.as_ref()?)
            .filter(|one| one.jid.bare == jid.bare)
    }

    /// Adds a session, or replaces it with an updated version.
    fn put(&mut self, session: Arc<Session>) {
        let jid = &session.jid;
        let (Some(name), Some(resource)) = (session.to_username(), jid.resource.clone()) else {
            return;
        };
        let new = || IncarnationSessions {
            node: session.node,
            jids: OrdMap::new(),
        };
        let sessions = self.by_user.get_or_insert_with(name, OrdMap::new);
        self.guests.add(&session);
        if let Some(old) = sessions.insert(resource, Arc::clone(&session)) {
            self.guests.remove(&old);
        } else {
            let on_node = self.by_incarnation.entry(session.incarnation);
            let jids = &mut on_node.or_insert_with(new).jids;
            jids.insert(session.serial, jid.clone());
        }
    }

    fn remove(&mut self, session: &Session) {
        let jid = &session.jid;
        let (Some(name), Some(resource)) = (session.to_username(), &jid.resource) else {
            return;
        };
        if let Some(sessions) = self.by_user.get_mut(&name) {
            if let Some(old) = sessions.remove(resource) {
                self.guests.remove(&old);
            }
            if sessions.is_empty() {
                self.by_user.remove(&name);
            }
        }
        if let Some(on_node) = self.by_incarnation.get_mut(&session.incarnation) {
            on_node.jids.remove(&session.serial);
            if on_node.jids.is_empty() {
                self.by_incarnation.remove(&session.incarnation);
                self.dead_incarnations.remove(&session.incarnation);
            }
        }
    }

    /// The session with this serial.
    pub(crate) fn current(&self, jid: &Jid, serial: u64) -> Result<&Arc<Session>, Refusal> {
        let session = self.get(jid).filter(|session| session.serial == serial);
        session.ok_or_else(|| Refusal::SessionNotFound(jid.to_string()))
    }
}
