//! Evaluates the health checks for the whole cluster.
//!
//! The result is the one list behind `hearth cluster status`, the API, the console's headline and the
//! metric. It has the findings that nodes report themselves (see `telemetry::health`), and those that
//! follow from the statuses of all members.

mod duplicates;
mod maintenance;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hearth_base::clock::{self, Timestamp};
use hearth_base::telemetry::health::{Check, Finding, Severity, expires_soon};
use hearth_base::version;
use hearth_raft::NodeId;

use super::checksums::{Comparison, compare};
use super::incidents::IncidentKey;
use super::raft_group::unnamed;
use super::restart::{self, MAX_LAG};
use super::status::zones::ZoneReport;
use super::status::{MemberStatus, NodeReport, Overview};

/// A disk has stalled when a flush of the log takes this long.
pub const STALL_TIMEOUT: Duration = Duration::from_secs(5);
/// A disk is low on space when less than this percentage is free.
const DISK_LOW_PERCENT: u64 = 10;
/// A disk is critically full when its free space is below both this percentage and this many bytes.
const DISK_CRITICAL: (u64, u64) = (1, 1 << 30);
/// The same for its inodes.
const INODES_CRITICAL: (u64, u64) = (1, 1000);
const NON_VOTING: &str = " (non-voting)";

/// A finding and the node that it is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub finding: Finding,
    /// The node's id and name; `None` for a cluster-wide problem.
    pub node: Option<(NodeId, String)>,
    /// The ids and names of the nodes that the message itself names.
    pub named: Vec<(NodeId, String)>,
}

impl Problem {
    fn of_cluster(check: Check, severity: Severity, message: impl AsRef<str>) -> Self {
        Self {
            finding: Finding::new(check, severity, message),
            node: None,
            named: Vec::new(),
        }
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
    tolerated_failures: usize,
}

/// A member's input to the quorum, membership, lag and divergence checks.
#[derive(Clone, Debug)]
pub struct MemberView {
    pub id: NodeId,
    pub name: String,
    pub voter: bool,
    pub reachable: bool,
    pub in_maintenance: bool,
    /// See [`MemberStatus::waiting`].
    pub waiting: Option<String>,
    /// How many log entries it has not applied yet.
    pub lag: u64,
    /// The checksum of its whole state, if one was requested.
    pub checksum: Option<Vec<u8>>,
    /// Why it stores no new entries, although it answers.
    pub obstacle: Option<Obstacle>,
}

impl MemberView {
    /// Whether it is absent, and planned maintenance does not explain that.
    fn has_failed(&self) -> bool {
        !self.reachable && (!self.in_maintenance || self.waiting.is_some())
    }
}

/// Why a member that answers stores no new entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// A flush takes this long.
    StalledDisk(Duration),
    NoLeader,
    NotAcknowledging,
}

impl Obstacle {
    fn check(self) -> Check {
        match self {
            Self::StalledDisk(_) => Check::DiskStall,
            Self::NoLeader => Check::Connectivity,
            Self::NotAcknowledging => Check::ReplicationLag,
        }
    }

    fn describe(self, name: &str) -> String {
        match self {
            Self::StalledDisk(delay) => format!(
                "the disk of {name} has stalled (a sync takes {} s or more)",
                delay.as_secs()
            ),
            Self::NoLeader => format!("{name} has no contact with a leader"),
            Self::NotAcknowledging => format!("{name} does not acknowledge new log entries"),
        }
    }
}

impl Verdict {
    /// Runs all checks. `has_quorum` is false if the queried node knows that it has none.
    pub fn of(overview: &Overview, has_quorum: bool, now: Timestamp) -> Self {
        let members = &overview.members;
        let views: Vec<MemberView> = members
            .iter()
            .map(|member| view(member, overview))
            .collect();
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
        verdict.problems.extend(cut_links(members, &views));
        let mut versions = BTreeSet::new();
        for member in members {
            let Some(report) = &member.report else {
                continue;
            };
            versions.insert(version::without_commit(&report.version));
            let findings = node_findings(report, now).chain(catching_up(member, report));
            let problems = findings.map(|finding| Problem {
                finding,
                node: Some((member.id, member.name.clone())),
                named: Vec::new(),
            });
            verdict.problems.extend(problems);
        }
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
    pub fn of_replication(members: &[MemberView], has_quorum: bool) -> Self {
        let matching = |matches: fn(&MemberView) -> bool| {
            members
                .iter()
                .filter(|member| matches(member))
                .collect::<Vec<_>>()
        };
        let voters = matching(|member| member.voter).len();
        let lost_voters = matching(|member| member.voter && !member.reachable);
        let writing =
            matching(|member| member.voter && member.reachable && member.obstacle.is_none());
        let current = writing
            .iter()
            .filter(|member| member.lag <= MAX_LAG)
            .count();
        let (up, quorum) = (voters - lost_voters.len(), voters / 2 + 1);
        let mut verdict = Self {
            problems: Vec::new(),
            zones: None,
            expected: Vec::new(),
            individual: members.iter().filter_map(individual_message).collect(),
            members: members.len(),
            reachable: matching(|member| member.reachable).len(),
            tolerated_failures: current.saturating_sub(quorum),
        };
        let mut add = |check, severity, message: String, named: &[&MemberView]| {
            verdict
                .problems
                .push(Problem::of_cluster(check, severity, message).naming(named));
        };
        // A node without a quorum cannot tell whether the others are down or it is partitioned.
        if up < quorum {
            let mut message = format!("no quorum, this node reaches {up} of {voters} voters");
            let waiting = matching(|member| !member.reachable && member.waiting.is_some());
            if !waiting.is_empty() {
                message = format!("{message}; {}", describe_absent(&waiting, ""));
            }
            add(Check::Quorum, Severity::Critical, message, &[]);
            return verdict;
        }
        // Without a leader, only a stalled disk is a cause and not a consequence.
        let is_cause =
            |obstacle: &Obstacle| has_quorum || matches!(obstacle, Obstacle::StalledDisk(_));
        let obstacles: Vec<_> = members
            .iter()
            .filter_map(|member| Some((member, member.obstacle.filter(is_cause)?)))
            .collect();
        let of_voters = obstacles.iter().filter(|(member, _)| member.voter);
        let mut causes: Vec<_> = of_voters
            .map(|(member, obstacle)| obstacle.describe(&member.name))
            .collect();
        if up - causes.len() < quorum {
            causes.extend((!lost_voters.is_empty()).then(|| describe_absent(&lost_voters, "")));
            let message = format!("writes cannot be committed: {}", causes.join("; "));
            add(Check::Progress, Severity::Critical, message, &[]);
        } else if !has_quorum {
            let message = "no quorum, this node has no contact with a leader".to_owned();
            add(Check::Quorum, Severity::Critical, message, &[]);
        }
        let checksums = members.iter().map(|member| member.checksum.as_ref());
        if matches!(compare(checksums), Comparison::Different(_)) {
            let message = "the nodes have diverged, their state checksums differ".to_owned();
            add(Check::Divergence, Severity::Critical, message, &[]);
        }
        let of_lost_voter = match writing.len() <= quorum {
            true => Severity::Critical,
            false => Severity::Degraded,
        };
        let failed_voters = matching(|member| member.voter && member.has_failed());
        if !failed_voters.is_empty() {
            let message = describe_absent(&failed_voters, "");
            add(Check::Members, of_lost_voter, message, &failed_voters);
        }
        for (member, obstacle) in obstacles {
            let severity = match (member.voter, obstacle) {
                (false, _) => Severity::Warning,
                (true, Obstacle::StalledDisk(_)) => of_lost_voter,
                (true, _) => Severity::Degraded,
            };
            add(
                obstacle.check(),
                severity,
                obstacle.describe(&member.name),
                &[member],
            );
        }
        let lost_learners = matching(|member| !member.voter && member.has_failed());
        if !lost_learners.is_empty() {
            let message = describe_absent(&lost_learners, NON_VOTING);
            add(Check::Members, Severity::Warning, message, &lost_learners);
        }
        let lagging = matching(|member| member.lag > MAX_LAG);
        if !lagging.is_empty() && members.len() > 1 {
            let message = describe_lagging(&lagging);
            add(Check::ReplicationLag, Severity::Degraded, message, &lagging);
        }
        verdict.sorted()
    }

    /// Adds a component of the queried node that has stopped making progress.
    #[must_use]
    pub fn with_stuck(mut self, overview: &Overview, component: Option<&str>) -> Self {
        let own = overview
            .members
            .iter()
            .find(|member| member.id == overview.queried_node);
        if let Some((own, component)) = own.zip(component) {
            let message = format!("{} is stuck in: {component}", own.name);
            self.problems.push(
                Problem::of_cluster(Check::Progress, Severity::Critical, message)
                    .naming(&[&view(own, overview)]),
            );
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
            restart::is_impairment(&problem.finding.check, problem.finding.severity.name())
                && problem.subjects().iter().any(|(id, _)| *id == node)
        })
    }

    /// The severity and the message of the worst problem for each check and node.
    pub fn incidents(&self) -> BTreeMap<IncidentKey, (Severity, String)> {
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
                    .filter(|_| problem.named.len() > 1);
                let message = own.unwrap_or(&message);
                incidents
                    .entry(key)
                    .or_insert_with(|| (problem.finding.severity, message.clone()));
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
            return match worst.finding.is(Check::Members) || worst.finding.is(Check::DiskStall) {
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

/// Says why members have no status.
fn describe_absent(members: &[&MemberView], suffix: &str) -> String {
    let mut by_reason = BTreeMap::<_, Vec<_>>::new();
    for member in members {
        let reason = member.waiting.as_deref().unwrap_or("unreachable");
        by_reason.entry(reason).or_default().push(*member);
    }
    let parts = by_reason
        .iter()
        .map(|(reason, members)| describe_nodes(members, &format!("{reason}{suffix}")));
    Vec::from_iter(parts).join("; ")
}

fn describe_nodes(members: &[&MemberView], what: &str) -> String {
    let names: Vec<&str> = members.iter().map(|member| member.name.as_str()).collect();
    let verb = if names.len() == 1 { "is" } else { "are" };
    format!("{} {verb} {what}", names.join(", "))
}

/// Whether after the failure of any voter, another one still reaches enough voters to lead.
fn links_tolerate_a_failure(members: &[MemberStatus]) -> bool {
    let voters = || members.iter().filter(|member| member.voter);
    voters().all(|failed| {
        let left = || voters().filter(|one| one.id != failed.id && one.report.is_some());
        left().flat_map(|one| &one.report).any(|leader| {
            let reached = left().filter(|one| !leader.unreachable.contains(&one.id));
            reached.count() * 2 > voters().count()
        })
    })
}

/// The pairs of members that run, but of which one does not get answers from the other.
fn cut_links(members: &[MemberStatus], views: &[MemberView]) -> Vec<Problem> {
    let misses = |from: &MemberStatus, to: &MemberStatus| {
        to.report.is_some()
            && from
                .report
                .as_ref()
                .is_some_and(|report| report.unreachable.contains(&to.id))
    };
    let mut problems = Vec::new();
    for (one, one_view) in members.iter().zip(views) {
        let others = members.iter().zip(views);
        for (other, other_view) in others.filter(|(other, _)| misses(one, other)) {
            let message = match misses(other, one) {
                true if other.id < one.id => continue,
                true => format!("{} and {} cannot reach each other", one.name, other.name),
                false => format!("{} cannot reach {}", one.name, other.name),
            };
            // The pings of a node that has just restarted have not succeeded yet.
            let subject = if other_view.in_maintenance {
                other_view
            } else {
                one_view
            };
            let severity = match one.voter && other.voter && !links_tolerate_a_failure(members) {
                true => Severity::Critical,
                false => Severity::Degraded,
            };
            problems.push(
                Problem::of_cluster(Check::Connectivity, severity, message).naming(&[subject]),
            );
        }
    }
    problems
}

fn obstacle(member: &MemberStatus, overview: &Overview) -> Option<Obstacle> {
    let report = member.report.as_ref()?;
    let leaders = overview.members.iter().flat_map(|other| &other.report);
    let mut leaders = leaders.filter(|other| other.in_contact == Some(true));
    if report.is_stalled() {
        Some(Obstacle::StalledDisk(report.flush_delay))
    } else if report.in_contact == Some(false) {
        Some(Obstacle::NoLeader)
    } else {
        // A larger lag has a finding of its own.
        let is_late = report.lag <= MAX_LAG
            && leaders.any(|leader| leader.not_acknowledging.contains(&member.id));
        is_late.then_some(Obstacle::NotAcknowledging)
    }
}

fn view(member: &MemberStatus, overview: &Overview) -> MemberView {
    let report = member.report.as_ref();
    let checksum = report.and_then(|report| report.checksum.as_ref());
    MemberView {
        id: member.id,
        obstacle: obstacle(member, overview),
        name: member.name.clone(),
        voter: member.voter,
        reachable: report.is_some(),
        in_maintenance: member.maintenance.is_some(),
        waiting: member.waiting.clone(),
        lag: report.map_or(0, |report| report.lag),
        checksum: checksum.map(|(_, checksum)| checksum.to_vec()),
    }
}

/// The findings that a node reports itself, plus those derived from its status.
fn node_findings(report: &NodeReport, now: Timestamp) -> impl Iterator<Item = Finding> {
    let failing = report.workers.iter().filter_map(move |worker| {
        let (name, error) = (&worker.name, worker.persistent_error(now)?);
        // A dedicated health check may have reported the same error.
        if report
            .findings
            .iter()
            .any(|own| own.message.ends_with(error))
        {
            return None;
        }
        let since = worker.failing_since?.to_stamp();
        let message = format!("background task {name} has been failing since {since}: {error}");
        Some(Finding::new(Check::Workers, Severity::Warning, message))
    });
    let reported = report.findings.iter().cloned();
    reported
        .chain(disk_space(report))
        .chain(disk_inodes(report))
        .chain(clock_skew(report))
        .chain(certificate_of_older_release(report, now))
        .chain(failing)
}

/// A node that was declared down serves nothing until it has caught up, however few entries it lacks.
/// A larger lag is reported for every node.
fn catching_up(member: &MemberStatus, report: &NodeReport) -> Option<Finding> {
    let is_catching_up =
        member.incarnation.is_none() && !report.draining && (1..=MAX_LAG).contains(&report.lag);
    let message = "catching up with the cluster, and not serving yet";
    is_catching_up.then(|| Finding::new(Check::ReplicationLag, Severity::Degraded, message))
}

/// The free percentage of a disk's bytes or inodes and the severity, if they are low.
fn shortage([free, total]: [u64; 2], critical: (u64, u64)) -> Option<(u64, Severity)> {
    let percent = u128::from(free) * 100;
    let percent = u64::try_from(percent.checked_div(total.into())?).ok()?;
    let severity = match percent < critical.0 && free < critical.1 {
        true => Severity::Critical,
        false => Severity::Warning,
    };
    (percent < DISK_LOW_PERCENT).then_some((percent, severity))
}

fn disk_inodes(report: &NodeReport) -> Option<Finding> {
    let (percent, severity) = shortage(report.inodes, INODES_CRITICAL)?;
    let message = format!(
        "the disk is low on inodes, {percent}% ({}) free; a node stops when it cannot create files",
        report.inodes[0]
    );
    Some(Finding::new(Check::DiskSpace, severity, message))
}

/// The finding about a node's disk, if it is low on space.
pub fn disk_space(report: &NodeReport) -> Option<Finding> {
    let (percent, severity) = shortage(report.disk, DISK_CRITICAL)?;
    let mebibytes = report.disk[0] >> 20;
    let message = format!(
        "low disk space, {percent}% ({mebibytes} MiB) free; a node stops when its disk is full"
    );
    Some(Finding::new(Check::DiskSpace, severity, message))
}

fn clock_skew(report: &NodeReport) -> Option<Finding> {
    let ahead = Some(report.clock_ahead).filter(|ahead| clock::is_skewed(*ahead))?;
    let seconds = ahead.saturating_abs() / 1000;
    let side = if ahead > 0 { "ahead of" } else { "behind" };
    let message = format!("the clock is {seconds} s {side} the cluster; synchronize it with NTP");
    Some(Finding::new(Check::Clock, Severity::Warning, message))
}

/// Releases without workers report no findings, but they send the expiry time.
fn certificate_of_older_release(report: &NodeReport, now: Timestamp) -> Option<Finding> {
    let end = report
        .certificate_expiry
        .filter(|_| report.workers.is_empty())?;
    let (severity, verb) = match end <= now {
        true => (Severity::Critical, "expired"),
        false => (Severity::Warning, "expires"),
    };
    let message = format!("the XMPP certificate {verb} at {}", end.to_stamp());
    expires_soon(None, end, now).then(|| Finding::new(Check::Certificate, severity, message))
}

/// The host, the address and the id of a node.
pub type NodeLocation<'n> = (Option<&'n str>, Option<&'n str>, u64);

/// Display names for nodes: the host name, with the port if several nodes share a host. Nodes that
/// share both are named by their addresses.
pub fn display_names(nodes: &[NodeLocation]) -> Vec<String> {
    fn port(address: Option<&str>) -> Option<&str> {
        address?.rsplit(':').next()
    }
    let name = |&(host, address, id): &NodeLocation| {
        let on_host = || nodes.iter().filter(|other| other.0 == host);
        let on_port = on_host().filter(|other| port(other.1) == port(address));
        match (host, port(address)) {
            (Some(host), _) if on_host().count() == 1 => host.to_owned(),
            (Some(host), None) => host.to_owned(),
            (Some(host), Some(port)) if on_port.count() == 1 => format!("{host}:{port}"),
            _ => address.map_or_else(|| unnamed(id), str::to_owned),
        }
    };
    nodes.iter().map(name).collect()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
pub(crate) mod tests;
