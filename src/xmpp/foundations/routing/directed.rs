//! Directed presence (RFC 6121 §4.6): presence sent to an entity that has no subscription.
//!
//! The recipient's node tracks it, so it can send unavailable presence even if the sender's node
//! has failed.

use std::collections::{BTreeSet, HashMap};

use hearth_base::jid::Jid;
use hearth_base::sync::{Mutex, MutexGuard};

use crate::foundations::session::clients::Clients;

/// The maximum number of recipients on one node for one sender.
const MAX_RECIPIENTS: usize = 1000;

/// The local clients that have received directed presence: stream ids by the sender's full JID.
#[derive(Debug, Default)]
pub(crate) struct DirectedPresence(Mutex<HashMap<Jid, BTreeSet<u64>>>);

impl DirectedPresence {
    /// Records a recipient. Returns false if the sender has reached the limit.
    pub(crate) fn add(&self, sender: &Jid, stream: u64, clients: &Clients) -> bool {
        let mut all = self.lock();
        let recipients = all.entry(sender.clone()).or_default();
        if recipients.len() >= MAX_RECIPIENTS {
            recipients.retain(|stream| clients.get(*stream).is_some());
        }
        let has_room = recipients.len() < MAX_RECIPIENTS;
        if has_room {
            recipients.insert(stream);
        }
        has_room
    }

    pub(crate) fn remove(&self, sender: &Jid, stream: u64) {
        let mut all = self.lock();
        if let Some(recipients) = all.get_mut(sender) {
            recipients.remove(&stream);
            if recipients.is_empty() {
                all.remove(sender);
            }
        }
    }

    /// Removes a recipient whose session moves to another node. Returns the senders of its directed
    /// presence.
    pub(crate) fn remove_recipient(&self, stream: u64) -> Vec<Jid> {
        let mut senders = Vec::new();
        self.lock().retain(|sender, recipients| {
            if recipients.remove(&stream) {
                senders.push(sender.clone());
            }
            !recipients.is_empty()
        });
        senders
    }

    /// Forgets the selected pairs of sender and recipient, and returns them.
    pub(crate) fn take_if(&self, is_selected: impl Fn(&Jid, u64) -> bool) -> Vec<(Jid, u64)> {
        let mut taken = Vec::new();
        self.lock().retain(|sender, recipients| {
            let selected = recipients
                .iter()
                .filter(|stream| is_selected(sender, **stream));
            for stream in Vec::from_iter(selected.copied()) {
                recipients.remove(&stream);
                taken.push((sender.clone(), stream));
            }
            !recipients.is_empty()
        });
        taken
    }

    /// Removes a sender that went offline. Returns the recipients to notify.
    pub(crate) fn take(&self, sender: &Jid) -> BTreeSet<u64> {
        self.lock().remove(sender).unwrap_or_default()
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<Jid, BTreeSet<u64>>> {
        self.0.lock()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn disconnected_clients_do_not_count_towards_the_limit() {
        let (clients, directed) = (Arc::new(Clients::default()), DirectedPresence::default());
        let sender = Jid::parse("ann@example.org/phone").unwrap();
        let listed: Vec<_> = (0..MAX_RECIPIENTS).map(|_| clients.add()).collect();
        for client in &listed {
            assert!(directed.add(&sender, client.stream, &clients));
        }
        let new = clients.add();
        assert!(!directed.add(&sender, new.stream, &clients));
        drop(listed);
        assert!(directed.add(&sender, new.stream, &clients));
        assert_eq!(directed.take(&sender), BTreeSet::from([new.stream]));
        assert!(directed.take(&sender).is_empty());
    }
}
