//! Runs the health checks for operators, and keeps their result for the metrics page.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::Check;
use hearth_base::telemetry::metrics::{Page, catalog};
use hearth_base::worker::{Next, Worker};
use hearth_cluster::Overview;
use hearth_cluster::health_report::Verdict;

use super::ClusterManager;

/// How often the result for the metrics page is refreshed. A scrape never waits for other nodes.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Gives a starting node time to contact the leader.
const STARTUP_DELAY: Duration = Duration::from_secs(1);

impl ClusterManager {
    /// The result of all health checks, given the statuses of the members.
    pub fn verdict(&self, overview: &Overview) -> Verdict {
        Verdict::of(overview, self.backend.lease().is_valid(), Timestamp::now())
    }

    pub(crate) fn start_health_checks(self: &Arc<Self>) {
        let worker = Worker::per_node("health-checks").every(CHECK_INTERVAL);
        self.backend.spawn_worker(
            worker.initial_delay(STARTUP_DELAY),
            self,
            |manager| async move {
                let verdict = manager.verdict(&manager.overview(false).await);
                let last = &manager.health.last_verdict;
                *last.lock().unwrap_or_else(PoisonError::into_inner) = verdict;
                manager.check_archive_index().await;
                Ok(Next::Idle)
            },
        );
    }

    /// Waits as long as a query would, so a short lag raises no warning.
    async fn check_archive_index(&self) {
        let is_ready = self.backend.archive_index.is_ready().await;
        let message = "archive queries fail until the message archive has been indexed";
        let findings = self.backend.findings();
        let was_ready = !findings
            .current()
            .iter()
            .any(|one| one.is(Check::ArchiveIndex));
        match (was_ready, is_ready) {
            (true, false) => tracing::warn!("{message}"),
            (false, true) => tracing::info!("the archive index has caught up"),
            _ => {}
        }
        findings.set_warning(Check::ArchiveIndex, (!is_ready).then(|| message.to_owned()));
    }

    pub(crate) fn check_pending_restart(&self) {
        let key = self.awaiting_restart();
        let message = key.map(|key| {
            format!("{key} has no effect, but its change fails a liveness check until a restart")
        });
        self.backend
            .findings()
            .set_warning(Check::PendingRestart, message);
    }

    pub(crate) fn write_health_metrics(&self, page: &mut Page) {
        let last = &self.health.last_verdict;
        let verdict = last.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let passing = Check::ALL.iter().map(|check| (check.name(), 0));
        let mut levels: BTreeMap<&str, u64> = passing.collect();
        for finding in verdict.problems.iter().map(|problem| &problem.finding) {
            let level = levels.entry(&finding.check).or_default();
            *level = (*level).max(finding.severity as u64);
        }
        for (check, level) in levels {
            page.count(catalog::HEALTH_CHECK_SEVERITY, [check], level);
        }
        let (workers, now) = (self.backend.workers().statuses(), Timestamp::now());
        for worker in &workers {
            let seconds = worker.last_run.map_or(0, |at| at.since_epoch().as_secs());
            page.count(
                catalog::WORKER_LAST_RUN_TIME_SECONDS,
                [worker.name.as_str()],
                seconds,
            );
        }
        for worker in &workers {
            let is_failing = worker.persistent_error(now).is_some();
            page.count(
                catalog::WORKER_FAILING,
                [worker.name.as_str()],
                is_failing.into(),
            );
        }
    }
}
