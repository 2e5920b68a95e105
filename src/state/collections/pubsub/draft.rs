//! Adds and removes items in a copy of a node, which is then stored once however many have changed.

use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::publish::payload_put;
use super::{Address, Item, Limits, MAX_CACHED_PAYLOAD, NewItem, Node, NodeChange, PubSub};
use crate::{Context, Exceeded, Output, Refusal, TablePut};

/// Changes to the items of one node that have not been stored.
pub(super) struct Draft {
    address: Address,
    node: Node,
    /// The payload bytes in the host's other nodes.
    other_bytes: u64,
    /// The number of the newest payload.
    last: u64,
    /// The publishers of added and evicted items.
    publishers: Vec<BareJid>,
    payloads: Vec<TablePut>,
    /// One for each change.
    changes: Vec<NodeChange>,
}

impl PubSub {
    /// `node` is a copy of the node at `address`, or a new one.
    pub(super) fn draft(&self, address: Address, node: Node) -> Draft {
        Draft {
            other_bytes: self.usage(&address.host).bytes.saturating_sub(node.bytes()),
            address,
            node,
            last: self.last,
            publishers: Vec::new(),
            payloads: Vec::new(),
            changes: Vec::new(),
        }
    }

    /// Stores the node and emits its events. A draft without changes does not create the node.
    pub(super) fn store_draft(&mut self, draft: Draft, output: &mut Output) {
        if draft.changes.is_empty() {
            return;
        }
        self.last = draft.last;
        output.table.extend(draft.payloads);
        let node = self.put(&draft.address, Some(draft.node), &draft.publishers);
        if let Some(node) = node.filter(|node| node.config.notifies) {
            for change in draft.changes {
                output.push_node_event(&draft.address, &node, change);
            }
        }
    }
}

impl Draft {
    /// The payload number of an item.
    pub(super) fn number_of(&self, id: &str) -> Option<u64> {
        self.node.item(id).map(|item| item.number)
    }

    /// A publication without an item.
    pub(super) fn notify(&mut self) {
        self.changes.push(NodeChange::Published(None));
    }

    /// Adds an item, in place of one with the same id. An error leaves the draft unchanged.
    pub(super) fn add(
        &mut self,
        cx: &Context,
        NewItem { id, payload }: NewItem,
        (publisher, session): (Option<&BareJid>, u64),
        limits: &Limits,
    ) -> Result<(), Refusal> {
        let persists = self.node.config.persists;
        let item = Arc::new(Item {
            id,
            number: if persists { self.last + 1 } else { 0 },
            size: u32::try_from(payload.len()).unwrap_or(u32::MAX),
            at: cx.at,
            publisher: publisher.cloned(),
            session,
            payload: (payload.len() <= MAX_CACHED_PAYLOAD).then(|| Arc::clone(&payload)),
        });
        if persists {
            self.push(Arc::clone(&item), limits)?;
            self.last = item.number;
            self.payloads.push(payload_put(item.number, &payload));
        }
        self.publishers.extend(publisher.cloned());
        self.changes
            .push(NodeChange::Published(Some((item, payload))));
        Ok(())
    }

    pub(super) fn remove(&mut self, id: &Arc<str>) {
        self.node.items.retain(|item| item.id != *id);
        self.changes
            .push(NodeChange::Retracted(vec![Arc::clone(id)]));
    }

    /// Appends an item, and evicts the oldest ones beyond the node's limit.
    fn push(&mut self, item: Arc<Item>, limits: &Limits) -> Result<(), Refusal> {
        let max_items = self.node.config.max_items.min(limits.items);
        let items = &mut self.node.items;
        let replaced = items.iter().position(|old| old.id == item.id);
        let others = items.iter().enumerate().rev();
        let others = others.filter_map(|(at, old)| (Some(at) != replaced).then_some(old));
        let kept = std::iter::once(&item).chain(others);
        let kept = kept.take(usize::try_from(max_items).unwrap_or(usize::MAX));
        let bytes: u64 = kept.map(|item| u64::from(item.size)).sum();
        if self.other_bytes + bytes > limits.bytes {
            return Err(Refusal::TooMany(Exceeded::PepBytes));
        }
        if let Some(newest) = items.last_mut()
            && newest.payload.is_some()
        {
            Arc::make_mut(newest).payload = None;
        }
        let replaced = replaced.map(|at| items.remove(at));
        items.push(item);
        let evicted = replaced.into_iter().chain(self.node.trim(max_items));
        self.publishers
            .extend(evicted.filter_map(|item| item.publisher.clone()));
        Ok(())
    }
}
