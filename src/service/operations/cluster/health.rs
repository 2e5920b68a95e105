//! Liveness and readiness probes for this node.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use hearth_base::sync::{Mutex, MutexGuard};
use hearth_base::telemetry::health::Check;
use hearth_cluster::ConnectionLimits;
use hearth_cluster::health_report::{STALL_TIMEOUT, Verdict};
use tokio::runtime::Handle;

use super::ClusterManager;
use super::listeners::{ListenerStatus, WatchedListeners};
use crate::common::properties;

/// How often a watched component is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A component that passes no check for this long is considered stuck.
const STUCK_TIMEOUT: Duration = Duration::from_secs(15);
/// A node whose flush takes this long is taken out of service, if the others can write.
const UNREADY_FLUSH_DELAY: Duration = Duration::from_secs(15);

#[derive(Debug)]
struct Watched {
    name: &'static str,
    /// When it passed the last check, in milliseconds since the start.
    last: Arc<AtomicU64>,
}

/// Detects stuck components of this node.
///
/// Each component periodically does a small piece of work, and the watchdog records when it last
/// did. A probe therefore never depends on a component that may be stuck.
#[derive(Debug)]
pub struct Watchdog {
    started: Instant,
    deadline: Duration,
    watched: Mutex<Vec<Watched>>,
}

impl Default for Watchdog {
    fn default() -> Self {
        Self::new(STUCK_TIMEOUT)
    }
}

impl Watchdog {
    /// A watched component is stuck if it passes no check for `deadline`.
    pub fn new(deadline: Duration) -> Self {
        Self {
            started: Instant::now(),
            deadline,
            watched: Mutex::default(),
        }
    }

    /// Watches a component by running `check` on `runtime`, which is thereby watched too. Checking
    /// stops with the runtime, or when `check` returns `false` because the component has stopped.
    pub fn watch<F: Future<Output = bool> + Send>(
        &self,
        name: &'static str,
        runtime: &Handle,
        check: impl Fn() -> F + Send + 'static,
    ) {
        let started = self.started;
        let last = Arc::new(AtomicU64::new(millis(started.elapsed())));
        // The task must not keep the watchdog alive.
        let weak = Arc::downgrade(&last);
        self.lock().push(Watched { name, last });
        runtime.spawn(async move {
            let mut every = tokio::time::interval(CHECK_INTERVAL);
            every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
            loop {
                every.tick().await;
                if !check().await {
                    return;
                }
                let Some(last) = weak.upgrade() else { return };
                last.store(millis(started.elapsed()), Ordering::Release);
            }
        });
    }

    /// The name of a stuck component, if any.
    pub(crate) fn stuck(&self) -> Option<&'static str> {
        self.stuck_at(self.started.elapsed())
    }

    /// `now` is the time since the start.
    fn stuck_at(&self, now: Duration) -> Option<&'static str> {
        let now = millis(now);
        let is_stuck = |component: &&Watched| {
            now.saturating_sub(component.last.load(Ordering::Acquire)) > millis(self.deadline)
        };
        self.lock()
            .iter()
            .find(is_stuck)
            .map(|component| component.name)
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Watched>> {
        self.watched.lock()
    }
}

fn millis(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

#[derive(Debug, Default)]
pub struct Health {
    watchdog: Watchdog,
    listeners: WatchedListeners,
    started: AtomicBool,
    /// The last result of the health checks.
    pub(crate) last_verdict: Mutex<Verdict>,
}

impl Health {
    pub(super) fn new(limits: ConnectionLimits) -> Self {
        Self {
            listeners: WatchedListeners::new(limits),
            ..Self::default()
        }
    }
}

/// The readiness conditions, in the order in which they are checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// All components have started.
    Server,
    /// The node can read the state of its cluster, and has joined it.
    Cluster,
    /// In Openfire: all plugins have started. Hearth has none, so this holds once it has started.
    Plugins,
    /// No listener has failed.
    Connections,
}

impl Readiness {
    pub const ALL: [Self; 4] = [
        Self::Server,
        Self::Cluster,
        Self::Plugins,
        Self::Connections,
    ];
}

impl ClusterManager {
    pub fn watchdog(&self) -> &Watchdog {
        &self.health.watchdog
    }

    pub fn listeners(&self) -> &WatchedListeners {
        &self.health.listeners
    }

    /// Records that all components have started.
    pub fn mark_started(&self) {
        self.health.started.store(true, Ordering::Release);
        self.backend.workers().mark_complete();
    }

    /// Whether this node belongs to a cluster.
    pub fn clustered(&self) -> bool {
        self.backend.config().cluster.listen.is_some()
    }

    /// The name of a stuck component of this node, if any. A restart does not help one that waits for the disk.
    pub fn deadlocked(&self) -> Option<&'static str> {
        self.health
            .watchdog
            .stuck()
            .filter(|_| self.backend.cluster.flush_delay() < STALL_TIMEOUT)
    }

    /// Whether this node has long been unable to write, while the others can.
    fn is_left_behind(&self) -> bool {
        let others_can_write = || {
            let verdict = self.last_verdict();
            verdict.has(Check::DiskStall)
                && !verdict.has(Check::Progress)
                && !verdict.has(Check::Quorum)
        };
        self.backend.cluster.flush_delay() >= UNREADY_FLUSH_DELAY && others_can_write()
    }

    /// A property whose new value takes effect only after a restart.
    pub fn awaiting_restart(&self) -> Option<&'static str> {
        properties::awaiting_restart(&self.startup_values, &self.backend.local())
    }

    pub async fn is_ready(&self, what: Readiness) -> bool {
        match what {
            // Anybody could fill or stall a public port, which must not take the node's API out of service.
            Readiness::Connections => !matches!(
                self.listeners().problem(None, None),
                Some((_, ListenerStatus::Failed))
            ),
            Readiness::Server => {
                self.health.started.load(Ordering::Acquire) && !self.backend.cluster.is_draining()
            }
            Readiness::Plugins => self.health.started.load(Ordering::Acquire),
            Readiness::Cluster if self.is_left_behind() => false,
            Readiness::Cluster => {
                self.can_read().await && (!self.clustered() || self.backend.cluster.is_up())
            }
        }
    }

    /// Waits no longer than a node without a quorum does. A load balancer takes a later answer for a frozen node, and
    /// closes its connections.
    async fn can_read(&self) -> bool {
        let limit = Duration::from_millis(self.backend.config().cluster.fence_after_ms);
        let read = tokio::time::timeout(limit, self.backend.read()).await;
        matches!(read, Ok(Ok(_)))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use tokio::sync::Semaphore;

    use super::*;

    #[tokio::test]
    async fn the_watchdog_names_a_stuck_component() {
        // No machine is this slow. The test queries a later time instead of waiting.
        let deadline = Duration::from_secs(3600);
        let (watchdog, late) = (Watchdog::new(deadline), deadline + Duration::from_millis(1));
        let (checks, seen) = (Arc::new(Semaphore::new(0)), Arc::new(AtomicU64::new(0)));
        let (gate, count) = (Arc::clone(&checks), Arc::clone(&seen));
        watchdog.watch("one", &Handle::current(), move || {
            let (gate, count) = (Arc::clone(&gate), Arc::clone(&count));
            async move {
                count.fetch_add(1, Ordering::Relaxed);
                gate.acquire().await.is_ok_and(|permit| {
                    permit.forget();
                    true
                })
            }
        });
        while seen.load(Ordering::Relaxed) == 0 {
            tokio::task::yield_now().await;
        }
        let now = watchdog.started.elapsed();
        assert_eq!(
            (watchdog.stuck(), watchdog.stuck_at(now + late)),
            (None, Some("one"))
        );
        assert_eq!(seen.load(Ordering::Relaxed), 1);
        checks.add_permits(Semaphore::MAX_PERMITS);
        while watchdog.stuck_at(now + late).is_some() {
            tokio::task::yield_now().await;
        }
    }
}
