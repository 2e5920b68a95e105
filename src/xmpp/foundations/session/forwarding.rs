//! The new nodes of sessions that have moved away. Other nodes may still send stanzas for them
//! here.

use std::collections::{HashMap, VecDeque};

use uuid::Uuid;

/// The maximum number of sessions that are remembered.
const MOVED_MAX: usize = 10_000;

#[derive(Debug, Default)]
pub(crate) struct ForwardingTable {
    /// The new node, by stream id.
    nodes: HashMap<u64, Uuid>,
    /// Stream ids in the order in which they moved, oldest first.
    order: VecDeque<u64>,
}

impl ForwardingTable {
    pub(crate) fn insert(&mut self, stream: u64, node: Uuid) {
        if self.nodes.insert(stream, node).is_none() {
            self.order.push_back(stream);
        }
        if self.order.len() > MOVED_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.nodes.remove(&oldest);
        }
    }

    pub(crate) fn get(&self, stream: u64) -> Option<Uuid> {
        self.nodes.get(&stream).copied()
    }

    /// Removes the entry of a session that moves back to this node.
    pub(crate) fn remove(&mut self, stream: u64) {
        if self.nodes.remove(&stream).is_some() {
            self.order.retain(|other| *other != stream);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_most_recent_moves_are_remembered() {
        let (mut forwarding, node) = (ForwardingTable::default(), Uuid::from_u128(1));
        for stream in 0..=MOVED_MAX as u64 {
            forwarding.insert(stream, node);
        }
        assert_eq!(forwarding.get(0), None);
        assert_eq!(forwarding.get(1), Some(node));
        forwarding.remove(1);
        assert_eq!(forwarding.get(1), None);
        assert_eq!(forwarding.nodes.len(), forwarding.order.len());
    }
}
