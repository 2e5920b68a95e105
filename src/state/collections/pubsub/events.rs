//! Node events from which notifications to subscribers are built.

use std::sync::Arc;

use hearth_base::jid::Jid;

use super::{Address, Item, Node, Subscription};
use crate::{Event, Output};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeEvent {
    pub address: Address,
    /// The node after the change, or before its deletion.
    pub node: Arc<Node>,
    pub change: NodeChange,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeChange {
    /// An item with its payload, or `None` for a publication without an item.
    Published(Option<(Arc<Item>, Arc<str>)>),
    Retracted(Vec<Arc<str>>),
    Purged,
    Deleted,
    Configured,
    /// A subscription was added, changed or removed.
    Subscription {
        jid: Jid,
        subscription: Option<Subscription>,
        /// Whether the subscriber made the change.
        by_subscriber: bool,
    },
}

impl Output {
    /// Adds an event for a node.
    pub(super) fn push_node_event(
        &mut self,
        address: &Address,
        node: &Arc<Node>,
        change: NodeChange,
    ) {
        self.events.push(Event::PubSub(Arc::new(NodeEvent {
            address: address.clone(),
            node: Arc::clone(node),
            change,
        })));
    }
}
