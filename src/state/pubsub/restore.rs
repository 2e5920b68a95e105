//! Imports nodes from another server with their configuration, affiliations and subscriptions.
//! Items keep their IDs and timestamps.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Jid, Localpart};
use serde::{Deserialize, Serialize};

use super::publish::stored;
use super::{
    Address, Affiliation, Config, Fault, Host, Item, KEPT_MAX, Limits, News, Node, PubSub, Setting,
    Subscription,
};
use crate::{Context, Facts, Output, Question, Refusal};

/// A node from another server, or some of its items.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restoration {
    pub address: Address,
    pub created: Timestamp,
    /// The settings that differ from the defaults.
    pub settings: Vec<Setting>,
    pub affiliations: Vec<(BareJid, Affiliation)>,
    pub subscriptions: Vec<(Jid, Subscription)>,
    pub items: Vec<Restored>,
    /// Whether the imported data replaces existing data. Items with other IDs are kept.
    pub replaces: bool,
    pub limits: Limits,
}

/// An item from another server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    pub id: Arc<str>,
    /// An element as canonical XML, or empty.
    pub payload: Arc<str>,
    pub at: Timestamp,
    pub publisher: Option<BareJid>,
}

/// Looks up the accounts that an imported node refers to.
struct People<'f> {
    cx: &'f Context,
    facts: &'f Facts,
}

impl People<'_> {
    /// JIDs without an account are skipped, so that a later account with that name inherits no
    /// permissions.
    fn has(&self, who: &BareJid) -> bool {
        let name = who.local_user(&self.cx.domain);
        name.is_some_and(|name| self.facts.user(&name).is_some())
    }
}

impl Restoration {
    pub(super) fn questions(&self) -> Vec<Question> {
        let host = match &self.address.host {
            Host::Account(name) => Some(name.clone()),
            Host::Service | Host::Room(_) => None,
        };
        let affiliated = self.affiliations.iter().map(|(who, _)| who);
        let subscribed = self.subscriptions.iter().map(|(jid, _)| &jid.bare);
        let publishers = self.items.iter().filter_map(|item| item.publisher.as_ref());
        let named = affiliated.chain(subscribed).chain(publishers);
        let mut names: Vec<Localpart> = named.filter_map(BareJid::localpart).chain(host).collect();
        names.sort_unstable();
        names.dedup();
        let room = match &self.address.host {
            Host::Room(room) => Some(Question::Room(room.clone())),
            Host::Service | Host::Account(_) => None,
        };
        names.into_iter().map(Question::User).chain(room).collect()
    }

    /// The node without items.
    fn node(&self, people: &People) -> Result<Node, Refusal> {
        let domain = &people.cx.domain;
        let is_other = |who: &BareJid| !self.address.host.is_account_of(who, domain);
        let config = Config::of(&self.address).with(&self.settings);
        let mut node = Node::new(config, self.created);
        for (who, affiliation) in &self.affiliations {
            if is_other(who) && people.has(who) {
                node.affiliations.insert(who.clone(), *affiliation);
            }
        }
        for (jid, how) in &self.subscriptions {
            if people.has(&jid.bare) {
                let subscriber = (jid.bare.clone(), jid.resource.clone());
                node.subscriptions.insert(subscriber, *how);
            }
        }
        if node.subscriptions.len() > usize::try_from(self.limits.subscribers).unwrap_or(usize::MAX)
        {
            return Err(Fault::TooManySubscribers.into());
        }
        match self.address.host == Host::Service && !node.has_owner() {
            true => Err(Fault::LastOwner.into()),
            false => Ok(node),
        }
    }
}

impl PubSub {
    /// Adds only what is missing, so the command is idempotent.
    pub(super) fn take_in(
        &mut self,
        cx: &Context,
        new: &Restoration,
        facts: &Facts,
    ) -> Result<Output, Refusal> {
        match &new.address.host {
            Host::Account(name) if facts.user(name).is_none() => {
                return Err(Refusal::UserNotFound(name.to_string()));
            }
            Host::Room(room) if facts.room(room).is_none() => {
                return Err(Refusal::RoomNotFound(room.room.to_string()));
            }
            _ => {}
        }
        let people = People { cx, facts };
        let old = self.find(&new.address).ok();
        if old.is_none() && self.usage(&new.address.host).nodes >= u64::from(new.limits.nodes) {
            return Err(Refusal::TooMany("nodes".into()));
        }
        let before = old.as_ref().map_or(0, Node::bytes);
        let mut touched: Vec<BareJid> = old.iter().flat_map(Node::named).cloned().collect();
        let mut node = match old {
            Some(old) if !new.replaces => old,
            old => Node {
                items: old.map(|old| old.items).unwrap_or_default(),
                ..new.node(&people)?
            },
        };
        let payloads = node.take_back(new, self.last, &people)?;
        let bytes = (self.usage(&new.address.host).bytes + node.bytes()).saturating_sub(before);
        if bytes > new.limits.bytes {
            return Err(Refusal::TooMany("bytes in all nodes".into()));
        }
        touched.extend(node.named().cloned());
        let newest = node.items.last().cloned();
        let mut output = Output::default();
        let node = self.put(&new.address, Some(node), &touched);
        for (number, payload) in payloads {
            self.last = number;
            output.ledger.push(stored(number, &payload));
            let is_newest = |item: &Arc<Item>| item.number == number;
            if let Some(item) = newest.clone().filter(is_newest)
                && let Some(node) = node.as_ref().filter(|node| node.config.notifies)
            {
                let news = News::Published(Some((item, payload)));
                output.tell(&new.address, node, news);
            }
        }
        Ok(output)
    }
}

impl Node {
    /// Inserts imported items in timestamp order. Returns their payloads, numbered after `last`.
    fn take_back(
        &mut self,
        new: &Restoration,
        last: u64,
        people: &People,
    ) -> Result<Vec<(u64, Arc<str>)>, Refusal> {
        if !self.config.persists {
            self.items.clear();
            return Ok(Vec::new());
        }
        let mut payloads = Vec::new();
        let mut numbers = last + 1..;
        for restored in &new.items {
            let size = u32::try_from(restored.payload.len()).unwrap_or(u32::MAX);
            if size > new.limits.payload {
                return Err(Fault::PayloadTooBig.into());
            }
            if let Some(known) = self.items.iter().position(|item| item.id == restored.id) {
                if !new.replaces {
                    continue;
                }
                self.items.remove(known);
            }
            let number = numbers.next().unwrap_or_default();
            let payload = Arc::clone(&restored.payload);
            let publisher = restored.publisher.as_ref();
            let is_other = |who: &&BareJid| {
                !new.address.host.is_account_of(who, &people.cx.domain) && people.has(who)
            };
            let item = Item {
                id: Arc::clone(&restored.id),
                number,
                size,
                at: restored.at,
                publisher: publisher.filter(is_other).cloned(),
                session: 0,
                payload: (payload.len() <= KEPT_MAX).then(|| Arc::clone(&payload)),
            };
            let place = self.items.partition_point(|other| other.at <= item.at);
            self.items.insert(place, Arc::new(item));
            payloads.push((number, payload));
        }
        self.trim(self.config.max_items.min(new.limits.items));
        if let Some((_, older)) = self.items.split_last_mut() {
            for item in older.iter_mut().filter(|item| item.payload.is_some()) {
                Arc::make_mut(item).payload = None;
            }
        }
        Ok(payloads)
    }
}
