//! Counts which values are still to be read, and which can still be written.

use std::collections::HashMap;

use super::{Action, Cell, Operation, Outcome};

/// Represents every value that is never read: these are equivalent.
const UNREAD: u64 = u64::MAX;

/// Counts the operations that are not linearized yet, by value.
#[derive(Default)]
pub(crate) struct Tally {
    reads: HashMap<u64, usize>,
    writes: HashMap<u64, usize>,
}

impl Tally {
    pub(crate) fn new(operations: &[&Operation]) -> Self {
        let mut tally = Self::default();
        operations.iter().for_each(|operation| tally.add(operation));
        tally
    }

    /// Counts an operation as not linearized.
    pub(crate) fn add(&mut self, operation: &Operation) {
        if let Some((counts, value)) = self.counts(operation) {
            *counts.entry(value).or_default() += 1;
        }
    }

    /// Stops counting an operation that has been linearized.
    pub(crate) fn remove(&mut self, operation: &Operation) {
        if let Some((counts, value)) = self.counts(operation) {
            *counts.entry(value).or_default() -= 1;
        }
    }

    /// Whether a remaining read returns a value that the key does not have and no remaining write
    /// sets.
    pub(crate) fn is_hopeless(&self, cell: Cell) -> bool {
        self.reads
            .keys()
            .any(|value| cell != Some(*value) && self.is_missed(Some(*value)))
    }

    /// Whether this value will be read later, but cannot be written again.
    pub(crate) fn is_missed(&self, cell: Cell) -> bool {
        cell.is_some_and(|value| {
            self.is_read(value) && self.writes.get(&value).is_none_or(|count| *count == 0)
        })
    }

    /// The value of the key, as far as later operations can tell.
    pub(crate) fn canonical_value(&self, cell: Cell) -> Cell {
        cell.map(|value| if self.is_read(value) { value } else { UNREAD })
    }

    /// The operation, as far as later operations can tell.
    pub(crate) fn canonical_action(&self, act: Action) -> Action {
        let value = |value| if self.is_read(value) { value } else { UNREAD };
        match act {
            Action::Put(it) => Action::Put(value(it)),
            Action::Create(it) => Action::Create(value(it)),
            Action::Update(it) => Action::Update(value(it)),
            Action::Delete | Action::Get => act,
        }
    }

    fn is_read(&self, value: u64) -> bool {
        self.reads.get(&value).is_some_and(|count| *count > 0)
    }

    fn counts(&mut self, operation: &Operation) -> Option<(&mut HashMap<u64, usize>, u64)> {
        match (operation.outcome, operation.value()) {
            (Outcome::Read(Some(value)), _) => Some((&mut self.reads, value)),
            (Outcome::Done | Outcome::Unknown, Some(value)) => Some((&mut self.writes, value)),
            _ => None,
        }
    }
}
