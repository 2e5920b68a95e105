//! Planned maintenance of cluster nodes, which lasts from a drain until the node serves again.
//!
//! Only a command ends it. If a deadline did, the next node would stop while this one is still away.

use std::time::Duration;

use hearth_base::clock::Timestamp;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::nodes::MAX_NODES;
use super::{Context, Refusal};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Maintenance {
    pub node: Uuid,
    /// The cluster that it was planned in. A restored or recovered cluster has another id.
    pub cluster: Uuid,
    /// The log index of the latest drain.
    pub index: u64,
    pub since: Timestamp,
    /// When the node should be back in service.
    pub deadline: Timestamp,
}

impl Maintenance {
    pub fn is_overdue(&self, at: Timestamp) -> bool {
        self.deadline < at
    }

    /// Ends this maintenance, unless the node is drained again first.
    pub fn end(&self) -> End {
        End {
            node: self.node,
            index: self.index,
        }
    }
}

/// Begins a node's maintenance, or gives it a new deadline.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Begin {
    pub node: Uuid,
    pub cluster: Uuid,
    /// The time until the deadline.
    pub seconds: u32,
    /// Whether it is refused with [`Refusal::PreconditionFailed`] while another node is in maintenance.
    pub exclusive: bool,
}

/// See [`Maintenance::end`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct End {
    pub node: Uuid,
    pub index: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct MaintenanceByNode(OrdMap<Uuid, Maintenance>);

impl MaintenanceByNode {
    pub(crate) fn get(&self, node: Uuid) -> Option<&Maintenance> {
        self.0.get(&node)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Maintenance> {
        self.0.values()
    }

    pub(crate) fn put(&mut self, maintenance: Maintenance) {
        self.0.insert(maintenance.node, maintenance);
    }

    pub(crate) fn begin(&mut self, cx: &Context, begin: &Begin) -> Result<(), Refusal> {
        let (node, cluster) = (begin.node, begin.cluster);
        let is_other = |one: &Maintenance| one.node != node && one.cluster == cluster;
        if begin.exclusive && self.iter().any(is_other) {
            return Err(Refusal::PreconditionFailed);
        }
        let old = self.get(node);
        if old.is_none() && self.0.len() >= MAX_NODES {
            return Err(Refusal::TooManyNodes);
        }
        let old = old.filter(|old| old.cluster == cluster);
        let since = old.map_or(cx.at, |old| old.since);
        self.put(Maintenance {
            node,
            cluster,
            index: cx.index,
            since,
            deadline: cx.at.later(Duration::from_secs(begin.seconds.into())),
        });
        Ok(())
    }

    pub(crate) fn end(&mut self, end: &End) {
        if self.get(end.node).is_some_and(|one| one.index == end.index) {
            self.0.remove(&end.node);
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_base::formats;
    use hearth_base::jid::Domain;

    use super::*;

    fn at(second: u32) -> Context {
        let at = Timestamp(i64::from(second) * 1000);
        Context::new(second.into(), at, Domain::localhost(), formats::NEWEST)
    }

    fn turn(node: u128) -> Begin {
        Begin {
            node: Uuid::from_u128(node),
            cluster: Uuid::nil(),
            seconds: 10,
            exclusive: true,
        }
    }

    #[test]
    fn a_turn_passes_on_at_its_end_and_not_at_its_deadline() {
        let mut all = MaintenanceByNode::default();
        all.begin(&at(1), &turn(1)).unwrap();
        let first = *all.get(turn(1).node).unwrap();
        assert!(first.is_overdue(at(99).at));
        let refused = all.begin(&at(99), &turn(2));
        assert_eq!(refused, Err(Refusal::PreconditionFailed));
        all.end(&first.end());
        all.begin(&at(100), &turn(2)).unwrap();
    }

    #[test]
    fn a_second_drain_moves_the_deadline_and_survives_the_end_of_the_first() {
        let mut all = MaintenanceByNode::default();
        all.begin(&at(1), &turn(1)).unwrap();
        let first = *all.get(turn(1).node).unwrap();
        all.begin(&at(5), &turn(1)).unwrap();
        all.end(&first.end());
        let second = all.get(first.node).unwrap();
        assert_eq!((second.since, second.deadline), (at(1).at, at(15).at));
    }

    #[test]
    fn neither_a_plain_drain_nor_a_restored_cluster_waits_for_a_turn() {
        let mut all = MaintenanceByNode::default();
        let (mut plain, mut restored) = (turn(2), turn(3));
        (plain.exclusive, restored.cluster) = (false, Uuid::from_u128(7));
        for begin in [turn(1), plain, restored] {
            assert_eq!(all.begin(&at(1), &begin), Ok(()));
        }
    }
}
