//! Searches for an order that explains a history.
//!
//! This is the algorithm of Wing and Gong with the improvement by Lowe: it remembers the states
//! that it has tried.

use std::collections::HashSet;
use std::time::Duration;

use super::tally::Tally;
use super::{Action, Cell, Operation, Outcome};

/// Whether these operations on one key are linearizable. `None` if the search needs more than
/// `steps` steps.
pub(crate) fn is_linearizable(operations: &[&Operation], steps: u64) -> Option<bool> {
    let mut search = Search::new(operations);
    for _ in 0..steps {
        match search.step() {
            Step::Continue => {}
            Step::Found => return Some(true),
            Step::Exhausted => return Some(false),
        }
    }
    None
}

enum Step {
    Continue,
    Found,
    Exhausted,
}

/// A depth-first search. At each depth it tries every operation that may come next.
struct Search<'h> {
    /// The completed operations, by request time, then those without a response.
    operations: Vec<&'h Operation>,
    /// The number of completed operations.
    completed: usize,
    /// How many of those are not linearized yet.
    remaining: usize,
    placed: Bits,
    tally: Tally,
    path: Vec<Frame>,
    /// The visited states: the set of linearized operations, and the value of the key.
    seen: HashSet<(Box<[u64]>, Cell)>,
}

/// The value of the key at one depth, and what may come next.
struct Frame {
    /// The operation that led here. `None` at the start.
    by: Option<usize>,
    cell: Cell,
    /// The value before, if the operation that led here may never have taken effect.
    without: Option<Cell>,
    /// Still to be tried, the best last.
    candidates: Vec<usize>,
}

impl<'h> Search<'h> {
    fn new(given: &[&'h Operation]) -> Self {
        let (mut operations, mut open): (Vec<&Operation>, Vec<&Operation>) = given
            .iter()
            .partition(|operation| operation.outcome != Outcome::Unknown);
        // A read without a response constrains nothing.
        open.retain(|operation| operation.action != Action::Get);
        operations.sort_by_key(|operation| operation.from);
        let completed = operations.len();
        operations.append(&mut open);
        let (placed, tally) = (Bits::new(operations.len()), Tally::new(&operations));
        let mut search = Self {
            operations,
            completed,
            remaining: completed,
            placed,
            tally,
            path: Vec::new(),
            seen: HashSet::new(),
        };
        if !search.tally.is_hopeless(None) {
            search.enter(None, None, None);
        }
        search
    }

    fn step(&mut self) -> Step {
        if self.remaining == 0 {
            return Step::Found;
        }
        let Some(frame) = self.path.last_mut() else {
            return Step::Exhausted;
        };
        let (cell, without) = (frame.cell, frame.without);
        match frame.candidates.pop() {
            Some(candidate) => self.try_next(candidate, cell, without),
            None => self.backtrack(),
        }
        Step::Continue
    }

    /// Linearizes an operation next, if that explains its response and leads to a new state.
    fn try_next(&mut self, candidate: usize, cell: Cell, without: Option<Cell>) {
        let (operation, open) = (self.operations[candidate], candidate >= self.completed);
        let Some(next) = operation.follow(cell) else {
            return;
        };
        // An operation without a response matters only if the next one sees its effect.
        let is_redundant = without.is_some_and(|without| operation.follow(without) == Some(next))
            || (open && next == cell);
        if is_redundant {
            return;
        }
        self.place(candidate);
        let dead = next != cell && self.tally.is_missed(cell);
        if !dead
            && self
                .seen
                .insert((self.placed.compact(), self.tally.canonical_value(next)))
        {
            self.enter(Some(candidate), next, open.then_some(cell));
        } else {
            self.displace(candidate);
        }
    }

    fn place(&mut self, at: usize) {
        self.placed.flip(at);
        self.tally.remove(self.operations[at]);
        self.remaining -= usize::from(at < self.completed);
    }

    fn displace(&mut self, at: usize) {
        self.placed.flip(at);
        self.tally.add(self.operations[at]);
        self.remaining += usize::from(at < self.completed);
    }

    fn enter(&mut self, by: Option<usize>, cell: Cell, without: Option<Cell>) {
        let candidates = self.candidates();
        self.path.push(Frame {
            by,
            cell,
            without,
            candidates,
        });
    }

    fn backtrack(&mut self) {
        if let Some(by) = self.path.pop().and_then(|frame| frame.by) {
            self.displace(by);
        }
    }

    /// The operations that may come next: they began before any other operation that is not yet
    /// linearized had completed. Those without a response are tried last.
    fn candidates(&self) -> Vec<usize> {
        let mut first_response = Duration::MAX;
        let mut completed = Vec::new();
        for at in self.placed.first_unset()..self.completed {
            let operation = self.operations[at];
            if operation.from > first_response {
                break;
            }
            if !self.placed.has(at) {
                first_response = first_response.min(operation.to);
                completed.push(at);
            }
        }
        completed.sort_by_key(|at| std::cmp::Reverse(self.operations[*at].to));
        let mut candidates = self.open(first_response);
        candidates.append(&mut completed);
        candidates
    }

    /// The operations without a response that had begun by `then`. Equivalent ones are listed once.
    fn open(&self, then: Duration) -> Vec<usize> {
        let mut kinds = HashSet::new();
        let waiting = (self.completed..self.operations.len())
            .filter(|at| !self.placed.has(*at) && self.operations[*at].from <= then);
        waiting
            .filter(|at| kinds.insert(self.tally.canonical_action(self.operations[*at].action)))
            .collect()
    }
}

/// A set of small numbers.
struct Bits(Vec<u64>);

impl Bits {
    fn new(length: usize) -> Self {
        Self(vec![0; length.div_ceil(64)])
    }

    fn has(&self, at: usize) -> bool {
        self.0[at / 64] >> (at % 64) & 1 == 1
    }

    fn flip(&mut self, at: usize) {
        self.0[at / 64] ^= 1 << (at % 64);
    }

    /// How many words at the beginning are full.
    fn full_words(&self) -> usize {
        self.0.iter().take_while(|word| **word == u64::MAX).count()
    }

    /// A number at or before the first one that is not in the set.
    fn first_unset(&self) -> usize {
        self.full_words() * 64
    }

    /// A short form of the set: the number of full words at the beginning, then the other words
    /// that are not empty.
    fn compact(&self) -> Box<[u64]> {
        let full = self.full_words();
        let rest = self
            .0
            .iter()
            .enumerate()
            .skip(full)
            .filter(|(_, word)| **word != 0);
        std::iter::once(full as u64)
            .chain(rest.flat_map(|(at, word)| [at as u64, *word]))
            .collect()
    }
}
