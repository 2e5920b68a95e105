//! A partitioned node responds with 503, while the others keep serving.

use std::time::{Duration, Instant};

use cluster_tests::proxy::LinkState;
use cluster_tests::{Cluster, SeededRng, wait_for};

use super::{CONFIG, FENCE_AFTER_MS};
use crate::{WAIT_TIMEOUT, assert_property, put};

/// How long a partitioned node may still serve: the lease, requests in flight, and a margin for
/// slow machines.
const FENCING_TIMEOUT: Duration = Duration::from_millis(FENCE_AFTER_MS * 2 + 1000);

fn status(cluster: &Cluster, node: usize, path: &str) -> u16 {
    cluster.client(node).get(path).status
}

/// Isolates a node and checks how it and the others respond.
fn cut_off(cluster: &Cluster, node: usize, way: LinkState) {
    let others: Vec<_> = (0..3).filter(|other| *other != node).collect();
    cluster.network.isolate(node, way);
    let since = Instant::now();
    wait_for(
        "a cut-off node to refuse to read",
        FENCING_TIMEOUT,
        || match cluster.client(node).get("/system/properties/k").status {
            503 => Ok(()),
            other => Err(format!("{other} after {:?}", since.elapsed())),
        },
    );
    let refused = cluster.client(node).body(
        "POST",
        "/system/properties",
        r#"{"key":"k","value":"lost"}"#,
    );
    assert_eq!(refused.status, 503, "{}", refused.text());
    assert!(
        refused
            .header("retry-after")
            .unwrap()
            .parse::<u32>()
            .unwrap()
            > 0
    );
    assert!(
        refused.value()["exception"].is_string() && refused.value()["message"].is_string(),
        "{}",
        refused.text()
    );
    assert_eq!(status(cluster, node, "/system/liveness"), 200);
    wait_for(
        "a cut-off node not to be ready",
        FENCING_TIMEOUT,
        || match status(cluster, node, "/system/readiness") {
            503 => Ok(()),
            other => Err(other.to_string()),
        },
    );
    // The others keep serving.
    wait_for("the others to write", WAIT_TIMEOUT, || {
        let response = cluster.client(others[0]).body(
            "POST",
            "/system/properties",
            r#"{"key":"k","value":"kept"}"#,
        );
        if response.status == 201 {
            Ok(())
        } else {
            Err(response.text())
        }
    });
    assert_property(cluster, others[1], "k", "kept");
    assert_eq!(cluster.client(node).get("/system/properties/k").status, 503);
    cluster.network.heal();
    wait_for(
        "a node that is back to be ready",
        WAIT_TIMEOUT,
        || match status(cluster, node, "/system/readiness") {
            200 => Ok(()),
            other => Err(other.to_string()),
        },
    );
    assert_property(cluster, node, "k", "kept");
}

#[test]
fn a_partitioned_node_returns_503_and_the_quorum_keeps_serving() {
    let cluster = Cluster::start(3, CONFIG, SeededRng::new("fence"));
    put(&cluster, 0, "k", "1");
    let leader = wait_for("a leader", WAIT_TIMEOUT, || cluster.leader(&[0, 1, 2]));
    cut_off(&cluster, leader, LinkState::Silent);
    cluster.wait_until_settled();
    let leader = wait_for("a leader", WAIT_TIMEOUT, || cluster.leader(&[0, 1, 2]));
    cut_off(&cluster, (leader + 1) % 3, LinkState::Refused);
    cluster.wait_until_settled();
}

/// Raft alone would need 3 to 4 seconds, and the other nodes would respond with 503 after 3.
#[test]
fn a_write_at_another_node_succeeds_while_the_leader_is_frozen() {
    let config = CONFIG.replace(
        "fence_after_ms = 2000\ndown_after_ms = 3500",
        "fence_after_ms = 3000\ndown_after_ms = 5000",
    );
    let cluster = Cluster::start(3, &config, SeededRng::new("frozen"));
    put(&cluster, 0, "k", "1");
    let leader = wait_for("a leader", WAIT_TIMEOUT, || cluster.leader(&[0, 1, 2]));
    cluster.pause(leader);
    let others = [(leader + 1) % 3, (leader + 2) % 3];
    let body = r#"{"key":"k","value":"2"}"#;
    let response = cluster
        .client(others[0])
        .body("POST", "/system/properties", body);
    response.assert_status(201);
    assert_property(&cluster, others[1], "k", "2");
    cluster.resume(leader);
    assert_property(&cluster, leader, "k", "2");
}

#[test]
fn without_a_quorum_nothing_is_served() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("minority"));
    put(&cluster, 0, "k", "1");
    cluster.kill(1);
    cluster.kill(2);
    wait_for("the last node to refuse", FENCING_TIMEOUT, || match status(
        &cluster,
        0,
        "/system/properties/k",
    ) {
        503 => Ok(()),
        other => Err(other.to_string()),
    });
    assert_eq!(
        (
            status(&cluster, 0, "/system/readiness"),
            status(&cluster, 0, "/system/liveness")
        ),
        (503, 200)
    );
    let local = cluster
        .client(0)
        .get("/system/properties/k?consistency=local");
    assert_eq!(
        local.status,
        200,
        "a local read works without a quorum: {}",
        local.text()
    );
    cluster.restart(1);
    wait_for("two of three to serve", WAIT_TIMEOUT, || {
        match status(&cluster, 0, "/system/properties/k") {
            200 => Ok(()),
            other => Err(other.to_string()),
        }
    });
}
