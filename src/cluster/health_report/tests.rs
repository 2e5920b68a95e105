//! The verdicts of clusters with one problem each.

use hearth_base::worker::WorkerStatus;
use uuid::Uuid;

use super::*;
use crate::status::NodeReport;
use crate::status::names::display_names;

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

pub(crate) fn overview(count: u64, change: Change) -> Overview {
    let member = |id: u64| MemberStatus {
        absence: None,
        maintenance: None,
        console_url: None,
        id,
        uuid: Uuid::nil(),
        address: None,
        name: format!("n{id}"),
        host: Some(format!("n{id}")),
        seniority: None,
        incarnation: Some(id),
        joined: None,
        zone: None,
        voter: true,
        report: Some(NodeReport {
            checksum: Some((1, vec![7].into())),
            disk: [50 << 30, 100 << 30],
            ..NodeReport::default()
        }),
    };
    let mut members = (1..=count).map(member).collect();
    change(&mut members);
    Overview {
        cluster: Uuid::nil(),
        queried_node: 1,
        role: String::new(),
        term: 1,
        leader: None,
        committed: 0,
        applied: 0,
        format: 1,
        retention: None,
        leader_zone: None,
        members,
    }
}

fn verdict(count: u64, change: Change) -> Verdict {
    Verdict::of(&overview(count, change), true, NOW)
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
        "Critical: no quorum, this node reaches 1 of 2 voters; n2 is unreachable from here."
    );
}

#[test]
fn only_voters_that_store_entries_count_as_redundancy() {
    let stalled = verdict(3, |all| second(all).flush_delay = STALL_TIMEOUT);
    assert_eq!(
        stalled.headline(),
        "Critical: the disk of n2 has stalled (a sync takes 5 s or more). Tolerates no failures."
    );
    assert!(stalled.impairs(2) && !stalled.impairs(1) && !stalled.has(Check::Progress));
    let outage = verdict(3, |all| {
        (second(all).flush_delay, all[0].report) = (STALL_TIMEOUT, None)
    });
    assert_eq!(
        outage.headline(),
        "Critical: writes cannot be committed: the disk of n2 has stalled (a sync takes 5 s or more); n1 is unreachable."
    );
    let unacknowledged = verdict(3, |all| {
        (second(all).in_contact, second(all).not_acknowledging) = (Some(true), vec![1, 3])
    });
    assert!(unacknowledged.has(Check::Progress));
    assert_eq!(
        verdict(3, |all| second(all).lag = MAX_LAG + 1).tolerated_failures,
        0
    );
}

#[test]
fn a_link_that_fails_in_one_direction_is_named() {
    let verdict = verdict(5, |all| second(all).unreachable = vec![3]);
    assert_eq!(
        verdict.headline(),
        "Degraded: n2 cannot reach n3. Tolerates 1 failure."
    );
}

#[test]
fn broken_links_are_critical_if_the_quorum_depends_on_one_node() {
    let severity = |count, change| verdict(count, change).severity();
    let one_way: Change = |all| second(all).unreachable = vec![3];
    let both_ways: Change = |all| {
        second(all).unreachable = vec![3];
        all[2].report.as_mut().unwrap().unreachable = vec![2];
    };
    // Without n1, only n3 could be elected, and not if n2 has the longer log.
    assert_eq!(severity(3, one_way), Some(Severity::Critical));
    assert_eq!(severity(5, both_ways), Some(Severity::Degraded));
    assert_eq!(severity(3, both_ways), Some(Severity::Critical));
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
    let cases: [(Check, Severity, Change); 10] = [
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
        (Check::DiskSpace, Warning, |all| {
            second(all).disk = [2900 << 20, 10 << 30]
        }),
        (Check::DiskSpace, Critical, |all| {
            second(all).disk[0] = 9 << 20
        }),
        (Check::Clock, Warning, |all| second(all).clock_ahead = -3000),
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

#[test]
fn a_lack_of_inodes_counts_as_a_lack_of_space() {
    for (inodes, severity, is_out_of_space) in [
        ([0, 0], None, false),
        ([u64::MAX - 1, u64::MAX], None, false),
        ([5000, 100_000], Some(Severity::Warning), false),
        ([999, 100_000], Some(Severity::Critical), true),
    ] {
        let mut overview = overview(2, |_| ());
        second(&mut overview.members).inodes = inodes;
        assert_eq!(Verdict::of(&overview, true, NOW).severity(), severity);
        assert_eq!(overview.is_out_of_space(), is_out_of_space);
    }
}

#[test]
fn a_key_that_the_leader_applies_must_be_the_same_on_all_nodes() {
    let verdict = verdict(3, |all| {
        let mut config = hearth_base::config::Config::default();
        config.webhooks.allow = vec!["10.0.0.1".into(), "10.0.0.2".into()];
        for member in all {
            config.cluster.remove_after_s = member.id / 3;
            // None of these differences matters.
            config.webhooks.allow.reverse();
            config.webhooks.ca = Some(member.name.clone().into());
            config.notifications.delay_s = member.id;
            member.report.as_mut().unwrap().config = Some(crate::shared_config(&config));
        }
    });
    assert!(verdict.has(Check::Configuration) && verdict.problems.len() == 1);
    let text = verdict.problems[0].text();
    assert!(
        text.ends_with("the same cluster.remove_after_s (n1, n2 versus n3)"),
        "{text}"
    );
}
