//! Tracks which local clients want notifications from which PEP nodes (XEP-0163 §4, XEP-0060 §9.2).
//!
//! A client is registered while it is available. Only the dispatcher adds and removes clients and
//! records which payloads have been dispatched. So a client receives each item exactly once,
//! however late it announces its interest.

use std::collections::HashMap;
use std::sync::Arc;

use hearth_base::jid::BareJid;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_state::pubsub::Item;

use super::interest::{Interest, NodeNames};
use crate::foundations::session::clients::Client;

/// The maximum number of cached capability sets.
pub(super) const CAPS_CACHE_MAX: usize = 1000;

#[derive(Debug)]
pub(crate) struct InterestedClient {
    pub client: Arc<Client>,
    /// The capabilities that the client advertised last.
    caps_key: Option<Arc<str>>,
    /// `None` until the client's interest is known.
    wants: Option<NodeNames>,
    /// The first payload number since the client became available or changed its capabilities.
    since: u64,
}

impl InterestedClient {
    /// Whether the client wants notifications from this node of a contact.
    pub(crate) fn wants(&self, node: &str) -> bool {
        self.wants.as_ref().is_some_and(|names| has(names, node))
    }

    /// The same for a node of its own user. A client whose interest is unknown gets all of those.
    pub(crate) fn wants_own(&self, node: &str) -> bool {
        self.wants.is_none() || self.wants(node)
    }

    fn gain(&mut self, names: NodeNames, until: u64) -> GainedInterest {
        let before = self.wants.replace(Arc::clone(&names));
        let is_new = |name: &&Arc<str>| !before.as_ref().is_some_and(|before| has(before, name));
        GainedInterest {
            names: names.iter().filter(is_new).cloned().collect(),
            since: self.since,
            until,
            was_notified: before.is_none(),
            is_handed_over: false,
        }
    }
}

pub(super) fn has(names: &NodeNames, node: &str) -> bool {
    names.binary_search_by(|name| (**name).cmp(node)).is_ok()
}

/// Nodes in which a client has become interested, and which earlier items it is due.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct GainedInterest {
    pub names: NodeNames,
    /// The first payload number that the client may have missed.
    since: u64,
    /// The first payload number that is delivered live.
    until: u64,
    /// Whether the client was notified of all its own user's nodes in the meantime.
    pub was_notified: bool,
    /// Whether the session was handed over, so that its old cluster node has already sent the
    /// earlier items.
    is_handed_over: bool,
}

impl GainedInterest {
    /// The items of a node to send now: those that the client has missed, or else the last
    /// published item if the node is configured to send it.
    pub(crate) fn items<'i>(
        &self,
        all: &'i [Arc<Item>],
        sends_last: bool,
        was_notified: bool,
    ) -> impl Iterator<Item = &'i Arc<Item>> + use<'i> {
        let (since, until) = (self.since, self.until);
        let newest = all.last();
        let sends_last = sends_last && !self.is_handed_over;
        let newest = newest.filter(|item| sends_last && item.number < since);
        let missed = all.iter();
        let missed =
            missed.filter(move |item| !was_notified && (since..until).contains(&item.number));
        newest.into_iter().chain(missed)
    }
}

/// The result of looking up a client's advertised capabilities.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum CapsLookup {
    /// They have not changed.
    Unchanged,
    New(GainedInterest),
    /// They are not cached, so the client must be queried.
    Unknown,
}

#[derive(Debug, Default)]
pub(crate) struct InterestTable {
    by_user: HashMap<BareJid, Vec<InterestedClient>>,
    /// The first payload number that has not been dispatched.
    next: u64,
    /// The interest for each verified capability set.
    caps_cache: HashMap<Arc<str>, NodeNames>,
}

impl InterestTable {
    pub(crate) fn next(&self) -> u64 {
        self.next
    }

    /// Records that all payloads before this one have been dispatched.
    pub(crate) fn set_next(&mut self, next: u64) {
        self.next = self.next.max(next);
    }

    pub(crate) fn add(&mut self, user: &BareJid, client: Arc<Client>) {
        self.remove(user, client.stream);
        let listener = InterestedClient {
            client,
            caps_key: None,
            wants: None,
            since: self.next,
        };
        let own = self.by_user.entry(user.clone()).or_default();
        own.reserve_exact(1); // most users have one client
        own.push(listener);
    }

    pub(crate) fn remove(&mut self, user: &BareJid, stream: u64) {
        if let Some(own) = self.by_user.get_mut(user) {
            own.retain(|one| one.client.stream != stream);
            if own.is_empty() {
                self.by_user.remove(user);
            }
        }
    }

    /// Removes a client whose session moves to another cluster node, and returns its interest.
    pub(crate) fn take(&mut self, user: &BareJid, stream: u64) -> Option<Interest> {
        let interest = self.find(user, stream).map(|one| Interest {
            caps_key: one.caps_key.take(),
            wants: one.wants.take(),
        });
        self.remove(user, stream);
        interest
    }

    /// Restores a client's interest after a handover. Returns what the client has missed since it
    /// was registered here, if anything was published.
    ///
    /// # Errors
    /// The client is not registered.
    pub(crate) fn restore(
        &mut self,
        user: &BareJid,
        stream: u64,
        caps_cache: Interest,
    ) -> Result<Option<GainedInterest>, Interest> {
        let next = self.next;
        let Some(listener) = self.find(user, stream) else {
            return Err(caps_cache);
        };
        listener.caps_key = caps_cache.caps_key;
        let gained = caps_cache.wants.map(|wants| listener.gain(wants, next));
        let gained = gained.filter(|gained| gained.since < next);
        Ok(gained.map(|gained| GainedInterest {
            is_handed_over: true,
            ..gained
        }))
    }

    pub(crate) fn clear(&mut self) {
        self.by_user.clear();
    }

    /// The clients of a user.
    pub(crate) fn of(&self, user: &BareJid) -> &[InterestedClient] {
        self.by_user.get(user).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn users(&self) -> impl ExactSizeIterator<Item = &BareJid> {
        self.by_user.keys()
    }

    fn find(&mut self, user: &BareJid, stream: u64) -> Option<&mut InterestedClient> {
        let mut own = self.by_user.get_mut(user)?.iter_mut();
        own.find(|one| one.client.stream == stream)
    }

    /// Handles the capabilities that a client advertises.
    pub(crate) fn advertise_caps(
        &mut self,
        user: &BareJid,
        stream: u64,
        caps_key: &Arc<str>,
    ) -> CapsLookup {
        let (next, caps_cache) = (self.next, self.caps_cache.get(caps_key).cloned());
        let Some(listener) = self.find(user, stream) else {
            return CapsLookup::Unchanged; // no longer available
        };
        if listener.caps_key.as_ref() == Some(caps_key) {
            return CapsLookup::Unchanged;
        }
        listener.caps_key = Some(Arc::clone(caps_key));
        if listener.wants.is_some() {
            listener.since = next;
        }
        caps_cache.map_or(CapsLookup::Unknown, |names| {
            CapsLookup::New(listener.gain(names, next))
        })
    }

    /// Handles a client's capabilities result. If its hash is verified, it is cached for other
    /// clients.
    pub(crate) fn resolve_caps(
        &mut self,
        user: &BareJid,
        stream: u64,
        (caps_key, names, is_verified): (&str, NodeNames, bool),
    ) -> Option<GainedInterest> {
        let next = self.next;
        let listener = self.find(user, stream)?;
        let caps_key = listener
            .caps_key
            .clone()
            .filter(|last| **last == *caps_key)?;
        let gained = listener.gain(Arc::clone(&names), next);
        if is_verified {
            if self.caps_cache.len() >= CAPS_CACHE_MAX {
                self.caps_cache.clear();
            }
            self.caps_cache.insert(caps_key, names);
        }
        Some(gained)
    }

    /// A client's whole interest, for catching up on a contact that has just become visible.
    pub(crate) fn full_interest(&self, user: &BareJid, stream: u64) -> Option<GainedInterest> {
        let own = self.of(user).iter();
        let names = own.filter(|one| one.client.stream == stream);
        let names = names.filter_map(|one| one.wants.clone()).next()?;
        (!names.is_empty()).then(|| self.last_items(names))
    }

    /// An interest that is due only the last item of each node.
    pub(crate) fn last_items(&self, names: NodeNames) -> GainedInterest {
        GainedInterest {
            names,
            since: self.next,
            until: self.next,
            was_notified: false,
            is_handed_over: false,
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Interests(Mutex<InterestTable>);

impl Interests {
    pub(crate) fn lock(&self) -> MutexGuard<'_, InterestTable> {
        self.0.lock()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_base::clock::Timestamp;

    use super::*;
    use crate::foundations::session::clients::Clients;

    fn names(names: &[&str]) -> NodeNames {
        names.iter().map(|name| Arc::from(*name)).collect()
    }

    /// What a client receives from a node with these payloads.
    fn got(gained: &GainedInterest, payloads: &[u64], was_notified: bool) -> Vec<u64> {
        let item = |number: &u64| Item {
            id: number.to_string().into(),
            number: *number,
            size: 1,
            at: Timestamp(0),
            publisher: None,
            session: 0,
            payload: None,
        };
        let items: Vec<_> = payloads.iter().map(item).map(Arc::new).collect();
        let items = gained.items(&items, true, was_notified);
        items.map(|item| item.number).collect()
    }

    #[test]
    fn items_are_delivered_once_however_late_interest_is_announced() {
        let clients = Arc::new(Clients::default());
        let client = clients.add();
        let ann = BareJid::parse("ann@example.org").unwrap();
        let caps_key: Arc<str> = "sha-1 abc".into();
        let mut table = InterestTable::default();
        table.set_next(5);
        table.add(&ann, Arc::clone(&client));
        table.set_next(8); // 5, 6 and 7 are published before the interest is known
        assert_eq!(
            table.advertise_caps(&ann, client.stream, &caps_key),
            CapsLookup::Unknown
        );
        assert!(table.of(&ann)[0].wants_own("mood") && !table.of(&ann)[0].wants("mood"));
        let resolved = (&*caps_key, names(&["mood", "tune"]), true);
        let gained = table.resolve_caps(&ann, client.stream, resolved).unwrap();
        assert!(table.of(&ann)[0].wants("mood") && !table.of(&ann)[0].wants_own("other"));
        // From contacts: the missed items, or the last one. Later ones are delivered live.
        assert_eq!(got(&gained, &[3, 4], false), [4]);
        assert_eq!(got(&gained, &[4, 6, 7], false), [6, 7]);
        assert_eq!(got(&gained, &[4, 8], false), [0; 0]);
        // Notifications from the client's own user were sent all along.
        assert!(gained.was_notified);
        assert_eq!(got(&gained, &[4, 6], true), [0; 0]);
        assert_eq!(got(&gained, &[4], true), [4]);
    }

    #[test]
    fn verified_capabilities_are_cached_for_other_clients() {
        let clients = Arc::new(Clients::default());
        let (one, other) = (clients.add(), clients.add());
        let ann = BareJid::parse("ann@example.org").unwrap();
        let caps_key: Arc<str> = "sha-1 abc".into();
        let mut table = InterestTable::default();
        for client in [&one, &other] {
            table.add(&ann, Arc::clone(client));
        }
        table.advertise_caps(&ann, one.stream, &caps_key);
        let resolved = (&*caps_key, names(&["mood"]), true);
        table.resolve_caps(&ann, one.stream, resolved).unwrap();
        assert_eq!(
            table.advertise_caps(&ann, one.stream, &caps_key),
            CapsLookup::Unchanged
        );
        let known = table.advertise_caps(&ann, other.stream, &caps_key);
        let is_expected = |gained: &GainedInterest| gained.names == names(&["mood"]);
        assert!(matches!(&known, CapsLookup::New(gained) if is_expected(gained)));
    }
}
