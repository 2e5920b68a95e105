//! One privacy list (XEP-0016 §2.1): ordered items, of which the first match decides.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid};
use serde::{Deserialize, Serialize};

use crate::rosters::Subscription;

/// Bytes charged for each item in addition to its text.
const ITEM_OVERHEAD: usize = 64;

/// The stanzas that an item can be limited to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum StanzaKind {
    /// Incoming messages.
    Message,
    /// Incoming IQs.
    Iq,
    PresenceIn,
    PresenceOut,
    /// Subscription stanzas, and outgoing messages and IQs. Only unrestricted items match them.
    Other,
}

/// Whom an item matches.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Peer {
    Everyone,
    /// A full JID, a bare JID with all its resources, or a domain with all its users.
    Jid(Jid),
    /// A roster group, or the display name of a shared group.
    Group(Arc<str>),
    Subscription(Subscription),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Item {
    pub peer: Peer,
    pub order: u32,
    pub allows: bool,
    /// Empty means every stanza, in both directions.
    pub kinds: BTreeSet<StanzaKind>,
}

impl Item {
    pub(super) fn blocking(jid: Jid) -> Self {
        Self {
            peer: Peer::Jid(jid),
            order: 0,
            allows: false,
            kinds: BTreeSet::new(),
        }
    }

    pub(super) fn jid(&self) -> Option<&Jid> {
        match &self.peer {
            Peer::Jid(jid) => Some(jid),
            _ => None,
        }
    }

    /// The address, if the blocking command (XEP-0191) can express this item.
    pub(super) fn blocked(&self) -> Option<&Jid> {
        self.jid().filter(|_| !self.allows && self.kinds.is_empty())
    }

    fn covers(&self, kind: StanzaKind) -> bool {
        self.kinds.is_empty() || self.kinds.contains(&kind)
    }

    fn bytes(&self) -> usize {
        ITEM_OVERHEAD
            + match &self.peer {
                Peer::Jid(jid) => jid.bare.len() + jid.resource.as_deref().map_or(0, str::len),
                Peer::Group(name) => name.len(),
                Peer::Everyone | Peer::Subscription(_) => 0,
            }
    }
}

/// The items are sorted by peer and then by order, so a stanza is checked with a few binary searches.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<Item>")]
pub struct List(Vec<Item>);

impl From<Vec<Item>> for List {
    fn from(mut items: Vec<Item>) -> Self {
        items.sort_unstable();
        Self(items)
    }
}

impl List {
    /// Keeps the sequence of `items`, and numbers them from 1.
    pub fn numbered(items: impl IntoIterator<Item = Item>) -> Self {
        let items = (1..).zip(items).map(|(order, item)| Item { order, ..item });
        items.collect::<Vec<_>>().into()
    }

    /// The list for a plain blocklist. It depends only on the set of addresses, which is all that
    /// formats 1 and 2 store.
    pub(super) fn blocking<'j>(jids: impl IntoIterator<Item = &'j Jid>) -> Self {
        let jids: BTreeSet<&Jid> = jids.into_iter().collect();
        Self::numbered(jids.into_iter().cloned().map(Item::blocking))
    }

    /// The items in no meaningful order.
    pub fn items(&self) -> &[Item] {
        &self.0
    }

    /// The items in the order in which they apply.
    pub fn ordered(&self) -> Vec<&Item> {
        let mut items: Vec<&Item> = self.0.iter().collect();
        items.sort_by_key(|item| item.order);
        items
    }

    pub(super) fn blocked(&self) -> impl Iterator<Item = &Jid> {
        self.0.iter().filter_map(Item::blocked)
    }

    pub(super) fn only_blocks(&self) -> bool {
        self.0.iter().all(|item| item.blocked().is_some())
    }

    pub(super) fn bytes(&self) -> usize {
        self.0.iter().map(Item::bytes).sum()
    }

    /// Whether an item matches by group or subscription. Those sort last.
    pub(super) fn uses_roster(&self) -> bool {
        let last = self.0.last().map(|item| &item.peer);
        matches!(last, Some(Peer::Group(_) | Peer::Subscription(_)))
    }

    /// Whether the list allows a stanza from or to the entity that `peers` describe.
    pub(super) fn allows(&self, peers: &[Peer], kind: StanzaKind) -> bool {
        let first_match = |peer: &Peer| {
            let start = self.0.partition_point(|item| item.peer < *peer);
            let items = self.0.iter().skip(start);
            let mut items = items.take_while(|item| item.peer == *peer);
            items.find(|item| item.covers(kind))
        };
        let matches = peers.iter().filter_map(first_match);
        let first = matches.min_by_key(|item| item.order);
        first.is_none_or(|item| item.allows)
    }

    /// The users for whom this kind of stanza may be denied. `None` if an item denies it more broadly.
    pub fn denied_users(&self, kind: StanzaKind) -> Option<Vec<&BareJid>> {
        let denials = self
            .0
            .iter()
            .filter(|item| !item.allows && item.covers(kind));
        let jids = denials.map(|item| item.jid().filter(|jid| jid.bare.has_node()));
        jids.map(|jid| Some(&jid?.bare)).collect()
    }

    /// Puts items that block `jids` before all others (XEP-0191 §5).
    pub(super) fn with_blocked(&self, jids: &BTreeSet<&Jid>) -> Self {
        let is_kept = |item: &&Item| item.blocked().is_none_or(|jid| !jids.contains(jid));
        let kept = self.ordered().into_iter().filter(is_kept).cloned();
        let new = jids.iter().map(|jid| Item::blocking((*jid).clone()));
        Self::numbered(new.chain(kept)).normalized()
    }

    /// Changes or removes items.
    pub(super) fn edited(&self, edit: impl Fn(&Item) -> Option<Item>) -> Self {
        Self::from(self.0.iter().filter_map(edit).collect::<Vec<_>>()).normalized()
    }

    pub(super) fn normalized(self) -> Self {
        match self.only_blocks() {
            true => Self::blocking(self.blocked()),
            false => self,
        }
    }
}
