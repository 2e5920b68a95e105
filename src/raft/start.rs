//! Starts the Raft node of a data directory.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use futures_util::future::BoxFuture;
use hearth_actors::{Actors, Replica};
use hearth_base::clock::{CLUSTER_CLOCK, LocalClocks};
use hearth_base::config::Store;
use hearth_base::shared::Shared;
use hearth_base::worker::{Worker, Workers};
use hearth_state::Table;
use hearth_store::engine::{Engine, Keyspace, Op};
use hearth_store::erasure::Eraser;
use hearth_store::expired_ranges::ExpiredRanges;
use hearth_store::expiry::Expiry;
use hearth_store::files::FileStore;
use hearth_store::index::{ArchiveIndex, Indexer};
use hearth_store::sweeper::PayloadSweeper;
use hearth_store::tables::Tables;
use hearth_store::writer::Writer;
use hearth_transport::Dialer;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{InitializeError, RaftError};
use openraft::impls::BasicNode;
use openraft::{Config, SnapshotPolicy};
use tokio::sync::{Mutex, watch};

use super::address::MemberAddress;
use super::compaction::{CompactionPolicy, LogGrowth};
use super::crash_loop::ApplyTracker;
use super::data_dir::{DataDir, INDEX_DIR, OpenError};
use super::divergence_guard::{DivergenceGuard, check_not_diverged};
use super::election_hints::ElectionHints;
use super::identity::Identity;
use super::known_gaps::checked_tables;
use super::log_store::{LogStore, META_IDENTITY};
use super::network::{CommitDemand, Network};
use super::node::{Inner, Raft, RaftNode, Running};
use super::peer_addresses::{PeerAddresses, member_addresses};
use super::progress::ApplyProgress;
use super::role_changes;
use super::state_machine::{Dependencies, StateMachine};
use super::types::{LogId, NodeId};

/// The id of the node that bootstraps a cluster. Any other node's id is the log index of the entry
/// that added it.
pub const BOOTSTRAP_NODE_ID: NodeId = 1;

/// Whether a node runs standalone or in a cluster.
#[derive(Debug)]
pub enum StartMode {
    /// The node is the only member. In a new directory it bootstraps a single-node cluster.
    Standalone,
    /// The node belongs to a cluster or creates one.
    Clustered {
        /// Connects to the other nodes.
        dialer: Dialer,
        /// `host:port` where the others reach this node.
        advertise: String,
        /// For a new directory: the identity that the cluster has assigned. `None` creates a new
        /// cluster.
        joined: Option<Identity>,
    },
}

impl StartMode {
    fn new_identity(&self) -> io::Result<Identity> {
        match self {
            Self::Clustered {
                joined: Some(identity),
                ..
            } => Ok(identity.clone()),
            _ => Identity::bootstrap(BOOTSTRAP_NODE_ID),
        }
    }

    fn network<R>(
        &self,
        identity: &Identity,
        deps: &Dependencies<R>,
        addresses: PeerAddresses,
    ) -> Network {
        match self {
            Self::Standalone => Network::none(),
            Self::Clustered { dialer, .. } => Network::new(
                identity.cluster_id,
                dialer.clone(),
                deps.checked.clone(),
                deps.expired.retracted.subscribe(),
                addresses,
                deps.commit_demand.clone(),
            ),
        }
    }

    fn raft_config(&self, identity: &Identity) -> Result<Config, String> {
        let mut config = raft_config(&identity.cluster_id.to_string())?;
        if matches!(self, Self::Standalone) {
            // A standalone node sends no heartbeats, but elects itself at the first tick, which scales
            // with this interval.
            config.heartbeat_interval = 200;
        }
        Ok(config)
    }

    /// This node's entry in the initial membership, if it bootstraps the cluster.
    fn bootstrap_member(&self, identity: &Identity) -> Option<BasicNode> {
        if identity.node_id != BOOTSTRAP_NODE_ID {
            return None;
        }
        match self {
            Self::Standalone => Some(BasicNode::new("")),
            Self::Clustered {
                joined: Some(_), ..
            } => None,
            Self::Clustered { advertise, .. } => Some(
                MemberAddress {
                    uuid: identity.uuid,
                    host_port: advertise.clone(),
                }
                .node(),
            ),
        }
    }
}

/// Opens the data directory `dir`, or creates it as `mode` says, and starts its node. The default
/// `engine` is sled.
///
/// If the node is the only voter, it is the leader and has applied all committed entries when this
/// returns. Otherwise it has applied what it knows to be committed, and learns the rest from the
/// other nodes.
///
/// Must be called on a multi-threaded tokio runtime, which then runs the node.
///
/// # Errors
/// See [`OpenError`].
pub fn open<'a>(
    dir: &'a Path,
    engine: Option<Engine>,
    config: &'a Store,
    actors: Arc<Actors>,
    mode: StartMode,
) -> BoxFuture<'a, Result<RaftNode<Actors>, OpenError>> {
    let engine = engine.unwrap_or(Engine::Sled {
        cache_bytes: config.page_cache_bytes(),
    });
    Box::pin(open_with(dir, engine, config, actors, mode))
}

/// [`open`] with any state machine.
pub(super) async fn open_with<R: Replica>(
    dir: &Path,
    engine: Engine,
    config: &Store,
    replica: Arc<R>,
    mode: StartMode,
) -> Result<RaftNode<R>, OpenError> {
    check_not_diverged(dir)?;

    let path = dir.to_owned();
    let new_identity = mode.new_identity();
    let opened =
        tokio::task::spawn_blocking(move || DataDir::open(&path, &engine, || new_identity)).await;
    let data = opened.map_err(|e| OpenError::Raft(e.to_string()))??;

    // After a failed start, the directory must stay locked until the writer has closed the engine.
    let writer = data.writer.clone();
    let lock = Arc::clone(&data.lock);
    let node = start(dir, data, config, replica, mode).await;
    if node.is_err() {
        // Releases the directory for another attempt.
        let _ = writer.stop().await;
    }
    drop(lock);
    node
}

/// Restores the state from an opened directory, and starts openraft and the background tasks.
async fn start<R: Replica>(
    dir: &Path,
    data: DataDir,
    config: &Store,
    replica: Arc<R>,
    mode: StartMode,
) -> Result<RaftNode<R>, OpenError> {
    let disk = |error| OpenError::disk(dir, error);
    let started = Instant::now();
    let DataDir {
        lock,
        writer,
        reader,
        log,
        snapshots,
        identity,
        is_new,
    } = data;

    if is_new {
        save_identity(dir, &writer, &identity).await.map_err(disk)?;
    }
    let files = FileStore::open(dir).map_err(disk)?;

    let growth = Arc::new(LogGrowth::new(
        CompactionPolicy::new(config),
        config.kept_log_bytes,
        &log.parts,
    ));
    let log_end = log.last().map_or(0, |id| id.index);
    let tracker = Arc::new(ApplyTracker::open(dir, log_end));
    let mut log = LogStore::open(log, Arc::clone(&reader), writer.clone())
        .await
        .map_err(disk)?;

    let tables = Tables::new(reader);
    let checked = checked_tables(dir, tables.clone(), &replica).map_err(disk)?;
    let deps = Dependencies {
        replica,
        writer,
        index: ArchiveIndex::new(&dir.join(INDEX_DIR), checked.clone()),
        checked,
        tables,
        snapshots: Arc::new(snapshots),
        growth: Arc::clone(&growth),
        progress: ApplyProgress::default(),
        commit_demand: CommitDemand::default(),
        expired: ExpiredRanges::default(),
        payloads: watch::Sender::default(),
    };
    let newest_snapshot = deps.snapshots.newest();
    let snapshot_end = newest_snapshot.and_then(|newest| newest.meta.last_log_id);

    let peer_addresses = PeerAddresses::default();
    let network = mode.network(&identity, &deps, peer_addresses.clone());
    let raft_config = mode.raft_config(&identity).map_err(OpenError::Raft)?;
    let divergence = DivergenceGuard::new(dir, log.clone());

    // Report the last crash first, because the replay may crash at the same entry.
    tracker.report(&mut log).await.map_err(disk)?;
    let mut machine = StateMachine::new(deps.clone()).with_tracker(Arc::clone(&tracker));
    machine.recover(&mut log).await.map_err(disk)?;

    let raft = Raft::new(
        identity.node_id,
        Arc::new(raft_config),
        network,
        log.clone(),
        machine,
    )
    .await
    .map_err(|e| OpenError::Raft(e.to_string()))?;

    let role_changes = role_changes::watch(raft.server_metrics());
    let tasks = vec![
        tokio::spawn(take_snapshots(raft.clone(), Arc::clone(&growth))),
        tokio::spawn(purge_log(raft.clone(), Arc::clone(&growth))),
        tokio::spawn(follow_membership(
            raft.clone(),
            role_changes.clone(),
            peer_addresses.clone(),
        )),
    ];

    let metrics = raft.server_metrics();
    let me = identity.node_id;
    let is_standalone = matches!(mode, StartMode::Standalone);
    let workers = Workers::new(move || {
        // The leader's workers expire things, which a node that has just started would do by its own clock.
        let has_time = is_standalone || CLUSTER_CLOCK.get(LocalClocks::read()).is_some();
        has_time && metrics.borrow_watched().current_leader == Some(me)
    });
    start_table_workers(&workers, &deps);

    let running = Running { _lock: lock, tasks };
    let inner = Inner {
        dir: dir.to_owned(),
        growth,
        expired: deps.expired,
        payloads: deps.payloads,
        raft,
        log,
        replica: deps.replica,
        tables: deps.tables,
        checked: deps.checked,
        index: deps.index,
        files,
        snapshots: deps.snapshots,
        progress: deps.progress,
        commit_demand: deps.commit_demand,
        role_changes,
        election_hints: ElectionHints::default(),
        peer_addresses,
        identity,
        writer: deps.writer,
        tracker,
        divergence,
        workers,
        running: Mutex::new(Some(running)),
    };
    let node = RaftNode {
        inner: Shared::new(inner),
    };

    if let Err(error) = initialize_and_wait(&node, &mode).await {
        let _ = node.close().await;
        return Err(error);
    }

    node.start_upkeep();
    log_restored(&node, snapshot_end, started);
    Ok(node)
}

/// Starts the workers that index the tables and delete records that the state no longer refers to.
fn start_table_workers<R: Replica>(workers: &Workers, deps: &Dependencies<R>) {
    let Dependencies {
        tables,
        writer,
        expired,
        ..
    } = deps;

    let indexer = Indexer::new(deps.index.clone(), writer.clone());
    workers.spawn(Worker::per_node("archive-index"), indexer);

    for (name, space, retained) in [
        ("archive-cleanup", Keyspace::Archive, deps.index.archived()),
        ("audit-cleanup", Keyspace::Audit, expired.audit.subscribe()),
        (
            "changes-cleanup",
            Keyspace::Changes,
            expired.changes.subscribe(),
        ),
    ] {
        let expiry = Expiry::new(tables.clone(), space, retained, writer.clone());
        workers.spawn(Worker::per_node(name), expiry);
    }

    let erased = expired.messages.subscribe();
    let eraser = Eraser::new(tables.clone(), deps.index.clone(), writer.clone(), erased);
    workers.spawn(Worker::per_node("message-erasure"), eraser);

    let known = deps.replica.table_keys(Table::Payloads).end;
    let used = deps.payloads.subscribe();
    let sweeper = PayloadSweeper::new(tables.clone(), writer.clone(), used, known);
    workers.spawn(Worker::per_node("payload-sweeper"), sweeper);
}

/// Writes the identity to the log before writing its file, so the file never names a log that does
/// not exist.
async fn save_identity(dir: &Path, writer: &Writer, identity: &Identity) -> io::Result<()> {
    writer
        .write(vec![Op::Put {
            space: Keyspace::Meta,
            key: META_IDENTITY,
            value: identity.fingerprint(),
        }])
        .await?;

    let dir = dir.to_owned();
    let identity = identity.clone();
    tokio::task::spawn_blocking(move || identity.write(&dir))
        .await
        .map_err(io::Error::other)?
}

/// openraft's configuration. The timeouts leave room for a disk that stalls.
///
/// # Errors
/// openraft rejects the configuration.
pub fn raft_config(cluster: &str) -> Result<Config, String> {
    let raft_config = Config {
        cluster_name: cluster.to_owned(),
        // openraft also uses this as the timeout of a heartbeat, so it has to cover a round trip
        // between regions. Fast failover does not depend on it: followers ping the leader.
        heartbeat_interval: 800,
        election_timeout_min: 1000,
        election_timeout_max: 2000,
        // Covers the whole transfer, including tables and installation. A dead peer is detected by
        // its connection instead.
        install_snapshot_timeout: 86_400_000,
        enable_pre_vote: Some(true),
        // A restarted leader must be re-elected, because it may not know its last committed
        // entries.
        enable_leader_restore: Some(false),
        max_payload_entries: 1024,
        snapshot_policy: SnapshotPolicy::Never,
        // See [`purge_log`].
        max_in_snapshot_log_to_keep: u64::MAX,
        api_channel_size: Some(4096),
        // A follower's log may shrink: a copy of its data directory, or an old one, may briefly
        // have run in its place. The leader then resends the entries. A node that has really lost
        // its log does not start.
        allow_log_reversion: Some(true),
        ..Config::default()
    };
    raft_config.validate().map_err(|e| e.to_string())
}

async fn take_snapshots<R: Replica>(raft: Raft<R>, growth: Arc<LogGrowth>) {
    growth
        .request_snapshots(|| async { raft.trigger().snapshot().await.is_ok() })
        .await;
}

/// Purges old log whenever a new snapshot covers it.
async fn purge_log<R: Replica>(raft: Raft<R>, growth: Arc<LogGrowth>) {
    let mut snapshots = growth.covered_index();
    while snapshots.changed().await.is_ok() {
        let covered = *snapshots.borrow_and_update();

        // openraft purges only up to the last snapshot that it knows of.
        let is_known = raft
            .wait(None)
            .metrics(
                |metrics| metrics.snapshot.is_some_and(|id| id.index >= covered),
                "the new snapshot",
            )
            .await;
        if is_known.is_err() {
            return;
        }

        if let Some(index) = growth.purgeable()
            && raft.trigger().purge_log(index).await.is_err()
        {
            return;
        }
    }
}

/// Keeps the addresses of the members up to date.
async fn follow_membership<R: Replica>(
    raft: Raft<R>,
    mut changes: watch::Receiver<()>,
    peer_addresses: PeerAddresses,
) {
    let metrics = raft.server_metrics();
    loop {
        let members = member_addresses(metrics.borrow_watched().membership_config.nodes());
        peer_addresses.set_members(members);
        if changes.changed().await.is_err() {
            return;
        }
    }
}

/// Initializes the cluster if this node bootstraps it. If it is the only voter, waits until it is
/// the leader and has applied its log.
async fn initialize_and_wait<R: Replica>(
    node: &RaftNode<R>,
    mode: &StartMode,
) -> Result<(), OpenError> {
    let raft = node.raft();
    let identity = node.identity();

    if let Some(member) = mode.bootstrap_member(identity) {
        let members = BTreeMap::from([(identity.node_id, member)]);
        match raft.initialize(members).await {
            // `NotAllowed` means that an earlier start has initialized it.
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {}
            Err(error) => return Err(OpenError::Raft(error.to_string())),
        }
    }

    let failed = |error: String| OpenError::Raft(node.fatal_error_or(error));
    let me = identity.node_id;
    let is_only_voter = raft
        .with_raft_state(move |state| state.membership_state.effective().voter_ids().eq([me]))
        .await
        .map_err(|e| failed(e.to_string()))?;
    if is_only_voter {
        raft.wait_for_recovery(None)
            .await
            .map_err(|e| failed(e.to_string()))?;
    }
    Ok(())
}

fn log_restored<R: Replica>(node: &RaftNode<R>, snapshot: Option<LogId>, started: Instant) {
    let applied = node.progress().applied();
    let snapshot = snapshot.map_or(0, |id| id.index);
    let replayed = applied.saturating_sub(snapshot);
    let milliseconds = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
    tracing::info!(
        snapshot,
        replayed,
        applied,
        milliseconds,
        "restored the replicated state"
    );
}
