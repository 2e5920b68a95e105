//! Reads Raft's state for the Prometheus metrics.

use hearth_base::telemetry::metrics::LEADER_CHANGES;
use hearth_raft::{Node, NodeId};
use openraft::async_runtime::WatchReceiver;

#[derive(Clone)]
pub struct Gauges {
    node: Node,
}

/// Indexes are 0 while there is no such entry.
#[derive(Clone, Debug, Default)]
pub struct RaftReading {
    pub term: u64,
    pub leader: Option<NodeId>,
    pub is_leader: bool,
    pub voters: usize,
    pub learners: usize,
    pub last_log: u64,
    pub committed: u64,
    pub applied: u64,
    /// The last index in the newest snapshot.
    pub snapshot: u64,
    /// The last index that was deleted from the log.
    pub purged: u64,
    /// On the leader: how many log entries each other node has not acknowledged.
    pub lags: Vec<(NodeId, u64)>,
}

impl Gauges {
    /// Also starts counting leader changes until the node stops. Must be called on a tokio runtime.
    pub fn start(node: Node) -> Self {
        let (mut changes, server_metrics) = (node.role_changes(), node.raft().server_metrics());
        tokio::spawn(async move {
            let mut leader = server_metrics.borrow_watched().current_leader;
            while changes.changed().await.is_ok() {
                let known =
                    std::mem::replace(&mut leader, server_metrics.borrow_watched().current_leader);
                LEADER_CHANGES.add(u64::from(known != leader));
            }
        });
        Self { node }
    }

    pub fn read(&self) -> RaftReading {
        let own = self.node.indexes();

        let metrics = self.node.raft().metrics();
        let metrics = metrics.borrow_watched();
        let members = metrics.membership_config.membership();
        let lag = |(node, confirmed): (&NodeId, &Option<_>)| {
            // A new leader knows nothing about a node that has not answered yet.
            confirmed
                .is_some()
                .then(|| (*node, own.last_log.saturating_sub(index(confirmed))))
        };
        RaftReading {
            term: metrics.current_term,
            leader: metrics.current_leader,
            is_leader: metrics.current_leader == Some(metrics.id),
            voters: members.voter_ids().count(),
            learners: members.non_write_voter_ids().count(),
            last_log: own.last_log,
            committed: index(&metrics.cluster_committed).max(own.committed),
            applied: own.applied,
            snapshot: index(&metrics.snapshot),
            purged: index(&metrics.purged),
            lags: metrics
                .replication
                .iter()
                .flatten()
                .filter(|(node, _)| **node != metrics.id)
                .filter_map(lag)
                .collect(),
        }
    }
}

fn index(id: &Option<hearth_raft::LogId>) -> u64 {
    id.map_or(0, |id| id.index)
}
