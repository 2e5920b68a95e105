//! The addresses of the other members.
//!
//! Addresses are part of the Raft membership, which only a leader can change. If most of a cluster
//! restarts at new addresses, there is no leader until the nodes find each other, so a node may
//! also report its own address. The report applies until the membership changes or the node is
//! unreachable there. Mutual TLS authenticates both ends of every connection.

use std::collections::HashMap;
use std::sync::Arc;

use hearth_base::sync::{Mutex, MutexGuard};
use openraft::impls::BasicNode;

use super::address::MemberAddress;
use super::types::NodeId;

/// Clones share the same addresses.
#[derive(Clone, Debug, Default)]
pub struct PeerAddresses {
    known: Arc<Mutex<Known>>,
}

#[derive(Debug, Default)]
struct Known {
    membership: HashMap<NodeId, String>,
    reported: HashMap<NodeId, String>,
}

impl PeerAddresses {
    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock()
    }

    /// The address of a member; `None` if `node` is not one.
    pub fn get(&self, node: NodeId) -> Option<String> {
        let known = self.known();
        known
            .reported
            .get(&node)
            .or_else(|| known.membership.get(&node))
            .cloned()
    }

    /// The addresses of all members.
    pub fn all(&self) -> Vec<String> {
        let known = self.known();
        let current = |(node, listed)| known.reported.get(node).unwrap_or(listed).clone();
        known.membership.iter().map(current).collect()
    }

    /// Updates an address from the membership with what the member has reported since.
    pub fn current(&self, node: NodeId, listed: MemberAddress) -> MemberAddress {
        MemberAddress {
            uuid: listed.uuid,
            host_port: self.get(node).unwrap_or(listed.host_port),
        }
    }

    /// Records the address that an authenticated node reports. Ignored if it is not a member.
    pub fn report(&self, node: NodeId, at: &str) {
        let mut known = self.known();
        let Some(listed) = known.membership.get(&node) else {
            return;
        };
        if listed == at {
            known.reported.remove(&node);
        } else if known.reported.insert(node, at.to_owned()).as_deref() != Some(at) {
            tracing::info!(node, at, "a member reports a new address");
        }
    }

    /// Drops a reported address at which the node is unreachable.
    pub fn forget_report(&self, node: NodeId) {
        self.known().reported.remove(&node);
    }

    /// Updates the addresses after a membership change.
    pub fn set_members(&self, members: HashMap<NodeId, String>) {
        let mut known = self.known();
        let Known {
            membership,
            reported,
        } = &mut *known;
        reported.retain(|node, _| {
            members.contains_key(node) && members.get(node) == membership.get(node)
        });
        *membership = members;
    }
}

/// The addresses in a membership.
pub fn member_addresses<'a>(
    nodes: impl Iterator<Item = (&'a NodeId, &'a BasicNode)>,
) -> HashMap<NodeId, String> {
    nodes
        .filter_map(|(id, node)| Some((*id, MemberAddress::of(node)?.host_port)))
        .collect()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn members(of: &[(NodeId, &str)]) -> HashMap<NodeId, String> {
        of.iter()
            .map(|(node, at)| (*node, (*at).to_owned()))
            .collect()
    }

    #[test]
    fn a_reported_address_counts_until_the_node_is_unreachable_or_the_membership_changes() {
        let peer_addresses = PeerAddresses::default();
        peer_addresses.report(2, "early:1");
        assert_eq!(peer_addresses.get(2), None, "it is not a member");
        peer_addresses.set_members(members(&[(1, "a:1"), (2, "b:1")]));
        assert_eq!(peer_addresses.get(2).unwrap(), "b:1");
        peer_addresses.report(2, "c:1");
        peer_addresses.set_members(members(&[(1, "z:1"), (2, "b:1")]));
        assert_eq!(
            (
                peer_addresses.get(1).unwrap().as_str(),
                peer_addresses.get(2).unwrap().as_str()
            ),
            ("z:1", "c:1")
        );
        peer_addresses.forget_report(2);
        assert_eq!(peer_addresses.get(2).unwrap(), "b:1");
        peer_addresses.report(2, "c:1");
        peer_addresses.set_members(members(&[(1, "z:1"), (2, "d:1")]));
        assert_eq!(peer_addresses.get(2).unwrap(), "d:1");
        peer_addresses.report(2, "e:1");
        peer_addresses.report(2, "d:1");
        assert_eq!(peer_addresses.get(2).unwrap(), "d:1");
        peer_addresses.report(2, "e:1");
        peer_addresses.set_members(members(&[(1, "z:1")]));
        assert_eq!(peer_addresses.get(2), None);
    }
}
