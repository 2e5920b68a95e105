//! Runs a node's background tasks, and records the last run and the last error of each.
//!
//! To add one, describe when it runs and pass a closure, or a [`Task`] if it keeps state between
//! runs. The registry is `workers()` on the Raft node, on `Cluster` and on `Service`.
//!
//! ```text
//! workers.spawn(Worker::leader_only("room-expiry").every(INTERVAL), move || {
//!     let service = Arc::clone(&service);
//!     async move { service.expire_rooms().await?; Ok(Next::Idle) }
//! });
//! ```
//!
//! Return errors instead of logging them. A failed run is retried with backoff, and a worker that
//! keeps failing is logged and becomes a health warning. Shutdown cancels a run at any `await`.
//! List the worker in `docs/operations/background-tasks.md`.

use std::error::Error;
use std::future::{Future, pending};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until};

use super::clock::Timestamp;
use crate::sync::{Mutex, MutexGuard};
use crate::telemetry::health::{Check, Findings};

/// How often a leader-only worker on a follower checks whether its node has been elected.
const STANDBY_POLL: Duration = Duration::from_secs(1);
/// The first and the longest delay before a retry. It never exceeds the worker's interval.
const MIN_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(60);
/// Failures that end sooner, for example during an election, are not reported as a problem.
const FAILURE_GRACE: Duration = Duration::from_secs(10);
/// The longest error message that is kept, in characters.
const MAX_ERROR_LENGTH: usize = 500;
/// Work seems to take much longer than this only if the process was suspended.
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// Pauses for as long as some work took, which leaves half of the time to others.
pub async fn pause_after(started: impl Into<Instant>) {
    sleep(started.into().elapsed().min(MAX_PAUSE)).await;
}

/// When a task wants to run next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// After the interval, or when it is woken.
    Idle,
    /// Like `Idle`, but nothing was due: the last run and a current failure stay as they are.
    Skipped,
    /// There is more work. The worker first pauses for as long as the run took.
    Continue,
    /// After this delay, or when it is woken.
    After(Duration),
    /// Never again in this process.
    Done,
}

pub type RunResult = Result<Next, Box<dyn Error + Send + Sync>>;

/// The work of a worker. Closures that return a future are tasks.
pub trait Task: Send + 'static {
    fn run(&mut self) -> impl Future<Output = RunResult> + Send;

    /// Completes when there is work before the interval has passed. Must be cancel safe.
    fn woken(&mut self) -> impl Future<Output = ()> + Send {
        pending()
    }

    /// Called when the node of a leader-only worker has lost leadership. Drop what only the leader
    /// may hold. The findings of its [checks](Worker::checks) are cleared without this.
    fn step_down(&mut self) {}

    /// Whether the run that has just returned `next` has brought the worker's [checks](Worker::checks) up to date.
    fn has_checked(&self, next: Next) -> bool {
        next != Next::Skipped
    }
}

impl<F, R> Task for F
where
    F: FnMut() -> R + Send + 'static,
    R: Future<Output = RunResult> + Send,
{
    fn run(&mut self) -> impl Future<Output = RunResult> + Send {
        self()
    }
}

type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A [`Task`] as a trait object, so that [`Runner`] is compiled once and not for each task.
trait DynTask: Send {
    fn run(&mut self) -> BoxFuture<'_, RunResult>;
    fn woken(&mut self) -> BoxFuture<'_, ()>;
    fn step_down(&mut self);
    fn has_checked(&self, next: Next) -> bool;
}

impl<T: Task> DynTask for T {
    fn run(&mut self) -> BoxFuture<'_, RunResult> {
        Box::pin(Task::run(self))
    }

    fn woken(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(Task::woken(self))
    }

    fn step_down(&mut self) {
        Task::step_down(self);
    }

    fn has_checked(&self, next: Next) -> bool {
        Task::has_checked(self, next)
    }
}

/// For [`Task::woken`]: waits for a new value, and for ever once the sender is gone.
pub async fn changed<T>(receiver: &mut watch::Receiver<T>) {
    if receiver.changed().await.is_err() {
        pending::<()>().await;
    }
}

/// The name and the schedule of a background task.
#[derive(Clone, Copy, Debug)]
pub struct Worker {
    name: &'static str,
    leader_only: bool,
    interval: Option<Duration>,
    initial_delay: Duration,
    checks: &'static [Check],
}

impl Worker {
    /// Runs on every node: once at the start, then whenever it is woken.
    pub fn per_node(name: &'static str) -> Self {
        Self {
            name,
            leader_only: false,
            interval: None,
            initial_delay: Duration::ZERO,
            checks: &[],
        }
    }

    /// Runs only on the Raft leader, starting when it is elected. A run in progress is not cancelled
    /// when leadership moves, so it must be safe to overlap with a run on the new leader.
    pub fn leader_only(name: &'static str) -> Self {
        Self {
            leader_only: true,
            ..Self::per_node(name)
        }
    }

    /// Also runs at this interval, measured from the start of the previous run.
    pub fn every(mut self, interval: Duration) -> Self {
        self.interval = Some(interval);
        self
    }

    /// Waits before the first run; for a leader-only worker, after each election.
    pub fn initial_delay(mut self, delay: Duration) -> Self {
        self.initial_delay = delay;
        self
    }

    /// Names the health checks that it runs. They count as [unchecked](Workers::unchecked) until its first result.
    /// What only a leader can find is cleared when its node steps down.
    pub fn checks(mut self, checks: &'static [Check]) -> Self {
        self.checks = checks;
        self
    }

    fn at_most_interval(&self, delay: Duration) -> Duration {
        self.interval.map_or(delay, |interval| interval.min(delay))
    }
}

/// What operators see of a worker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WorkerStatus {
    pub name: String,
    pub leader_only: bool,
    /// When its last run ended.
    pub last_run: Option<Timestamp>,
    /// The last failed run, even if later ones succeeded.
    pub last_error: Option<(Timestamp, String)>,
    /// Set while every run since this time has failed.
    pub failing_since: Option<Timestamp>,
}

impl WorkerStatus {
    /// The current error, if the worker has been failing for longer than the grace period.
    pub fn persistent_error(&self, now: Timestamp) -> Option<&str> {
        let (since, (_, error)) = (self.failing_since?, self.last_error.as_ref()?);
        (since.later(FAILURE_GRACE) <= now).then_some(error.as_str())
    }
}

type IsLeader = Arc<dyn Fn() -> bool + Send + Sync>;

/// Asks for a run outside the schedule, and gets its result.
type RunRequest = oneshot::Sender<Result<Next, String>>;

/// The workers of one node. Clones are handles to the same registry.
#[derive(Clone)]
pub struct Workers {
    is_leader: IsLeader,
    findings: Findings,
    registry: Arc<Mutex<Registry>>,
}

#[derive(Default)]
struct Registry {
    statuses: Vec<watch::Receiver<WorkerStatus>>,
    requests: Vec<(&'static str, mpsc::Sender<RunRequest>)>,
    tasks: Vec<JoinHandle<()>>,
    /// For each worker, whether it has had a result since the start, or since its node was elected.
    has_checked: Vec<(Worker, Arc<AtomicBool>)>,
    is_complete: bool,
    is_shut_down: bool,
}

impl Workers {
    pub fn new(is_leader: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        Self {
            is_leader: Arc::new(is_leader),
            findings: Findings::default(),
            registry: Arc::default(),
        }
    }

    /// The health findings of the node.
    pub fn findings(&self) -> &Findings {
        &self.findings
    }

    /// Starts a worker on the current tokio runtime. Does nothing after [`Workers::shutdown`].
    pub fn spawn(&self, worker: Worker, task: impl Task) {
        self.spawn_boxed(worker, Box::new(task));
    }

    fn spawn_boxed(&self, worker: Worker, task: Box<dyn DynTask>) {
        let mut registry = self.registry();
        if registry.is_shut_down {
            return;
        }
        let (requests, requested) = mpsc::channel(1);
        let runner = Runner::new(worker, self, requested);
        registry.requests.push((worker.name, requests));
        registry
            .has_checked
            .push((worker, Arc::clone(&runner.has_checked)));
        registry.statuses.push(runner.status.subscribe());
        registry.tasks.push(tokio::spawn(runner.run(task)));
    }

    /// Runs a worker now, and again while it has more work. A run in progress does not count, because
    /// it may have read an older state. A leader-only worker first waits until its node leads.
    ///
    /// # Errors
    /// A run has failed, or there is no such worker.
    pub async fn run_to_completion(&self, name: &str) -> Result<(), String> {
        let all = self.registry().requests.clone();
        let found = all.into_iter().find(|(own, _)| *own == name);
        let (_, requests) = found.ok_or_else(|| format!("there is no worker {name}"))?;
        loop {
            let (request, result) = oneshot::channel();
            let _ = requests.send(request).await; // a worker that is done drops the request
            if result.await.unwrap_or(Ok(Next::Done))? != Next::Continue {
                return Ok(());
            }
        }
    }

    /// Records that the node has started all its workers.
    pub fn mark_complete(&self) {
        self.registry().is_complete = true;
    }

    /// The health checks for which this node, in this role, has no result yet.
    pub fn unchecked(&self, is_leader: bool) -> Vec<Check> {
        let registry = self.registry();
        if !registry.is_complete || registry.is_shut_down {
            return Check::ALL.to_vec();
        }

        let waiting = registry.has_checked.iter().filter(|(worker, has_checked)| {
            (is_leader || !worker.leader_only) && !has_checked.load(Ordering::Acquire)
        });
        waiting
            .flat_map(|(worker, _)| worker.checks)
            .copied()
            .collect()
    }

    /// Sorted by name.
    pub fn statuses(&self) -> Vec<WorkerStatus> {
        let registry = self.registry();
        let statuses = registry.statuses.iter().map(|one| one.borrow().clone());
        let mut statuses: Vec<WorkerStatus> = statuses.collect();
        statuses.sort_by(|a, b| a.name.cmp(&b.name));
        statuses
    }

    /// Cancels all workers, and waits until their tasks are dropped.
    pub async fn shutdown(&self) {
        let tasks = {
            let mut registry = self.registry();
            registry.is_shut_down = true;
            std::mem::take(&mut registry.tasks)
        };
        tasks.iter().for_each(JoinHandle::abort);
        for task in tasks {
            let _ = task.await; // cancelled, as requested
        }
    }

    fn registry(&self) -> MutexGuard<'_, Registry> {
        self.registry.lock()
    }
}

/// Runs a task as a per-node worker outside any registry.
pub async fn run_unregistered(task: impl Task) {
    let runner = Runner::new(
        Worker::per_node("test"),
        &Workers::new(|| true),
        mpsc::channel(1).1,
    );
    runner.run(Box::new(task)).await;
}

struct Runner {
    worker: Worker,
    is_leader: IsLeader,
    findings: Findings,
    status: watch::Sender<WorkerStatus>,
    requests: mpsc::Receiver<RunRequest>,
    /// The request that the next run answers.
    request: Option<RunRequest>,
    backoff: Duration,
    /// Whether the current series of failures is in the log.
    is_logged: bool,
    has_checked: Arc<AtomicBool>,
}

impl Runner {
    fn new(worker: Worker, workers: &Workers, requests: mpsc::Receiver<RunRequest>) -> Self {
        let status = WorkerStatus {
            name: worker.name.to_owned(),
            leader_only: worker.leader_only,
            ..WorkerStatus::default()
        };
        Self {
            worker,
            is_leader: Arc::clone(&workers.is_leader),
            findings: workers.findings.clone(),
            status: watch::Sender::new(status),
            requests,
            request: None,
            backoff: MIN_BACKOFF,
            is_logged: false,
            has_checked: Arc::default(),
        }
    }

    fn may_run(&self) -> bool {
        !self.worker.leader_only || (self.is_leader)()
    }

    async fn run(mut self, mut task: Box<dyn DynTask>) {
        loop {
            while !self.may_run() {
                sleep(self.worker.at_most_interval(STANDBY_POLL)).await;
            }
            if !self.worker.initial_delay.is_zero() {
                self.wait(Some(Instant::now() + self.worker.initial_delay), pending())
                    .await;
            }
            while self.may_run() {
                if !self.run_once(&mut *task).await {
                    return;
                }
            }
            self.has_checked.store(false, Ordering::Release);
            task.step_down();
            self.findings.clear_as_former_leader(self.worker.checks);
            self.end_failures();
        }
    }

    /// Runs the task and waits until it is due again. Returns false if it is done.
    async fn run_once(&mut self, task: &mut dyn DynTask) -> bool {
        let started = Instant::now();
        let result = task.run().await.map_err(|error| error.to_string());
        let scheduled = self.worker.interval.map(|interval| started + interval);
        self.record(&result);
        if result.as_ref().is_ok_and(|next| task.has_checked(*next)) {
            self.has_checked.store(true, Ordering::Release);
        }
        if let Some(request) = self.request.take() {
            let _ = request.send(result.clone()); // its caller may have given up
        }
        match result {
            Ok(Next::Idle | Next::Skipped) => self.wait(scheduled, task.woken()).await,
            Ok(Next::After(delay)) => self.wait(Some(Instant::now() + delay), task.woken()).await,
            Ok(Next::Continue) => pause_after(started).await,
            Ok(Next::Done) => return false,
            Err(_) => {
                let retry = Instant::now() + self.worker.at_most_interval(self.backoff);
                self.backoff = (self.backoff * 2).min(MAX_BACKOFF);
                self.wait(Some(retry), pending()).await;
            }
        }
        true
    }

    /// Waits for the deadline, a wake-up, a request, or the loss of leadership.
    async fn wait(&mut self, deadline: Option<Instant>, woken: impl Future<Output = ()>) {
        let due = async {
            match deadline {
                Some(deadline) => sleep_until(deadline).await,
                None => pending().await,
            }
        };
        let deposed = async {
            while (self.is_leader)() {
                sleep(STANDBY_POLL).await;
            }
        };
        tokio::select! {
            () = due => {}
            () = woken => {}
            Some(request) = self.requests.recv(), if self.request.is_none() => self.request = Some(request),
            () = deposed, if self.worker.leader_only => {}
        }
    }

    fn record(&mut self, result: &Result<Next, String>) {
        let (now, worker) = (Timestamp::now(), self.worker.name);
        match result {
            Ok(Next::Skipped) => {}
            Ok(_) => {
                self.status.send_modify(|own| own.last_run = Some(now));
                if self.is_logged {
                    tracing::info!(worker, "background task has recovered");
                }
                self.end_failures();
            }
            Err(error) => {
                let error: String = error.chars().take(MAX_ERROR_LENGTH).collect();
                tracing::debug!(worker, error, "background task failed");
                self.status.send_modify(|own| {
                    own.last_run = Some(now);
                    own.last_error = Some((now, error));
                    own.failing_since.get_or_insert(now);
                });
                if !self.is_logged
                    && let Some(error) = self.status.borrow().persistent_error(now)
                {
                    tracing::warn!(worker, error, "background task keeps failing");
                    self.is_logged = true;
                }
            }
        }
    }

    fn end_failures(&mut self) {
        self.status.send_modify(|own| own.failing_since = None);
        (self.backoff, self.is_logged) = (MIN_BACKOFF, false);
    }
}

#[cfg(test)]
mod tests;
