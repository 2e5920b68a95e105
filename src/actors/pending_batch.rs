//! A batch of log entries that is being applied.
//!
//! The batch carries a copy of the whole state, from which commands read. It is sent to the actor that has the next
//! step, and stays there for as long as the steps are for that actor. The appends to the audit log and the feed are
//! made for many entries at once. A run of entries that change only one collection therefore takes three messages.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use hearth_state::{Applied, CollectionId, Event, Executed, LogEntry, State, Step, Transaction};

use super::replica::FatalError;
use super::transitions::{Slot, Transition, Watched};

/// A batch begins no further entry once its table writes and events have this size. Each entry is within its
/// budget, but a thousand of them are not.
const MAX_OUTPUT_BYTES: usize = 8 << 20;
/// The estimated size of an event, without the text that it shares with a table write.
const EVENT_BYTES: usize = 256;

/// What a batch needs next. Except for `Perform`, the outstanding appends must be made first.
#[derive(Debug)]
pub(crate) enum Next {
    Perform(Step),
    /// A step that depends on the appends.
    AppendBefore(Step),
    /// The current entry is an atomic change.
    ApplyChange,
    /// A watched entry has begun.
    KeepBefore,
    /// An entry has ended that is watched, or that `pins` the state.
    KeepAfter {
        pins: bool,
    },
    Publish,
    Fail(FatalError),
}

/// The entries that remain, and the changes that are applied but not yet published.
#[derive(Debug)]
pub(crate) struct PendingBatch {
    entries: std::vec::IntoIter<(u64, Bytes)>,
    transaction: Option<Transaction>,
    /// The state after the steps so far.
    pub state: State,
    /// The entries whose appends are outstanding. They come after those in `applied`.
    pub executed: Vec<Executed>,
    pub applied: Vec<Applied>,
    pub events: Vec<(u64, Event)>,
    /// The estimated size of the table writes and events.
    pub output_bytes: usize,
    watched: Watched,
    /// Those who watch the current entry, and the state before it.
    watchers: Vec<Arc<Slot>>,
    before: Option<Arc<State>>,
}

impl PendingBatch {
    pub(crate) fn new(entries: Vec<(u64, Bytes)>, state: State, watched: Watched) -> Self {
        let count = entries.len();
        Self {
            entries: entries.into_iter(),
            transaction: None,
            state,
            executed: Vec::with_capacity(count),
            applied: Vec::with_capacity(count),
            events: Vec::with_capacity(count),
            output_bytes: 0,
            watched,
            watchers: Vec::new(),
            before: None,
        }
    }

    /// The entries that did not fit into the batch.
    pub(crate) fn take_unapplied(&mut self) -> Vec<(u64, Bytes)> {
        self.entries.by_ref().collect()
    }

    /// Performs the step that the batch has asked for, and those after it while they are for the same collection.
    pub(crate) fn perform(&mut self, mut step: Step) -> Next {
        let collection = step.collection();
        loop {
            if let Some(transaction) = &mut self.transaction {
                let result = self.state.perform(&transaction.cx, step);
                transaction.record(result);
            }

            match self.advance() {
                Next::Perform(next) if next.collection() == collection => step = next,
                next => return next,
            }
        }
    }

    /// Applies the current entry's atomic change. Returns the collections that their actors must replace.
    pub(crate) fn apply_change(&mut self) -> BTreeSet<CollectionId> {
        match &mut self.transaction {
            Some(transaction) => transaction.apply_change(&mut self.state),
            None => BTreeSet::new(),
        }
    }

    pub(crate) fn append_to_audit(&mut self) {
        for entry in &mut self.executed {
            entry.append_to_audit(&mut self.state.audit);
        }
    }

    pub(crate) fn append_to_feed(&mut self) {
        for entry in &mut self.executed {
            entry.append_to_feed(&mut self.state.changes);
        }
    }

    /// Keeps the state before the current entry, which has had no step yet.
    pub(crate) fn keep_before(&mut self) {
        let mut before = self.state.clone();
        before.index = before.index.saturating_sub(1);
        self.before = Some(Arc::new(before));
    }

    /// Gives those who watch the entry that has ended the states before and after it.
    pub(crate) fn keep_after(&mut self) {
        let Some(before) = self.before.take() else {
            return;
        };

        let after = Arc::new(self.state.clone());
        let transition = Transition { before, after };
        for slot in self.watchers.drain(..) {
            slot.get_or_init(|| transition.clone());
        }
    }

    /// Finishes and begins entries until the batch needs an actor.
    pub(crate) fn advance(&mut self) -> Next {
        loop {
            if let Some(next) = self.next_step().or_else(|| self.finish_entry()) {
                return next;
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
            if !self.watchers.is_empty() {
                return Next::KeepBefore;
            }
        }
    }

    /// The next step of the current entry.
    fn next_step(&mut self) -> Option<Next> {
        let transaction = self.transaction.as_mut()?;
        if transaction.has_change() {
            return Some(Next::ApplyChange);
        }

        let step = transaction.next_step(&self.state)?;
        if Executed::must_precede(&step) && !self.executed.is_empty() {
            return Some(Next::AppendBefore(step));
        }
        Some(Next::Perform(step))
    }

    /// Finishes the current entry, if there is one. Returns what it needs before the next one begins.
    fn finish_entry(&mut self) -> Option<Next> {
        let mut executed = self.transaction.take()?.finish(&mut self.state.requests);
        let index = executed.cx.index;
        let events = std::mem::take(&mut executed.applied.events);

        let stored = executed.applied.table.iter().map(|put| put.value.len());
        self.output_bytes += stored.sum::<usize>() + EVENT_BYTES * events.len();

        let pins = events.contains(&Event::Marked);
        self.events
            .extend(events.into_iter().map(|event| (index, event)));
        self.executed.push(executed);
        (pins || self.before.is_some()).then_some(Next::KeepAfter { pins })
    }

    fn begin_entry(&mut self, index: u64, payload: &[u8]) -> Result<(), FatalError> {
        let entry = LogEntry::decode(payload)
            .map_err(|error| FatalError(format!("entry {index} cannot be read: {error}")))?;
        let transaction = Transaction::begin(index, entry, &self.state.requests);

        let id = transaction.request_id();
        let slots = self.watched.iter().filter(|(own, _)| Some(*own) == id);
        self.watchers = slots.filter_map(|(_, slot)| slot.upgrade()).collect();

        self.state.index = index;
        self.transaction = Some(transaction);
        Ok(())
    }
}
