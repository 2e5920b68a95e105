//! Merges the findings that every node reports about the whole cluster, so that a failover ends none of them.

use std::collections::BTreeSet;

use hearth_base::telemetry::health::Check;

use super::Verdict;

const REPORTED_BY_ALL: [Check; 3] = [Check::Backup, Check::Elections, Check::Redundancy];

impl Verdict {
    /// Keeps the finding of the most senior node for each of these checks.
    pub(super) fn merge_duplicates(&mut self) {
        let mut seen = BTreeSet::new();
        self.problems.retain_mut(|problem| {
            let mut checks = REPORTED_BY_ALL.into_iter();
            let Some(check) = checks.find(|check| problem.finding.is(*check)) else {
                return true;
            };
            problem.node = None;
            seen.insert(check)
        });
    }
}
