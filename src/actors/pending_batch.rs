//! A batch of log entries that is being applied.
//!
//! The batch is sent to the actor that has the next step, and stays there for as long as the steps
//! are for that actor. Lookups in a collection that the batch has not changed read the published
//! state. The appends to the audit log and the feed are made for many entries at once. A run of
//! entries that change only one collection therefore takes three messages.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use hearth_state::requests::Requests;
use hearth_state::{
    Applied, Collection, CollectionId, Event, Executed, LogEntry, State, Step, Task, Transaction,
};

use super::replica::FatalError;

/// A batch begins no further entry once its table writes and events have this size. Each entry is within its
/// budget, but a thousand of them are not.
const MAX_OUTPUT_BYTES: usize = 8 << 20;
/// The estimated size of an event, without the text that it shares with a table write.
const EVENT_BYTES: usize = 256;

/// What a batch needs next.
#[derive(Debug)]
pub(crate) enum Next {
    Perform(Step),
    /// Make the outstanding appends, then perform the step.
    AppendBefore(Step),
    /// Make the outstanding appends, then apply the atomic change of the entry with this index.
    ApplyChange(u64),
    /// Make the outstanding appends, then pin the state, which is that of this index.
    Pin(u64),
    /// Make the outstanding appends, then publish the state.
    Publish,
    Fail(FatalError),
}

/// The entries that remain, and the changes that are applied but not yet published.
#[derive(Debug)]
pub(crate) struct PendingBatch {
    entries: std::vec::IntoIter<(u64, Bytes)>,
    pub transaction: Option<Transaction>,
    /// The state before the batch.
    published: Arc<State>,
    /// The entries whose appends are outstanding. They come after those in `applied`.
    pub executed: Vec<Executed>,
    pub applied: Vec<Applied>,
    pub requests: Requests,
    /// The collections that may have changed.
    pub changed: BTreeSet<CollectionId>,
    pub events: Vec<(u64, Event)>,
    /// The estimated size of the table writes and events.
    pub output_bytes: usize,
}

impl PendingBatch {
    pub(crate) fn new(entries: Vec<(u64, Bytes)>, published: Arc<State>) -> Self {
        let count = entries.len();
        Self {
            entries: entries.into_iter(),
            transaction: None,
            executed: Vec::with_capacity(count),
            applied: Vec::with_capacity(count),
            requests: published.requests.clone(),
            published,
            changed: BTreeSet::new(),
            events: Vec::with_capacity(count),
            output_bytes: 0,
        }
    }

    /// The entries that did not fit into the batch.
    pub(crate) fn take_unapplied(&mut self) -> Vec<(u64, Bytes)> {
        self.entries.by_ref().collect()
    }

    /// Performs the task of the step that the batch has asked for, and advances.
    pub(crate) fn perform<C: Collection>(
        &mut self,
        collection: &mut C,
        task: Task<C::Command>,
    ) -> Next {
        if let Some(transaction) = &mut self.transaction {
            let report = collection.perform(&transaction.cx, task);
            transaction.record(report);
        }
        self.advance()
    }

    /// Finishes and begins entries until the batch needs an actor.
    pub(crate) fn advance(&mut self) -> Next {
        loop {
            if let Some(next) = self.next_actor_step() {
                return next;
            }
            if let Some(index) = self.finish_entry() {
                return Next::Pin(index);
            }

            if self.output_bytes >= MAX_OUTPUT_BYTES {
                return Next::Publish;
            }
            let Some((index, payload)) = self.entries.next() else {
                return Next::Publish;
            };
            if let Err(error) = self.begin_entry(index, &payload) {
                return Next::Fail(error);
            }
        }
    }

    /// The next step of the current entry that needs an actor. Lookups in collections that the batch
    /// has not changed are answered on the way, from the published state.
    fn next_actor_step(&mut self) -> Option<Next> {
        let transaction = self.transaction.as_mut()?;
        if transaction.has_change() {
            return Some(Next::ApplyChange(transaction.cx.index));
        }

        while let Some(step) = transaction.next_step() {
            self.changed.extend(step.changes());
            if Executed::must_precede(&step) && !self.executed.is_empty() {
                return Some(Next::AppendBefore(step));
            }
            if self.changed.contains(&step.collection()) {
                return Some(Next::Perform(step));
            }

            match self.published.resolve(&transaction.cx, step) {
                Ok(report) => transaction.record(report),
                Err(step) => return Some(Next::Perform(step)),
            }
        }
        None
    }

    /// Finishes the current entry, if there is one. Returns its index if it asks for the state to be
    /// pinned.
    fn finish_entry(&mut self) -> Option<u64> {
        let mut executed = self.transaction.take()?.finish(&mut self.requests);
        let index = executed.cx.index;
        let events = std::mem::take(&mut executed.applied.events);

        let stored = executed.applied.table.iter().map(|put| put.value.len());
        self.output_bytes += stored.sum::<usize>() + EVENT_BYTES * events.len();

        let pins_state = events.contains(&Event::Marked);
        self.events
            .extend(events.into_iter().map(|event| (index, event)));
        self.executed.push(executed);
        pins_state.then_some(index)
    }

    fn begin_entry(&mut self, index: u64, payload: &[u8]) -> Result<(), FatalError> {
        let entry = LogEntry::decode(payload)
            .map_err(|error| FatalError(format!("entry {index} cannot be read: {error}")))?;
        self.transaction = Some(Transaction::begin(index, entry, &self.requests));
        Ok(())
    }
}
