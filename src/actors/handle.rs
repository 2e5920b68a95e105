//! Starts the actors on a dedicated thread and sends them work.
//!
//! Messages between actors are cheap on one thread and expensive across threads.

use std::collections::BTreeSet;
use std::future::Future;
use std::ops::Range;
use std::sync::Arc;
use std::sync::mpsc;

use bytes::Bytes;
use hearth_state::files::FileHash;
use hearth_state::messages::Erased;
use hearth_state::tables::RequiredKeys;
use hearth_state::{State, Table};
use tokio::sync::oneshot;

use super::apply::{ApplyContext, Views};
use super::mailboxes::Mailboxes;
use super::pinned_snapshots::PinnedSnapshots;
use super::replica::{BatchObserver, FatalError, FrozenState, Replica};
use super::transitions::Transitions;
use super::updates::{UpdateFilter, Updates};

/// All actors of this node. Dropping it stops them.
#[derive(Debug)]
pub struct Actors {
    context: Arc<ApplyContext>,
    system: actix::System,
}

impl Actors {
    /// Starts the actors, with an empty state.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start() -> Result<Self, FatalError> {
        let (started, starting) = mpsc::sync_channel(1);
        let run = move || {
            let runner = actix::System::new();
            let mailboxes = runner.block_on(async { Mailboxes::start() });
            if started.send((mailboxes, actix::System::current())).is_ok()
                && let Err(error) = runner.run()
            {
                tracing::error!(%error, "the actor thread has stopped");
            }
        };

        std::thread::Builder::new()
            .name("actors".into())
            .spawn(run)
            .map_err(|error| FatalError(format!("cannot start the actors: {error}")))?;

        let (mailboxes, system) = starting
            .recv()
            .map_err(|_| FatalError("the actors did not start".into()))?;
        Ok(Self {
            context: Arc::new(ApplyContext::new(mailboxes)),
            system,
        })
    }

    /// The published state.
    pub fn views(&self) -> Views {
        Arc::clone(&self.context.views)
    }

    /// The pinned snapshots.
    pub fn pinned_snapshots(&self) -> PinnedSnapshots {
        self.context.pinned_snapshots.clone()
    }

    pub fn transitions(&self) -> Transitions {
        self.context.transitions.clone()
    }

    /// Returns the current state and the later updates that pass `filter`. There is only one
    /// subscriber: subscribing ends the previous subscription.
    ///
    /// A log entry's updates are sent before its proposer gets a response.
    pub async fn subscribe(&self, filter: UpdateFilter) -> (Arc<State>, Updates) {
        self.context.subscribe(filter).await
    }

    /// Health check that queues behind log entries. The node is unhealthy if it does not return.
    ///
    /// # Errors
    /// An actor has stopped.
    pub async fn check(&self) -> Result<(), FatalError> {
        self.run(|context| async move { context.check().await })
            .await
    }

    /// Runs `work` on the actor thread.
    async fn run<T, F>(&self, work: impl FnOnce(Arc<ApplyContext>) -> F) -> Result<T, FatalError>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, FatalError>> + Send + 'static,
    {
        let (done, result) = oneshot::channel();
        let work = work(Arc::clone(&self.context));
        let run = async move {
            let _ = done.send(work.await); // the receiver is dropped on shutdown
        };

        let stopped = || FatalError("the actor thread has stopped".into());
        if !self.system.arbiter().spawn(run) {
            return Err(stopped());
        }
        result.await.map_err(|_| stopped())?
    }
}

impl Drop for Actors {
    fn drop(&mut self) {
        self.system.stop();
    }
}

impl FrozenState for Arc<State> {
    fn records(&self) -> Box<dyn Iterator<Item = (u8, Vec<u8>)> + Send + '_> {
        State::records(self)
    }

    fn table_keys(&self, table: Table) -> Range<u64> {
        State::table_keys(self, table)
    }

    fn required_keys(&self, table: Table) -> RequiredKeys {
        State::required_keys(self, table)
    }

    fn erased(&self) -> Erased {
        self.messages.erased.clone()
    }

    fn retracted(&self) -> Erased {
        self.messages.retracted.clone()
    }

    fn payloads(&self) -> Vec<u64> {
        let mut numbers: Vec<u64> = self.pubsub.used_payloads().collect();
        numbers.sort_unstable();
        numbers
    }

    fn files(&self) -> BTreeSet<FileHash> {
        self.files.hashes()
    }
}

impl Replica for Actors {
    type FrozenState = Arc<State>;

    async fn apply_batch<O: BatchObserver>(
        &self,
        entries: Vec<(u64, Bytes)>,
        upto: u64,
        observer: O,
    ) -> Result<O::Output, FatalError> {
        self.run(|context| async move { context.apply_batch(entries, upto, observer).await })
            .await
    }

    fn table_keys(&self, table: Table) -> Range<u64> {
        self.context.views.load().table_keys(table)
    }

    fn has_urgent_entries(&self, first: u64) -> bool {
        self.context.last_update.index() >= first
    }

    fn freeze(&self) -> Arc<State> {
        self.context.views.load_full()
    }

    async fn restore(
        &self,
        index: u64,
        records: impl Iterator<Item = Result<(u8, Vec<u8>), FatalError>> + Send,
    ) -> Result<(), FatalError> {
        let mut state = State {
            index,
            ..State::default()
        };
        for record in records {
            let (collection, bytes) = record?;
            state
                .restore(collection, &bytes)
                .map_err(|error| FatalError(format!("a snapshot cannot be read: {error}")))?;
        }
        self.context.replace(state).await
    }
}
