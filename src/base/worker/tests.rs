#![allow(clippy::unwrap_used)]

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};

use tokio::time::timeout;

use super::*;
use crate::telemetry::health::Severity::Warning;

const TICK: Duration = Duration::from_millis(5);

async fn until(condition: impl Fn() -> bool) {
    let wait = async {
        while !condition() {
            sleep(TICK).await;
        }
    };
    timeout(Duration::from_secs(60), wait).await.unwrap();
}

#[derive(Default)]
struct Probe {
    runs: AtomicU32,
    step_downs: AtomicU32,
    fails: AtomicBool,
    wake: watch::Sender<()>,
}

struct Probed(Arc<Probe>, watch::Receiver<()>);

impl Task for Probed {
    async fn run(&mut self) -> RunResult {
        self.0.runs.fetch_add(1, SeqCst);
        match self.0.fails.load(SeqCst) {
            true => Err("disk error".into()),
            false => Ok(Next::Idle),
        }
    }

    async fn woken(&mut self) {
        changed(&mut self.1).await;
    }

    fn step_down(&mut self) {
        self.0.step_downs.fetch_add(1, SeqCst);
    }
}

fn spawn(workers: &Workers, worker: Worker) -> Arc<Probe> {
    let probe = Arc::new(Probe::default());
    workers.spawn(worker, Probed(Arc::clone(&probe), probe.wake.subscribe()));
    probe
}

#[tokio::test]
async fn a_leader_only_worker_runs_only_while_its_node_leads() {
    let leads = Arc::new(AtomicBool::new(false));
    let is_leader = Arc::clone(&leads);
    let workers = Workers::new(move || is_leader.load(SeqCst));
    let leader = spawn(&workers, Worker::leader_only("a").every(TICK));
    let every_node = spawn(&workers, Worker::per_node("b").every(TICK));
    until(|| every_node.runs.load(SeqCst) > 5).await;
    assert_eq!(leader.runs.load(SeqCst), 0);
    leader.fails.store(true, SeqCst);
    leads.store(true, SeqCst);
    until(|| leader.runs.load(SeqCst) > 1).await;
    leads.store(false, SeqCst);
    until(|| leader.step_downs.load(SeqCst) == 1).await;
    assert_eq!(workers.statuses()[0].failing_since, None);
}

#[tokio::test]
async fn a_former_leader_reports_only_what_it_has_found_about_itself() {
    let leads = Arc::new(AtomicBool::new(true));
    let is_leader = Arc::clone(&leads);
    let workers = Workers::new(move || is_leader.load(SeqCst));
    let checks = &[Check::Webhooks, Check::FileReplication, Check::Damage];
    let probe = spawn(
        &workers,
        Worker::leader_only("a").checks(checks).every(TICK),
    );
    until(|| probe.runs.load(SeqCst) > 0).await;

    let findings = workers.findings();
    findings.report(Check::Webhooks, Warning, "of the leader");
    findings.report_for_cluster(Check::Damage, Warning, "of the leader");
    findings.report(Check::FileReplication, Warning, "of the node");
    leads.store(false, SeqCst);

    until(|| !findings.has(Check::Webhooks)).await;
    assert!(!findings.has(Check::Damage));
    assert!(findings.has(Check::FileReplication));
}

#[tokio::test]
async fn a_failed_run_is_retried_and_its_error_stays_visible() {
    let workers = Workers::new(|| true);
    let probe = spawn(&workers, Worker::per_node("a"));
    let status = || workers.statuses().remove(0);
    until(|| status().last_run.is_some()).await;
    probe.fails.store(true, SeqCst);
    probe.wake.send_replace(());
    until(|| status().failing_since.is_some()).await;
    let since = status().failing_since.unwrap();
    assert_eq!(status().persistent_error(since), None);
    let later = since.later(FAILURE_GRACE);
    assert_eq!(status().persistent_error(later), Some("disk error"));
    probe.fails.store(false, SeqCst);
    until(|| status().failing_since.is_none()).await;
    assert_eq!(status().last_error.unwrap().1, "disk error");
}

#[tokio::test]
async fn shutdown_drops_all_tasks_and_starts_no_more() {
    let workers = Workers::new(|| true);
    let before = spawn(&workers, Worker::per_node("a").every(TICK));
    workers.shutdown().await;
    let after = spawn(&workers, Worker::per_node("b"));
    assert_eq!([&before, &after].map(Arc::strong_count), [1, 1]);
}

#[tokio::test]
async fn a_worker_runs_on_request_until_it_is_idle_or_fails() {
    let workers = Workers::new(|| true);
    let mut results = [
        Ok(Next::Continue),
        Ok(Next::Idle),
        Ok(Next::Idle),
        Err("disk error"),
        Ok(Next::Done),
    ]
    .into_iter();
    let task = move || std::future::ready(results.next().unwrap().map_err(Into::into));
    let worker = Worker::leader_only("steps").initial_delay(crate::clock::DAY);
    workers.spawn(worker, task);
    for expected in [Ok(()), Err("disk error".to_owned()), Ok(()), Ok(())] {
        assert_eq!(workers.run_to_completion("steps").await, expected);
    }
    assert!(workers.run_to_completion("other").await.is_err());
}
