//! Migrates a new store, or one of an earlier release, while the node serves: the tables move to segments, and the log gets a journal.
//!
//! A large store waits for its turn, so that the other nodes keep their speed. The turns are not needed for safety.

use std::io;
use std::sync::atomic::Ordering;
use std::time::Duration;

use hearth_base::telemetry::health::{Check, Severity};
use hearth_base::worker::{Next, RunResult, Task, Worker};
use tokio::time::sleep;

use crate::history::Event;
use crate::raft_group::RaftClient;
use crate::{Cluster, Overview};

const INTERVAL: Duration = Duration::from_millis(250);
/// A smaller store is migrated at once, and without a finding.
const LARGE_STORE: u64 = 16 << 20;
/// How long the other nodes may take to begin waiting too, and how often a waiting node asks them again.
const TURN_INTERVAL: Duration = Duration::from_secs(1);
/// How often a node that lacks the space checks again.
const SPACE_INTERVAL: Duration = Duration::from_secs(5);
/// The delay after any other failure. Each attempt reads the store from its beginning.
const RETRY_INTERVAL: Duration = Duration::from_secs(600);
/// The segments are expected to be smaller than sled's file by this factor.
const SIZE_DIVISOR: u64 = 3;

const IDLE: u32 = 0;
const WAITING: u32 = 1;
const RUNNING: u32 = 2;

struct Migration {
    cluster: Cluster,
    /// The space above the reserve that was too little for an earlier attempt.
    too_little: u64,
}

impl Cluster {
    pub(super) fn start_migration(&self) {
        let worker = Worker::per_node("table-migration").every(RETRY_INTERVAL);
        let migration = Migration {
            cluster: self.clone(),
            too_little: 0,
        };
        self.workers().spawn(worker, migration);
    }
}

impl Task for Migration {
    async fn run(&mut self) -> RunResult {
        match self.attempt().await {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                tracing::error!(%error, "cannot migrate the tables, because they are damaged");
                self.cluster.findings().clear(Check::Migration);
                self.cluster
                    .storage
                    .has_damaged_old_layout
                    .store(true, Ordering::Relaxed);
                Ok(Next::Done)
            }
            Ok(Next::Done) => {
                self.cluster.group.node().start_journal().await?;
                Ok(Next::Done)
            }
            next => Ok(next?),
        }
    }
}

impl Migration {
    async fn attempt(&mut self) -> io::Result<Next> {
        let cluster = self.cluster.clone();
        let node = cluster.group.node().clone();
        if !node.has_old_layout() {
            return Ok(Next::Done);
        }

        node.discard_migration().await?;
        let size = node.log_bytes();
        if size < LARGE_STORE {
            node.migrate(|_| Ok(())).await?;
            return Ok(Next::Done);
        }

        let spare = cluster.spare_space();
        let needed = (size / SIZE_DIVISOR).max(self.too_little + self.too_little / 4);
        if spare < needed {
            let missing = (needed - spare).div_ceil(1 << 20);
            self.report(&format!(
                "cannot be migrated until the disk has {missing} MiB more free space"
            ));
            return Ok(Next::After(SPACE_INTERVAL));
        }

        let migrated = self.migrate_in_turn().await;
        cluster.storage.migration.store(IDLE, Ordering::Relaxed);
        match migrated {
            Ok(()) => {
                cluster.findings().clear(Check::Migration);
                cluster.record_event(
                    Event::UPGRADE,
                    "Migrated the tables to the layout of store format 4".to_owned(),
                );
                node.defragment().await?;
                Ok(Next::Done)
            }
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                self.too_little = spare;
                Ok(Next::After(INTERVAL))
            }
            Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(error),
            Err(error) => {
                tracing::error!(%error, "cannot migrate the tables");
                self.report(&format!("cannot be migrated: {error}"));
                Ok(Next::Idle)
            }
        }
    }

    fn report(&self, what: &str) {
        let message = format!("the tables are in the layout of an earlier release, and {what}");
        self.cluster
            .findings()
            .report(Check::Migration, Severity::Warning, message);
    }

    async fn migrate_in_turn(&self) -> io::Result<()> {
        let cluster = &self.cluster;
        cluster.storage.migration.store(WAITING, Ordering::Relaxed);
        self.report("wait for this node's turn");
        sleep(TURN_INTERVAL).await;
        while !is_turn_of(cluster.group.me(), &cluster.overview(false).await) {
            sleep(TURN_INTERVAL).await;
        }

        cluster.storage.migration.store(RUNNING, Ordering::Relaxed);
        let mut logged = None;
        let progress = |percent: u64| {
            self.report(&format!("are being migrated: {percent}%"));
            if logged.replace(percent / 10) != Some(percent / 10) {
                tracing::info!(percent, "migrating the tables");
            }
            match cluster.spare_space() {
                0 => Err(io::ErrorKind::StorageFull.into()),
                _ => Ok(()),
            }
        };
        cluster.group.node().migrate(progress).await
    }
}

fn is_turn_of(me: u64, overview: &Overview) -> bool {
    overview.members.iter().all(|member| {
        match member
            .report
            .as_ref()
            .map_or(IDLE, |report| report.migration)
        {
            RUNNING => member.id == me,
            WAITING => member.id >= me,
            _ => true,
        }
    })
}
