//! Directed presence (RFC 6121 §4.6): a client shows itself to somebody who is no contact.
//!
//! The node of the recipient remembers that. So it can say that the sender has gone even if the
//! sender's node is dead.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::clients::Clients;
use crate::base::jid::Jid;

/// To how many clients of one node a client can show itself.
const RECIPIENTS: usize = 1000;

/// The clients of this node to whom others have shown themselves: streams by full JID of the
/// sender.
#[derive(Debug, Default)]
pub struct Directed(Mutex<HashMap<Jid, BTreeSet<u64>>>);

impl Directed {
    /// Remembers a recipient; whether there is room.
    pub fn add(&self, sender: &Jid, stream: u64, clients: &Clients) -> bool {
        let mut all = self.lock();
        let recipients = all.entry(sender.clone()).or_default();
        if recipients.len() >= RECIPIENTS {
            recipients.retain(|stream| clients.get(*stream).is_some());
        }
        let has_room = recipients.len() < RECIPIENTS;
        if has_room {
            recipients.insert(stream);
        }
        has_room
    }

    pub fn remove(&self, sender: &Jid, stream: u64) {
        let mut all = self.lock();
        if let Some(recipients) = all.get_mut(sender) {
            recipients.remove(&stream);
            if recipients.is_empty() {
                all.remove(sender);
            }
        }
    }

    /// Forgets a recipient who goes on at another node. The result is who has shown himself to it.
    pub fn leave(&self, stream: u64) -> Vec<Jid> {
        let mut shown = Vec::new();
        self.lock().retain(|sender, recipients| {
            if recipients.remove(&stream) {
                shown.push(sender.clone());
            }
            !recipients.is_empty()
        });
        shown
    }

    /// Forgets the selected pairs of sender and recipient, and returns them.
    pub fn take_if(&self, is_selected: impl Fn(&Jid, u64) -> bool) -> Vec<(Jid, u64)> {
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

    /// Forgets a sender who has gone. The result is who has to know.
    pub fn take(&self, sender: &Jid) -> BTreeSet<u64> {
        self.lock().remove(sender).unwrap_or_default()
    }

    /// The map is whole at every step, so a thread that died with the lock has not broken it.
    fn lock(&self) -> MutexGuard<'_, HashMap<Jid, BTreeSet<u64>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn clients_that_have_left_make_room() {
        let (clients, directed) = (Arc::new(Clients::default()), Directed::default());
        let sender = Jid::parse("ann@example.org/phone").unwrap();
        let listed: Vec<_> = (0..RECIPIENTS).map(|_| clients.add()).collect();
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
