//! Nodes that run their health checks, exchange their records and notify one receiver.

use std::time::{Duration, Instant};

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::{Finding, Runner, Subject as About};
use hearth_transport::cluster::{Announcement, StatusResponse};

use super::records::{Origin, Phase};
use super::*;
use crate::health_report::Verdict;
use crate::health_report::tests::overview;
use crate::history::{Event, NodeHistory, Recording};
use crate::status::{MemberStatus, NodeReport, Overview};

const ROUND: Duration = Duration::from_secs(5);
const DELAY: Duration = Duration::from_secs(10);
const NOTHING: [&str; 0] = [];

type Change = fn(&mut Vec<MemberStatus>);
const HEALTHY: Change = |_| ();
const DOWN: Change = |all| all[4].report = None;
const ALARM: &str = "members-5 Degraded: [members] n5 is unreachable";
const END: &str = "members-5 Cleared: [members] n5 is unreachable";

/// The first of five members.
struct Node {
    records: Records,
    tracker: Tracker,
    instant: Instant,
    time: Timestamp,
    leader: NodeId,
    can_deliver: bool,
}

impl Node {
    fn new() -> Self {
        Self {
            records: Records::default(),
            tracker: Tracker::new(DELAY, Instant::now()),
            instant: Instant::now(),
            time: Timestamp(1_800_000_000_000),
            leader: 2,
            can_deliver: true,
        }
    }

    /// Returns what it delivers in so many rounds.
    fn run(&mut self, rounds: usize, change: Change) -> Vec<String> {
        self.run_on(rounds, overview(5, change))
    }

    fn run_on(&mut self, rounds: usize, mut overview: Overview) -> Vec<String> {
        let mut sent = Vec::new();
        overview.leader = Some(self.leader);
        for _ in 0..rounds {
            (self.instant, self.time) = (self.instant + ROUND, self.time.later(ROUND));
            let round = Round {
                overview: &overview,
                verdict: &Verdict::of(&overview, true, self.time),
                instant: self.instant,
                time: self.time,
                is_wanted: &|_, _| true,
            };
            let records = &mut self.records;
            self.tracker.observe(records, &round);
            let due = records.pending(Medium::Webhook, &self.tracker, &round);
            for alert in due.iter().filter(|_| self.can_deliver) {
                assert_eq!(alert.node, alert.key.node.map(|id| format!("n{id}")));
                records.mark_delivered(Medium::Webhook, alert, self.time);
                sent.push(format!("{} {}", alert.key.id(), alert.text()));
            }
        }
        sent
    }

    fn learn(&mut self, other: &Self) {
        self.records.merge_status(&mut StatusResponse {
            incidents: other.records.encode(),
            announcements: other.records.encode_announcements(),
            ..StatusResponse::default()
        });
    }
}

fn report(all: &mut [MemberStatus], at: usize) -> &mut NodeReport {
    all[at].report.as_mut().unwrap()
}

fn warn(all: &mut [MemberStatus], check: Check) {
    report(all, 4).findings = vec![Finding::new(check, Severity::Warning, "full")];
}

#[test]
fn the_return_of_one_node_does_not_clear_another() {
    let mut node = Node::new();
    assert_eq!(
        node.run(9, |all| (all[3].report, all[4].report) = (None, None)),
        [4, 5].map(|id| format!("members-{id} Critical: [members] n{id} is unreachable"))
    );
    assert_eq!(node.run(9, DOWN), [END.replace('5', "4")]);
    assert_eq!(node.run(9, HEALTHY), [END]);
}

#[test]
fn the_first_seconds_of_a_returning_node_are_no_incident_of_their_own() {
    let reconnecting: Change = |all| warn(all, Check::ReplicationLag);
    for (before, rounds, expected) in [
        (DOWN, 1, "members"),
        (DOWN, 9, "members replication_lag"),
        (HEALTHY, 1, "replication_lag"),
    ] {
        let mut node = Node::new();
        for (rounds, change) in [(9, before), (rounds, reconnecting), (9, HEALTHY)] {
            node.run(rounds, change);
        }
        let checks: Vec<_> = node
            .records
            .list()
            .into_iter()
            .map(|one| one.check)
            .collect();
        assert_eq!(checks.join(" "), expected);
    }
}

#[test]
fn neither_a_short_outage_nor_a_short_recovery_is_announced() {
    let mut node = Node::new();
    let steps = [(2, DOWN), (9, HEALTHY), (9, DOWN), (2, HEALTHY), (9, DOWN)];
    let sent = steps.map(|(rounds, change)| node.run(rounds, change));
    assert_eq!(sent.concat(), [ALARM]);
    assert_eq!(node.records.list().len(), 1, "the outage is flapping");

    node.run(99, HEALTHY);
    node.run(2, DOWN);
    assert_eq!(node.records.list().len(), 2);
}

#[test]
fn a_removed_node_leaves_no_alarm_open() {
    let mut node = Node::new();
    node.run(9, DOWN);
    let sent = node.run(9, |all| all.truncate(4));
    assert_eq!((sent.len(), sent[0].as_str()), (2, END));
    assert!(sent[1].starts_with("quorum-5 Cleared: "), "{sent:?}");
}

#[test]
fn a_recovery_ends_the_quorum_alarms_of_the_lost_nodes() {
    let mut node = Node::new();
    node.run(9, |all| {
        all[1..].iter_mut().for_each(|one| one.report = None)
    });
    (node.tracker, node.leader) = (Tracker::new(DELAY, node.instant), 1);
    let sent = node.run(9, |all| all.truncate(1));
    let ends = sent.iter().map(|one| one.split_once(" Cleared").unwrap().0);
    assert_eq!(
        Vec::from_iter(ends),
        [1, 2, 3, 4, 5].map(|id| format!("quorum-{id}"))
    );
    assert_eq!(
        messages(&node)[1..],
        ["given up after the loss of the quorum: n2, n3, n4, n5"]
    );
}

#[test]
fn a_failed_backup_is_not_cleared_because_its_node_is_down() {
    let mut node = Node::new();
    assert_eq!(node.run(9, |all| warn(all, Check::Backup)).len(), 1);
    assert_eq!(node.run(19, DOWN), [ALARM]);
}

#[test]
fn another_node_delivers_what_was_missed_even_if_its_clock_is_behind() {
    let (mut first, mut second) = (Node::new(), Node::new());
    first.can_deliver = false;
    first.run(99, DOWN);
    first.run(9, HEALTHY);
    second.learn(&first);
    assert_eq!(second.run(9, HEALTHY), [ALARM, END]);
    first.learn(&second);
    first.can_deliver = true;
    assert_eq!(first.run(9, HEALTHY), NOTHING);
    assert_eq!(second.run(9, DOWN), [ALARM]);
}

#[test]
fn a_stale_copy_neither_repeats_nor_reopens_an_incident() {
    let (mut current, mut stale) = (Node::new(), Node::new());
    stale.run(1, HEALTHY);
    stale.run(3, DOWN);
    for change in [DOWN, HEALTHY, DOWN, HEALTHY] {
        current.run(9, change);
    }
    let before = current.records.clone();
    current.learn(&stale);
    stale.learn(&current);
    assert_eq!([&current.records, &stale.records], [&before; 2]);
}

#[test]
fn an_incident_does_not_end_while_its_end_cannot_be_seen() {
    let obstacles: [Change; 4] = [
        DOWN,
        |all| all[1..4].iter_mut().for_each(|one| one.report = None),
        |all| report(all, 1).observed = vec!["memory-5".to_owned()],
        |all| all[4].incarnation = Some(99),
    ];
    let has_end = |sent: Vec<String>| sent.iter().any(|one| one.starts_with("memory-5 Cleared"));
    for obstacle in obstacles {
        let mut node = Node::new();
        node.run(9, |all| warn(all, Check::Memory));
        assert!(!has_end(node.run(6, obstacle)));
        assert!(has_end(node.run(9, HEALTHY)));
    }
}

/// Five nodes that have run all their checks, and the finding of this one. `None` if statuses alone cannot show it.
fn cluster_with(check: Check, leader: usize) -> Option<Overview> {
    let mut overview = overview(5, |_| ());
    let all = &mut overview.members;

    let reporters = match (check, check.runner()) {
        (_, Runner::Leader) => leader..leader + 1,
        (_, Runner::EveryNode) => 0..5,
        (_, Runner::EachNode | Runner::AnyNode) => 4..5,
        // A leader's change or a bystander's restart is irrelevant without a quorum, or is itself the finding.
        (Check::Quorum | Check::Progress | Check::Readiness, _) => return None,
        (_, Runner::Status) if check.subject() == About::Node => 4..5,
        (_, Runner::Status) => 0..5,
    };
    for at in reporters {
        report(all, at).findings = vec![Finding::new(check, Severity::Warning, "found")];
    }
    Some(overview)
}

#[test]
fn neither_a_new_leader_nor_a_restarted_bystander_raises_or_resolves_any_check() {
    for (check, first) in Check::ALL
        .iter()
        .filter_map(|check| Some((*check, cluster_with(*check, 1)?)))
    {
        let mut node = Node::new();
        let mut sent = node.run_on(9, first.clone());

        // The bystander is away, and then takes minutes for its first checks, also as the new leader.
        let mut away = first.clone();
        away.members[2].report = None;
        sent.extend(node.run_on(9, away));

        let settled = cluster_with(check, 2).unwrap();
        let mut starting = settled.clone();
        starting.members[2].incarnation = Some(99);
        report(&mut starting.members, 2).findings.clear();
        report(&mut starting.members, 2).unchecked = vec![check.name().to_owned()];
        sent.extend(node.run_on(1, first.clone()));
        node.leader = 3;
        sent.extend(node.run_on(99, starting.clone()));
        sent.extend(node.run_on(9, settled));

        sent.retain(|one| !one.starts_with("members-3"));
        let mut listed = node.records.list();
        listed.retain(|one| one.key() != IncidentKey::new(Check::Members, Some(3)));
        let ends = Vec::from_iter(listed.iter().map(|one| one.end));
        assert_eq!((sent.len(), ends), (1, vec![None]), "{check:?}: {sent:?}");

        starting.leader = Some(3);
        let before = Verdict::of(&first, true, node.time);
        assert!(
            Verdict::of(&starting, true, node.time)
                .with_unchecked(&starting, &before)
                .has(check),
            "{check:?}"
        );

        let mut repaired = first;
        (0..5).for_each(|at| report(&mut repaired.members, at).findings.clear());
        assert_eq!(node.run_on(19, repaired).len(), 1, "{check:?}");
    }
}

/// n1 and n2 are in zone a, n3 and n4 in b, and n5 in c.
fn zoned(change: Change) -> Overview {
    let mut overview = overview(5, change);
    overview.format = hearth_base::formats::NEWEST;
    for (member, zone) in overview.members.iter_mut().zip("aabbc".chars()) {
        member.zone = Some(zone.to_string());
    }
    overview
}

const ZONE_LOST: Change = |all| all[2..4].iter_mut().for_each(|one| one.report = None);
const ZONE_ALARM: &str = "members-3 Critical: [members] zone b is unreachable (n3, n4)";

fn messages(node: &Node) -> Vec<String> {
    node.records
        .list()
        .into_iter()
        .map(|one| one.message)
        .collect()
}

#[test]
fn a_zone_that_flaps_is_one_incident_and_one_alarm() {
    let mut node = Node::new();
    let mut sent = Vec::new();
    for _ in 0..5 {
        sent.extend(node.run_on(9, zoned(ZONE_LOST)));
        sent.extend(node.run_on(1, zoned(|all| report(all, 2).unreachable = vec![1, 2])));
        sent.extend(node.run_on(1, zoned(HEALTHY)));
    }
    assert_eq!(sent, [ZONE_ALARM]);
    assert_eq!(
        node.run_on(99, zoned(HEALTHY)),
        [ZONE_ALARM.replace("Critical", "Cleared")]
    );

    let listed = node.records.list();
    assert_eq!(listed.len(), 1, "{listed:?}");
    let Incident {
        subjects, observer, ..
    } = &listed[0];
    assert_eq!((subjects.len(), observer.as_deref()), (2, Some("n1")));
}

#[test]
fn a_certificate_that_all_nodes_share_is_one_finding_one_incident_and_one_alarm() {
    fn expire(members: &mut [MemberStatus]) {
        let expired = Finding::new(Check::Certificate, Severity::Critical, "expired");
        for own in members.iter_mut().flat_map(|member| &mut member.report) {
            own.findings = vec![expired.clone()];
        }
    }
    let text = "n1, n2, n3, n4, n5: expired";

    // The nodes notice the expiry, and the renewal, a few seconds apart.
    let mut node = Node::new();
    let mut sent = node.run(1, |all| expire(&mut all[..2]));
    sent.extend(node.run(9, |all| expire(all)));
    sent.extend(node.run(1, |all| expire(&mut all[3..])));
    sent.extend(node.run(19, HEALTHY));

    let expected =
        ["Critical", "Cleared"].map(|label| format!("certificate-1 {label}: [certificate] {text}"));
    assert_eq!(sent, expected);
    assert_eq!(messages(&node), [text]);

    let mixed = overview(5, |all| {
        expire(all);
        warn(all, Check::Certificate);
    });
    let problems = Verdict::of(&mixed, true, node.time).problems;
    let texts = Vec::from_iter(problems.iter().map(|problem| problem.text()));
    assert_eq!(texts, ["n1, n2, n3, n4: expired", "n5: full"]);
}

#[test]
fn slow_flapping_is_resolved_early_only_once() {
    let mut node = Node::new();
    let flaps = [(); 5]
        .map(|()| node.run_on(9, zoned(ZONE_LOST)).len() + node.run_on(6, zoned(HEALTHY)).len());
    assert_eq!(flaps, [2, 1, 0, 0, 0]);
    assert_eq!(messages(&node), ["zone b is unreachable (n3, n4)"]);
}

#[test]
fn a_node_that_stays_behind_its_zone_gets_an_alarm_of_its_own() {
    let mut node = Node::new();
    node.run_on(9, zoned(ZONE_LOST));

    let sent = node.run_on(9, zoned(|all| all[3].report = None));
    assert_eq!(sent.len(), 2, "{sent:?}");
    assert!(
        sent[1].starts_with("members-4 ") && sent[1].ends_with("] n4 is unreachable"),
        "{sent:?}"
    );
}

#[test]
fn separated_zones_are_one_incident_with_all_consequences() {
    let mut node = Node::new();
    node.run_on(1, zoned(|all| report(all, 3).unreachable = vec![5]));

    let separated = zoned(|all| {
        report(all, 2).unreachable = vec![5];
        report(all, 3).unreachable = vec![5];
        *report(all, 4) = NodeReport {
            unreachable: vec![3, 4],
            in_contact: Some(false),
            lag: 1 << 20,
            ..report(all, 4).clone()
        };
    });
    let message = "zones b and c cannot reach each other (n3, n4, n5)";
    assert_eq!(
        node.run_on(9, separated),
        [format!("connectivity-3 Degraded: [connectivity] {message}")]
    );
    assert_eq!(node.run_on(9, zoned(HEALTHY)).len(), 1);
    assert_eq!(messages(&node), [message]);
}

#[test]
fn a_link_that_heals_in_steps_raises_no_further_alarm() {
    let mut node = Node::new();
    let half_healed: Change = |all| {
        *report(all, 4) = NodeReport {
            unreachable: vec![1],
            in_contact: Some(false),
            lag: 1 << 20,
            ..report(all, 4).clone()
        };
    };
    let mut broken = overview(5, half_healed);
    report(&mut broken.members, 0).unreachable = vec![5];

    assert_eq!(node.run_on(9, broken).len(), 1);
    let later = [node.run(1, half_healed), node.run(9, HEALTHY)].concat();
    assert_eq!(
        later,
        ["connectivity-1 Cleared: [connectivity] n1 and n5 cannot reach each other"]
    );
    assert_eq!(messages(&node).len(), 1);
}

#[test]
fn a_quick_restart_beside_a_dead_node_is_not_announced_as_a_lost_zone() {
    let mut node = Node::new();
    let dead: Change = |all| all[3].report = None;
    assert_eq!(node.run_on(9, zoned(dead)).len(), 1);
    assert_eq!(
        [
            node.run_on(1, zoned(ZONE_LOST)),
            node.run_on(9, zoned(dead))
        ]
        .concat(),
        NOTHING
    );

    assert_eq!(node.run_on(9, zoned(ZONE_LOST)).len(), 1);
}

#[test]
fn a_record_of_release_0_5_about_a_former_leader_ends() {
    let mut node = Node::new();
    let key = IncidentKey::new(Check::GroupNames, Some(5));
    let observation = Observation {
        severity: Severity::Warning,
        message: "found".to_owned(),
        cause: None,
    };
    node.records.open(
        &key,
        Some("n5".to_owned()),
        &observation,
        Origin::default(),
        node.time,
    );

    node.run(19, |all| {
        report(all, 4).unchecked = vec![Check::GroupNames.name().to_owned()]
    });
    assert!(node.records.list()[0].end.is_some());
}

#[test]
fn the_view_of_a_node_that_was_cut_off_yields_to_that_of_the_quorum() {
    let (mut cut_off, mut serving) = (Node::new(), Node::new());
    cut_off.run(1, HEALTHY);
    serving.run(1, HEALTHY);
    cut_off.can_deliver = false;
    cut_off.run(9, |all| {
        all[1..].iter_mut().for_each(|one| one.report = None)
    });

    let mut seen_by_others = overview(5, |all| all[0].report = None);
    seen_by_others.queried_node = 2;
    assert_eq!(serving.run_on(9, seen_by_others).len(), 1);

    serving.learn(&cut_off);
    assert_eq!(serving.run(9, HEALTHY), [END.replace('5', "1")]);
    assert_eq!(messages(&serving), ["n1 is unreachable"]);
}

#[test]
fn statuses_from_before_and_after_a_cut_blame_nobody() {
    let mut node = Node::new();
    let mixed: Change = |all| {
        report(all, 1).round_trips = vec![(5, Duration::from_millis(1))];
        all[4].report = None;
    };
    node.run(1, mixed);
    assert_eq!(messages(&node), NOTHING);

    node.run(1, mixed);
    assert_eq!(messages(&node), ["n5 is unreachable"]);
}

#[test]
fn a_member_that_joins_in_time_is_no_incident() {
    let joining: Change = |all| {
        (all[4].voter, all[4].incarnation) = (false, None);
        report(all, 4).lag = 5;
    };
    for (rounds, incidents) in [(4, 0), (9, 1)] {
        let mut node = Node::new();
        node.run(rounds, joining);
        assert_eq!(node.records.list().len(), incidents);
    }
}

#[test]
fn a_consequence_is_announced_with_its_cause() {
    let mut node = Node::new();
    let both: Change = |all| (all[4].report, report(all, 3).lag) = (None, 1 << 20);
    let sent = [DOWN, both, both].map(|change| node.run(1, change).len());
    assert_eq!(sent, [0, 0, 2]);
}

#[test]
fn a_rolling_restart_is_one_entry() {
    let mut node = Node::new();
    node.run(2, |all| report(all, 1).draining = true);
    node.run(9, HEALTHY);
    node.run(2, |all| report(all, 2).draining = true);
    node.run(99, HEALTHY);
    node.run(2, |all| report(all, 3).draining = true);
    let listed = node.records.list();
    assert_eq!(listed[0].message, "planned maintenance of n2, n3");
    assert_eq!((listed.len(), listed[1].end), (2, None));
}

#[test]
fn an_alarm_of_release_0_4_is_ended_and_not_repeated() {
    for rounds in [0, 9] {
        let mut node = Node::new();
        node.records.merge_status(&mut StatusResponse {
            announcements: vec![Announcement {
                check: "members".to_owned(),
                node: 5,
                severity: 2,
                message: "n5 is unreachable".to_owned(),
                time: node.time.0,
                by_webhook: true,
            }],
            ..StatusResponse::default()
        });
        assert_eq!(node.run(rounds, DOWN), NOTHING);
        assert_eq!(node.run(9, HEALTHY), [END]);
    }
}

#[tokio::test]
async fn a_full_set_keeps_open_incidents_and_survives_a_restart_and_a_torn_write() {
    let (dir, mut node) = (tempfile::tempdir().unwrap(), Node::new());
    let (store, path) = (
        IncidentStore::open(dir.path()),
        dir.path().join(store::FILE_NAME),
    );
    node.run(9, DOWN);
    let records = &mut node.records;
    let observation = Observation {
        severity: Severity::Warning,
        message: "x".repeat(4000),
        cause: Some(Cause::new(1, "y".repeat(100))),
    };
    for id in 0..100 {
        let key = IncidentKey::new(Check::Memory, Some(id));
        records.open(&key, None, &observation, Origin::default(), node.time);
        records.unclosed(&key).unwrap().phase = Phase::Closed;
    }
    for version in [records.clone(), Records::default()] {
        *store.records() = version.clone();
        store.flush().await.unwrap();
        assert_eq!(*IncidentStore::open(dir.path()).records(), version);
    }
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[store::SLOT_BYTES + 5] ^= 2;
    std::fs::write(&path, bytes).unwrap();
    let mut restarted = Node::new();
    restarted.records = IncidentStore::open(dir.path()).records().clone();
    assert_eq!(restarted.records.list()[0].end, None);
    assert_eq!(restarted.run(9, DOWN), NOTHING);
    assert_eq!(restarted.run(9, HEALTHY), [END]);
}

#[test]
fn the_events_of_release_0_4_make_one_incident_for_each_subject() {
    let history = |id: NodeId, events: &[(i64, &str, &str)]| {
        let events = events.iter().map(|&(time, kind, text)| Event {
            time: Timestamp(time),
            kind: kind.to_owned(),
            text: text.to_owned(),
        });
        NodeHistory {
            id,
            name: format!("n{id}"),
            host: None,
            recording: Ok(Recording {
                series: Vec::new(),
                events: events.collect(),
            }),
        }
    };
    let first = [
        (1, Event::CLEARED, "Cleared: [push] failing"),
        (2, Event::FINDING, "Warning: [memory] n1: 80 %"),
        (4, Event::FINDING, "Warning: [memory] n2: 85 %"),
        (5, Event::RESTART, "Restarted"),
    ];
    let second = [
        (3, Event::FINDING, "Critical: [memory] n1: 99 %"),
        (6, Event::CLEARED, "Cleared: [memory] n1: 81 %"),
        (7, Event::FINDING, "Warning: [memory] n1: 82 %"),
    ];
    let histories = [history(1, &first), history(2, &second)];
    let all = legacy::incidents(&histories);
    let found = all
        .iter()
        .map(|one| (&*one.message, one.start.0, one.end.map(Timestamp::millis)));
    assert_eq!(
        found.collect::<Vec<_>>(),
        [
            ("failing", 1, Some(1)),
            ("n1: 99 %", 2, Some(6)),
            ("n2: 85 %", 4, Some(5)),
            ("n1: 82 %", 7, None),
        ]
    );
    let mut recorded = all[1..].to_vec();
    legacy::add_incidents(&mut recorded, &histories);
    assert_eq!(recorded, [&all[1..], &all[..1]].concat());

    let mut continued = vec![Incident {
        start: Timestamp(60_000),
        ..all[3].clone()
    }];
    let upgrade = [second[2], (70_000, Event::RESTART, "Restarted")];
    legacy::add_incidents(&mut continued, &[history(1, &upgrade)]);
    assert_eq!(continued, all[3..]);
}
