//! Which node is the senior member, and what happens when a node dies or becomes unresponsive.

use std::collections::BTreeMap;

use cluster_tests::rest::retry_while_unavailable;
use cluster_tests::{Cluster, SeededRng, wait_for};

use super::CONFIG;
use crate::{WAIT_TIMEOUT, assert_property, put};

const SENIOR: &str = "Senior member";
const JUNIOR: &str = "Junior member";
const ONLY: &str = "SENIOR AND ONLY MEMBER";

fn clustering_status(cluster: &Cluster, node: usize) -> String {
    let response = retry_while_unavailable(|| cluster.client(node).get("/clustering/status"));
    if response.status == 200 {
        response.value()["status"].as_str().unwrap().to_owned()
    } else {
        format!("{} {}", response.status, response.text())
    }
}

/// The nodes by seniority, as one of them reports them.
fn seniority_order(cluster: &Cluster, asked: usize) -> Result<Vec<usize>, String> {
    let status = cluster.status(asked)?;
    let nodes = status["nodes"].as_array().ok_or("no nodes")?.iter();
    let placed: BTreeMap<_, _> = nodes
        .filter_map(|node| Some((node["place"].as_u64()?, cluster.number(node)?)))
        .collect();
    Ok(placed.into_values().collect())
}

/// Waits until these nodes report this order.
fn await_order(cluster: &Cluster, expected: &[usize]) {
    for asked in expected {
        wait_for(
            &format!("node {asked} to see the order {expected:?}"),
            WAIT_TIMEOUT,
            || {
                let found = seniority_order(cluster, *asked)?;
                if found == expected {
                    Ok(())
                } else {
                    Err(format!("{found:?}"))
                }
            },
        );
    }
}

/// Expects that each node reports its role, and that all list the same nodes.
fn assert_roles(cluster: &Cluster, expected: &[usize]) {
    let lists: Vec<_> = expected
        .iter()
        .map(|node| {
            retry_while_unavailable(|| cluster.client(*node).get("/clustering/nodes")).value()
        })
        .collect();
    assert!(lists.iter().all(|list| *list == lists[0]), "{lists:#?}");
    let listed = lists[0]["clusterNodes"].as_array().unwrap();
    let seniors: Vec<_> = listed
        .iter()
        .map(|node| node["seniorMember"].as_bool().unwrap())
        .collect();
    assert_eq!(
        seniors.iter().filter(|senior| **senior).count(),
        1,
        "{listed:?}"
    );
    assert!(seniors[0] && listed.len() == expected.len(), "{listed:?}");
    for (index, node) in expected.iter().enumerate() {
        assert_eq!(
            clustering_status(cluster, *node),
            if index == 0 { SENIOR } else { JUNIOR },
            "node {node} in {expected:?}"
        );
        let id = listed[index]["nodeID"].as_str().unwrap();
        assert_eq!(
            retry_while_unavailable(|| cluster
                .client(*node)
                .get(&format!("/clustering/nodes/{id}")))
            .value(),
            listed[index]
        );
    }
}

#[test]
fn a_dead_senior_member_is_succeeded_by_the_next_and_rejoins_last() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("seniority"));
    let first = seniority_order(&cluster, 0).unwrap();
    await_order(&cluster, &first);
    assert_roles(&cluster, &first);
    cluster.kill(first[0]);
    await_order(&cluster, &first[1..]);
    assert_roles(&cluster, &first[1..]);
    cluster.restart(first[0]);
    let rotated = [first[1], first[2], first[0]];
    await_order(&cluster, &rotated);
    assert_roles(&cluster, &rotated);
    // Leadership moves to the senior member.
    wait_for("the senior to lead", WAIT_TIMEOUT, || {
        match cluster.leader(&rotated)? {
            leader if leader == rotated[0] => Ok(()),
            leader => Err(format!("node {leader} leads")),
        }
    });
}

#[test]
#[ignore = "long"]
fn a_paused_node_is_declared_down_and_comes_back_as_junior() {
    let cluster = Cluster::start(3, CONFIG, SeededRng::new("paused"));
    let first = seniority_order(&cluster, 0).unwrap();
    put(&cluster, first[0], "before", "1");
    cluster.pause(first[0]);
    await_order(&cluster, &first[1..]);
    put(&cluster, first[1], "during", "2");
    cluster.resume(first[0]);
    let rotated = [first[1], first[2], first[0]];
    await_order(&cluster, &rotated);
    assert_roles(&cluster, &rotated);
    assert_property(&cluster, first[0], "during", "2");
}

#[test]
#[ignore = "long"]
fn the_status_says_senior_junior_only_member_or_disabled() {
    let mut cluster = Cluster::planned(1, CONFIG, SeededRng::new("texts"));
    cluster.start_all();
    assert_eq!(clustering_status(&cluster, 0), ONLY);
    let other = cluster.add();
    cluster.restart(other);
    await_order(&cluster, &[0, other]);
    assert_eq!(
        (
            clustering_status(&cluster, 0).as_str(),
            clustering_status(&cluster, other).as_str()
        ),
        (SENIOR, JUNIOR)
    );
    let alone = cluster_tests::Node::start();
    assert_eq!(
        alone.client().json().get("/clustering/status").value()["status"],
        "Disabled"
    );
}
