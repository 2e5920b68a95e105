//! Checks that a client history is linearizable: some sequential order of the operations explains
//! every response.
//!
//! Each key is checked separately, since operations on one key do not affect another one. A key is
//! a property, a user or a room.

mod checker;
mod explain;
mod tally;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// The value of a key, or `None` if it does not exist. Every write has a unique value.
pub type Cell = Option<u64>;

/// An operation on a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// Sets the value, whether the key exists or not.
    Put(u64),
    /// Sets the value if the key does not exist.
    Create(u64),
    /// Sets the value if the key exists.
    Update(u64),
    /// Removes the key if it exists.
    Delete,
    /// Reads the value.
    Get,
}

/// The response to an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Outcome {
    /// Success.
    Done,
    /// Refused, because the key exists or does not exist.
    Refused,
    /// The value that was read.
    Read(Cell),
    /// No response. The operation may have taken effect, may still do so, or never will.
    Unknown,
}

/// A request with its response. Requests that certainly had no effect are left out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    pub key: String,
    /// The client.
    pub client: usize,
    pub action: Action,
    pub outcome: Outcome,
    /// When the request was sent, on the clock that all clients share.
    pub from: Duration,
    /// When the response arrived. Meaningless if there was none.
    pub to: Duration,
    /// The nodes that the request was sent to, in order.
    pub via: Vec<usize>,
}

/// The operations of all clients.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// In any order.
    pub operations: Vec<Operation>,
}

/// The result of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Some order explains every response.
    Linearizable,
    /// No order does. The text shows where it fails.
    NotLinearizable(String),
    /// The search took too many steps. The text names the key.
    Unknown(String),
}

/// The sequential specification of a key: the new value and the outcome of an operation.
pub fn perform(cell: Cell, action: Action) -> (Cell, Outcome) {
    match (action, cell) {
        (Action::Put(value), _)
        | (Action::Create(value), None)
        | (Action::Update(value), Some(_)) => (Some(value), Outcome::Done),
        (Action::Delete, Some(_)) => (None, Outcome::Done),
        (Action::Create(_), Some(_)) | (Action::Update(_) | Action::Delete, None) => {
            (cell, Outcome::Refused)
        }
        (Action::Get, _) => (cell, Outcome::Read(cell)),
    }
}

impl Operation {
    /// The value after this operation, if its outcome is consistent with `cell`. An unknown outcome
    /// always is.
    fn follow(&self, cell: Cell) -> Option<Cell> {
        let (next, outcome) = perform(cell, self.action);
        (self.outcome == Outcome::Unknown || self.outcome == outcome).then_some(next)
    }

    /// The value that it writes.
    pub fn value(&self) -> Option<u64> {
        match self.action {
            Action::Put(value) | Action::Create(value) | Action::Update(value) => Some(value),
            Action::Delete | Action::Get => None,
        }
    }
}

impl History {
    /// Checks every key, each with at most `steps` search steps.
    pub fn check(&self, steps: u64) -> Verdict {
        let mut verdict = Verdict::Linearizable;
        for (key, operations) in self.by_key() {
            match checker::is_linearizable(&operations, steps) {
                Some(true) => {}
                Some(false) => {
                    return Verdict::NotLinearizable(explain::explain(key, &operations, steps));
                }
                None => {
                    verdict = Verdict::Unknown(format!(
                        "{key}: {} operations, no verdict after {steps} steps",
                        operations.len()
                    ))
                }
            }
        }
        verdict
    }

    /// Resolves operations with an unknown outcome from other evidence: they took effect at some
    /// time, or never. `None` leaves one unresolved.
    pub fn resolve_unknown(&mut self, known: impl Fn(&Operation) -> Option<bool>) {
        self.operations.retain_mut(|operation| {
            let found = if operation.outcome == Outcome::Unknown {
                known(operation)
            } else {
                None
            };
            if found == Some(true) {
                (operation.outcome, operation.to) = (Outcome::Done, Duration::MAX);
            }
            found != Some(false)
        });
    }

    fn by_key(&self) -> BTreeMap<&str, Vec<&Operation>> {
        let mut keys = BTreeMap::<_, Vec<_>>::new();
        for operation in &self.operations {
            keys.entry(operation.key.as_str())
                .or_default()
                .push(operation);
        }
        keys
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let until = if self.outcome == Outcome::Unknown || self.to == Duration::MAX {
            "...".into()
        } else {
            format!("{:.6}", self.to.as_secs_f64())
        };
        let (from, client) = (self.from.as_secs_f64(), self.client);
        write!(
            f,
            "{from:12.6} to {until:>12} s, client {client:2} by nodes {:?}: {:?} -> {:?}",
            self.via, self.action, self.outcome
        )
    }
}
