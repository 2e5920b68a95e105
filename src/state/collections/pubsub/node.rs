//! A PubSub node: its items, subscriptions and affiliations.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Jid, Resource};
use imbl::OrdMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::config::{AccessModel, Config, PublishModel};
use super::{Fault, Host};

/// An entity's affiliation with a node (XEP-0060 §4.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Affiliation {
    Owner,
    Publisher,
    /// May publish, but not read.
    PublishOnly,
    Member,
    /// Banned.
    Outcast,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Subscription {
    /// Awaiting an owner's approval.
    Pending,
    Subscribed,
}

/// A published item. Its payload is in the on-disk payload table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Item {
    pub id: Arc<str>,
    /// The payload's number. Later items have higher numbers.
    pub number: u64,
    /// The payload's size in bytes.
    pub size: u32,
    pub at: Timestamp,
    /// `None` if the publisher is the account that hosts the node.
    pub publisher: Option<BareJid>,
    /// The serial of the publishing session, or 0.
    pub session: u64,
    /// The payload, cached if the item is the newest and small, so that most notifications need no
    /// disk read.
    pub payload: Option<Arc<str>>,
}

/// A subscriber's JID, split so that the resources of one user sort together.
type Subscriber = (BareJid, Option<Resource>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    pub config: Config,
    pub created: Timestamp,
    /// Excludes the account that hosts the node.
    pub(super) affiliations: OrdMap<BareJid, Affiliation>,
    pub(super) subscriptions: OrdMap<Subscriber, Subscription>,
    /// Oldest first.
    pub(super) items: Vec<Arc<Item>>,
}

impl Node {
    pub fn new(config: Config, created: Timestamp) -> Self {
        Self {
            config,
            created,
            affiliations: OrdMap::new(),
            subscriptions: OrdMap::new(),
            items: Vec::new(),
        }
    }

    /// A copy for readers that also shows an item which is not stored.
    #[must_use]
    pub fn with_item(mut self, item: Item) -> Self {
        self.items.push(Arc::new(item));
        self
    }

    /// All items, oldest first.
    pub fn items(&self) -> &[Arc<Item>] {
        &self.items
    }

    pub fn item(&self, id: &str) -> Option<&Arc<Item>> {
        self.items.iter().find(|item| &*item.id == id)
    }

    /// The bytes of all payloads.
    pub fn bytes(&self) -> u64 {
        self.items.iter().map(|item| u64::from(item.size)).sum()
    }

    /// Excludes the account that hosts the node.
    pub fn affiliations(&self) -> impl Iterator<Item = (&BareJid, Affiliation)> {
        self.affiliations
            .iter()
            .map(|(entity, what)| (entity, *what))
    }

    pub(crate) fn affiliation_count(&self) -> usize {
        self.affiliations.len()
    }

    /// An entity's affiliation with the node. An account owns its PEP nodes.
    pub fn affiliation(
        &self,
        host: &Host,
        entity: &BareJid,
        domain: &Domain,
    ) -> Option<Affiliation> {
        match host.is_account_of(entity, domain) {
            true => Some(Affiliation::Owner),
            false => self.affiliations.get(entity).copied(),
        }
    }

    pub fn subscriptions(&self) -> impl Iterator<Item = (Jid, Subscription)> {
        let subscriptions = self.subscriptions.iter();
        subscriptions.map(|((bare, resource), subscription)| {
            let jid = Jid::new(bare.clone(), resource.clone());
            (jid, *subscription)
        })
    }

    pub fn subscriber_count(&self) -> usize {
        self.subscriptions.len()
    }

    pub fn subscription(&self, jid: &Jid) -> Option<Subscription> {
        let subscriber = (jid.bare.clone(), jid.resource.clone());
        self.subscriptions.get(&subscriber).copied()
    }

    /// The subscriptions of a user's bare JID and full JIDs.
    pub fn subscriptions_of<'n>(
        &'n self,
        entity: &'n BareJid,
    ) -> impl Iterator<Item = (Jid, Subscription)> + 'n {
        let subscriptions = self.subscriptions.range((entity.clone(), None)..);
        let own = subscriptions.take_while(move |((bare, _), _)| bare == entity);
        own.map(|((bare, resource), subscription)| {
            (Jid::new(bare.clone(), resource.clone()), *subscription)
        })
    }

    fn is_subscribed(&self, entity: &BareJid) -> bool {
        let mut own = self.subscriptions_of(entity);
        own.any(|(_, subscription)| subscription == Subscription::Subscribed)
    }

    /// Checks whether an entity with this affiliation may subscribe and read. `has_roster_access`
    /// says whether it has the presence subscription or roster group that the access model
    /// requires.
    ///
    /// # Errors
    /// Access is denied. With [`Fault::SubscribersOnly`], the entity may request an owner's
    /// approval.
    pub fn check_access(
        &self,
        entity: &BareJid,
        affiliation: Option<Affiliation>,
        has_roster_access: impl FnOnce() -> bool,
    ) -> Result<(), Fault> {
        match affiliation {
            Some(Affiliation::Outcast | Affiliation::PublishOnly) => {
                return Err(Fault::NotPrivileged);
            }
            Some(_) => return Ok(()),
            None => {}
        }
        let (is_allowed, fault) = match self.config.access {
            AccessModel::Open => return Ok(()),
            AccessModel::Presence => (has_roster_access(), Fault::PresenceRequired),
            AccessModel::Roster => (has_roster_access(), Fault::NotInGroup),
            AccessModel::Authorize => (self.is_subscribed(entity), Fault::SubscribersOnly),
            AccessModel::Whitelist => (false, Fault::Closed),
        };
        is_allowed.then_some(()).ok_or(fault)
    }

    pub(super) fn may_publish(&self, entity: &BareJid, affiliation: Option<Affiliation>) -> bool {
        match affiliation {
            Some(Affiliation::Owner | Affiliation::Publisher | Affiliation::PublishOnly) => true,
            Some(Affiliation::Outcast) => false,
            Some(Affiliation::Member) | None => match self.config.publish {
                PublishModel::Publishers => false,
                PublishModel::Subscribers => self.is_subscribed(entity),
                PublishModel::Open => true,
            },
        }
    }

    /// Whether the node refers to `entity` as an affiliate, subscriber or publisher.
    pub(super) fn refers_to(&self, entity: &BareJid) -> bool {
        self.affiliations.contains_key(entity)
            || self.subscriptions_of(entity).next().is_some()
            || self
                .items
                .iter()
                .any(|item| item.publisher.as_ref() == Some(entity))
    }

    /// All JIDs that the node refers to, possibly with duplicates.
    pub(super) fn referenced_jids(&self) -> impl Iterator<Item = &BareJid> {
        let subscriber_jids = self.subscriptions.keys().map(|(entity, _)| entity);
        let publishers = self.items.iter().filter_map(|item| item.publisher.as_ref());
        self.affiliations
            .keys()
            .chain(subscriber_jids)
            .chain(publishers)
    }

    /// Renames all references to a JID, or removes them if `to` is `None`.
    pub(super) fn rename(&mut self, from: &BareJid, to: Option<&BareJid>) {
        if let Some(affiliation) = self.affiliations.remove(from)
            && let Some(to) = to
        {
            self.affiliations.insert(to.clone(), affiliation);
        }
        let own: Vec<_> = self.subscriptions_of(from).collect();
        for (jid, subscription) in own {
            self.subscriptions.remove(&(jid.bare, jid.resource.clone()));
            if let Some(to) = to {
                self.subscriptions
                    .insert((to.clone(), jid.resource), subscription);
            }
        }
        for item in &mut self.items {
            if item.publisher.as_ref() == Some(from) {
                Arc::make_mut(item).publisher = to.cloned();
            }
        }
    }

    pub(super) fn has_owner(&self) -> bool {
        self.affiliations
            .values()
            .any(|what| *what == Affiliation::Owner)
    }
}

/// A node's snapshot record.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredNode {
    config: Config,
    created: Timestamp,
    affiliations: Vec<(BareJid, Affiliation)>,
    subscriptions: Vec<(Subscriber, Subscription)>,
    items: Vec<Arc<Item>>,
}

impl From<&Node> for StoredNode {
    fn from(node: &Node) -> Self {
        let affiliations = node.affiliations.iter();
        let subscriptions = node.subscriptions.iter();
        Self {
            config: node.config.clone(),
            created: node.created,
            affiliations: affiliations
                .map(|(entity, what)| (entity.clone(), *what))
                .collect(),
            subscriptions: subscriptions
                .map(|(entity, subscription)| (entity.clone(), *subscription))
                .collect(),
            items: node.items.clone(),
        }
    }
}

impl From<StoredNode> for Node {
    fn from(stored: StoredNode) -> Self {
        Self {
            config: stored.config,
            created: stored.created,
            affiliations: stored.affiliations.into_iter().collect(),
            subscriptions: stored.subscriptions.into_iter().collect(),
            items: stored.items,
        }
    }
}
