//! Evaluates the health checks for the whole cluster.
//!
//! The result is the one list behind `hearth cluster status`, the API, the console's headline and the
//! metric. It has the findings that nodes report themselves (see `telemetry::health`), and those that
//! follow from the statuses of all members.

mod absences;
mod cpu;
mod duplicates;
mod links;
mod maintenance;
mod member;
mod node_checks;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::{Check, Finding, Runner, Severity};
use hearth_base::version;
use hearth_raft::NodeId;
use serde::{Deserialize, Serialize};

use self::absences::describe_absent;
pub use self::member::{MemberView, Obstacle};
pub use self::node_checks::disk_space;
use self::node_checks::{catching_up, node_findings};
use super::checksums::{Comparison, compare};
use super::incidents::{IncidentKey, Observation};
use super::quorum::{Voter, Voters};
use super::restart::MAX_LAG;
use super::status::zones::ZoneReport;
use super::status::{MemberStatus, Overview};

/// A disk has stalled when a flush of the log takes this long.
pub const STALL_TIMEOUT: Duration = Duration::from_secs(5);
const NON_VOTING: &str = " (non-voting)";

/// A fault that explains several findings.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Cause {
    /// How many nodes or links it covers. A fault shows and heals in steps, and an incident keeps the widest cause.
    pub extent: u32,
    pub text: String,
}

impl Cause {
    pub(crate) fn new(extent: usize, text: String) -> Self {
        let extent = extent.try_into().unwrap_or(u32::MAX);
        Self { extent, text }
    }
}

/// A finding and the node that it is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub finding: Finding,
    /// The node's id and name; `None` for a cluster-wide problem.
    pub node: Option<(NodeId, String)>,
    /// The ids and names of the nodes that the message itself names.
    pub named: Vec<(NodeId, String)>,
    /// The fault behind it. Problems with the same one are one incident.
    pub cause: Option<Cause>,
    /// What to do in this case, instead of the general remedy of its check.
    advice: Option<String>,
}

impl Problem {
    fn of_cluster(check: Check, severity: Severity, message: impl AsRef<str>) -> Self {
        Self {
            finding: Finding::new(check, severity, message),
            node: None,
            named: Vec::new(),
            cause: None,
            advice: None,
        }
    }

    fn of_node(member: &MemberStatus, finding: Finding) -> Self {
        Self {
            finding,
            node: Some((member.id, member.name.clone())),
            named: Vec::new(),
            cause: None,
            advice: None,
        }
    }

    /// Whether it says that its node answers, but could not stand in for another.
    fn is_impairment(&self) -> bool {
        Check::named(&self.finding.check).is_some_and(|check| check.impairs(self.finding.severity))
    }

    fn naming(mut self, members: &[&MemberView]) -> Self {
        self.named = members
            .iter()
            .map(|member| (member.id, member.name.clone()))
            .collect();
        self
    }

    /// The nodes that it is about. There are none if it is about the cluster.
    pub fn subjects(&self) -> Vec<&(NodeId, String)> {
        let reporter = self.node.iter().filter(|_| !self.finding.is_cluster_wide());
        reporter.chain(&self.named).collect()
    }

    /// What to do about it; `None` if only a newer release knows its check.
    pub fn remedy(&self) -> Option<&str> {
        self.advice.as_deref().or(self.finding.remedy())
    }

    /// The message, prefixed with the node's name.
    pub fn text(&self) -> String {
        match &self.node {
            Some((_, name)) => format!("{name}: {}", self.finding.message),
            None => self.finding.message.clone(),
        }
    }
}

/// The result of all health checks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// The most severe first.
    pub problems: Vec<Problem>,
    /// `None` in a cluster without zones.
    pub zones: Option<ZoneReport>,
    /// The problems that planned maintenance explains, which are not reported.
    expected: Vec<Problem>,
    /// For problems that name several nodes, the message about each of them alone.
    individual: BTreeMap<IncidentKey, String>,
    /// The number of members, and how many of them are reachable.
    members: usize,
    reachable: usize,
    /// How many more voters can fail without losing the quorum.
    pub tolerated_failures: u8,
}

impl Verdict {
    /// Runs all checks. `has_quorum` is false if the queried node knows that it has none.
    pub fn of(overview: &Overview, has_quorum: bool, now: Timestamp) -> Self {
        let members = &overview.members;
        let views = MemberView::all(overview);
        let in_contact = members
            .iter()
            .flat_map(|member| &member.report)
            .any(|report| report.in_contact == Some(true));
        let mut verdict = Self::of_replication(&views, has_quorum || in_contact);
        // Other nodes may well have a quorum.
        let own: Vec<_> = views
            .iter()
            .filter(|view| view.id == overview.queried_node)
            .collect();
        for problem in verdict
            .problems
            .iter_mut()
            .filter(|problem| problem.finding.is(Check::Quorum))
        {
            *problem = problem.clone().naming(&own);
        }
        let mut versions = BTreeSet::new();
        for member in members {
            let Some(report) = &member.report else {
                continue;
            };
            versions.insert(version::without_commit(&report.version));
            let findings = node_findings(report, now).chain(catching_up(member, report));
            verdict
                .problems
                .extend(findings.map(|finding| Problem::of_node(member, finding)));
        }
        verdict.problems.extend(cpu::starved_nodes(overview));
        verdict.advise_on_absences(&views, overview);
        verdict.check_links(&views);
        verdict.merge_duplicates();
        if overview.is_out_of_space() {
            let message =
                "too few voters have disk space left, so writes that add data are refused";
            verdict.problems.push(Problem::of_cluster(
                Check::DiskSpace,
                Severity::Critical,
                message,
            ));
        }
        verdict.zones = overview.zones();
        for (check, message) in [
            (Check::Zones, overview.zones_finding()),
            (Check::ArchiveRetention, overview.retention_finding()),
            (Check::Configuration, overview.configuration_finding()),
        ] {
            let problem = message.map(|text| Problem::of_cluster(check, Severity::Warning, text));
            verdict.problems.extend(problem);
        }
        verdict.check_maintenance(members, now);
        if versions.len() > 1 {
            let versions = Vec::from_iter(versions).join(", ");
            let message = format!("the nodes run different versions: {versions}");
            let problem = Problem::of_cluster(Check::Versions, Severity::Warning, message);
            verdict.problems.push(problem);
        }
        verdict.sorted()
    }

    /// Runs only the checks of quorum, progress, members, lag and checksums.
    fn of_replication(members: &[MemberView], has_quorum: bool) -> Self {
        let mut verdict = Self {
            individual: members.iter().filter_map(individual_message).collect(),
            members: members.len(),
            reachable: matching(members, |member| member.reachable).len(),
            tolerated_failures: MemberView::voters(members).tolerated_failures(),
            ..Self::default()
        };

        // A node without a quorum cannot tell whether the others are down or it is partitioned.
        if !is_quorum(members, |member| member.reachable) {
            verdict.problems.push(lost_quorum(members));
            verdict.check_diverged_logs(members);
            return verdict;
        }

        // Without a leader, only a stalled disk is a cause and not a consequence.
        let obstacle_of = |member: &MemberView| {
            let is_cause =
                |obstacle: &Obstacle| has_quorum || matches!(obstacle, Obstacle::StalledDisk(_));
            member.obstacle.filter(is_cause)
        };
        verdict.check_progress(members, obstacle_of, has_quorum);

        let checksums = members.iter().map(|member| member.checksum.as_ref());
        if matches!(compare(checksums), Comparison::Different(_)) {
            let message = "the nodes have diverged, their state checksums differ";
            verdict.add(Check::Divergence, Severity::Critical, message, &[]);
        }

        verdict.check_diverged_logs(members);
        verdict.check_members(members);
        for member in members {
            if let Some(obstacle) = obstacle_of(member) {
                let severity = match obstacle {
                    _ if !member.voter => Severity::Warning,
                    Obstacle::StalledDisk(_) => verdict.severity_of_loss(&[member]),
                    _ => Severity::Degraded,
                };
                verdict.add(
                    obstacle.check(),
                    severity,
                    obstacle.describe(&member.name),
                    &[member],
                );
            }
        }

        let lagging = matching(members, |member| member.lag > MAX_LAG);
        if !lagging.is_empty() && members.len() > 1 {
            verdict.add(
                Check::ReplicationLag,
                Severity::Degraded,
                describe_lagging(&lagging),
                &lagging,
            );
        }
        verdict.sorted()
    }

    fn add(
        &mut self,
        check: Check,
        severity: Severity,
        message: impl AsRef<str>,
        named: &[&MemberView],
    ) {
        self.problems
            .push(Problem::of_cluster(check, severity, message).naming(named));
    }

    fn check_progress(
        &mut self,
        members: &[MemberView],
        obstacle_of: impl Fn(&MemberView) -> Option<Obstacle>,
        has_quorum: bool,
    ) {
        if !is_quorum(members, |member| {
            member.reachable && obstacle_of(member).is_none()
        }) {
            let voters = members.iter().filter(|member| member.voter);
            let mut causes = Vec::from_iter(
                voters.filter_map(|one| Some(obstacle_of(one)?.describe(&one.name))),
            );
            let lost = matching(members, |member| member.voter && !member.reachable);
            causes.extend((!lost.is_empty()).then(|| describe_absent(&lost, "")));

            let message = format!("writes cannot be committed: {}", causes.join("; "));
            self.add(Check::Progress, Severity::Critical, message, &[]);
        } else if !has_quorum {
            let message = "no quorum, this node has no contact with a leader";
            self.add(Check::Quorum, Severity::Critical, message, &[]);
        }
    }

    /// One problem for each lost zone, one for the other failed voters, and one for the other failed learners.
    fn check_members(&mut self, members: &[MemberView]) {
        let mut failed = matching(members, MemberView::has_failed);

        for zone in BTreeSet::from_iter(members.iter().filter_map(|member| member.zone.as_deref()))
        {
            let is_inside = |member: &MemberView| member.zone.as_deref() == Some(zone);
            let inside = matching(members, is_inside);
            if !inside
                .iter()
                .all(|member| member.has_failed() && member.absent_state().is_none())
            {
                continue;
            }

            let message = match inside[..] {
                [only] => format!("{} is unreachable (all of zone {zone})", only.name),
                _ => format!("zone {zone} is unreachable ({})", sorted_names(&inside)),
            };
            let problem =
                Problem::of_cluster(Check::Members, self.severity_of_loss(&inside), &message);
            self.problems.push(Problem {
                cause: Some(Cause::new(inside.len(), message)),
                ..problem.naming(&inside)
            });
            failed.retain(|member| !is_inside(member));
        }

        let (voters, learners): (Vec<_>, Vec<_>) =
            failed.into_iter().partition(|member| member.voter);
        for (lost, suffix) in [(voters, ""), (learners, NON_VOTING)] {
            if !lost.is_empty() {
                self.add(
                    Check::Members,
                    self.severity_of_loss(&lost),
                    describe_absent(&lost, suffix),
                    &lost,
                );
            }
        }
    }

    fn severity_of_loss(&self, lost: &[&MemberView]) -> Severity {
        match self.tolerated_failures {
            _ if lost.iter().all(|member| !member.voter) => Severity::Warning,
            0 => Severity::Critical,
            _ => Severity::Degraded,
        }
    }

    /// Keeps what a leader has found until its successor has a result of its own.
    #[must_use]
    pub fn with_unchecked(mut self, overview: &Overview, previous: &Self) -> Self {
        for problem in &previous.problems {
            let Some(check) = Check::named(&problem.finding.check) else {
                continue;
            };

            let is_from_leader = problem.node.is_some()
                && (check.runner() == Runner::Leader || problem.finding.is_for_cluster);
            if is_from_leader && !overview.has_checked(check) && !self.has(check) {
                self.problems.push(problem.clone());
            }
        }
        self.sorted()
    }

    pub fn has(&self, check: Check) -> bool {
        self.problems
            .iter()
            .any(|problem| problem.finding.is(check))
    }

    /// Whether a problem keeps this node from counting as redundancy, although it answers.
    pub fn impairs(&self, node: NodeId) -> bool {
        let mut problems = self.problems.iter().chain(&self.expected);
        problems.any(|problem| {
            let mut nodes = problem.node.iter().chain(&problem.named);
            problem.is_impairment() && nodes.any(|(id, _)| *id == node)
        })
    }

    /// The remedy of the problem behind an incident, or else the general one of its check.
    pub fn remedy_for(&self, key: &IncidentKey) -> Option<String> {
        let is_behind = |problem: &&Problem| {
            let is_subject = |node| problem.subjects().iter().any(|(id, _)| *id == node);
            problem.finding.check == key.check && key.node.is_none_or(is_subject)
        };
        let remedy = match self.problems.iter().find(is_behind) {
            Some(problem) => problem.remedy(),
            None => Check::named(&key.check).map(Check::remedy),
        };
        remedy.map(str::to_owned)
    }

    /// The worst problem for each check and node.
    pub fn incidents(&self) -> BTreeMap<IncidentKey, Observation> {
        let mut incidents = BTreeMap::new();
        for problem in &self.problems {
            let nodes: Vec<_> = problem
                .subjects()
                .into_iter()
                .map(|(id, _)| Some(*id))
                .collect();
            let (nodes, message) = match nodes.is_empty() {
                true => (vec![None], problem.finding.message.clone()),
                // Other nodes repeat the message when the incident has ended.
                false => match &problem.named[..] {
                    [(_, name)] if problem.finding.is(Check::Quorum) => {
                        (nodes, problem.text().replace("this node", name))
                    }
                    _ => (nodes, problem.text()),
                },
            };
            for node in nodes {
                let key = IncidentKey {
                    check: problem.finding.check.clone(),
                    node,
                };
                let own = self
                    .individual
                    .get(&key)
                    .filter(|_| problem.named.len() > 1 && problem.cause.is_none());
                let message = own.unwrap_or(&message);
                incidents.entry(key).or_insert_with(|| Observation {
                    severity: problem.finding.severity,
                    message: message.clone(),
                    cause: problem.cause.clone(),
                });
            }
        }
        incidents
    }

    fn sorted(mut self) -> Self {
        let problems = &mut self.problems;
        problems.sort_by_key(|problem| Reverse(problem.finding.severity));
        self
    }

    /// The worst severity; `None` if no check has found anything.
    pub fn severity(&self) -> Option<Severity> {
        Some(self.problems.first()?.finding.severity)
    }

    /// Whether there is nothing worse than a warning.
    pub fn is_healthy(&self) -> bool {
        self.severity() <= Some(Severity::Warning)
    }

    /// One line: the state of the cluster, or its worst problem.
    pub fn headline(&self) -> String {
        let tolerance = match self.tolerated_failures {
            0 => "Tolerates no failures.".to_owned(),
            1 => "Tolerates 1 failure.".to_owned(),
            failures => format!("Tolerates {failures} failures."),
        };
        if let Some(worst) = self.problems.first().filter(|_| !self.is_healthy()) {
            let line = format!("{}: {}.", worst.finding.severity.label(), worst.text());
            let reduces_tolerance = [Check::Members, Check::DiskStall, Check::Connectivity];
            return match reduces_tolerance
                .into_iter()
                .any(|check| worst.finding.is(check))
            {
                true => format!("{line} {tolerance}"),
                false => line,
            };
        }
        let healthy = match self.problems.len() {
            0 => "Healthy".to_owned(),
            1 => "Healthy with 1 warning".to_owned(),
            warnings => format!("Healthy with {warnings} warnings"),
        };
        match (self.reachable, self.members) {
            (_, 0 | 1) => format!("{healthy}: single node."),
            (up, all) => format!("{healthy}: {up} of {all} nodes in sync. {tolerance}"),
        }
    }
}

fn matching(members: &[MemberView], matches: impl Fn(&MemberView) -> bool) -> Vec<&MemberView> {
    members.iter().filter(|member| matches(member)).collect()
}

/// Whether the voters that match would be a quorum if all their links worked.
fn is_quorum(members: &[MemberView], matches: impl Fn(&MemberView) -> bool) -> bool {
    let voters = members.iter().filter(|member| member.voter);
    let voters = voters.map(|member| Voter {
        is_working: matches(member),
        ..Voter::healthy(member.id, None)
    });
    Voters::from_iter(voters).has_quorum_without(&[])
}

fn lost_quorum(members: &[MemberView]) -> Problem {
    let voters = matching(members, |member| member.voter).len();
    let up = matching(members, |member| member.voter && member.reachable).len();
    let (explained, silent): (Vec<_>, Vec<_>) = matching(members, |member| !member.reachable)
        .into_iter()
        .partition(|member| member.absent_state().is_some());

    let mut details = format!("{up} of {voters} voters");
    if !explained.is_empty() {
        details = format!("{details}; {}", describe_absent(&explained, ""));
    }
    let silent = (!silent.is_empty())
        .then(|| format!("; {}", describe_nodes(&silent, "unreachable from here")));
    let message = format!(
        "no quorum, this node reaches {details}{}",
        silent.unwrap_or_default()
    );

    // The nodes on this side of a partition each have this finding, and are one incident.
    let together = matching(members, |member| member.reachable);
    let text = format!("no quorum, {} reach {details}", sorted_names(&together));
    let cause = (together.len() > 1).then(|| Cause::new(together.len(), text));
    Problem {
        cause,
        ..Problem::of_cluster(Check::Quorum, Severity::Critical, message)
    }
}

/// The same text on every node, whatever the order of seniority.
fn sorted_names(members: &[&MemberView]) -> String {
    let names = BTreeSet::from_iter(members.iter().map(|member| member.name.as_str()));
    Vec::from_iter(names).join(", ")
}

fn individual_message(member: &MemberView) -> Option<(IncidentKey, String)> {
    let (check, message) = if member.has_failed() {
        let suffix = if member.voter { "" } else { NON_VOTING };
        (Check::Members, describe_absent(&[member], suffix))
    } else if member.lag > MAX_LAG {
        (Check::ReplicationLag, describe_lagging(&[member]))
    } else {
        return None;
    };
    Some((IncidentKey::new(check, Some(member.id)), message))
}

fn describe_lagging(members: &[&MemberView]) -> String {
    describe_nodes(members, &format!("more than {MAX_LAG} entries behind"))
}

fn describe_nodes(members: &[&MemberView], what: &str) -> String {
    let verb = if members.len() == 1 { "is" } else { "are" };
    format!("{} {verb} {what}", sorted_names(members))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
pub(crate) mod tests;
