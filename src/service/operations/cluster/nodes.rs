//! This node's cluster status, in the terms of Openfire's API.

use std::sync::Arc;

use hearth_state::State;
use hearth_state::nodes::Member;
use uuid::Uuid;

use super::ClusterManager;

/// A node's role in its cluster. The senior member is the node that has been up longest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterRole {
    /// Clustering is disabled.
    Disabled,
    /// It has not joined yet.
    StartingUp,
    SeniorAndOnly,
    Senior,
    Junior,
}

impl ClusterManager {
    pub fn role(&self, state: &State) -> ClusterRole {
        if !self.clustered() {
            return ClusterRole::Disabled;
        }
        cluster_role(state, self.backend.node)
    }

    /// The nodes of the cluster, in order of seniority. Empty if clustering is disabled.
    pub fn members(&self, state: &State) -> Vec<Arc<Member>> {
        if self.clustered() {
            state.nodes.iter().cloned().collect()
        } else {
            Vec::new()
        }
    }
}

fn cluster_role(state: &State, node: Uuid) -> ClusterRole {
    match (state.nodes.get(node), state.nodes.senior()) {
        (Some(me), Some(senior)) if me.node != senior.node => ClusterRole::Junior,
        (Some(_), Some(_)) if state.nodes.len() == 1 => ClusterRole::SeniorAndOnly,
        (Some(_), Some(_)) => ClusterRole::Senior,
        _ => ClusterRole::StartingUp,
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_state::testing::World;

    use super::*;

    #[test]
    fn the_first_node_that_started_is_the_senior() {
        let mut world = World::default();
        let (first, second) = (Uuid::from_u128(1), Uuid::from_u128(2));
        assert_eq!(cluster_role(&world.state, first), ClusterRole::StartingUp);
        world.start_node(first);
        assert_eq!(
            cluster_role(&world.state, first),
            ClusterRole::SeniorAndOnly
        );
        world.start_node(second);
        assert_eq!(cluster_role(&world.state, first), ClusterRole::Senior);
        assert_eq!(cluster_role(&world.state, second), ClusterRole::Junior);
    }
}
