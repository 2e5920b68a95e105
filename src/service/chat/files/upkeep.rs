//! The background workers for uploaded files: replication, inventory, scrub and sweep.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use hearth_base::telemetry::health::Check;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_cluster::raft_group::RaftMember;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

use super::FileManager;
use super::replication::{self, Replicator};
use super::scrub::Scrub;
use crate::ServiceError;

const SWEEP_INTERVAL: Duration = Duration::from_secs(60);
/// The longest delay of the first scrub after a start.
const SCRUB_START_DELAY: Duration = Duration::from_secs(600);
/// How often the leader counts copies while all is well, and while files are missing.
const INVENTORY_INTERVAL: Duration = Duration::from_secs(30);
const INVENTORY_RECHECK: Duration = Duration::from_secs(1);
/// The pause after an inventory is at least this many times its duration.
const INVENTORY_PAUSE_FACTOR: u32 = 10;

/// Starts the workers.
pub(crate) fn start_workers(manager: &Arc<FileManager>) {
    let workers = manager.backend.workers();
    workers.spawn(
        Worker::per_node("file-replication").every(replication::INTERVAL),
        Replicator::new(Arc::clone(manager)),
    );
    workers.spawn(
        Worker::leader_only("file-inventory")
            .checks(&[Check::FileReplication])
            .every(INVENTORY_RECHECK),
        CopyCounter {
            manager: Arc::clone(manager),
            due: Instant::now(),
        },
    );
    let interval = Duration::from_secs(manager.backend.config().files.scrub_interval_s);
    workers.spawn(
        Worker::per_node("file-scrub").initial_delay(interval.min(SCRUB_START_DELAY)),
        Scrub {
            backend: Arc::clone(&manager.backend),
            interval,
            queue: Vec::new(),
        },
    );
    let sweep = Worker::per_node("file-sweep").every(SWEEP_INTERVAL);
    manager
        .backend
        .spawn_worker(sweep.initial_delay(SWEEP_INTERVAL), manager, sweep_files);
}

/// Counts the files that are stored on fewer than a quorum of voters. It also covers nodes of older
/// releases, which report nothing themselves.
struct CopyCounter {
    manager: Arc<FileManager>,
    due: Instant,
}

impl Task for CopyCounter {
    async fn run(&mut self) -> RunResult {
        let (cluster, started) = (&self.manager.backend.cluster, Instant::now());
        let gauges = cluster.file_gauges();
        let is_healthy = gauges.missing.load(Ordering::Relaxed) == 0
            && gauges.under_replicated.load(Ordering::Relaxed) == 0;
        if is_healthy && started < self.due {
            return Ok(Next::Skipped);
        }
        let state = self.manager.backend.local();
        let inventory = cluster.file_inventory(&state.files).await;
        let count = inventory.under_replicated(&cluster.group().members());
        gauges.under_replicated.store(count, Ordering::Relaxed);
        self.due = Instant::now() + INVENTORY_INTERVAL;
        let pause = started.elapsed() * INVENTORY_PAUSE_FACTOR;
        let pause = pause.clamp(INVENTORY_RECHECK, INVENTORY_INTERVAL);
        Ok(Next::After(pause))
    }

    fn step_down(&mut self) {
        self.due = Instant::now();
        let gauges = self.manager.backend.cluster.file_gauges();
        gauges.under_replicated.store(0, Ordering::Relaxed);
    }
}

/// Deletes the files that no upload refers to any more.
async fn sweep_files(manager: Arc<FileManager>) -> RunResult {
    let state = match manager.backend.read().await {
        Err(ServiceError::Unavailable(_)) => return Ok(Next::Skipped),
        state => state?,
    };
    if manager.backend.backups.are_deletions_paused() {
        return Ok(Next::Skipped);
    }
    let store = manager.backend.cluster.files().clone();
    store.rescan().await?;
    let delete = move || {
        let used = state.files.hashes();
        store.delete_unused(|hash| used.contains(hash))
    };
    spawn_blocking(delete).await??;
    Ok(Next::Idle)
}
