//! Flap damping: the more often a node fails, the longer it must be up before it gets a voter's seat
//! or leadership from another node.

use std::collections::BTreeMap;
use std::time::Duration;

use hearth_raft::NodeId;

use super::{ClusterView, MemberView, Timeouts};

/// Each restart after the first multiplies the stabilization time by this.
const PENALTY: u32 = 4;
/// The restarts of a node are forgotten once it has been up for this long.
const FORGET_AFTER: Duration = Duration::from_secs(3600);

#[derive(Debug)]
struct Uptime {
    incarnation: u64,
    since: Duration,
    restarts: u32,
}

/// What this node has seen of the members while it was the leader.
#[derive(Debug)]
pub(super) struct Stability {
    timeouts: Timeouts,
    members: BTreeMap<NodeId, Uptime>,
}

impl Stability {
    pub(super) fn new(timeouts: Timeouts) -> Self {
        let members = BTreeMap::new();
        Self { timeouts, members }
    }

    pub(super) fn observe(&mut self, view: &ClusterView) {
        self.members
            .retain(|id, _| view.members.iter().any(|member| member.id == *id));
        for member in &view.members {
            let Some(incarnation) = view.incarnation(member) else {
                continue;
            };
            let started = |restarts| Uptime {
                incarnation,
                since: view.now,
                restarts,
            };
            let uptime = self.members.entry(member.id).or_insert(started(0));
            if uptime.incarnation != incarnation {
                *uptime = started(uptime.restarts.saturating_add(1));
            } else if view.now.saturating_sub(uptime.since) >= FORGET_AFTER {
                uptime.restarts = 0;
            }
        }
    }

    /// Whether a member that is up has been so for its stabilization time.
    pub(super) fn is_stable(&self, view: &ClusterView, member: &MemberView) -> bool {
        let Timeouts { transfer, swap, .. } = self.timeouts;
        self.members.get(&member.id).is_some_and(|uptime| {
            let factor = PENALTY.saturating_pow(uptime.restarts.saturating_sub(1));
            view.now.saturating_sub(uptime.since) >= transfer.saturating_mul(factor).min(swap)
        })
    }
}
