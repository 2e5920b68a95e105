//! Produces a readable explanation of where a history stops being linearizable.

use std::time::Duration;

use super::checker::is_linearizable;
use super::{Operation, Outcome};

/// How many preceding operations are shown.
const CONTEXT_OPERATIONS: usize = 12;

/// Shows the first response for a key that no order explains, with the operations around it.
pub(crate) fn explain(key: &str, operations: &[&Operation], steps: u64) -> String {
    let last = first_violation(operations, steps);
    let until = last.map_or(Duration::MAX, |operation| operation.to);
    let mut before: Vec<_> = operations
        .iter()
        .filter(|operation| operation.from <= until)
        .collect();
    before.sort_by_key(|operation| operation.from);
    let lines: Vec<_> = before
        .iter()
        .rev()
        .take(CONTEXT_OPERATIONS)
        .rev()
        .map(|operation| format!("  {operation}"))
        .collect();
    let mut text = format!("no order of the operations on {key} explains");
    match last {
        Some(last) => text.push_str(&format!(
            "\n  {last}\nafter\n{}\n{}",
            lines.join("\n"),
            origin(last, operations)
        )),
        None => text.push_str(&format!(" {} operations", operations.len())),
    }
    text
}

/// The first operation whose response cannot be explained. All earlier responses can.
fn first_violation<'h>(operations: &[&'h Operation], steps: u64) -> Option<&'h Operation> {
    let (mut answered, open): (Vec<&Operation>, Vec<&Operation>) = operations
        .iter()
        .partition(|operation| operation.outcome != Outcome::Unknown);
    answered.sort_by_key(|operation| operation.to);
    let (mut low, mut high) = (0, answered.len());
    while low < high {
        let middle = low.midpoint(high);
        if is_linearizable_until(&answered, middle, &open, steps) == Some(false) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    answered.get(low).copied()
}

/// Like [`is_linearizable`], for the history as it was known when the response at `last` arrived.
fn is_linearizable_until(
    answered: &[&Operation],
    last: usize,
    open: &[&Operation],
    steps: u64,
) -> Option<bool> {
    let in_flight = answered[last + 1..]
        .iter()
        .chain(open)
        .filter(|operation| operation.from <= answered[last].to);
    let in_flight: Vec<_> = in_flight
        .map(|operation| Operation {
            outcome: Outcome::Unknown,
            ..(*operation).clone()
        })
        .collect();
    let known: Vec<_> = answered[..=last]
        .iter()
        .copied()
        .chain(&in_flight)
        .collect();
    is_linearizable(&known, steps)
}

/// Describes the write that produced the value that was read.
fn origin(read: &Operation, operations: &[&Operation]) -> String {
    let Outcome::Read(Some(value)) = read.outcome else {
        return String::new();
    };
    match operations
        .iter()
        .find(|operation| operation.value() == Some(value))
    {
        Some(write) => format!("{value} was written by\n  {write}\n"),
        None => format!("{value} was never written\n"),
    }
}
