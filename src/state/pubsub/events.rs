//! Node events from which notifications to subscribers are built.

use std::sync::Arc;

use hearth_base::jid::Jid;

use super::{Address, Item, Node, Subscription};
use crate::{Event, Output};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    pub address: Address,
    /// The node after the change, or before its deletion.
    pub node: Arc<Node>,
    pub news: News,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum News {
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
        is_own: bool,
    },
}

impl Output {
    /// Adds an event for a node.
    pub(super) fn tell(&mut self, address: &Address, node: &Arc<Node>, news: News) {
        self.events.push(Event::PubSub(Arc::new(Notice {
            address: address.clone(),
            node: Arc::clone(node),
            news,
        })));
    }
}
