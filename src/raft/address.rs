//! A member's entry in the Raft membership: its UUID and its address.

use std::fmt;

use openraft::impls::BasicNode;
use uuid::Uuid;

/// Written as `uuid@host:port`. A standalone node has no address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    pub uuid: Uuid,
    /// `host:port` of its cluster listener.
    pub at: String,
}

impl Address {
    /// Parses the address in a membership entry. `None` for a node that was never in a cluster.
    pub fn of(node: &BasicNode) -> Option<Self> {
        let (uuid, at) = node.addr.split_once('@')?;
        Some(Self {
            uuid: Uuid::try_parse(uuid).ok()?,
            at: at.to_owned(),
        })
    }

    /// The membership entry.
    pub fn node(&self) -> BasicNode {
        BasicNode::new(self)
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.uuid, self.at)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_read_as_it_was_written() {
        let address = Address {
            uuid: Uuid::from_u128(9),
            at: "host:5275".to_owned(),
        };
        assert_eq!(Address::of(&address.node()), Some(address));
        assert_eq!(Address::of(&BasicNode::new("")), None);
    }
}
