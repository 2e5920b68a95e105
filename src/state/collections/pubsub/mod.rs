//! PubSub (XEP-0060) and PEP (XEP-0163): nodes, their items and their subscribers.
//!
//! Each account has its own PEP nodes, such as bookmarks, avatars, OMEMO keys and moods. The same
//! rules apply to the nodes of the service `pubsub.<domain>`, which belong to their creators.
//!
//! Item metadata is in the state, while payloads are in an on-disk table. Each item refers to its
//! payload by number. Unreferenced payloads are deleted later.

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
mod collection;
mod command;
pub mod config;
mod draft;
mod error;
mod events;
mod metering;
mod node;
mod profile;
mod publish;
mod restore;
mod revision;
pub(crate) mod subscribers;
#[cfg(test)]
mod tests;
mod undeletion;

use std::ops::Range;
use std::sync::Arc;

pub use command::{
    Actor, AffiliationChanges, Command, Configuration, Creation, ImportedItem, Limits, NewItem,
    NodeImport, OwnerRequest, Publication, Retraction, SubscriptionChanges, SubscriptionRequest,
    Unsubscription,
};
pub use config::{AccessModel, Config, PublishModel, SendLast, Setting, UNLIMITED};
pub use error::Fault;
pub use events::{NodeChange, NodeEvent};
use hearth_base::jid::{BareJid, Domain, Localpart};
use imbl::OrdMap;
pub use node::{Affiliation, Item, Node, Subscription};
pub use revision::{Change, Revision, Split, digest};
use serde::{Deserialize, Serialize};

use crate::changes::TrackedMap;
use crate::rooms;
use crate::util::multimap::MultiMap;

/// The largest payload, in bytes, that is cached in memory while it is the newest of its node.
pub(crate) const MAX_CACHED_PAYLOAD: usize = 1024;

/// The entity that hosts a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Host {
    /// The server's PubSub service.
    Service,
    /// The PEP service of this account.
    Account(Localpart),
    /// A MUC room, whose only node holds its vCard.
    Room(rooms::Address),
}

impl Host {
    /// Whether this is the PEP service of `jid`.
    pub fn is_account_of(&self, jid: &BareJid, domain: &Domain) -> bool {
        match self {
            Self::Service | Self::Room(_) => false,
            Self::Account(name) => jid.local_user(domain).as_ref() == Some(name),
        }
    }

    /// The host's JID. A domain that is an IP address has no PubSub service.
    pub fn jid(&self, domain: &Domain) -> Option<BareJid> {
        match self {
            Self::Service => service(domain),
            Self::Account(name) => Some(BareJid::new(Some(name), domain)),
            Self::Room(address) => Some(address.jid()),
        }
    }
}

/// The JID of a domain's PubSub service.
pub fn service(domain: &Domain) -> Option<BareJid> {
    BareJid::parse(&format!("pubsub.{domain}")).ok()
}

/// The address of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Address {
    pub host: Host,
    /// The name of the node, unique at its host.
    pub node: Arc<str>,
}

impl Address {
    pub fn new(host: Host, node: &str) -> Self {
        let node = node.into();
        Self { host, node }
    }

    /// A PEP node.
    pub fn of_account(name: &Localpart, node: &str) -> Self {
        Self::new(Host::Account(name.clone()), node)
    }
}

/// The storage that a host uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    pub nodes: u64,
    /// The total size of all payloads.
    pub bytes: u64,
}

#[derive(Clone, Debug, Default)]
pub struct PubSub {
    nodes: TrackedMap<Address, Arc<Node>>,
    /// The number of the newest payload, or 0.
    last: u64,
    /// Derived from `nodes`.
    usage: OrdMap<Host, Usage>,
    /// The nodes that refer to each JID. Derived from `nodes`.
    by_jid: MultiMap<BareJid, Address>,
    meter: metering::Meter,
}

impl PubSub {
    pub fn get(&self, address: &Address) -> Option<&Arc<Node>> {
        self.nodes.get(address)
    }

    /// The nodes of a host that sort after `name`, in order. Pass "" for all of them.
    pub fn after<'s>(
        &'s self,
        host: &'s Host,
        name: &str,
    ) -> impl Iterator<Item = (&'s Arc<str>, &'s Arc<Node>)> + use<'s> {
        let from = Address::new(host.clone(), name);
        let first = from.clone();
        let own = self
            .nodes
            .range(from..)
            .skip_while(move |(at, _)| **at == first);
        let own = own.take_while(move |(address, _)| address.host == *host);
        own.map(|(address, node)| (&address.node, node))
    }

    /// All nodes, sorted by address.
    pub fn iter(&self) -> impl Iterator<Item = (&Address, &Arc<Node>)> {
        self.nodes.iter()
    }

    pub fn usage(&self, host: &Host) -> Usage {
        self.usage.get(host).copied().unwrap_or_default()
    }

    /// The nodes in which `jid` has an affiliation or a subscription, or has published an item. The
    /// user's own PEP nodes are included only if they refer to the user in one of these ways.
    pub fn referring_to<'s>(
        &'s self,
        jid: &'s BareJid,
    ) -> impl Iterator<Item = (&'s Address, &'s Arc<Node>)> {
        let addresses = self.by_jid.get(jid);
        addresses.filter_map(|address| Some((address, self.nodes.get(address)?)))
    }

    /// The items that a user has published outside their own PEP service, by node.
    pub fn published_elsewhere<'s>(
        &'s self,
        user: &'s BareJid,
        domain: &'s Domain,
    ) -> impl Iterator<Item = (&'s Address, Vec<&'s Arc<Item>>)> {
        self.referring_to(user).filter_map(move |(address, node)| {
            let items = node
                .items()
                .iter()
                .filter(|item| item.publisher.as_ref() == Some(user));
            let items: Vec<_> = items.collect();
            (!items.is_empty() && !address.host.is_account_of(user, domain))
                .then_some((address, items))
        })
    }

    /// The item with a user's avatar. Its ID is the SHA-1 of the image (XEP-0084 §3.1).
    pub fn avatar(&self, user: &Localpart) -> Option<&Arc<Item>> {
        let node = |name| self.get(&Address::of_account(user, name));
        let metadata = node(config::AVATAR_METADATA)?.items().last()?;
        // A user disables the avatar by publishing empty metadata.
        let is_disabled = metadata
            .payload
            .as_deref()
            .is_some_and(|text| !text.contains("<info"));
        let is_digest =
            metadata.id.len() == 40 && metadata.id.bytes().all(|c| c.is_ascii_hexdigit());
        let data = node(config::AVATAR_DATA)?.item(&metadata.id);
        data.filter(|_| is_digest && !is_disabled)
    }

    /// The vCard of a room. Its ID contains the SHA-1 of each photo in it.
    pub fn vcard_of(&self, room: &rooms::Address) -> Option<&Arc<Item>> {
        let address = Address::new(Host::Room(room.clone()), config::ROOM_VCARD);
        self.get(&address)?.items().last()
    }

    /// The item with the avatar of an account or a room.
    fn avatar_of_host(&self, host: &Host) -> Option<&Arc<Item>> {
        match host {
            Host::Service => None,
            Host::Account(user) => self.avatar(user),
            Host::Room(room) => self.vcard_of(room),
        }
    }

    /// The range of all payload numbers so far. Unreferenced payloads may have been deleted.
    pub fn payloads(&self) -> Range<u64> {
        1..self.last + 1
    }

    /// The numbers of the payloads that items refer to, unordered.
    pub fn used_payloads(&self) -> impl Iterator<Item = u64> {
        let items = self.nodes.values().flat_map(|node| node.items());
        items.map(|item| item.number)
    }

    /// Inserts, replaces or removes a node. `touched` are the JIDs that the node may have started
    /// or stopped referring to.
    fn put<'p>(
        &mut self,
        address: &Address,
        new: Option<Node>,
        touched: impl IntoIterator<Item = &'p BareJid>,
    ) -> Option<Arc<Node>> {
        let new = new.map(Arc::new);
        let old = match &new {
            Some(node) => self.nodes.insert(address.clone(), Arc::clone(node)),
            None => self.nodes.remove(address),
        };
        self.meter.changed(address, old.as_deref(), new.as_deref());
        let mut usage = self.usage(&address.host);
        if let Some(old) = &old {
            usage.nodes -= 1;
            usage.bytes -= old.bytes();
        }
        if let Some(new) = &new {
            usage.nodes += 1;
            usage.bytes += new.bytes();
        }
        match usage.nodes {
            0 => drop(self.usage.remove(&address.host)),
            _ => drop(self.usage.insert(address.host.clone(), usage)),
        }
        for jid in touched {
            match new.as_ref().is_some_and(|node| node.refers_to(jid)) {
                true => self.by_jid.insert(jid.clone(), address.clone()),
                false => self.by_jid.remove(jid, address),
            }
        }
        new
    }

    fn remove(&mut self, address: &Address) -> Option<Arc<Node>> {
        let node = self.nodes.get(address).cloned()?;
        self.put(address, None, node.referenced_jids());
        Some(node)
    }
}
