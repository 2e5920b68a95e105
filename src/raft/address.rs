//! A member's entry in the Raft membership: its UUID and its address.

use std::fmt;

use openraft::impls::BasicNode;
use uuid::Uuid;

/// Written as `uuid@host:port`. A standalone node has no address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberAddress {
    pub uuid: Uuid,
    /// `host:port` of its cluster listener.
    pub host_port: String,
}

impl MemberAddress {
    /// Parses the address in a membership entry. `None` for a node that was never in a cluster.
    pub fn of(node: &BasicNode) -> Option<Self> {
        let (uuid, host_port) = node.addr.split_once('@')?;
        Some(Self {
            uuid: Uuid::try_parse(uuid).ok()?,
            host_port: host_port.to_owned(),
        })
    }

    /// The membership entry.
    pub fn node(&self) -> BasicNode {
        BasicNode::new(self)
    }
}

impl fmt::Display for MemberAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.uuid, self.host_port)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn an_address_round_trips() {
        let address = MemberAddress {
            uuid: Uuid::from_u128(9),
            host_port: "host:5275".to_owned(),
        };
        assert_eq!(MemberAddress::of(&address.node()), Some(address));
        assert_eq!(MemberAddress::of(&BasicNode::new("")), None);
    }
}
