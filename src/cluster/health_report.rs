//! Evaluates the health checks for the whole cluster.
//!
//! The result is the one list behind `hearth cluster status`, the API, the console's headline and the
//! metric. It has the findings that nodes report themselves (see `telemetry::health`), and those that
//! follow from the statuses of all members.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use hearth_base::clock::{self, Timestamp};
use hearth_base::telemetry::health::{Check, Finding, Severity, expires_soon};
use hearth_base::version;
use hearth_raft::NodeId;

use super::checksums::{Comparison, compare};
use super::restart::MAX_LAG;
use super::status::{MemberStatus, NodeReport, Overview};

/// A disk is low on space when less than this percentage is free.
const DISK_LOW_PERCENT: u64 = 10;
/// A disk is critically full when its free space is below both this percentage and this many bytes.
const DISK_CRITICAL: (u64, u64) = (1, 1 << 30);

/// A finding and the node that it is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub finding: Finding,
    /// The node's id and name; `None` for a cluster-wide problem.
    pub node: Option<(NodeId, String)>,
}

impl Problem {
    fn of_cluster(check: Check, severity: Severity, message: impl AsRef<str>) -> Self {
        Self {
            finding: Finding::new(check, severity, message),
            node: None,
        }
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
    /// The number of members, and how many of them are reachable.
    members: usize,
    reachable: usize,
    /// How many more voters can fail without losing the quorum.
    tolerated_failures: usize,
}

/// A member's input to the quorum, membership, lag and divergence checks.
#[derive(Clone, Debug)]
pub struct MemberView {
    pub name: String,
    pub voter: bool,
    pub reachable: bool,
    /// How many log entries it has not applied yet.
    pub lag: u64,
    /// The checksum of its whole state, if one was requested.
    pub checksum: Option<Vec<u8>>,
}

impl Verdict {
    /// Runs all checks. `has_quorum` is false if the queried node knows that it has none.
    pub fn of(overview: &Overview, has_quorum: bool, now: Timestamp) -> Self {
        let members = &overview.members;
        let display_names = overview.names();
        let views: Vec<MemberView> = members.iter().zip(&display_names).map(view).collect();
        let mut verdict = Self::of_replication(&views, has_quorum);
        let mut versions = BTreeSet::new();
        for (member, name) in members.iter().zip(display_names) {
            let Some(report) = &member.report else {
                continue;
            };
            versions.insert(version::without_commit(&report.version));
            let findings = node_findings(report, now).chain(catching_up(member, report));
            let problems = findings.map(|finding| Problem {
                finding,
                node: Some((member.id, name.clone())),
            });
            verdict.problems.extend(problems);
        }
        if overview.is_out_of_space() {
            let message =
                "too few voters have disk space left, so writes that add data are refused";
            verdict.problems.push(Problem::of_cluster(
                Check::DiskSpace,
                Severity::Critical,
                message,
            ));
        }
        if versions.len() > 1 {
            let versions = Vec::from_iter(versions).join(", ");
            let message = format!("the nodes run different versions: {versions}");
            let problem = Problem::of_cluster(Check::Versions, Severity::Warning, message);
            verdict.problems.push(problem);
        }
        verdict.sorted()
    }

    /// Runs only the checks of quorum, members, lag and checksums.
    pub fn of_replication(members: &[MemberView], has_quorum: bool) -> Self {
        let named = |matches: fn(&MemberView) -> bool| {
            let matching = members.iter().filter(|member| matches(member));
            matching
                .map(|member| member.name.as_str())
                .collect::<Vec<_>>()
        };
        let voters = named(|member| member.voter).len();
        let lost_voters = named(|member| member.voter && !member.reachable);
        let lost_learners = named(|member| !member.voter && !member.reachable);
        let lagging = named(|member| member.lag > MAX_LAG);
        let (up, quorum) = (voters - lost_voters.len(), voters / 2 + 1);
        let mut verdict = Self {
            problems: Vec::new(),
            members: members.len(),
            reachable: named(|member| member.reachable).len(),
            tolerated_failures: up.saturating_sub(quorum),
        };
        let mut add = |check, severity, message: String| {
            let problem = Problem::of_cluster(check, severity, message);
            verdict.problems.push(problem);
        };
        // A node without a quorum cannot tell whether the others are down or it is partitioned.
        if up < quorum {
            let message = format!("no quorum, this node reaches {up} of {voters} voters");
            add(Check::Quorum, Severity::Critical, message);
            return verdict;
        }
        if !has_quorum {
            let message = "no quorum, this node has no contact with a leader".to_owned();
            add(Check::Quorum, Severity::Critical, message);
        }
        let checksums = members.iter().map(|member| member.checksum.as_ref());
        if matches!(compare(checksums), Comparison::Different(_)) {
            let message = "the nodes have diverged, their state checksums differ".to_owned();
            add(Check::Divergence, Severity::Critical, message);
        }
        if !lost_voters.is_empty() {
            let severity = match up == quorum {
                true => Severity::Critical,
                false => Severity::Degraded,
            };
            add(
                Check::Members,
                severity,
                describe_nodes(&lost_voters, "unreachable"),
            );
        }
        if !lost_learners.is_empty() {
            let message = describe_nodes(&lost_learners, "unreachable (non-voting)");
            add(Check::Members, Severity::Warning, message);
        }
        if !lagging.is_empty() && members.len() > 1 {
            let message = describe_nodes(&lagging, &format!("more than {MAX_LAG} entries behind"));
            add(Check::ReplicationLag, Severity::Degraded, message);
        }
        verdict.sorted()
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
            let line = match worst.finding.severity {
                Severity::Critical => format!("Critical: {}.", worst.text()),
                _ => format!("Degraded: {}.", worst.text()),
            };
            return match worst.finding.is(Check::Members) {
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

fn describe_nodes(display_names: &[&str], what: &str) -> String {
    let verb = if display_names.len() == 1 {
        "is"
    } else {
        "are"
    };
    format!("{} {verb} {what}", display_names.join(", "))
}

fn view((member, name): (&MemberStatus, &String)) -> MemberView {
    let report = member.report.as_ref();
    let checksum = report.and_then(|report| report.checksum.as_ref());
    MemberView {
        name: name.clone(),
        voter: member.voter,
        reachable: report.is_some(),
        lag: report.map_or(0, |report| report.lag),
        checksum: checksum.map(|(_, checksum)| checksum.to_vec()),
    }
}

/// The findings that a node reports itself, plus those derived from its status.
fn node_findings(report: &NodeReport, now: Timestamp) -> impl Iterator<Item = Finding> {
    let drained = report.draining.then(|| {
        let message = "drained; restart it or run `hearth cluster undrain`";
        Finding::new(Check::Drained, Severity::Warning, message)
    });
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
        .chain(clock_skew(report))
        .chain(certificate_of_older_release(report, now))
        .chain(failing)
        .chain(drained)
}

/// A node that was declared down serves nothing until it has caught up, however few entries it lacks.
/// A larger lag is reported for every node.
fn catching_up(member: &MemberStatus, report: &NodeReport) -> Option<Finding> {
    let is_catching_up =
        member.incarnation.is_none() && !report.draining && (1..=MAX_LAG).contains(&report.lag);
    let message = "catching up with the cluster, and not serving yet";
    is_catching_up.then(|| Finding::new(Check::ReplicationLag, Severity::Degraded, message))
}

/// The finding about a node's disk, if it is low on space.
pub fn disk_space(report: &NodeReport) -> Option<Finding> {
    let percent = report.disk_free_percent();
    let percent = percent.filter(|free| *free < DISK_LOW_PERCENT)?;
    let severity = match percent < DISK_CRITICAL.0 && report.disk[0] < DISK_CRITICAL.1 {
        true => Severity::Critical,
        false => Severity::Warning,
    };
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

impl Overview {
    /// The display names of the members, in order.
    pub fn names(&self) -> Vec<String> {
        let members = self.members.iter();
        let nodes =
            members.map(|member| (member.host.as_deref(), member.address.as_deref(), member.id));
        display_names(&nodes.collect::<Vec<_>>())
    }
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
            _ => address.map_or_else(|| format!("node {id}"), str::to_owned),
        }
    };
    nodes.iter().map(name).collect()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::time::Duration;

    use hearth_base::clock::DAY;
    use hearth_base::worker::WorkerStatus;
    use uuid::Uuid;

    use super::*;

    const NOW: Timestamp = Timestamp(1_800_000_000_000);

    type Change = fn(&mut Vec<MemberStatus>);

    #[test]
    fn nodes_on_one_host_have_distinct_names() {
        let addresses = ["10.0.0.1:5275", "10.0.0.2:5275", "10.0.0.2:5276"];
        let mut nodes = addresses.map(|one| (Some("vm"), Some(one), 1)).to_vec();
        nodes.push((Some("other"), Some("10.0.0.3:5275"), 4));
        let names = ["10.0.0.1:5275", "10.0.0.2:5275", "vm:5276", "other"];
        assert_eq!(display_names(&nodes), names);
    }

    fn verdict(count: u64, change: Change) -> Verdict {
        let member = |id: u64| MemberStatus {
            id,
            uuid: Uuid::nil(),
            address: None,
            host: Some(format!("n{id}")),
            seniority: None,
            incarnation: Some(id),
            joined: None,
            voter: true,
            report: Some(NodeReport {
                checksum: Some((1, vec![7].into())),
                disk: [50 << 30, 100 << 30],
                ..NodeReport::default()
            }),
        };
        let mut members = (1..=count).map(member).collect();
        change(&mut members);
        let overview = Overview {
            cluster: Uuid::nil(),
            queried_node: 1,
            role: String::new(),
            term: 1,
            leader: None,
            committed: 0,
            applied: 0,
            format: 1,
            members,
        };
        Verdict::of(&overview, true, NOW)
    }

    fn second(members: &mut [MemberStatus]) -> &mut NodeReport {
        members[1].report.as_mut().unwrap()
    }

    fn failing(seconds: u64) -> Vec<WorkerStatus> {
        vec![WorkerStatus {
            name: "retention".into(),
            last_error: Some((NOW, "disk error".into())),
            failing_since: Some(NOW.earlier(Duration::from_secs(seconds))),
            ..WorkerStatus::default()
        }]
    }

    #[test]
    fn the_headline_names_the_worst_problem_and_the_failure_tolerance() {
        let headline = |count, change: Change| verdict(count, change).headline();
        assert_eq!(headline(1, |_| ()), "Healthy: single node.");
        assert_eq!(
            headline(2, |_| ()),
            "Healthy: 2 of 2 nodes in sync. Tolerates no failures."
        );
        assert_eq!(
            headline(5, |all| second(all).draining = true),
            "Healthy with 1 warning: 5 of 5 nodes in sync. Tolerates 2 failures."
        );
        assert_eq!(
            headline(5, |all| all[0].report = None),
            "Degraded: n1 is unreachable. Tolerates 1 failure."
        );
        assert_eq!(
            headline(3, |all| {
                second(all).draining = true;
                all[2].report = None;
            }),
            "Critical: n3 is unreachable. Tolerates no failures."
        );
        assert_eq!(
            headline(2, |all| all[1].report = None),
            "Critical: no quorum, this node reaches 1 of 2 voters."
        );
    }

    #[test]
    fn a_small_lag_matters_only_for_a_node_that_is_not_up_yet() {
        assert_eq!(verdict(3, |all| second(all).lag = 5).problems, []);
        let verdict = verdict(3, |all| (second(all).lag, all[1].incarnation) = (5, None));
        assert_eq!(
            verdict.headline(),
            "Degraded: n2: catching up with the cluster, and not serving yet."
        );
    }

    #[test]
    fn builds_of_the_same_release_cause_no_warning() {
        let verdict = verdict(3, |all| second(all).version.push_str("+abc1234"));
        assert!(verdict.problems.is_empty());
    }

    #[test]
    fn each_check_has_its_severity_and_only_warnings_are_healthy() {
        use Severity::{Critical, Degraded, Warning};
        let cases: [(Check, Severity, Change); 11] = [
            (Check::ReplicationLag, Degraded, |all| {
                second(all).lag = MAX_LAG + 1;
            }),
            (Check::Divergence, Critical, |all| {
                second(all).checksum = Some((1, vec![8].into()));
            }),
            (Check::Members, Warning, |all| {
                (all[1].voter, all[1].report) = (false, None);
            }),
            (Check::DiskSpace, Warning, |all| {
                second(all).disk[0] = 9 << 30
            }),
            (Check::DiskSpace, Critical, |all| {
                second(all).disk[0] = 9 << 20
            }),
            (Check::Clock, Warning, |all| second(all).clock_ahead = -3000),
            (Check::Certificate, Warning, |all| {
                second(all).certificate_expiry = Some(NOW.later(DAY));
            }),
            (Check::Certificate, Critical, |all| {
                second(all).certificate_expiry = Some(NOW.earlier(DAY));
            }),
            (Check::Workers, Warning, |all| {
                second(all).workers = failing(60)
            }),
            (Check::Versions, Warning, |all| {
                second(all).version = "2".into()
            }),
            (Check::FileReplication, Degraded, |all| {
                second(all).findings = vec![Finding::new(Check::FileReplication, Degraded, "x")];
            }),
        ];
        for (check, severity, change) in cases {
            let verdict = verdict(3, change);
            let found = verdict.problems.iter().map(|item| &item.finding);
            let found: Vec<_> = found.map(|item| (&item.check[..], item.severity)).collect();
            assert_eq!(found, [(check.name(), severity)]);
            assert_eq!(verdict.is_healthy(), severity == Warning, "{check:?}");
        }
    }

    #[test]
    fn a_brief_worker_failure_is_not_reported() {
        assert_eq!(
            verdict(3, |all| second(all).workers = failing(2)).problems,
            []
        );
    }

    #[test]
    fn nodes_on_one_host_are_distinguished_by_port() {
        let nodes = [
            (Some("a"), Some("a:1"), 1),
            (Some("a"), Some("a:2"), 2),
            (Some("b"), Some("b:1"), 3),
            (None, Some("c:1"), 4),
            (None, None, 5),
        ];
        assert_eq!(display_names(&nodes), ["a:1", "a:2", "b", "c:1", "node 5"]);
    }
}
