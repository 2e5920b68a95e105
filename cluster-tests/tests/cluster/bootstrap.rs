//! Nodes form one cluster, whatever the order in which they start.

use cluster_tests::{Cluster, SeededRng, wait_for};

use crate::{CONFIG, WAIT_TIMEOUT};

const BOOTSTRAP_LOG_LINE: &str = "creating a cluster";
const WAITING_LOG_LINE: &str = "waiting for";
const DEFERRING_LOG_LINE: &str =
    "to create the cluster, or for a seed that is already in a cluster";
const TWO_SEEDS_LOG_LINE: &str = "seeds; 2 are reachable";

fn bootstrap_count(cluster: &Cluster) -> usize {
    (0..cluster.size())
        .map(|node| cluster.log(node).matches(BOOTSTRAP_LOG_LINE).count())
        .sum()
}

/// Waits until a started node logs that it waits for others.
fn await_waiting_log_line(cluster: &Cluster, node: usize) {
    wait_for(
        "a blank node to say what it waits for",
        WAIT_TIMEOUT,
        || {
            let log = cluster.log(node);
            if log.contains(WAITING_LOG_LINE) {
                Ok(())
            } else {
                Err(log)
            }
        },
    );
}

/// Waits until the founder has seen two seeds and decided whether to create the cluster.
fn await_founder_decision(cluster: &Cluster, founder: usize) {
    wait_for("the founder to see two seeds", WAIT_TIMEOUT, || {
        let log = cluster.log(founder);
        if log.contains(TWO_SEEDS_LOG_LINE) || log.contains(BOOTSTRAP_LOG_LINE) {
            Ok(())
        } else {
            Err(log)
        }
    });
}

/// Waits until a node other than the founder has reached `peer`, and decided whether to create the
/// cluster.
fn await_non_founder_decision(cluster: &Cluster, node: usize, peer: usize) {
    // The log line lists the seeds that did not respond.
    let peer = cluster.advertised(peer);
    let defers = |line: &str| line.contains(DEFERRING_LOG_LINE) && !line.contains(&peer);
    wait_for("a seed to see another seed", WAIT_TIMEOUT, || {
        let log = cluster.log(node);
        if log.lines().any(defers) || bootstrap_count(cluster) > 0 {
            Ok(())
        } else {
            Err(log)
        }
    });
}

fn id(cluster: &Cluster) -> String {
    cluster.status(0).unwrap()["clusterId"]
        .as_str()
        .unwrap()
        .to_owned()
}

#[test]
fn a_cluster_forms_once_in_any_order() {
    let mut rng = SeededRng::new("forming");
    let mut cluster = Cluster::planned(3, CONFIG, rng.split());
    let founder = cluster.founder();
    let mut others: Vec<_> = (0..3).filter(|node| *node != founder).collect();
    if rng.below(2) == 0 {
        others.reverse();
    }
    // One seed is missing, so nothing happens yet.
    let order = if rng.below(2) == 0 {
        [founder, others[0], others[1]]
    } else {
        [others[0], others[1], founder]
    };
    for node in &order[..2] {
        cluster.launch(*node);
        await_waiting_log_line(&cluster, *node);
    }
    if order[0] == founder {
        await_founder_decision(&cluster, founder);
    } else {
        await_non_founder_decision(&cluster, order[0], order[1]);
        await_non_founder_decision(&cluster, order[1], order[0]);
    }
    assert_eq!(
        bootstrap_count(&cluster),
        0,
        "a cluster was founded by two of three"
    );
    for node in &order[..2] {
        let status = |path: &str| cluster.client(*node).get(path).status;
        let probes = [
            "/system/liveness",
            "/system/readiness",
            "/system/readiness/server",
            "/users",
        ]
        .map(status);
        assert_eq!(
            probes,
            [200, 503, 503, 503],
            "a blank node lives and is not ready"
        );
        let response = cluster.client(*node).get("/clustering/status");
        assert_eq!(
            (response.status, response.header("retry-after")),
            (503, Some("1"))
        );
    }
    cluster.start_all();
    let first = id(&cluster);
    assert_eq!(bootstrap_count(&cluster), 1);
    // Later starts in another order find the same cluster.
    for node in order {
        cluster.kill(node);
    }
    order.iter().rev().for_each(|node| cluster.launch(*node));
    cluster.start_all();
    assert_eq!((id(&cluster), bootstrap_count(&cluster)), (first, 1));
    assert_eq!(
        cluster.network.unknown_connections(),
        0,
        "nodes call from their own address"
    );
}

#[test]
#[ignore = "long"]
fn nodes_that_start_at_once_form_one_cluster() {
    let cluster = Cluster::start(3, CONFIG, SeededRng::new("at once"));
    assert_eq!(bootstrap_count(&cluster), 1);
    let voters = cluster.status(0).unwrap()["voters"]
        .as_array()
        .unwrap()
        .len();
    assert_eq!(voters, 3);
}
