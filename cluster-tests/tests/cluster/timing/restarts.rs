//! Nodes that restart: all at once, far behind, or without their data.

use cluster_tests::rest::retry_while_unavailable;
use cluster_tests::{Cluster, SeededRng, wait_for};

use super::CONFIG;
use crate::{WAIT_TIMEOUT, assert_property, put};

#[test]
fn acknowledged_writes_survive_when_all_nodes_are_killed() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("all"));
    for round in 0..3 {
        (0..30).for_each(|n| put(&cluster, n % 3, &format!("k{n}"), &format!("{round}")));
        (0..3).for_each(|node| cluster.kill(node));
        cluster.start_all();
        (0..30).for_each(|n| {
            assert_property(&cluster, (n + 1) % 3, &format!("k{n}"), &format!("{round}"))
        });
    }
    cluster.wait_for_equal_checksums();
}

#[test]
#[ignore = "long"]
fn a_node_far_behind_gets_a_snapshot() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("behind"));
    cluster.kill(2);
    // More than the log keeps (see CONFIG).
    std::thread::scope(|scope| {
        for writer in 0..8 {
            let client = cluster.client(writer % 2);
            let body = move |n: usize| format!(r#"{{"key":"w{writer}-{}","value":"{n}"}}"#, n % 20);
            scope.spawn(move || {
                for n in 0..300 {
                    retry_while_unavailable(|| client.body("POST", "/system/properties", &body(n)))
                        .assert_status(201);
                }
            });
        }
    });
    cluster.restart(2);
    assert_property(&cluster, 2, "w7-19", "299");
    cluster.wait_until_settled();
    cluster.wait_for_equal_checksums();
    let snapshots = std::fs::read_dir(cluster.data(2).join("snapshots"))
        .unwrap()
        .count();
    assert!(snapshots > 0, "it has a snapshot");
}

#[test]
#[ignore = "long"]
fn a_wiped_node_is_a_new_one() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("wiped"));
    put(&cluster, 0, "k", "1");
    let before = cluster.status(2).unwrap();
    cluster.kill(2);
    cluster.wipe(2);
    cluster.launch(2);
    // The node may join at once, or after the old one was removed. It never gets the old id again.
    let old = before["nodeId"].clone();
    wait_for("the old node to be taken out", WAIT_TIMEOUT, || {
        let response =
            cluster
                .client(0)
                .absolute("DELETE", &format!("/hearth/v1/cluster/nodes/{old}"), None);
        if matches!(response.status, 200 | 404) {
            Ok(())
        } else {
            Err(format!("{} {}", response.status, response.text()))
        }
    });
    cluster.wait_until_serving(2);
    assert_property(&cluster, 2, "k", "1");
    let after = cluster.status(2).unwrap();
    assert_ne!(after["nodeId"], old);
    assert_eq!(after["clusterId"], before["clusterId"]);
    wait_for("three voters", WAIT_TIMEOUT, || {
        let status = cluster.status(0)?;
        if status["voters"].as_array().map(Vec::len) == Some(3) {
            Ok(())
        } else {
            Err(status.to_string())
        }
    });
    cluster.wait_for_equal_checksums();
}

/// This must also work if a REST API worker was the first to connect to the leader.
#[test]
#[ignore = "long"]
fn a_node_that_stops_announces_it_in_the_log() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("leaving"));
    let asked: Vec<_> = (0..3).map(|node| cluster.status(node).unwrap()).collect();
    assert!(asked.iter().all(|status| {
        status["nodes"]
            .as_array()
            .is_some_and(|nodes| nodes.len() == 3)
    }));
    let leader = cluster.leader(&[0, 1, 2]).unwrap();
    cluster.kill(leader);
    let left = cluster.running();
    let leader = wait_for("another leader", WAIT_TIMEOUT, || cluster.leader(&left));
    let leaving = left.into_iter().find(|node| *node != leader).unwrap();
    put(&cluster, leaving, "k", "1");
    assert!(cluster.stop(leaving).success());
    let log = cluster.log(leaving);
    assert!(
        log.contains("stopping") && !log.contains("cannot write this shutdown"),
        "{log}"
    );
}
