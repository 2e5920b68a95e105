//! A running Raft node: the handle through which the rest of the server uses it.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use hearth_actors::Replica;
use hearth_base::shared::Shared;
use hearth_base::telemetry::health::Findings;
use hearth_base::worker::Workers;
use hearth_state::Table;
use hearth_store::checked::{CheckedTables, TableValues};
use hearth_store::engine::TableReader;
use hearth_store::expired_ranges::ExpiredRanges;
use hearth_store::file_ownership::DataDirLock;
use hearth_store::files::FileStore;
use hearth_store::index::ArchiveIndex;
use hearth_store::segments::Damage;
use hearth_store::sweeper::UsedPayloads;
use hearth_store::tables::Tables;
use hearth_store::writer::Writer;
use openraft::async_runtime::WatchReceiver;
use tokio::sync::{Mutex, watch};
use tokio::task::JoinHandle;

use super::compaction::LogGrowth;
use super::crash_loop::ApplyTracker;
use super::divergence_guard::DivergenceGuard;
use super::election_hints::ElectionHints;
use super::identity::Identity;
use super::log_store::LogStore;
use super::network::CommitDemand;
use super::peer_addresses::PeerAddresses;
use super::progress::{ApplyProgress, LogIndexes};
use super::snapshot::SnapshotStore;
use super::state_machine::StateMachine;
use super::types::TypeConfig;

/// openraft's handle for this node.
pub(crate) type Raft<R> = openraft::Raft<TypeConfig, StateMachine<R>>;

/// A running Raft node. Clones are handles to the same node.
pub struct RaftNode<R: Replica> {
    pub(super) inner: Shared<Inner<R>>,
}

impl<R: Replica> Clone for RaftNode<R> {
    fn clone(&self) -> Self {
        Self {
            inner: self.inner.clone(),
        }
    }
}

pub(super) struct Inner<R: Replica> {
    pub dir: PathBuf,
    pub raft: Raft<R>,
    pub log: LogStore,
    pub replica: Arc<R>,
    pub tables: Tables,
    pub checked: CheckedTables,
    pub index: ArchiveIndex,
    pub files: FileStore,
    pub snapshots: Arc<SnapshotStore>,
    pub growth: Arc<LogGrowth>,
    pub expired: ExpiredRanges,
    pub payloads: watch::Sender<UsedPayloads>,
    pub progress: ApplyProgress,
    pub commit_demand: CommitDemand,
    pub role_changes: watch::Receiver<()>,
    pub election_hints: ElectionHints,
    pub peer_addresses: PeerAddresses,
    pub identity: Identity,
    pub writer: Writer,
    pub tracker: Arc<ApplyTracker>,
    pub divergence: DivergenceGuard,
    pub workers: Workers,
    /// `None` once the node is closed.
    pub running: Mutex<Option<Running>>,
}

/// What [`RaftNode::close`] stops and releases.
pub(super) struct Running {
    pub _lock: Arc<DataDirLock>,
    pub tasks: Vec<JoinHandle<()>>,
}

impl<R: Replica> RaftNode<R> {
    /// openraft's handle.
    pub fn raft(&self) -> &Raft<R> {
        &self.inner.raft
    }

    pub fn identity(&self) -> &Identity {
        &self.inner.identity
    }

    /// The tables. A write is visible once its client has the response. Reads block on the disk.
    pub fn tables(&self) -> Arc<dyn TableReader> {
        Arc::new(TableValues(self.inner.checked.clone()))
    }

    /// Finds archived messages by index key.
    pub fn archive_index(&self) -> &ArchiveIndex {
        &self.inner.index
    }

    /// The background tasks of this node, from all layers. [`RaftNode::close`] shuts them down.
    pub fn workers(&self) -> &Workers {
        &self.inner.workers
    }

    /// The results of this node's health checks, from all layers.
    pub fn findings(&self) -> &Findings {
        self.inner.workers.findings()
    }

    /// See [`Writer::flush_delay`].
    pub fn flush_delay(&self) -> std::time::Duration {
        self.inner.writer.flush_delay()
    }

    /// The store of uploaded files.
    pub fn files(&self) -> &FileStore {
        &self.inner.files
    }

    /// The key after the last one in a table. Blocks on the disk.
    ///
    /// Records beyond the state's range do not count. They came with a snapshot that was never
    /// installed, and a different history may have followed since.
    pub(super) fn table_end(&self, table: Table) -> io::Result<u64> {
        let end = match self.inner.tables.end(table) {
            Err(error) if Damage::of(&error).is_some() => u64::MAX,
            end => end?,
        };
        Ok(end.min(self.inner.replica.table_keys(table).end))
    }

    pub(super) fn snapshots(&self) -> &Arc<SnapshotStore> {
        &self.inner.snapshots
    }

    /// How far the log is applied.
    pub fn progress(&self) -> &ApplyProgress {
        &self.inner.progress
    }

    /// The indexes for reports. They include every write that this node has acknowledged.
    ///
    /// openraft updates its metrics only after a response is sent, so those can be behind.
    pub fn indexes(&self) -> LogIndexes {
        let applied = self.progress().applied();

        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let last_log = metrics.last_log_index.unwrap_or(0);
        let committed = metrics.local_committed.map_or(0, |id| id.index);

        LogIndexes {
            last_log: last_log.max(applied),
            committed: committed.max(applied),
            applied,
        }
    }

    pub fn commit_demand(&self) -> &CommitDemand {
        &self.inner.commit_demand
    }

    /// Signals later changes of the leader, the vote, this node's role and the membership, and closes
    /// when the node stops. Call it before reading those from openraft's metrics.
    pub fn role_changes(&self) -> watch::Receiver<()> {
        let mut changes = self.inner.role_changes.clone();
        changes.mark_unchanged();
        changes
    }

    pub fn election_hints(&self) -> &ElectionHints {
        &self.inner.election_hints
    }

    pub fn peer_addresses(&self) -> &PeerAddresses {
        &self.inner.peer_addresses
    }

    /// Whether there is no other voter.
    pub fn is_only_voter(&self) -> bool {
        let me = self.inner.identity.node_id;
        self.inner
            .raft
            .metrics()
            .borrow_watched()
            .membership_config
            .voter_ids()
            .eq([me])
    }

    /// Waits until the node stops because its disk failed or its state is inconsistent or has
    /// diverged, and returns the reason. Also returns when the node is closed.
    pub async fn stopped(&self) -> String {
        let metrics = self.inner.raft.metrics();
        let mut changes = self.role_changes();
        loop {
            if let Err(fatal) = &metrics.borrow_watched().running_state {
                let diverged = self.inner.divergence.reason();
                return diverged.unwrap_or_else(|| fatal.to_string());
            }
            if changes.changed().await.is_err() {
                return self.fatal_error_or("the node has stopped".to_owned());
            }
        }
    }

    /// The error that stopped the node, if there is one. Other errors are mostly its consequences.
    pub(super) fn fatal_error_or(&self, other: String) -> String {
        if let Some(diverged) = self.inner.divergence.reason() {
            return diverged;
        }
        match &self.inner.raft.metrics().borrow_watched().running_state {
            Err(fatal) => fatal.to_string(),
            Ok(()) => other,
        }
    }

    /// Stops the node, flushes and syncs queued writes, and releases the data directory. Table
    /// readers get errors afterwards. Idempotent.
    ///
    /// # Errors
    /// The disk failed, now or before.
    pub async fn close(&self) -> io::Result<()> {
        let Some(running) = self.inner.running.lock().await.take() else {
            return Ok(());
        };

        self.inner.workers.shutdown().await;
        let shutdown = self.inner.raft.shutdown().await.map_err(io::Error::other);
        for task in &running.tasks {
            task.abort();
        }

        // Raft does not wait for its snapshot builder.
        let (snapshots, index) = (Arc::clone(&self.inner.snapshots), self.inner.index.clone());
        let close = move || {
            snapshots.close();
            index.close();
        };
        let _ = tokio::task::spawn_blocking(close).await; // the index can be rebuilt
        let written = self.inner.writer.stop().await;
        self.inner.tracker.close();

        // This releases the lock of the directory, so it comes after the engine is closed.
        drop(running);
        shutdown.and(written)
    }
}
