//! The health checks for faults that no single status shows: repeated crashes, panics, elections and
//! server errors, and the lack of a backup or of a spare voter. Every node runs them.

mod rules;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::clock::Timestamp;
use hearth_base::panics;
use hearth_base::sync::Mutex;
use hearth_base::telemetry::health::Check;
use hearth_base::telemetry::metrics::requests;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_cluster::Lifecycle;
use hearth_state::State;

use self::rules::{Elections, RequestCounts, ServerErrors};
use super::{ClusterManager, tolerance};
use crate::Backend;
use crate::operations::backup::followers::{self, FollowerStatus};

const CHECK_INTERVAL: Duration = Duration::from_secs(5);

struct ReliabilityChecks {
    backend: Arc<Backend>,
    elections: Elections,
    errors: ServerErrors,
    followers: Arc<Mutex<Vec<FollowerStatus>>>,
}

impl ClusterManager {
    /// Call it after this start has been recorded in the history.
    pub(crate) fn start_reliability_checks(&self) {
        requests::start_counting();
        let checks = ReliabilityChecks {
            backend: Arc::clone(&self.backend),
            elections: Elections::default(),
            errors: ServerErrors::default(),
            followers: Arc::clone(&self.backup_followers),
        };
        let worker = Worker::per_node("reliability")
            .checks(&[Check::Backup, Check::Redundancy])
            .every(CHECK_INTERVAL);
        self.backend.workers().spawn(worker, checks);
    }
}

impl ReliabilityChecks {
    fn check_rates(&mut self) {
        let (backend, now) = (&self.backend, Instant::now());
        let raft = backend.gauges.read();
        let members = backend.cluster.members();
        let mut maintenance = members.iter().filter_map(|member| member.maintenance);
        let is_planned = maintenance.any(|one| !one.is_overdue(Timestamp::now()));
        let term = raft.leader.map(|_| raft.term);
        let elections = self.elections.observe(term, is_planned, now);
        let totals = RequestCounts {
            failed: requests::SERVER_ERRORS.get(),
            all: requests::COMPLETED.get(),
        };
        let errors = self.errors.observe(totals, backend.lease().is_valid(), now);
        backend.findings().set_warning(Check::Elections, elections);
        backend.findings().set_warning(Check::ServerErrors, errors);
    }

    /// The results of the checks that depend on replicated data.
    async fn replicated(
        &self,
        state: &State,
        lifecycle: &Lifecycle,
    ) -> [(Check, Option<String>); 2] {
        let now = Timestamp::now();
        let voters = self.backend.gauges.read().voters;
        let expected = self.backend.config().cluster.bootstrap_expect;

        let followers = followers::statuses(&self.backend, state).await;
        let mut backup = Vec::from_iter(followers.iter().filter_map(|status| status.problem(now)));
        backup.extend(rules::backup(state.nodes.backed_up(), lifecycle, now));
        *self.followers.lock() = followers;

        [
            (
                Check::Backup,
                (!backup.is_empty()).then(|| backup.join("; ")),
            ),
            (
                Check::Redundancy,
                rules::redundancy(voters, expected, lifecycle, now)
                    .or_else(|| tolerance::warning(&self.backend, state)),
            ),
        ]
    }
}

impl Task for ReliabilityChecks {
    async fn run(&mut self) -> RunResult {
        self.check_rates();
        let (findings, lifecycle) = (self.backend.findings(), self.backend.cluster.lifecycle());
        findings.set_warning(Check::Crashes, rules::crashes(&lifecycle, Timestamp::now()));
        findings.set_warning(
            Check::Panics,
            rules::panics(panics::last(), Timestamp::now()),
        );

        let mut results = self.replicated(&self.backend.local(), &lifecycle).await;
        // This node may be behind, so a new finding needs the current state.
        if results
            .iter()
            .any(|(check, found)| found.is_some() && !findings.has(*check))
        {
            let Ok(state) = self.backend.read().await else {
                return Ok(Next::Skipped); // the quorum check reports that
            };
            results = self.replicated(&state, &lifecycle).await;
        }
        for (check, message) in results {
            findings.set_warning(check, message);
        }
        Ok(Next::Idle)
    }
}
