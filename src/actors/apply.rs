//! Applies committed entries to the actors, one at a time and in log order.

use std::sync::Arc;

use arc_swap::ArcSwap;
use bytes::Bytes;
use hearth_base::panics::failpoint;
use hearth_state::{CollectionId, State};
use tokio::sync::Mutex;

use super::mailboxes::Mailboxes;
use super::pending_batch::{Next, PendingBatch};
use super::pinned_snapshots::PinnedSnapshots;
use super::replica::{BatchObserver, FatalError};
use super::transitions::Transitions;
use super::updates::{LastUpdate, Subscriber, Update, UpdateFilter, Updates};

/// The published state, for readers.
pub type Views = Arc<ArcSwap<State>>;

/// What applying entries needs: the actors' mailboxes and the published state.
#[derive(Debug)]
pub(crate) struct ApplyContext {
    mailboxes: Mailboxes,
    /// The lock also serializes batches, snapshots and health checks.
    subscriber: Mutex<Subscriber>,
    pub last_update: LastUpdate,
    pub views: Views,
    pub pinned_snapshots: PinnedSnapshots,
    pub transitions: Transitions,
}

impl ApplyContext {
    pub(crate) fn new(mailboxes: Mailboxes) -> Self {
        Self {
            mailboxes,
            subscriber: Mutex::default(),
            last_update: LastUpdate::default(),
            views: Views::default(),
            pinned_snapshots: PinnedSnapshots::default(),
            transitions: Transitions::default(),
        }
    }

    /// See [`super::Replica::apply_batch`]. Readers see the new state before the subscriber gets
    /// its events, and the subscriber gets them before responses are sent.
    pub(crate) async fn apply_batch<O: BatchObserver>(
        &self,
        entries: Vec<(u64, Bytes)>,
        upto: u64,
        mut observer: O,
    ) -> Result<O::Output, FatalError> {
        let mut subscriber = self.subscriber.lock().await;

        let mut batch = self.apply(entries).await?;

        // A batch that became full ends before its first unapplied entry.
        let unapplied = batch.take_unapplied();
        let upto = unapplied.first().map_or(upto, |(index, _)| index - 1);
        observer.applied(std::mem::take(&mut batch.applied), unapplied);

        let PendingBatch {
            mut state,
            events,
            output_bytes,
            ..
        } = *batch;
        state.index = upto;
        let state = Arc::new(state);
        let before = self.views.load_full();
        let notifies_subscriber = subscriber.needs(&before, &state, &events);

        // The index is set before readers can see the state; see `LastUpdate`.
        if notifies_subscriber {
            self.last_update.set(upto);
        }
        self.views.store(Arc::clone(&state));
        self.pinned_snapshots.prune(upto);

        if notifies_subscriber {
            subscriber.wait_for_room(output_bytes).await;
            subscriber
                .send(Update::Applied {
                    events,
                    before,
                    state,
                })
                .await;
        }

        Ok(observer.published())
    }

    /// Takes a batch from actor to actor, until it can be published.
    async fn apply(&self, entries: Vec<(u64, Bytes)>) -> Result<Box<PendingBatch>, FatalError> {
        failpoint("apply");

        let state = State::clone(&self.views.load());
        let mut batch = Box::new(PendingBatch::new(
            entries,
            state,
            self.transitions.watched(),
        ));
        let mut next = batch.advance();
        loop {
            if !matches!(next, Next::Perform(_)) {
                batch = self.mailboxes.append(batch).await?;
            }

            match next {
                Next::Perform(step) | Next::AppendBefore(step) => {
                    (batch, next) = self.mailboxes.perform(batch, step).await?;
                    continue;
                }
                Next::ApplyChange => {
                    let changed = batch.apply_change();
                    Box::pin(self.mailboxes.replace(&changed, &batch.state)).await?;
                }
                Next::KeepBefore => batch.keep_before(),
                Next::KeepAfter { pins } => {
                    batch.keep_after();
                    if pins {
                        self.pinned_snapshots.add(batch.state.clone());
                    }
                }
                Next::Publish => return Ok(batch),
                Next::Fail(error) => return Err(error),
            }
            next = batch.advance();
        }
    }

    /// Health check: makes a round trip to every actor, serialized with log entries.
    pub(crate) async fn check(&self) -> Result<(), FatalError> {
        let _guard = self.subscriber.lock().await;
        self.mailboxes.ping().await
    }

    /// Replaces the whole state with `state`.
    pub(crate) async fn replace(&self, state: State) -> Result<(), FatalError> {
        let mut subscriber = self.subscriber.lock().await;
        let all = CollectionId::ALL.iter().copied().collect();
        self.mailboxes.replace(&all, &state).await?;

        let state = Arc::new(state);
        self.last_update.set(state.index);
        self.views.store(Arc::clone(&state));
        self.pinned_snapshots.clear();

        subscriber.send(Update::Replaced(state)).await;
        Ok(())
    }

    /// See [`super::Actors::subscribe`].
    pub(crate) async fn subscribe(&self, filter: UpdateFilter) -> (Arc<State>, Updates) {
        let mut subscriber = self.subscriber.lock().await;
        let updates = Updates {
            queue: subscriber.subscribe(filter),
            last: self.last_update.clone(),
        };
        (self.views.load_full(), updates)
    }
}
