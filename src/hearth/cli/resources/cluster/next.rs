//! `hearth cluster next`: finds the node that can safely be restarted now.
//!
//! This is all that a rolling restart script needs.

use std::time::{Duration, Instant};

use clap::{Arg, ArgAction, ArgMatches};
use hearth_base::telemetry::health::{Check, Severity};
use hearth_cluster::restart::{self, Candidate, RestartBlocker};
use hearth_rest::bodies::cluster::{ClusterMember, ClusterStatus, HealthFinding};

use crate::cli::arguments::duration;
use crate::cli::output::{Column, sanitize};
use crate::cli::request::{self, parse};
use crate::cli::responses::ClusterNodes;
use crate::cli::shell::CommandContext;
use crate::cli::verb::Verb;
use crate::cli::{Failure, Status, refusal, time};

/// How often the cluster is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const WAIT: &str = "wait";
const BEFORE: &str = "before";

pub(crate) const COLUMNS: &[Column] = &[
    ("ID", "id"),
    ("HOST", "host"),
    ("ADDRESS", "address"),
    ("NAME", "name"),
];

pub(crate) fn arguments() -> Vec<Arg> {
    let wait = duration(Arg::new(WAIT))
        .long("wait")
        .num_args(0..=1)
        .require_equals(true)
        .default_missing_value("10m")
        .help("Wait until a node can be restarted, for at most DURATION [default: 10m]");
    let before = Arg::new(BEFORE)
        .long("started-before")
        .value_name("TIME")
        .action(ArgAction::Set)
        .value_parser(time::seconds)
        .help("Consider only nodes started before TIME; the exit status is 3 if there are none");
    vec![wait, before]
}

pub(crate) fn run(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    let wait = matches.get_one::<u64>(WAIT).copied().unwrap_or(0);
    let before = matches
        .get_one::<i64>(BEFORE)
        .map(|at| at.saturating_mul(1000));
    let request = request::to(verb.endpoint);
    let since = Instant::now();
    loop {
        let overview = shell
            .client
            .execute(&request)
            .and_then(parse::<ClusterStatus>);
        let reason = match overview.map(|(status, json)| (choose(&status, before), json)) {
            Ok((Choice::Node(at), json)) => {
                let ClusterNodes { nodes } = serde_json::from_str(&json)?;
                let row = serde_json::to_vec(&[nodes.get(at)])?;
                return shell.output.list(row.as_slice(), verb.columns);
            }
            Ok((Choice::AllDone, _)) => {
                let text = "all nodes have been restarted since that time";
                return Err(refusal(Status::NotFound, text));
            }
            Ok((Choice::NotNow(reason), _)) => refusal(Status::Unavailable, reason),
            // The node being queried may be the one that is restarting.
            Err(error) => error,
        };
        if since.elapsed() >= Duration::from_secs(wait) {
            return Err(reason);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

#[derive(Debug, PartialEq)]
enum Choice {
    /// Its index among the nodes.
    Node(usize),
    AllDone,
    NotNow(String),
}

/// Chooses the next node to restart, unless all have started since `before`.
fn choose(overview: &ClusterStatus, before: Option<i64>) -> Choice {
    let nodes = &overview.nodes.0;
    let candidates = Vec::from_iter(nodes.iter().map(|node| candidate(overview, node)));
    let is_due = |(node, candidate): (&ClusterMember, &Candidate)| {
        let is_old = |before| node.joined_time.is_none_or(|joined| joined < before);
        before.is_none_or(is_old) && !candidate.is_dead_spare()
    };
    if !nodes.iter().zip(&candidates).any(is_due) {
        return Choice::AllDone;
    }

    match restart::next(&candidates, overview.leader.is_some()) {
        Ok(at) => Choice::Node(at),
        Err(blocker) => {
            let reason = blocker.describe(|at| sanitize(&nodes[at].name));
            Choice::NotNow(match blocker {
                RestartBlocker::Node(..) => format!("no node can be restarted now: {reason}"),
                _ => reason,
            })
        }
    }
}

pub(super) fn candidate(overview: &ClusterStatus, node: &ClusterMember) -> Candidate {
    let impairs = |finding: &HealthFinding| {
        let known = Check::named(&finding.check).zip(Severity::named(&finding.severity));
        finding.node == Some(node.id)
            && known.is_some_and(|(check, severity)| check.impairs(severity))
    };
    let broken_links = node.links.iter().flatten().filter(|link| !link.reachable);

    Candidate {
        id: node.id,
        unreachable: broken_links.map(|link| link.node).collect(),
        seniority: node.place.map(|place| place as u64).filter(|_| node.up),
        voter: node.voter,
        reachable: node.reachable,
        draining: node.draining == Some(true),
        in_maintenance: node.maintenance.is_some(),
        lag: node.lag.unwrap_or(0),
        is_impaired: overview.health.findings.iter().any(impairs),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_cluster::restart::MAX_LAG;
    use serde_json::{Value, json};

    use super::*;

    fn choose(overview: &Value, before: Option<i64>) -> Choice {
        super::choose(&serde_json::from_value(overview.clone()).unwrap(), before)
    }

    fn cluster() -> Value {
        let node = |id: u64, seniority: u64| {
            json!({
                "id": id, "place": seniority, "joinedTime": seniority * 1000, "voter": true,
                "up": true, "reachable": true, "draining": false, "lag": 0,
            })
        };
        json!({ "leader": 1, "nodes": [node(1, 2), node(2, 1), node(3, 3)] })
    }

    #[test]
    fn the_node_that_has_run_longest_is_next() {
        let id = |before| match choose(&cluster(), before) {
            Choice::Node(at) => cluster()["nodes"][at]["id"].as_u64(),
            _ => None,
        };
        assert_eq!(id(None), Some(2));
        assert_eq!(id(Some(1500)), Some(2));
        assert_eq!(choose(&cluster(), Some(500)), Choice::AllDone);
    }

    #[test]
    fn files_that_are_being_replicated_hold_back_a_restart_but_lost_ones_do_not() {
        for (severity, waits) in [("degraded", true), ("critical", false)] {
            let mut cluster = cluster();
            let finding = json!({ "check": "file_replication", "severity": severity, "node": 3, "message": "" });
            cluster["health"] = json!({ "findings": [finding] });
            assert_eq!(matches!(choose(&cluster, None), Choice::NotNow(_)), waits);
        }
    }

    #[test]
    fn a_rolling_restart_ends_without_a_dead_spare() {
        let mut cluster = cluster();
        cluster["nodes"]
            .as_array_mut()
            .unwrap()
            .push(json!({ "id": 4 }));
        assert_eq!(choose(&cluster, Some(1500)), Choice::Node(1));
        assert_eq!(choose(&cluster, Some(500)), Choice::AllDone);
    }

    #[test]
    fn no_node_is_next_while_another_is_missing() {
        for (field, value) in [
            ("up", json!(false)),
            ("reachable", json!(false)),
            ("draining", json!(true)),
            (
                "maintenance",
                json!({ "startTime": 0, "deadlineTime": 1, "overdue": true }),
            ),
            ("lag", json!(MAX_LAG + 1)),
            ("voter", json!(false)),
        ] {
            let mut cluster = cluster();
            cluster["nodes"][2][field] = value;
            let choice = choose(&cluster, None);
            assert!(matches!(choice, Choice::NotNow(_)), "{field}: {choice:?}");
        }
    }
}
