//! What must hold for the recorded traffic once the cluster is healthy again.

use std::collections::HashMap;

use super::Record;
use super::audit::Audit;
use crate::history::{Outcome, Verdict};
use crate::rest::Client;

/// The limit of the search for one key, in steps.
const MAX_SEARCH_STEPS: u64 = 20_000_000;

impl Record {
    /// Fails the test unless all audit logs are equal, every acknowledged write took effect once,
    /// and the history is linearizable.
    pub fn check(mut self, nodes: &[Client]) {
        self.read_everywhere(nodes);
        self.print_summary();
        assert!(
            self.unexpected.is_empty(),
            "{} unexpected responses: {:#?}",
            self.unexpected.len(),
            self.unexpected
        );
        let audit = same_audit(nodes);
        let written = audit.written(&self.plan.name);
        self.assert_exactly_once(&written);
        // The audit log shows which writes without a response took effect. Every value is written
        // by one request only.
        self.history.resolve_unknown(|operation| {
            operation.value().map(|value| written.contains_key(&value))
        });
        match self.history.check(MAX_SEARCH_STEPS) {
            Verdict::Linearizable => {}
            Verdict::NotLinearizable(reason) => panic!("{reason}"),
            Verdict::Unknown(reason) => panic!("the history is too hard to check: {reason}"),
        }
    }

    fn print_summary(&self) {
        let again = self
            .history
            .operations
            .iter()
            .filter(|operation| operation.via.len() > 1)
            .count();
        let gap = self.longest_gap();
        eprintln!(
            "{:?}, {} without response, {again} retried, longest gap between writes {gap:?}",
            self.counts(),
            self.without_response
        );
    }

    /// An acknowledged write is in the log once, a refused one never, and any other at most once.
    fn assert_exactly_once(&self, written: &HashMap<u64, usize>) {
        for operation in &self.history.operations {
            let Some(value) = operation.value() else {
                continue;
            };
            let times = written.get(&value).copied().unwrap_or_default();
            let right = match operation.outcome {
                Outcome::Done => times == 1,
                Outcome::Refused => times == 0,
                Outcome::Unknown | Outcome::Read(_) => times <= 1,
            };
            assert!(
                right,
                "{times} entries of the audit log are about {}:\n{operation}",
                operation.key
            );
        }
    }
}

/// The audit log, which must be the same at all nodes.
fn same_audit(nodes: &[Client]) -> Audit {
    let first = Audit::read(&nodes[0]);
    for (node, client) in nodes.iter().enumerate().skip(1) {
        let other = Audit::read(client);
        let lengths = (first.entries.len(), other.entries.len());
        let differ = first
            .entries
            .iter()
            .zip(&other.entries)
            .find(|(one, other)| one != other);
        assert!(
            first == other,
            "the audit logs of nodes 0 and {node} differ: {lengths:?} entries, {differ:?}"
        );
    }
    first
}
