//! Runs the health checks for operators. Their result goes to the log, the incident records, the notifications and the metrics page.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::clock::Timestamp;
use hearth_base::sync::MutexGuard;
use hearth_base::telemetry::health::{Check, Finding, Severity};
use hearth_base::telemetry::metrics::{Page, catalog};
use hearth_base::telemetry::output;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_cluster::Overview;
use hearth_cluster::health_report::Verdict;
use hearth_cluster::incidents::{Observation, Round, Tracker};

use super::ClusterManager;

/// How often the result for the metrics page is refreshed. A scrape never waits for other nodes.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Gives a starting node time to contact the leader.
const STARTUP_DELAY: Duration = Duration::from_secs(1);

struct HealthChecks {
    manager: Arc<ClusterManager>,
    tracker: Tracker,
}

impl Task for HealthChecks {
    async fn run(&mut self) -> RunResult {
        let (manager, began) = (&self.manager, Instant::now());
        let overview = manager.overview(false).await;
        let verdict = manager.verdict(&overview);
        let store = manager.backend.cluster.incident_store();
        store.set_observed(&verdict);
        let due = {
            let round = Round {
                overview: &overview,
                verdict: &verdict,
                instant: began,
                time: Timestamp::now(),
                is_wanted: &|key, severity| manager.notifier.is_wanted(key, severity),
            };
            self.tracker.observe(&mut store.records(), &round);
            manager.notifier.find_due(&self.tracker, &round)
        };
        *manager.last_verdict() = verdict;
        // An alarm is stored before it is sent, so that it gets its end even after a crash.
        let saved = store.save().await;
        manager.notifier.announce(due);
        manager.check_archive_index().await;
        saved?;
        Ok(Next::Idle)
    }
}

impl ClusterManager {
    /// The result of all health checks, given the statuses of the members.
    pub fn verdict(&self, overview: &Overview) -> Verdict {
        Verdict::of(overview, self.backend.lease().is_valid(), Timestamp::now())
            .with_unchecked(overview, &self.last_verdict())
    }

    pub(crate) fn start_health_checks(self: &Arc<Self>) {
        let (workers, delay) = (
            self.backend.workers(),
            self.backend.config().notifications.delay_s,
        );
        let checks = HealthChecks {
            manager: Arc::clone(self),
            tracker: Tracker::new(Duration::from_secs(delay), Instant::now()),
        };
        workers.spawn(
            Worker::per_node("health-checks")
                .every(CHECK_INTERVAL)
                .initial_delay(STARTUP_DELAY),
            checks,
        );
        self.watch_process();
        self.start_port_checks();
        self.start_limit_checks();
        self.start_time_worker();
        self.notifier.start();
        self.start_maintenance_workers();
    }

    /// Reports a stuck component, a stalled log reader and unlisted proxies in this node's status, and so on all nodes.
    fn watch_process(self: &Arc<Self>) {
        let findings = self.backend.findings();

        let manager = Arc::downgrade(self);
        findings.watch(move || {
            let component = manager.upgrade()?.deadlocked()?;
            let message = format!("{component} has stopped answering");
            Some(Finding::new(Check::Progress, Severity::Critical, message))
        });

        findings.watch(|| {
            let message = output::problem()?;
            Some(Finding::new(Check::Logging, Severity::Warning, message))
        });

        let backend = Arc::downgrade(&self.backend);
        findings.watch(move || {
            let message = backend.upgrade()?.unlisted_proxies.warning()?;
            Some(Finding::new(
                Check::UnlistedProxy,
                Severity::Warning,
                message,
            ))
        });
    }

    pub(super) fn last_verdict(&self) -> MutexGuard<'_, Verdict> {
        self.health.last_verdict.lock()
    }

    /// Waits as long as a query would, so a short lag raises no warning.
    async fn check_archive_index(&self) {
        let is_ready = self.backend.archive_index.is_ready().await;
        let message = "archive queries fail until the message archive has been indexed";
        self.backend
            .findings()
            .set_warning(Check::ArchiveIndex, (!is_ready).then(|| message.to_owned()));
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
        let verdict = self.last_verdict().clone();
        let passing = Check::ALL.iter().map(|check| (check.name(), 0));
        let mut levels: BTreeMap<&str, u64> = passing.collect();
        for finding in verdict.problems.iter().map(|problem| &problem.finding) {
            let level = levels.entry(&finding.check).or_default();
            *level = (*level).max(finding.severity as u64);
        }
        for zone in verdict.zones.iter().flat_map(|report| &report.zones) {
            let tolerated = u64::from(!zone.is_critical);
            page.count(catalog::ZONE_FAILURE_TOLERATED, [&zone.name], tolerated);
        }
        for (check, level) in levels {
            page.count(catalog::HEALTH_CHECK_SEVERITY, [check], level);
        }
        let members = self.backend.cluster.members();
        for (key, Observation { severity, .. }) in verdict.incidents() {
            let node = members.iter().find(|member| Some(member.id) == key.node);
            // A node that was just removed has no name any more.
            if key.node.is_none() || node.is_some() {
                page.count(
                    catalog::HEALTH_FINDING_SEVERITY,
                    [&key.check, node.map_or("", |member| &member.name)],
                    severity as u64,
                );
            }
        }
        page.value(
            catalog::LOG_FLUSH_DELAY_SECONDS,
            [],
            self.backend.cluster.flush_delay().as_secs_f64(),
        );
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
