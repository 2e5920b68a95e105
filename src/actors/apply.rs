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
use super::transitions::{Transition, Transitions};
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

        let state = Arc::new(self.state(&batch, upto).await?);
        let before = self.views.load_full();
        let events = std::mem::take(&mut batch.events);
        let notifies_subscriber = subscriber.needs(&before, &state, &events);

        // The index is set before readers can see the state; see `LastUpdate`.
        if notifies_subscriber {
            self.last_update.set(upto);
        }
        self.views.store(Arc::clone(&state));
        self.pinned_snapshots.prune(upto);

        if notifies_subscriber {
            subscriber.wait_for_room(batch.output_bytes).await;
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

        let mut batch = Box::new(PendingBatch::new(entries, self.views.load_full()));
        let mut next = batch.advance();
        loop {
            match next {
                Next::Perform(step) => (batch, next) = self.mailboxes.perform(batch, step).await?,
                Next::AppendBefore(step) => {
                    self.mailboxes.append(&mut batch).await?;
                    next = Next::Perform(step);
                }
                Next::ApplyChange(index) => {
                    self.mailboxes.append(&mut batch).await?;
                    Box::pin(self.apply_change(&mut batch, index)).await?;
                    next = batch.advance();
                }
                Next::Pin(index) => {
                    self.mailboxes.append(&mut batch).await?;
                    let state = self.state(&batch, index).await?;
                    self.pinned_snapshots.add(state);
                    next = batch.advance();
                }
                Next::Publish => {
                    self.mailboxes.append(&mut batch).await?;
                    return Ok(batch);
                }
                Next::Fail(error) => return Err(error),
            }
        }
    }

    /// Applies an atomic change to a copy of the whole state, and gives the actors the collections that it has changed.
    async fn apply_change(&self, batch: &mut PendingBatch, index: u64) -> Result<(), FatalError> {
        let mut state = self.state(batch, index).await?;
        let Some(transaction) = &mut batch.transaction else {
            return Ok(());
        };

        let watchers = self.transitions.watching(transaction.request_id());
        let before = (!watchers.is_empty()).then(|| Arc::new(state.clone()));

        let changed = transaction.apply_change(&mut state);
        self.mailboxes.replace(&changed, &state).await?;
        batch.changed.extend(changed);

        if let Some(before) = before {
            let after = Arc::new(state);
            let transition = Transition { before, after };
            for slot in watchers {
                slot.get_or_init(|| transition.clone());
            }
        }
        Ok(())
    }

    /// The state including applied but unpublished changes.
    async fn state(&self, batch: &PendingBatch, index: u64) -> Result<State, FatalError> {
        let mut state = State::clone(&self.views.load());
        self.mailboxes.copy(&batch.changed, &mut state).await?;
        state.requests = batch.requests.clone();
        state.index = index;
        Ok(state)
    }

    /// Health check: makes a round trip to every actor, serialized with log entries.
    pub(crate) async fn check(&self) -> Result<(), FatalError> {
        let _guard = self.subscriber.lock().await;
        let all = CollectionId::ALL.iter().copied().collect();
        self.mailboxes.copy(&all, &mut State::default()).await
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
