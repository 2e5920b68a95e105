//! The alert rules use metrics that exist, have a health check each, and fire when they should.

use std::process::Command;

use hearth_base::telemetry::health::Check;

use super::dashboard::{metric, metric_names};
use super::{file, program, text};

/// The rules that do not read the findings, each with the check for the same fault or the reason why there is none.
const RULES_ON_OTHER_METRICS: &[(&str, Result<Check, &str>)] = &[
    ("HearthDown", Err("no node is left to run a check")),
    ("HearthNotServing", Ok(Check::Quorum)),
    ("HearthLeaderChangesOften", Ok(Check::Elections)),
    ("HearthDiskSlow", Ok(Check::DiskStall)),
    ("HearthDiskFullSoon", Ok(Check::DiskSpace)),
    ("HearthRestartsOften", Ok(Check::Crashes)),
    ("HearthErrors", Ok(Check::ServerErrors)),
    (
        "HearthLimitReached",
        Err("any client can reach a limit; `memory` and `listeners` cover a node's exhaustion"),
    ),
    ("HearthFewFileDescriptors", Ok(Check::Listeners)),
    ("HearthBackupLags", Ok(Check::Backup)),
    ("HearthBackupFollowerFails", Ok(Check::Backup)),
    (
        "HearthTracesDropped",
        Err("it is a fault of the monitoring system, and affects no user"),
    ),
];

#[test]
fn every_alert_has_a_health_check_or_a_listed_exception() {
    let rules = text("deploy/alerts.yml");
    let without_findings = rules
        .split("- alert: ")
        .skip(1)
        .filter(|rule| !rule.contains("hearth_health_finding_severity{"))
        .filter_map(|rule| rule.lines().next());
    assert_eq!(
        Vec::from_iter(without_findings),
        Vec::from_iter(RULES_ON_OTHER_METRICS.iter().map(|(name, _)| *name)),
        "add a health check for the rule, so that sites without Prometheus are notified too"
    );
    for selector in rules.split("{check").skip(1) {
        for name in selector.split('"').nth(1).unwrap().split('|') {
            assert!(Check::named(name).is_some(), "there is no check {name}");
        }
    }
}

#[test]
fn alerts_use_metrics_that_exist() {
    let used = metric_names(&text("deploy/alerts.yml"));
    let unknown: Vec<_> = used
        .iter()
        .filter(|series| metric(series).is_none())
        .collect();
    assert!(
        unknown.is_empty() && used.len() > 10,
        "not described: {unknown:?}"
    );
}

#[test]
#[ignore = "needs promtool"]
fn each_alert_fires_for_its_cause_and_none_in_a_healthy_cluster() {
    let Some(promtool) = program("promtool", "prometheus") else {
        return;
    };
    let expected = file("cluster-tests/tests/deploy/alerts.test.yml");
    let tested = Command::new(promtool)
        .args(["test", "rules"])
        .arg(expected)
        .output()
        .unwrap();
    assert!(tested.status.success(), "{tested:?}");
}
