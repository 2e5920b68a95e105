//! The findings about broken links between running nodes, grouped by their cause.

use std::collections::BTreeSet;

use hearth_base::telemetry::health::{Check, Severity};
use hearth_raft::NodeId;

use super::absences::link_advice;
use super::{Cause, MemberView, Problem, Verdict, sorted_names};

/// Two running members, of which the first gets no answers from the second.
#[derive(Clone, Copy)]
struct BrokenLink<'m> {
    from: &'m MemberView,
    to: &'m MemberView,
}

impl<'m> BrokenLink<'m> {
    fn is_mutual(self) -> bool {
        self.to.misses(self.from)
    }

    fn ends(self) -> [&'m MemberView; 2] {
        [self.from, self.to]
    }

    fn touches(self, node: NodeId) -> bool {
        self.from.id == node || self.to.id == node
    }

    /// `None` if the caller does not say why the link fails.
    fn advice(self) -> Option<String> {
        let (_, failure) = self
            .from
            .failed_calls
            .iter()
            .find(|(to, _)| *to == self.to.id)?;
        Some(link_advice(&self.to.name, failure))
    }

    fn describe(self) -> String {
        match self.is_mutual() {
            true => format!(
                "{} and {} cannot reach each other",
                self.from.name, self.to.name
            ),
            false => format!("{} cannot reach {}", self.from.name, self.to.name),
        }
    }
}

/// A link that is broken in both directions is listed once.
fn broken_links(members: &[MemberView]) -> Vec<BrokenLink<'_>> {
    let pairs = members
        .iter()
        .flat_map(|from| members.iter().map(move |to| BrokenLink { from, to }));
    let broken = pairs.filter(|link| link.from.misses(link.to));
    broken
        .filter(|link| link.from.id < link.to.id || !link.is_mutual())
        .collect()
}

/// The pairs of zones in which no node of the first reaches any of the second, each with its description and its nodes.
fn separated_zones(members: &[MemberView]) -> Vec<([&str; 2], String, Vec<&MemberView>)> {
    let running = || members.iter().filter(|member| member.reachable);
    let inside = |zone: &str| {
        Vec::from_iter(running().filter(|member| member.zone.as_deref() == Some(zone)))
    };
    let misses = |from: &str, to: &str| {
        inside(from)
            .iter()
            .all(|one| inside(to).iter().all(|other| one.misses(other)))
    };

    let zones = BTreeSet::from_iter(running().filter_map(|member| member.zone.as_deref()));
    let pairs = zones
        .iter()
        .flat_map(|from| zones.iter().map(move |to| (*from, *to)));
    let separated = pairs
        .filter(|(from, to)| misses(from, to))
        .filter_map(|(from, to)| {
            let nodes = [inside(from), inside(to)].concat();
            let names = sorted_names(&nodes);
            let message = match misses(to, from) {
                true if to < from => return None,
                true => format!("zones {from} and {to} cannot reach each other ({names})"),
                false => format!("zone {from} cannot reach zone {to} ({names})"),
            };
            Some(([from, to], message, nodes))
        });
    separated.collect()
}

fn cause_of(links: &[BrokenLink<'_>], text: String) -> Cause {
    let directions = links.iter().map(|link| 1 + usize::from(link.is_mutual()));
    Cause::new(directions.sum(), text)
}

/// Describes several links as one fault, if they all end at the same node.
fn shared_cause(links: &[BrokenLink<'_>]) -> Option<Cause> {
    let [first, _, ..] = links else {
        return None;
    };
    let hub = first
        .ends()
        .into_iter()
        .find(|end| links.iter().all(|link| link.touches(end.id)))?;

    let others = links
        .iter()
        .flat_map(|link| link.ends())
        .filter(|end| end.id != hub.id);
    let others = sorted_names(&Vec::from_iter(others));
    let text = format!("the links between {} and {others} are broken", hub.name);
    Some(cause_of(links, text))
}

impl Verdict {
    /// Run it after the checks that a broken link also makes fail.
    pub(super) fn check_links(&mut self, members: &[MemberView]) {
        let mut links = broken_links(members);

        for ([one, other], message, nodes) in separated_zones(members) {
            let joins = |link: &BrokenLink<'_>| {
                let zones = link.ends().map(|end| end.zone.as_deref());
                zones == [Some(one), Some(other)]
                    || zones == [Some(other), Some(one)] && link.is_mutual()
            };
            let between = Vec::from_iter(links.extract_if(.., |link| joins(link)));

            let problem =
                Problem::of_cluster(Check::Connectivity, self.link_severity(&between), &message);
            self.add_link_problem(problem.naming(&nodes), cause_of(&between, message), &nodes);
        }

        let shared = shared_cause(&links);
        for link in links {
            // The pings of a node that has just restarted have not succeeded yet.
            let subject = if link.to.in_maintenance {
                link.to
            } else {
                link.from
            };
            let problem = Problem {
                advice: link.advice(),
                ..Problem::of_cluster(
                    Check::Connectivity,
                    self.link_severity(&[link]),
                    link.describe(),
                )
            };

            let cause = shared
                .clone()
                .unwrap_or_else(|| cause_of(&[link], link.describe()));
            self.add_link_problem(problem.naming(&[subject]), cause, &link.ends());
        }
    }

    fn link_severity(&self, links: &[BrokenLink<'_>]) -> Severity {
        let joins_voters = links.iter().any(|link| link.from.voter && link.to.voter);
        match joins_voters && self.tolerated_failures == 0 {
            true => Severity::Critical,
            false => Severity::Degraded,
        }
    }

    /// Also attributes to this cause that the nodes at its ends lack a leader, or lag.
    fn add_link_problem(&mut self, mut problem: Problem, cause: Cause, ends: &[&MemberView]) {
        for other in self
            .problems
            .iter_mut()
            .filter(|other| other.cause.is_none())
        {
            let is_consequence = (other.finding.is(Check::Connectivity)
                || other.finding.is(Check::ReplicationLag))
                && other
                    .subjects()
                    .iter()
                    .all(|(id, _)| ends.iter().any(|end| end.id == *id));
            other.cause = is_consequence.then(|| cause.clone());
        }

        // Among problems of one severity, it must precede its consequences.
        let consequence = self
            .problems
            .iter()
            .position(|other| other.cause.as_ref() == Some(&cause));
        problem.cause = Some(cause);
        self.problems
            .insert(consequence.unwrap_or(self.problems.len()), problem);
    }
}
