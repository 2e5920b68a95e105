//! The senders of queued stanzas. A stanza refers to its sender by id, so renaming or deleting an
//! account does not touch the queues, however long they are.

use hearth_base::jid::BareJid;
use imbl::OrdMap;

/// Exists only in memory, and may differ between nodes. Snapshots have the sender's JID instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SenderId(u64);

#[derive(Clone, Debug)]
struct Sender {
    jid: BareJid,
    queued: usize,
}

/// The users and rooms that have queued stanzas.
#[derive(Clone, Debug, Default)]
pub(super) struct Senders {
    ids: OrdMap<BareJid, SenderId>,
    by_id: OrdMap<SenderId, Sender>,
    last_id: u64,
}

impl Senders {
    pub(super) fn jid(&self, id: SenderId) -> Option<&BareJid> {
        self.by_id.get(&id).map(|sender| &sender.jid)
    }

    /// The number of stanzas that a sender has queued.
    pub(super) fn queued(&self, jid: &BareJid) -> usize {
        let sender = self.ids.get(jid).and_then(|id| self.by_id.get(id));
        sender.map_or(0, |sender| sender.queued)
    }

    /// Counts a stanza. A domain stands for a deleted account, so its id refers to no sender.
    pub(super) fn add_stanza(&mut self, jid: BareJid) -> SenderId {
        let id = self.ids.get(&jid).copied().unwrap_or_else(|| {
            self.last_id += 1;
            SenderId(self.last_id)
        });
        if let Some(sender) = self.by_id.get_mut(&id) {
            sender.queued += 1;
        } else if jid.has_node() {
            self.ids.insert(jid.clone(), id);
            self.by_id.insert(id, Sender { jid, queued: 1 });
        }
        id
    }

    pub(super) fn remove_stanza(&mut self, id: SenderId) {
        let Some(sender) = self.by_id.get_mut(&id) else {
            return;
        };
        sender.queued -= 1;
        if sender.queued == 0 {
            self.ids.remove(&sender.jid);
            self.by_id.remove(&id);
        }
    }

    /// The account's stanzas stay queued, but do not belong to a later account of the same name.
    pub(super) fn delete(&mut self, jid: &BareJid) {
        if let Some(id) = self.ids.remove(jid) {
            self.by_id.remove(&id);
        }
    }

    pub(super) fn rename(&mut self, from: &BareJid, to: BareJid) {
        let id = self.ids.remove(from);
        // The stanzas that end a deleted account's subscriptions may still be queued under this name.
        self.delete(&to);
        if let Some(id) = id
            && let Some(sender) = self.by_id.get_mut(&id)
        {
            sender.jid = to.clone();
            self.ids.insert(to, id);
        }
    }
}
