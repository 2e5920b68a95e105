//! Warns when no seed is a member any more. The cluster still runs, but a node with an empty data directory would wait for ever.

use std::time::Duration;

use futures_util::future::join_all;
use hearth_base::telemetry::health::Check;
use hearth_base::worker::{Next, RunResult, Worker};

use crate::Cluster;
use crate::raft_group::RaftMember;

const INTERVAL: Duration = Duration::from_secs(10);

impl Cluster {
    pub(crate) fn start_seed_check(&self, seeds: Vec<String>) {
        let cluster = self.clone();
        let worker = Worker::per_node("seeds")
            .checks(&[Check::Seeds])
            .every(INTERVAL)
            .initial_delay(INTERVAL);
        self.workers()
            .spawn(worker, move || cluster.clone().check_seeds(seeds.clone()));
    }

    async fn check_seeds(self, seeds: Vec<String>) -> RunResult {
        let message = || {
            format!(
                "none of its seeds ({}) is a member, so a new node could not join; update cluster.seeds",
                seeds.join(", ")
            )
        };
        let is_stale = !seeds.is_empty() && !self.has_member_among(&seeds).await;
        self.findings()
            .set_warning(Check::Seeds, is_stale.then(message));
        Ok(Next::Idle)
    }

    /// Whether a seed is a member. True if this node cannot probe the seeds.
    async fn has_member_among(&self, seeds: &[String]) -> bool {
        let mut addresses = self
            .group
            .members()
            .into_iter()
            .filter_map(|member| member.address);
        if addresses.any(|address| seeds.contains(&address.host_port)) {
            return true;
        }

        // A seed may also be another name of a member.
        let Ok(calls) = self.group.peer_client() else {
            return true;
        };
        let probed = join_all(seeds.iter().map(|at| calls.probe(at))).await;
        probed.into_iter().flatten().any(|seed| {
            seed.cluster
                .is_some_and(|id| id == self.group.cluster().as_bytes()[..])
        })
    }
}
