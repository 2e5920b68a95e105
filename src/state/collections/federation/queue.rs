//! The stanzas that a peer has not confirmed yet. They survive the loss of the connection and of its
//! node. A message is in the archive, so only its number is here.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Jid};
use imbl::{OrdMap, Vector};
use serde::{Deserialize, Serialize};

use super::LinkId;
use super::senders::{SenderId, Senders};
use crate::limit::Limit;
use crate::rosters::SubscriptionStanza;
use crate::{Context, Exceeded};

/// The limits at which senders are refused, in stanzas.
pub(crate) const MAX_PER_SENDER: Limit = Limit {
    real: 1_000,
    reduced: 3,
};
pub(crate) const MAX_PER_LINK: Limit = Limit {
    real: 50_000,
    reduced: 5,
};
pub(crate) const MAX_TOTAL: usize = 500_000;
/// A queue can exceed its limit, because effects cannot be refused and one command can have many messages. It drops stanzas
/// only at this many times the limit.
const HEADROOM: usize = 2;
/// The errors for a peer's own messages are queued only up to a limit divided by this, so they never keep local users from
/// sending.
const ERRORS_DIVISOR: usize = 4;
/// Text in a queue counts as one more stanza for each of this many bytes.
const BYTES_PER_STANZA: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Item {
    /// A message, by its number in the archive.
    Message(u64),
    /// A message of a room, for its occupants at the peer.
    Groupchat { message: u64, to: Arc<[Jid]> },
    Subscription {
        from: BareJid,
        to: BareJid,
        stanza: SubscriptionStanza,
        children: Option<Arc<str>>,
    },
    /// The end of a session's directed presence.
    Unavailable { from: Jid, to: Jid },
    /// The complete error stanza for a message of the peer that was refused.
    Bounce(Arc<str>),
}

impl Item {
    /// Its number in the archive, if it is there.
    pub fn message(&self) -> Option<u64> {
        match self {
            Self::Message(message) | Self::Groupchat { message, .. } => Some(*message),
            Self::Subscription { .. } | Self::Unavailable { .. } | Self::Bounce(_) => None,
        }
    }

    /// What it counts towards the limits of its link.
    fn weight(&self) -> usize {
        match self {
            Self::Message(_) => 1,
            Self::Groupchat { to, .. } => to.len(),
            Self::Subscription { to, children, .. } => {
                1 + (to.len() + children.as_ref().map_or(0, |text| text.len())) / BYTES_PER_STANZA
            }
            Self::Unavailable { to, .. } => 1 + to.to_string().len() / BYTES_PER_STANZA,
            Self::Bounce(stanza) => 1 + stanza.len() / BYTES_PER_STANZA,
        }
    }
}

/// A stanza for another domain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outbound {
    pub link: LinkId,
    /// The user or room that sends it.
    pub sender: BareJid,
    pub item: Item,
}

/// A queued stanza. In a snapshot, `S` is the sender's JID, or the domain of a deleted account.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Queued<S = SenderId> {
    /// Ascending, and unique among all links.
    pub id: u64,
    /// The index of the log entry that queued it.
    pub index: u64,
    pub since: Timestamp,
    /// See [`Queues::sender`].
    sender: S,
    pub item: Item,
}

impl<S> Queued<S> {
    fn with_sender<T>(self, sender: T) -> Queued<T> {
        Queued {
            id: self.id,
            index: self.index,
            since: self.since,
            sender,
            item: self.item,
        }
    }
}

/// Whether a sender can queue another stanza on a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Capacity {
    Available,
    SenderFull,
    LinkFull,
}

impl Capacity {
    /// # Errors
    /// The sender or the link has reached its limit.
    pub fn check(self) -> Result<(), crate::Refusal> {
        let what = match self {
            Self::Available => return Ok(()),
            Self::SenderFull => Exceeded::SenderQueue,
            Self::LinkFull => Exceeded::LinkQueue,
        };
        Err(crate::Refusal::TooMany(what))
    }
}

/// The queue of one link. It is never empty.
#[derive(Clone, Debug, Default)]
pub struct Queue {
    items: Vector<Arc<Queued>>,
    weight: usize,
}

impl Queue {
    /// Oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Queued>> {
        self.items.iter()
    }

    pub fn len(&self) -> usize {
        self.items.len()
    }

    /// The items whose id is above `id`.
    pub fn after(&self, id: u64) -> impl Iterator<Item = &Arc<Queued>> {
        let first = self.position(id).map_or_else(|at| at, |at| at + 1);
        (first..self.len()).filter_map(|at| self.items.get(at))
    }

    pub fn contains(&self, id: u64) -> bool {
        self.position(id).is_ok()
    }

    fn position(&self, id: u64) -> Result<usize, usize> {
        self.items.binary_search_by_key(&id, |one| one.id)
    }
}

#[derive(Clone, Debug, Default)]
pub struct Queues {
    by_link: OrdMap<LinkId, Arc<Queue>>,
    pub(super) last_id: u64,
    pub(super) senders: Senders,
    weight: usize,
}

impl Queues {
    pub fn get(&self, link: &LinkId) -> Option<&Arc<Queue>> {
        self.by_link.get(link)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&LinkId, &Arc<Queue>)> {
        self.by_link.iter()
    }

    /// The current JID of the user or room that sent a stanza of these queues. `None` if the account
    /// has been deleted, or the stanza is no longer queued.
    pub fn sender(&self, link: &LinkId, id: u64) -> Option<&BareJid> {
        let queue = self.get(link)?;
        let queued = queue.items.get(queue.position(id).ok()?)?;
        self.senders.jid(queued.sender)
    }

    /// All stanzas, as a snapshot has them.
    pub(super) fn records(&self) -> impl Iterator<Item = (LinkId, Queued<BareJid>)> {
        self.iter().flat_map(move |(link, queue)| {
            queue.iter().map(move |queued| {
                let sender = self.senders.jid(queued.sender).cloned();
                let sender = sender.unwrap_or_else(|| BareJid::new(None, &link.local));
                (link.clone(), Queued::clone(queued).with_sender(sender))
            })
        })
    }

    pub fn capacity(&self, link: &LinkId, sender: &BareJid) -> Capacity {
        if self.senders.queued(sender) >= MAX_PER_SENDER.get() {
            Capacity::SenderFull
        } else if self.is_full(link, 1) {
            Capacity::LinkFull
        } else {
            Capacity::Available
        }
    }

    fn is_full(&self, link: &LinkId, times: usize) -> bool {
        let weight = self.get(link).map_or(0, |queue| queue.weight);
        weight >= times * MAX_PER_LINK.get() || self.weight >= times * MAX_TOTAL
    }

    /// Whether a link can take these errors.
    pub(super) fn has_room_for_bounces(&self, link: &LinkId, bounces: &[Item]) -> bool {
        let added: usize = bounces.iter().map(Item::weight).sum();
        let weight = self.get(link).map_or(0, |queue| queue.weight);
        (weight + added) * ERRORS_DIVISOR <= MAX_PER_LINK.get()
            && (self.weight + added) * ERRORS_DIVISOR <= MAX_TOTAL
    }

    /// Queues a stanza, or gives it back. A room message does not use the headroom.
    pub(super) fn push(&mut self, cx: &Context, new: Outbound) -> Result<(), Arc<Outbound>> {
        let is_groupchat = matches!(new.item, Item::Groupchat { .. });
        if self.is_full(&new.link, if is_groupchat { 1 } else { HEADROOM }) {
            return Err(Arc::new(new));
        }
        self.last_id += 1;
        let queued = Queued {
            id: self.last_id,
            index: cx.index,
            since: cx.at,
            sender: new.sender,
            item: new.item,
        };
        self.append(new.link, queued);
        Ok(())
    }

    pub(super) fn append(&mut self, link: LinkId, queued: Queued<BareJid>) {
        let queue = Arc::make_mut(self.by_link.entry(link).or_default());
        let sender = self.senders.add_stanza(queued.sender.clone());
        queue.weight += queued.item.weight();
        self.weight += queued.item.weight();
        queue.items.push_back(Arc::new(queued.with_sender(sender)));
    }

    /// Removes the items up to this id.
    pub(super) fn confirm(&mut self, link: &LinkId, last: u64) {
        let first = |queues: &Self| Some(queues.get(link)?.items.front()?.id);
        while let Some(id) = first(self).filter(|id| *id <= last) {
            self.remove(link, id);
        }
    }

    pub(super) fn remove(&mut self, link: &LinkId, id: u64) -> Option<Arc<Queued>> {
        let at = self.get(link)?.position(id).ok()?;
        let queue = Arc::make_mut(self.by_link.get_mut(link)?);
        let removed = queue.items.remove(at);
        queue.weight -= removed.item.weight();
        self.weight -= removed.item.weight();
        if queue.items.is_empty() {
            self.by_link.remove(link);
        }
        self.senders.remove_stanza(removed.sender);
        Some(removed)
    }
}
