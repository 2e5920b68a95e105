//! Imports nodes from another server with their configuration, affiliations and subscriptions.
//! Items keep their IDs and timestamps.

use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::collection::has_account;
use super::publish::payload_put;
use super::{Config, Fault, Host, Item, MAX_CACHED_PAYLOAD, Node, NodeChange, NodeImport, PubSub};
use crate::{Context, Exceeded, Output, Refusal, State};

impl NodeImport {
    /// The node without items. JIDs without an account are skipped, so that a later account with that name inherits no
    /// permissions.
    fn node(&self, cx: &Context, state: &State) -> Result<Node, Refusal> {
        let is_other = |entity: &BareJid| !self.address.host.is_account_of(entity, &cx.domain);
        let config = Config::default_for(&self.address).with(&self.settings);
        let mut node = Node::new(config, self.created);
        for (entity, affiliation) in &self.affiliations {
            if is_other(entity) && has_account(cx, state, entity) {
                node.affiliations.insert(entity.clone(), *affiliation);
            }
        }
        for (jid, subscription) in &self.subscriptions {
            if has_account(cx, state, &jid.bare) {
                let subscriber = (jid.bare.clone(), jid.resource.clone());
                node.subscriptions.insert(subscriber, *subscription);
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
    pub(super) fn import_node(
        &mut self,
        cx: &Context,
        new: &NodeImport,
        state: &State,
    ) -> Result<Output, Refusal> {
        match &new.address.host {
            Host::Account(name) if !state.users.contains(name) => {
                return Err(Refusal::UserNotFound(name.to_string()));
            }
            Host::Room(room) if state.rooms.at(room).is_none() => {
                return Err(Refusal::RoomNotFound(room.room.to_string()));
            }
            _ => {}
        }
        let old = self.find(&new.address).ok();
        if old.is_none() && self.usage(&new.address.host).nodes >= u64::from(new.limits.nodes) {
            return Err(Refusal::TooMany(Exceeded::PubSubNodes));
        }
        let before = old.as_ref().map_or(0, Node::bytes);
        let mut touched: Vec<BareJid> = old
            .iter()
            .flat_map(Node::referenced_jids)
            .cloned()
            .collect();
        let mut node = match old {
            Some(old) if !new.replaces => old,
            old => Node {
                items: old.map(|old| old.items).unwrap_or_default(),
                ..new.node(cx, state)?
            },
        };
        let payloads = node.import_items(cx, new, self.last, state)?;
        let bytes = (self.usage(&new.address.host).bytes + node.bytes()).saturating_sub(before);
        if bytes > new.limits.bytes {
            return Err(Refusal::TooMany(Exceeded::PepBytes));
        }
        touched.extend(node.referenced_jids().cloned());
        let newest = node.items.last().cloned();
        let mut output = Output::default();
        let node = self.put(&new.address, Some(node), &touched);
        for (number, payload) in payloads {
            self.last = number;
            output.table.push(payload_put(number, &payload));
            let is_newest = |item: &Arc<Item>| item.number == number;
            if let Some(item) = newest.clone().filter(is_newest)
                && let Some(node) = node.as_ref().filter(|node| node.config.notifies)
            {
                let change = NodeChange::Published(Some((item, payload)));
                output.push_node_event(&new.address, node, change);
            }
        }
        Ok(output)
    }
}

impl Node {
    /// Inserts imported items in timestamp order. Returns their payloads, numbered after `last`.
    fn import_items(
        &mut self,
        cx: &Context,
        new: &NodeImport,
        last: u64,
        state: &State,
    ) -> Result<Vec<(u64, Arc<str>)>, Refusal> {
        if !self.config.persists {
            self.items.clear();
            return Ok(Vec::new());
        }
        let mut payloads = Vec::new();
        let mut numbers = last + 1..;
        for imported in &new.items {
            let size = u32::try_from(imported.payload.len()).unwrap_or(u32::MAX);
            if size > new.limits.payload {
                return Err(Fault::PayloadTooBig.into());
            }
            if let Some(known) = self.items.iter().position(|item| item.id == imported.id) {
                if !new.replaces {
                    continue;
                }
                self.items.remove(known);
            }
            let number = numbers.next().unwrap_or_default();
            let payload = Arc::clone(&imported.payload);
            let publisher = imported.publisher.as_ref();
            let is_other = |entity: &&BareJid| {
                !new.address.host.is_account_of(entity, &cx.domain)
                    && has_account(cx, state, entity)
            };
            let item = Item {
                id: Arc::clone(&imported.id),
                number,
                size,
                at: imported.at,
                publisher: publisher.filter(is_other).cloned(),
                session: 0,
                payload: (payload.len() <= MAX_CACHED_PAYLOAD).then(|| Arc::clone(&payload)),
            };
            let position = self.items.partition_point(|other| other.at <= item.at);
            self.items.insert(position, Arc::new(item));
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
