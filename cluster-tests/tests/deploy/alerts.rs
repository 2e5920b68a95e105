//! The alert rules use metrics that exist, and fire when they should.

use std::process::Command;

use super::dashboard::{metric, metric_names};
use super::{file, program, text};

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
