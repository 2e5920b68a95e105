//! The names in the certificates of nodes.

use std::fmt;

use uuid::Uuid;

/// The name in every certificate of a cluster.
const MEMBER: &str = "member.hearth";

/// The name of one node. Written as `n7.CLUSTER.hearth`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct NodeName {
    pub cluster: Uuid,
    pub node: u64,
}

impl NodeName {
    /// Parses the [`fmt::Display`] form.
    pub fn parse(text: &str) -> Option<Self> {
        let (node, cluster) = text
            .strip_suffix(".hearth")?
            .strip_prefix('n')?
            .split_once('.')?;
        Some(Self {
            cluster: Uuid::try_parse(cluster).ok()?,
            node: node.parse().ok()?,
        })
    }
}

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}.{}.hearth", self.node, self.cluster.simple())
    }
}

/// The identity that the peer of a connection must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerName {
    /// Any node that knows the secret. For seed nodes, whose names are not known yet.
    Member,
    /// Only this node, even if another node has taken over its address.
    Node(NodeName),
}

impl fmt::Display for PeerName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Member => f.write_str(MEMBER),
            Self::Node(name) => name.fmt(f),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_node_name_round_trips() {
        let name = NodeName {
            cluster: Uuid::from_u128(77),
            node: 7,
        };
        assert_eq!(NodeName::parse(&name.to_string()), Some(name));
        for other in [
            MEMBER,
            "n.x.hearth",
            "n7.hearth",
            "7.00000000000000000000000000000000.hearth",
        ] {
            assert_eq!(NodeName::parse(other), None, "{other}");
        }
    }
}
