//! openraft's state machine: applies committed entries to a [`Replica`], and takes and installs
//! snapshots.
//!
//! The state is in memory only. After a restart it comes from the newest snapshot and the log
//! entries after it.

use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::{FutureExt, Stream, TryStreamExt};
use hearth_actors::{Applied, BatchObserver, FatalError, FrozenState, Replica};
use hearth_base::panics::failpoint;
use hearth_base::sync::Mutex;
use hearth_base::telemetry::metrics::{APPLY_ENTRIES, APPLY_TIME, SNAPSHOT_TIME};
use hearth_state::{Table, TablePut};
use hearth_store::checked::CheckedTables;
use hearth_store::expired_ranges::ExpiredRanges;
use hearth_store::index::ArchiveIndex;
use hearth_store::segments::FlushScope;
use hearth_store::sweeper::UsedPayloads;
use hearth_store::tables::{StagedWrites, Tables, blocking, keyspace_of};
use hearth_store::writer::Writer;
use openraft::storage::{EntryResponder, RaftLogStorage, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, Snapshot};
use rustix::io::Errno;
use tokio::sync::watch;

use super::compaction::{LogGrowth, LogSize};
use super::crash_loop::ApplyTracker;
use super::log_store::LogStore;
use super::network::CommitDemand;
use super::progress::ApplyProgress;
use super::snapshot::{SnapshotFile, SnapshotStore, StoredSnapshot};
use super::types::{Entry, LogId, SnapshotMeta, StoredMembership, TypeConfig};

const SNAPSHOT_RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Maximum number of entries applied before they are published to readers.
const MAX_BATCH: u64 = 1024;
/// The size from which a batch takes no further entry.
const MAX_BATCH_BYTES: u64 = 8 << 20;

/// A tracked batch with more table bytes than this counts as applied only once they are written,
/// because writing them may be what exhausts the memory.
const LARGE_TABLE_WRITE: usize = 16 * 1024 * 1024;

/// The components that the state machine uses. Clones share them.
pub struct Dependencies<R> {
    pub replica: Arc<R>,
    pub writer: Writer,
    pub tables: Tables,
    pub checked: CheckedTables,
    pub index: ArchiveIndex,
    pub snapshots: Arc<SnapshotStore>,
    pub growth: Arc<LogGrowth>,
    pub progress: ApplyProgress,
    pub commit_demand: CommitDemand,
    pub expired: ExpiredRanges,
    /// The payloads that this node's newest snapshot refers to.
    pub payloads: watch::Sender<UsedPayloads>,
}

impl<R> Clone for Dependencies<R> {
    fn clone(&self) -> Self {
        Self {
            replica: Arc::clone(&self.replica),
            writer: self.writer.clone(),
            tables: self.tables.clone(),
            checked: self.checked.clone(),
            index: self.index.clone(),
            snapshots: Arc::clone(&self.snapshots),
            growth: Arc::clone(&self.growth),
            progress: self.progress.clone(),
            commit_demand: self.commit_demand.clone(),
            expired: self.expired.clone(),
            payloads: self.payloads.clone(),
        }
    }
}

impl<R: Replica> Dependencies<R> {
    /// Notifies the indexer and the cleanup workers of the table ranges that the state refers to.
    fn publish_table_ranges(&self) {
        let archived = self.replica.table_keys(Table::Archive);
        self.index.set_archived(archived);
        self.expired.update(&self.replica.freeze());
    }
}

/// Implements [`RaftStateMachine`] on top of a [`Replica`].
pub struct StateMachine<R> {
    deps: Dependencies<R>,
    /// The last applied entry and the membership as of then.
    applied: SnapshotMeta,
    tracker: Arc<ApplyTracker>,
    /// The log that it has recovered from.
    log: Option<LogStore>,
}

type OpenraftSnapshot = openraft::alias::SnapshotOf<TypeConfig, SnapshotFile>;
type Responder = openraft::storage::ApplyResponder<TypeConfig>;

/// Entries that are applied together.
#[derive(Default)]
struct EntryBatch {
    last: Option<LogId>,
    proposals: Vec<(u64, Bytes)>,
    /// Each with the index of its entry.
    responders: Vec<(u64, Responder)>,
    size: LogSize,
}

impl<R: Replica> StateMachine<R> {
    /// Starts with an empty state; see [`StateMachine::recover`].
    pub fn new(deps: Dependencies<R>) -> Self {
        Self {
            deps,
            applied: SnapshotMeta::default(),
            tracker: Arc::default(),
            log: None,
        }
    }

    /// Records what is being applied, so that a crash can be traced to its entry.
    pub(crate) fn with_tracker(self, tracker: Arc<ApplyTracker>) -> Self {
        Self { tracker, ..self }
    }

    /// Restores the state from the newest snapshot and the committed log after it.
    ///
    /// openraft would do the same, but in steps of 64 entries, which takes several times as long.
    ///
    /// # Errors
    /// The disk failed, the log is corrupt, or the state is inconsistent.
    pub async fn recover(&mut self, log: &mut LogStore) -> io::Result<()> {
        if let Some(StoredSnapshot { meta, file }) = self.deps.snapshots.newest() {
            self.install_snapshot(&meta, file).await?;
        }

        let next = |id: Option<LogId>| id.map_or(0, |id| id.index + 1);
        let indexes = next(self.applied.last_log_id)..next(log.read_committed().await?);
        self.log = Some(log.clone());
        self.apply_all(log.entries(indexes).map_ok(|entry| (entry, None)))
            .await
    }

    async fn apply_all(
        &mut self,
        mut entries: impl Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin,
    ) -> io::Result<()> {
        while let Some(first) = entries.try_next().await? {
            let mut batch = EntryBatch::default();
            self.add(&mut batch, first);
            while self.can_grow(&batch) {
                // Take only entries that are ready: a response must not wait for the next entry.
                let Some(Some(next)) = entries.try_next().now_or_never().transpose()? else {
                    break;
                };
                self.add(&mut batch, next);
            }
            self.apply_batch(batch).await?;
        }
        Ok(())
    }

    fn add(&mut self, batch: &mut EntryBatch, (entry, responder): (Entry, Option<Responder>)) {
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Membership(membership) => {
                self.applied.last_membership =
                    StoredMembership::new(Some(entry.log_id), membership);
            }
            EntryPayload::Normal(payload) => {
                batch.size.bytes += payload.0.len() as u64;
                batch.proposals.push((entry.log_id.index, payload.0));
            }
        }

        self.applied.last_log_id = Some(entry.log_id);
        batch.last = Some(entry.log_id);
        batch.size.entries += 1;
        batch
            .responders
            .extend(responder.map(|responder| (entry.log_id.index, responder)));
    }

    /// Whether the next entry may join the batch. An entry that may have caused a crash is applied
    /// alone, so that another crash identifies it.
    fn can_grow(&self, batch: &EntryBatch) -> bool {
        let is_suspect = |index| self.tracker.is_suspect(index);
        let last = batch.last.map_or(0, |id| id.index);
        batch.size.entries < MAX_BATCH
            && batch.size.bytes < MAX_BATCH_BYTES
            && !is_suspect(last)
            && !is_suspect(last + 1)
    }

    async fn apply_batch(&self, batch: EntryBatch) -> io::Result<()> {
        failpoint("raft");

        let Some(last) = batch.last else {
            return Ok(());
        };

        let started = Instant::now();
        let mut part = Part {
            indexes: (last.index + 1).saturating_sub(batch.size.entries)..=last.index,
            proposals: batch.proposals,
            responders: batch.responders,
        };

        let mut table_bytes = 0;
        while !part.indexes.is_empty() {
            part = self.apply_part(part, &mut table_bytes).await?;
        }

        let size = LogSize {
            table_bytes,
            apply_time: started.elapsed(),
            ..batch.size
        };
        self.deps.growth.applied(size, last.index);
        Ok(())
    }

    /// Applies and publishes as many entries as the replica takes at once, and returns the others. Adds the size of
    /// their table writes to `total_table_bytes`.
    async fn apply_part(&self, mut part: Part, total_table_bytes: &mut u64) -> io::Result<Part> {
        let started = Instant::now();
        let first = *part.indexes.start();
        let last = *part.indexes.end();
        hearth_base::telemetry::trace::note_apply_start(first, last);
        let is_tracked = self.tracker.begin(first, last).await;

        let proposals = std::mem::take(&mut part.proposals);
        let completion = BatchCompletion {
            tables: self.deps.tables.clone(),
            progress: self.deps.progress.clone(),
            table_writes: StagedWrites::default(),
            table_bytes: 0,
            rest: part,
        };
        let applied = self.deps.replica.apply_batch(proposals, last, completion);
        let BatchCompletion {
            table_writes,
            table_bytes,
            rest,
            ..
        } = applied.await.map_err(log_fatal)?;

        // These entries may concern clients of other nodes, so the leader must not hold back their commit.
        if self.deps.replica.has_urgent_entries(first) {
            self.deps.commit_demand.record_for_all();
        }

        APPLY_TIME.record_duration(started.elapsed());
        *total_table_bytes += table_bytes as u64;
        APPLY_ENTRIES.record(rest.indexes.start() - first);

        // The proposers already have their responses. If the node crashes before these writes are
        // durable, applying the log at the next start makes them again.
        let writer = &self.deps.writer;
        let mut written = self.deps.tables.queue(writer, table_writes).await;
        if is_tracked {
            if written.is_ok() && table_bytes > LARGE_TABLE_WRITE {
                written = writer.barrier().await;
            }
            // Also after a disk error, which is not the fault of an entry.
            self.tracker.finish().await;
        }
        written?;

        self.deps.publish_table_ranges();
        Ok(rest)
    }
}

/// The entries of a batch that are not applied yet.
struct Part {
    indexes: RangeInclusive<u64>,
    proposals: Vec<(u64, Bytes)>,
    responders: Vec<(u64, Responder)>,
}

/// Completes a batch in order: readers see its table writes, then its state, and then its proposers
/// get their responses.
struct BatchCompletion {
    tables: Tables,
    progress: ApplyProgress,
    table_writes: StagedWrites,
    table_bytes: usize,
    rest: Part,
}

impl BatchObserver for BatchCompletion {
    type Output = Self;

    fn applied(&mut self, applied: Vec<Applied>, unapplied: Vec<(u64, Bytes)>) {
        let last = *self.rest.indexes.end();
        self.rest.indexes = unapplied.first().map_or(last + 1, |(index, _)| *index)..=last;
        self.rest.proposals = unapplied;

        let count: usize = applied.iter().map(|applied| applied.table.len()).sum();
        let mut puts: Vec<TablePut> = Vec::with_capacity(count);
        for applied in applied {
            puts.extend(applied.table);
        }
        self.table_bytes = puts.iter().map(|put| put.value.len()).sum();
        self.table_writes = self.tables.stage(puts);
    }

    fn published(mut self) -> Self {
        let next = *self.rest.indexes.start();
        self.progress.reached(next - 1);

        let responders = &mut self.rest.responders;
        let count = responders.partition_point(|(index, _)| *index < next);
        responders
            .drain(..count)
            .for_each(|(_, responder)| responder.send(()));
        self
    }
}

impl<R: Replica> RaftStateMachine<TypeConfig> for StateMachine<R> {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotBuilder<R>;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let SnapshotMeta {
            last_log_id,
            last_membership,
        } = self.applied.clone();
        Ok((last_log_id, last_membership))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + Send,
    {
        match self.log.clone() {
            Some(log) => self.apply_all(log.with_payloads(entries)).await,
            None => self.apply_all(entries).await,
        }
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder<R> {
        let frozen = self.deps.replica.freeze();
        SnapshotBuilder {
            deps: self.deps.clone(),
            meta: self.applied.clone(),
            covered: self.deps.growth.total(),
            frozen: Mutex::new(Some(frozen)),
        }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotFile,
    ) -> io::Result<()> {
        // A snapshot from another node comes with table records, unlike the one loaded at startup.
        let old_ends = snapshot
            .is_received()
            .then(|| Table::ALL.map(|table| (table, self.deps.replica.table_keys(table).end)));
        if snapshot.is_received() {
            self.deps.index.invalidate();
            self.deps.expired.record_import();
        }

        let store = Arc::clone(&self.deps.snapshots);
        let announced = meta.clone();
        let stored = blocking(move || make_newest(&store, &announced, &snapshot)).await?;
        let index = meta.last_log_id.map_or(0, |id| id.index);
        restore(Arc::clone(&self.deps.replica), index, stored.file.clone()).await?;

        self.deps.progress.reached(index);
        self.applied = meta.clone();
        self.deps
            .growth
            .installed_snapshot(index, stored.file.size());
        self.deps.publish_table_ranges();

        // The sender may have lacked some of the new records.
        for (table, end) in old_ends.into_iter().flatten() {
            self.deps.checked.suspect(keyspace_of(table), end..u64::MAX);
        }
        self.deps.index.wake_indexer();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<OpenraftSnapshot>> {
        Ok(self.deps.snapshots.newest().map(to_openraft))
    }
}

/// Replaces the state with that of a snapshot.
async fn restore<R: Replica>(replica: Arc<R>, index: u64, file: SnapshotFile) -> io::Result<()> {
    let runtime = tokio::runtime::Handle::current();
    blocking(move || {
        let records = file
            .records()?
            .map(|record| record.map_err(|error| FatalError(error.to_string())));
        runtime
            .block_on(replica.restore(index, records))
            .map_err(log_fatal)
    })
    .await
}

/// Publishes a snapshot from another node. Does nothing after a restart, when the snapshot is
/// already our newest one.
fn make_newest(
    store: &SnapshotStore,
    meta: &SnapshotMeta,
    snapshot: &SnapshotFile,
) -> io::Result<StoredSnapshot> {
    match store.newest() {
        Some(newest) if newest.meta == *meta => Ok(newest),
        _ => store.publish(store.import(meta, snapshot)?),
    }
}

fn to_openraft(stored: StoredSnapshot) -> OpenraftSnapshot {
    Snapshot {
        meta: stored.meta,
        snapshot: stored.file,
    }
}

/// Writes a frozen state to a snapshot while the state machine applies further entries.
pub struct SnapshotBuilder<R: Replica> {
    deps: Dependencies<R>,
    meta: SnapshotMeta,
    /// How much log the snapshot covers.
    covered: LogSize,
    /// Taken by the first build. The mutex only makes the builder `Sync`.
    frozen: Mutex<Option<R::FrozenState>>,
}

impl<R: Replica> SnapshotBuilder<R> {
    async fn write(
        &self,
        frozen: &mut Option<R::FrozenState>,
    ) -> io::Result<(StoredSnapshot, UsedPayloads)> {
        // Once the snapshot is published, the log up to it may be purged, so the tables must first
        // be durable up to that point.
        self.deps
            .tables
            .flush(&self.deps.writer, FlushScope::All)
            .await?;

        let state = frozen
            .take()
            .ok_or_else(|| io::Error::other("this snapshot builder has already been used"))?;
        let store = Arc::clone(&self.deps.snapshots);
        let meta = self.meta.clone();
        let write = move || {
            let payloads = UsedPayloads {
                numbers: state.payloads(),
                end: state.table_keys(Table::Payloads).end,
            };
            let written = store.write(&meta, state.records());
            Ok((written, payloads, state))
        };
        let (written, payloads, state) = blocking(write).await?;

        // Put the state back before an error is returned, because the caller may try again.
        *frozen = Some(state);
        let unpublished = written?;

        let store = Arc::clone(&self.deps.snapshots);
        let stored = blocking(move || store.publish(unpublished)).await?;
        Ok((stored, payloads))
    }
}

/// Whether the system is out of disk space, inodes or file descriptors.
fn lacks_resources(error: &io::Error) -> bool {
    let kinds = [Errno::NOSPC, Errno::DQUOT, Errno::MFILE, Errno::NFILE];
    let mut cause: Option<&(dyn std::error::Error + 'static)> = Some(error);
    while let Some(error) = cause {
        if error
            .downcast_ref()
            .and_then(Errno::from_io_error)
            .is_some_and(|errno| kinds.contains(&errno))
        {
            return true;
        }
        cause = error.source();
    }
    false
}

impl<R: Replica> RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder<R> {
    type SnapshotData = SnapshotFile;

    /// An error stops the node, so a lack of resources is waited out.
    async fn build_snapshot(&mut self) -> io::Result<OpenraftSnapshot> {
        let started = Instant::now();
        let mut frozen = self.frozen.get_mut().take();
        let (stored, payloads) = loop {
            match self.write(&mut frozen).await {
                Err(error) if lacks_resources(&error) => {
                    tracing::error!(%error, "cannot write a snapshot; trying again");
                    tokio::time::sleep(SNAPSHOT_RETRY_PAUSE).await;
                    self.deps.writer.check()?;
                }
                written => break written?,
            }
        };

        self.deps.payloads.send_replace(payloads);
        let last = self.meta.last_log_id.map_or(0, |id| id.index);
        self.deps
            .growth
            .took_snapshot(self.covered, last, stored.file.size());
        SNAPSHOT_TIME.record_duration(started.elapsed());
        Ok(to_openraft(stored))
    }
}

fn log_fatal(error: FatalError) -> io::Error {
    tracing::error!(%error, "the replicated state is inconsistent; stopping this node");
    io::Error::other(error)
}
