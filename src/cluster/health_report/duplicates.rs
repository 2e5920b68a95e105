//! Merges the findings that several nodes report about the same thing, so that one fault is one finding and one incident.

use std::collections::{BTreeMap, BTreeSet};

use hearth_base::telemetry::health::{Check, Runner};

use super::{Cause, Problem, Verdict};

impl Verdict {
    pub(super) fn merge_duplicates(&mut self) {
        self.merge_cluster_wide();
        self.merge_certificates();
    }

    /// Keeps the finding of the most senior node for each check of the whole cluster, so that a failover ends none of them.
    fn merge_cluster_wide(&mut self) {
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

    /// Makes one problem of the same finding about a certificate on several nodes, which usually share one.
    fn merge_certificates(&mut self) {
        let mut by_message = BTreeMap::<_, Vec<_>>::new();
        let certificates = self
            .problems
            .extract_if(.., |problem| problem.finding.is(Check::Certificate));
        for problem in certificates {
            let message = problem.finding.message.clone();
            by_message.entry(message).or_default().push(problem);
        }

        for (message, same) in by_message {
            let [first, _, ..] = &same[..] else {
                self.problems.extend(same);
                continue;
            };

            // In the same order on every node, because the text identifies the incident.
            let mut named = Vec::from_iter(same.iter().filter_map(|one| one.node.clone()));
            named.sort_by(|(_, one), (_, other)| one.cmp(other));
            let names = Vec::from_iter(named.iter().map(|(_, name)| name.as_str()));
            let text = format!("{}: {message}", names.join(", "));

            self.problems.push(Problem {
                cause: Some(Cause::new(named.len(), text.clone())),
                named,
                ..Problem::of_cluster(Check::Certificate, first.finding.severity, text)
            });
        }
    }
}
