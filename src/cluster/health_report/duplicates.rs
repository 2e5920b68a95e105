//! Merges the findings that every node reports about the whole cluster, so that a failover ends none of them.

use std::collections::BTreeSet;

use hearth_base::telemetry::health::{Check, Runner};

use super::Verdict;

impl Verdict {
    /// Keeps the finding of the most senior node for each of these checks.
    pub(super) fn merge_duplicates(&mut self) {
        let mut seen = BTreeSet::new();
        self.problems.retain_mut(|problem| {
            let is_shared =
                |check: &Check| matches!(check.runner(), Runner::EveryNode | Runner::AnyNode);
            let Some(check) = Check::named(&problem.finding.check).filter(is_shared) else {
                return true;
            };
            problem.node = None;
            seen.insert(check)
        });
    }
}
