//! Keeps a running node able to start again: verifies its log, rewrites a damaged one, and keeps the second snapshot.
//!
//! While the process runs, its memory has the vote and everything that is applied, so no repair here needs a peer.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use hearth_actors::Replica;
use hearth_base::worker::{Next, RunResult, Worker};
use hearth_store::engine::{LogIntegrity, TableReader};
use hearth_store::segments::unless_damaged;
use hearth_store::tables::blocking;
use openraft::async_runtime::WatchReceiver;
use tokio::time::{sleep, timeout};

use super::identity::{IDENTITY_FILE, Identity};
use super::node::RaftNode;

const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// A large log is verified less often, so that this is the average rate.
const CHECK_BYTES_PER_S: u64 = 2 << 20;
const COPY_INTERVAL: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long a stop waits for the verification of the log, and for the snapshot or the repair after it.
const STOP_CHECK_TIMEOUT: Duration = Duration::from_secs(1);
const STOP_REPAIR_TIMEOUT: Duration = Duration::from_secs(30);

impl<R: Replica> RaftNode<R> {
    /// Starts the tasks that verify the log and keep the second copy of the snapshot.
    pub fn start_log_checks(&self) {
        let node = self.clone();
        let worker = Worker::per_node("log-check")
            .every(CHECK_INTERVAL)
            .initial_delay(CHECK_INTERVAL);
        self.workers()
            .spawn(worker, move || node.clone().check_log());

        let node = self.clone();
        let worker = Worker::per_node("snapshot-copy").every(COPY_INTERVAL);
        self.workers()
            .spawn(worker, move || node.clone().copy_snapshot());
    }

    async fn check_log(self) -> RunResult {
        self.verify_log().await?;
        let bytes = blocking(move || Ok(self.log_bytes())).await?;
        Ok(Next::After(
            CHECK_INTERVAL.max(Duration::from_secs(bytes / CHECK_BYTES_PER_S)),
        ))
    }

    async fn copy_snapshot(self) -> RunResult {
        let snapshots = Arc::clone(self.snapshots());
        // With other voters, a lost snapshot is fetched from one of them.
        let is_wanted = self.is_only_voter();
        blocking(move || snapshots.keep_copy(is_wanted)).await?;
        Ok(Next::Idle)
    }

    /// How many copies of its snapshot this node keeps.
    pub fn snapshot_copies(&self) -> u64 {
        self.snapshots().copies()
    }

    fn log_integrity(&self) -> Option<&Arc<LogIntegrity>> {
        self.inner.tables.disk().map(|disk| disk.log_integrity())
    }

    /// Verifies the log on the disk. Damage is no error: [`RaftNode::has_damaged_log`] reports it until it is repaired.
    pub(crate) async fn verify_log(&self) -> io::Result<()> {
        // In the old layout the file also has the tables, which no snapshot can replace.
        match self.segments().and(self.log_integrity()).cloned() {
            Some(integrity) => blocking(move || integrity.verify()).await,
            None => Ok(()),
        }
    }

    /// Writes a damaged identity file again. [`RaftNode::has_damaged_snapshot`] reports a damaged snapshot.
    pub(crate) async fn verify_identity_and_snapshot(&self) -> io::Result<()> {
        let dir = self.inner.dir.clone();
        let identity = self.identity().clone();
        let newest = self.snapshots().newest();

        blocking(move || {
            if unless_damaged(Identity::read(&dir))?.flatten().as_ref() != Some(&identity) {
                tracing::error!("{IDENTITY_FILE} is damaged or missing; writing it again");
                identity.write(&dir)?;
            }
            if let Some(newest) = newest {
                newest.file.scrub();
            }
            Ok(())
        })
        .await
    }

    pub fn has_damaged_log(&self) -> bool {
        self.log_integrity().is_some_and(|log| log.is_damaged())
    }

    /// Describes the repairs since the last call that the start and the log writer have made by themselves.
    pub fn take_repairs(&self) -> Vec<String> {
        let snapshot = self.snapshots().take_damage();
        let snapshot =
            snapshot.map(|fault| format!("Started without a damaged snapshot file ({fault})"));
        let log = self.log_integrity().filter(|log| log.take_restored());
        let log = log.map(|_| "Wrote the deleted files of the log again".to_owned());
        snapshot.into_iter().chain(log).collect()
    }

    /// Replaces a damaged log with a snapshot and a new file that has the vote and the later entries.
    ///
    /// # Errors
    /// The disk failed or is full, one of those entries is unreadable, or the node has stopped.
    pub async fn repair_log(&self) -> io::Result<()> {
        let log = &self.inner.divergence.log;
        // Deleting an entry reads it, and the writer would fail at a damaged one.
        let _paused = log.pause_deletions().await;
        let Some(disk) = self.inner.tables.disk().filter(|_| self.has_damaged_log()) else {
            return Ok(());
        };

        let index = self.take_snapshot().await?;
        while log.stored_purged().await? < Some(index) {
            // openraft purges only up to the last snapshot that it knows of.
            self.raft()
                .trigger()
                .purge_log(index)
                .await
                .map_err(io::Error::other)?;
            sleep(POLL_INTERVAL).await;
        }

        disk.rewrite_log(&self.inner.writer, index + 1).await
    }

    /// Makes sure that a stop loses nothing to damage in the log or the snapshot. Call after the last write, before [`RaftNode::close`].
    ///
    /// # Errors
    /// One of them is damaged, and cannot be repaired in time.
    pub async fn prepare_stop(&self) -> io::Result<()> {
        if self
            .raft()
            .metrics()
            .borrow_watched()
            .running_state
            .is_err()
        {
            return Ok(());
        }

        let (verified, _) = tokio::join!(
            timeout(STOP_CHECK_TIMEOUT, self.verify_log()),
            timeout(STOP_CHECK_TIMEOUT, self.verify_identity_and_snapshot()),
        );

        if self.has_damaged_snapshot() {
            timeout(STOP_REPAIR_TIMEOUT, self.take_snapshot()).await??;
        }
        if self.has_damaged_log() {
            return self.repair_log_before_stop().await;
        }

        // With a snapshot, `hearth recover` saves everything should the log turn out to be damaged.
        let is_covered = *self.inner.growth.covered_index().borrow() >= self.progress().applied();
        if !matches!(verified, Ok(Ok(()))) && self.is_only_voter() && !is_covered {
            let taken = timeout(STOP_REPAIR_TIMEOUT, self.take_snapshot()).await;
            if let Err(error) = taken.unwrap_or_else(|elapsed| Err(elapsed.into())) {
                tracing::warn!(%error, "stopping without a verified log or a new snapshot");
            }
        }
        Ok(())
    }

    async fn repair_log_before_stop(&self) -> io::Result<()> {
        let repaired = timeout(STOP_REPAIR_TIMEOUT, self.repair_log()).await;
        let repaired = repaired.unwrap_or_else(|elapsed| Err(elapsed.into()));
        repaired.map_err(|error| {
            let text = format!("the log is damaged, and cannot be rewritten: {error}");
            io::Error::new(error.kind(), text)
        })
    }
}
