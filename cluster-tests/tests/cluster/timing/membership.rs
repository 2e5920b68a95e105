//! Nodes that join later, and nodes that are removed.

use cluster_tests::{Cluster, SeededRng, wait_for};

use super::CONFIG;
use crate::{WAIT_TIMEOUT, assert_property, put};

/// The voters and learners that a node reports.
fn members(cluster: &Cluster, node: usize) -> Result<(usize, usize), String> {
    let status = cluster.status(node)?;
    let count = |kind: &str| status[kind].as_array().map_or(0, Vec::len);
    Ok((count("voters"), count("learners")))
}

fn await_members(cluster: &Cluster, asked: usize, expected: (usize, usize)) {
    wait_for(
        &format!("{expected:?} voters and learners"),
        WAIT_TIMEOUT,
        || {
            let found = members(cluster, asked)?;
            if found == expected {
                Ok(())
            } else {
                Err(format!("{found:?}"))
            }
        },
    );
}

#[test]
#[ignore = "long"]
fn the_first_five_nodes_vote_and_the_sixth_is_a_learner() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("joining"));
    put(&cluster, 0, "before", "1");
    for expected in [(4, 0), (5, 0), (5, 1)] {
        let node = cluster.add();
        cluster.restart(node);
        // Everything that was written before is there as soon as the node serves.
        assert_property(&cluster, node, "before", "1");
        await_members(&cluster, 0, expected);
    }
    put(&cluster, 5, "at the learner", "2");
    (0..6).for_each(|node| assert_property(&cluster, node, "at the learner", "2"));
    cluster.wait_until_settled();
    assert_eq!(cluster.status(5).unwrap()["state"], "learner");
    // Removing a voter lets the learner vote.
    let gone = (1..5)
        .find(|node| cluster.leader(&[0]) != Ok(*node))
        .unwrap();
    let id = cluster.status(gone).unwrap()["nodeId"].clone();
    cluster.kill(gone);
    let asked = (0..5).find(|node| *node != gone).unwrap();
    wait_for("the dead node to be taken out", WAIT_TIMEOUT, || {
        let response = cluster.client(asked).absolute(
            "DELETE",
            &format!("/hearth/v1/cluster/nodes/{id}"),
            None,
        );
        // 404 if the response to an earlier attempt was lost.
        if matches!(response.status, 200 | 404) {
            Ok(())
        } else {
            Err(format!("{} {}", response.status, response.text()))
        }
    });
    await_members(&cluster, asked, (5, 0));
    put(&cluster, 5, "after", "3");
    assert_property(&cluster, asked, "after", "3");
}
