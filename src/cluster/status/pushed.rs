//! The statuses that members send along with their requests, because this node cannot call them.

use std::collections::BTreeMap;
use std::time::Duration;

use hearth_base::sync::{Mutex, MutexGuard};
use hearth_raft::NodeId;
use hearth_transport::cluster::StatusResponse;

/// Longer than a round of health checks, including its timeouts.
const MAX_AGE: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct PushedStatuses(Mutex<BTreeMap<NodeId, Pushed>>);

struct Pushed {
    status: StatusResponse,
    received: Duration,
    /// The index that this node had applied then.
    applied: u64,
}

impl PushedStatuses {
    pub(crate) fn insert(&self, status: StatusResponse, now: Duration, applied: u64) {
        let pushed = Pushed {
            status,
            received: now,
            applied,
        };
        self.recent(now).insert(pushed.status.node, pushed);
    }

    /// The log indexes advance as this node's have, so that the age of a status does not count as lag.
    pub(super) fn get(&self, node: NodeId, now: Duration, applied: u64) -> Option<StatusResponse> {
        let recent = self.recent(now);
        let pushed = recent.get(&node)?;
        let (mut status, progress) = (
            pushed.status.clone(),
            applied.saturating_sub(pushed.applied),
        );
        for index in [&mut status.last_log, &mut status.applied] {
            *index = index.saturating_add(progress);
        }
        Some(status)
    }

    fn recent(&self, now: Duration) -> MutexGuard<'_, BTreeMap<NodeId, Pushed>> {
        let mut all = self.0.lock();
        all.retain(|_, pushed| now.saturating_sub(pushed.received) < MAX_AGE);
        all
    }
}
