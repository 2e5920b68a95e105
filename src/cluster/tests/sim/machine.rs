//! The state machine: it applies entries to the real state, publishes it, and reports it to the
//! checker.

use std::io;
use std::sync::Arc;

use futures_util::{Stream, TryStreamExt};
use hearth_actors::Views;
use hearth_raft::ApplyProgress;
use hearth_state::{LogEntry, Reply, State};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, Snapshot};

use super::checker::Checker;
use super::disk::LogStore;
use super::flag::Flag;
use super::types::{Entry, LogId, SnapshotMeta, StoredMembership, Types};

/// All records of a state.
pub(crate) type Records = Arc<Vec<(u8, Vec<u8>)>>;

/// A snapshot on disk.
#[derive(Clone)]
pub(crate) struct StoredSnapshot {
    meta: SnapshotMeta,
    records: Records,
}

#[derive(Clone)]
pub(crate) struct MachineDeps {
    pub host: usize,
    pub store: LogStore,
    pub views: Views,
    pub progress: ApplyProgress,
    /// False while the process is paused.
    pub running: Flag,
    pub checker: Checker,
}

/// The Raft state machine of a simulated node.
pub(crate) struct Machine {
    deps: MachineDeps,
    state: State,
    meta: SnapshotMeta,
}

type Snapshotted = openraft::alias::SnapshotOf<Types, Records>;

impl Machine {
    /// An empty state. openraft restores it from the last snapshot and the log.
    pub(crate) fn new(deps: MachineDeps) -> Self {
        Self {
            deps,
            state: State::default(),
            meta: SnapshotMeta::default(),
        }
    }

    /// Applies an entry and publishes the state.
    fn apply_entry(&mut self, entry: &Entry) {
        let index = entry.log_id.index;
        let outcome = match &entry.payload {
            EntryPayload::Blank => Ok(Reply::Done),
            EntryPayload::Membership(membership) => {
                self.meta.last_membership =
                    StoredMembership::new(Some(entry.log_id), membership.clone());
                Ok(Reply::Done)
            }
            EntryPayload::Normal(payload) => {
                self.state
                    .apply(index, LogEntry::decode(&payload.0).unwrap())
                    .outcome
            }
        };
        self.meta.last_log_id = Some(entry.log_id);
        self.state.index = index;
        self.deps
            .checker
            .applied(self.deps.host, entry, &outcome, &self.state);
        self.publish(index);
    }

    fn publish(&self, index: u64) {
        self.deps.views.store(Arc::new(self.state.clone()));
        self.deps.progress.reached(index);
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = Records;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.meta.last_log_id, self.meta.last_membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            self.deps.running.until(true).await;
            self.apply_entry(&entry);
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let stored = StoredSnapshot {
            meta: self.meta.clone(),
            records: Arc::new(self.state.records().collect()),
        };
        Builder {
            stored,
            store: self.deps.store.clone(),
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, records: Records) -> io::Result<()> {
        if self
            .deps
            .store
            .load_snapshot()?
            .is_none_or(|stored| stored.meta != *meta)
        {
            self.deps
                .store
                .save_snapshot(StoredSnapshot {
                    meta: meta.clone(),
                    records: Arc::clone(&records),
                })
                .await?;
        }
        let index = meta.last_log_id.map_or(0, |id| id.index);
        self.state = State {
            index,
            ..State::default()
        };
        records
            .iter()
            .for_each(|(collection, record)| self.state.restore(*collection, record).unwrap());
        self.meta = meta.clone();
        self.deps.checker.installed(self.deps.host, &self.state);
        self.publish(index);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshotted>> {
        Ok(self.deps.store.load_snapshot()?.map(|stored| Snapshot {
            meta: stored.meta,
            snapshot: stored.records,
        }))
    }
}

/// Writes a snapshot to disk.
pub(crate) struct Builder {
    stored: StoredSnapshot,
    store: LogStore,
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = Records;

    async fn build_snapshot(&mut self) -> io::Result<Snapshotted> {
        self.store.save_snapshot(self.stored.clone()).await?;
        Ok(Snapshot {
            meta: self.stored.meta.clone(),
            snapshot: Arc::clone(&self.stored.records),
        })
    }
}
