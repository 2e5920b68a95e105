//! The leader's periodic comparison of state checksums, which feeds the `divergence` health check.
//!
//! A `PinState` entry makes every node pin a snapshot at one log index. Each node then hashes that
//! immutable snapshot on a background thread, so writes continue meanwhile. All releases support
//! this.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use hearth_base::telemetry::health::{Check, Severity};
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_raft::NodeId;

use crate::Cluster;
use crate::raft_group::RaftMember;

/// Hashing reads the whole state, which takes seconds with a million users.
const INTERVAL: Duration = Duration::from_secs(300);

/// The delay after an election, and while nodes differ, so that a repair is noticed soon.
const SHORT_INTERVAL: Duration = Duration::from_secs(30);

/// The checksum of each member; `None` if it has not reported one.
type Checksums = BTreeMap<NodeId, Option<Bytes>>;

struct StateComparison {
    cluster: Cluster,
    diverged: BTreeSet<NodeId>,
}

impl Cluster {
    /// Compares the members' states whenever this node leads.
    pub fn start_state_comparison(&self) {
        let worker = Worker::leader_only("state-comparison").checks(&[Check::Divergence]);
        let task = StateComparison {
            cluster: self.clone(),
            diverged: BTreeSet::new(),
        };
        self.workers()
            .spawn(worker.initial_delay(SHORT_INTERVAL), task);
    }
}

impl StateComparison {
    fn report(&mut self, diverged: BTreeSet<NodeId>, checksums: &Checksums, index: u64) {
        let findings = self.cluster.findings();
        if diverged.is_empty() {
            findings.clear(Check::Divergence);
        } else {
            let message = self.describe(&diverged, checksums);
            if diverged != self.diverged {
                tracing::error!(
                    index,
                    "{message}; see \"Diverged nodes\" in the troubleshooting guide"
                );
            }
            findings.report(Check::Divergence, Severity::Critical, message);
        }
        self.diverged = diverged;
    }

    fn describe(&self, diverged: &BTreeSet<NodeId>, checksums: &Checksums) -> String {
        let names = self
            .cluster
            .members()
            .into_iter()
            .filter(|member| diverged.contains(&member.id))
            .map(|member| member.name)
            .collect::<Vec<_>>()
            .join(", ");

        match majority_checksum(checksums) {
            Some(_) => format!("the state of {names} has diverged from the majority"),
            None => format!("the state checksums of {names} differ, and no majority agrees"),
        }
    }
}

impl Task for StateComparison {
    async fn run(&mut self) -> RunResult {
        if self.cluster.group.members().len() < 2 {
            self.step_down();
            return Ok(Next::After(INTERVAL));
        }

        let mut checksums = Checksums::new();
        let mut index = 0;
        for member in self.cluster.overview(true).await.members {
            let (at, checksum) = member.report.and_then(|report| report.checksum).unzip();
            index = at.unwrap_or(index);
            checksums.insert(member.id, checksum);
        }

        let reported = checksums.values().flatten().count();
        self.report(diverged(&checksums, &self.diverged), &checksums, index);
        if reported < 2 {
            let members = checksums.len();
            return Err(format!("only {reported} of {members} nodes reported a checksum").into());
        }
        Ok(match self.diverged.is_empty() {
            true => Next::After(INTERVAL),
            false => Next::After(SHORT_INTERVAL),
        })
    }

    fn step_down(&mut self) {
        self.diverged.clear();
    }
}

/// The checksum that more than half of the reporting members have, if at least two have it.
fn majority_checksum(checksums: &Checksums) -> Option<&Bytes> {
    let reported = || checksums.values().flatten();
    let needed = (reported().count() / 2 + 1).max(2);
    reported().find(|candidate| reported().filter(|other| other == candidate).count() >= needed)
}

/// The members that differ from the majority, or all that have reported if there is no majority. A
/// member stays diverged until it agrees with a majority or leaves the cluster.
fn diverged(checksums: &Checksums, before: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
    let majority = majority_checksum(checksums);
    let is_comparable = checksums.values().flatten().count() >= 2;
    let is_diverged = |id: &NodeId, checksum: &Option<Bytes>| match checksum {
        Some(checksum) if is_comparable => Some(checksum) != majority,
        _ => before.contains(id),
    };
    let members = checksums.iter().filter(|(id, sum)| is_diverged(id, sum));
    members.map(|(id, _)| *id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One letter for the checksum of each of the nodes 1, 2, ...; `-` if it has reported none.
    fn diverged_of(pattern: &str, before: &[NodeId]) -> Vec<NodeId> {
        let checksum = |letter: u8| (letter != b'-').then(|| Bytes::from(vec![letter]));
        let checksums = (1..).zip(pattern.bytes().map(checksum)).collect();
        Vec::from_iter(diverged(&checksums, &before.iter().copied().collect()))
    }

    #[test]
    fn the_minority_is_named_or_else_every_node_that_has_reported() {
        assert!(diverged_of("aaa", &[]).is_empty());
        assert!(diverged_of("a--", &[]).is_empty());
        assert_eq!(diverged_of("baa", &[]), [1]);
        assert_eq!(diverged_of("ab-", &[]), [1, 2]);
        assert_eq!(diverged_of("aabb", &[]), [1, 2, 3, 4]);
    }

    #[test]
    fn a_node_stays_diverged_until_it_agrees_or_leaves() {
        assert_eq!(diverged_of("aa-", &[3]), [3]);
        assert!(diverged_of("aaa", &[3]).is_empty());
        assert!(diverged_of("aa", &[3]).is_empty());
    }
}
