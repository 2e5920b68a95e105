//! Applies committed entries to the actors, one at a time and in log order.

use std::collections::BTreeSet;
use std::sync::Arc;

use arc_swap::ArcSwap;
use bytes::Bytes;
use hearth_state::requests::Requests;
use hearth_state::{Applied, CollectionId, Event, LogEntry, State, Transaction};
use tokio::sync::Mutex;

use super::mailboxes::Mailboxes;
use super::pinned_snapshots::PinnedSnapshots;
use super::replica::{BatchObserver, FatalError};
use super::updates::{Subscriber, Update, Updates};

/// The published state, for readers.
pub type Views = Arc<ArcSwap<State>>;

/// What applying entries needs: the actors' mailboxes and the published state.
#[derive(Debug)]
pub(crate) struct ApplyContext {
    mailboxes: Mailboxes,
    pending: Mutex<PendingBatch>,
    pub views: Views,
    pub pinned_snapshots: PinnedSnapshots,
}

/// Changes that are applied but not yet published.
#[derive(Debug, Default)]
struct PendingBatch {
    requests: Requests,
    /// The collections that may have changed.
    changed: BTreeSet<CollectionId>,
    events: Vec<(u64, Event)>,
    subscriber: Subscriber,
}

impl ApplyContext {
    pub(crate) fn new(mailboxes: Mailboxes) -> Self {
        Self {
            mailboxes,
            pending: Mutex::default(),
            views: Views::default(),
            pinned_snapshots: PinnedSnapshots::default(),
        }
    }

    /// See [`super::Replica::apply_batch`].
    pub(crate) async fn apply_batch<O: BatchObserver>(
        &self,
        entries: Vec<(u64, Bytes)>,
        upto: u64,
        mut observer: O,
    ) -> Result<O::Output, FatalError> {
        let mut pending = self.pending.lock().await;
        let mut applied = Vec::with_capacity(entries.len());
        for (index, payload) in entries {
            applied.push(self.apply(&mut pending, index, &payload).await?);
        }
        observer.applied(applied);
        self.publish(&mut pending, upto).await?;
        Ok(observer.published())
    }

    async fn apply(
        &self,
        pending: &mut PendingBatch,
        index: u64,
        payload: &[u8],
    ) -> Result<Applied, FatalError> {
        let entry = LogEntry::decode(payload)
            .map_err(|error| FatalError(format!("entry {index} cannot be read: {error}")))?;
        let mut transaction = match Transaction::begin(index, entry, &pending.requests) {
            Ok(transaction) => transaction,
            Err(retried) => return Ok(retried),
        };
        while let Some(step) = transaction.next_step() {
            pending.changed.extend(step.changes());
            let report = self.mailboxes.perform(transaction.cx.clone(), step).await?;
            transaction.record(report);
        }
        let mut applied = transaction.finish(&mut pending.requests);
        if applied.events.contains(&Event::Marked) {
            let state = self.state(pending, index).await?;
            self.pinned_snapshots.add(state);
        }
        let events = applied.events.drain(..).map(|event| (index, event));
        pending.events.extend(events);
        Ok(applied)
    }

    /// The state including applied but unpublished changes.
    async fn state(&self, pending: &PendingBatch, index: u64) -> Result<State, FatalError> {
        let mut state = State::clone(&self.views.load());
        self.mailboxes.copy(&pending.changed, &mut state).await?;
        state.requests = pending.requests.clone();
        state.index = index;
        Ok(state)
    }

    /// Publishes the batch. Readers see the new state before the subscriber gets its events, and
    /// the subscriber gets them before responses are sent.
    async fn publish(&self, pending: &mut PendingBatch, index: u64) -> Result<(), FatalError> {
        self.views
            .store(Arc::new(self.state(pending, index).await?));
        pending.changed.clear();
        self.pinned_snapshots.prune(index);
        let events = std::mem::take(&mut pending.events);
        let state = self.views.load_full();
        let update = Update::Applied { events, state };
        pending.subscriber.send(update).await;
        Ok(())
    }

    /// Health check: makes a round trip to every actor, serialized with log entries.
    pub(crate) async fn check(&self) -> Result<(), FatalError> {
        let _guard = self.pending.lock().await;
        let all = CollectionId::ALL.iter().copied().collect();
        self.mailboxes.copy(&all, &mut State::default()).await
    }

    /// Replaces the whole state with `state`.
    pub(crate) async fn replace(&self, state: State) -> Result<(), FatalError> {
        let mut pending = self.pending.lock().await;
        self.mailboxes.replace(&state).await?;
        pending.requests = state.requests.clone();
        let state = Arc::new(state);
        self.views.store(Arc::clone(&state));
        pending.subscriber.send(Update::Replaced(state)).await;
        Ok(())
    }

    /// See [`super::Actors::subscribe`].
    pub(crate) async fn subscribe(&self) -> (Arc<State>, Updates) {
        let mut pending = self.pending.lock().await;
        (self.views.load_full(), pending.subscriber.subscribe())
    }
}
