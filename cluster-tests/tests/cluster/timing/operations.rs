//! What operators do: turning a standalone node into a cluster, and the commands of `hearth
//! cluster`.

use std::process::Command;

use cluster_tests::node::{SECRET, binary};
use cluster_tests::{Cluster, Node, SeededRng, wait_for};

use super::CONFIG;
use crate::{WAIT_TIMEOUT, assert_property, put};

#[test]
#[ignore = "long"]
fn a_standalone_node_becomes_the_first_of_a_cluster() {
    let mut cluster = Cluster::planned(3, CONFIG, SeededRng::new("alone before"));
    let first = cluster.founder();
    let alone = Node::start_on(&cluster.data(first));
    alone
        .client()
        .json()
        .body(
            "POST",
            "/system/properties",
            r#"{"key":"before","value":"1"}"#,
        )
        .assert_status(201);
    assert!(alone.stop().success());
    cluster.start_all();
    (0..3).for_each(|node| assert_property(&cluster, node, "before", "1"));
    put(&cluster, (first + 1) % 3, "after", "2");
    assert_property(&cluster, first, "after", "2");
    cluster.wait_for_equal_checksums();
}

/// Runs `hearth cluster`. Returns whether it succeeded, and its output.
fn hearth(cluster: &Cluster, node: usize, words: &[&str], secret: &str) -> (bool, String) {
    let url = format!("http://{}", cluster.addresses()[node]);
    let mut command = Command::new(binary());
    let done = command
        .arg("cluster")
        .args(words)
        .args(["--url", &url])
        .env("HEARTH_API_SECRET", secret)
        .output()
        .unwrap();
    let output = [done.stdout, done.stderr]
        .map(|bytes| String::from_utf8(bytes).unwrap())
        .concat();
    (done.status.success(), output)
}

/// The output of a command that must succeed.
#[track_caller]
fn successful_output(cluster: &Cluster, node: usize, words: &[&str]) -> String {
    let (done, output) = hearth(cluster, node, words, SECRET);
    assert!(done, "hearth cluster {words:?}: {output}");
    output
}

fn number(cluster: &Cluster, node: usize) -> String {
    cluster.status(node).unwrap()["nodeId"].to_string()
}

/// A drained node gets no requests from load balancers and will stop soon, so it must not lead.
#[test]
#[ignore = "long"]
fn a_drained_senior_member_does_not_lead_again() {
    let config = CONFIG.replace("transfer_after_ms = 4000", "transfer_after_ms = 500");
    let cluster = Cluster::start(3, &config, SeededRng::new("drained"));
    let senior = leading_senior(&cluster);
    let logged = |line: &str| -> usize {
        (0..3)
            .map(|node| cluster.log(node).matches(line).count())
            .sum()
    };
    let transfer_count = || logged("transferring leadership to the preferred node");
    let down_count = || logged("declared a node down");
    successful_output(&cluster, senior, &["drain"]);
    let others = [1, 2].map(|step| (senior + step) % 3);
    let leader = wait_for("another leader", WAIT_TIMEOUT, || {
        cluster.leader(&others).and_then(|leader| {
            if leader == senior {
                Err(leader.to_string())
            } else {
                Ok(leader)
            }
        })
    });
    let (before, down_before) = (transfer_count(), down_count());
    // The loop that transfers leadership also declares silent nodes down, after seven times the
    // delay of a transfer. By then it has had the opportunity to transfer, and declined.
    let follower = others.into_iter().find(|node| *node != leader).unwrap();
    cluster.pause(follower);
    wait_for("the follower to be declared down", WAIT_TIMEOUT, || {
        if down_count() > down_before {
            Ok(())
        } else {
            Err(cluster.log(leader))
        }
    });
    assert_eq!(transfer_count(), before);
}

/// Waits until the senior member leads, so that no transfer is pending, and returns it.
fn leading_senior(cluster: &Cluster) -> usize {
    wait_for("the senior to lead", WAIT_TIMEOUT, || {
        let status = cluster.status(0)?;
        let leads = |node: &&serde_json::Value| node["senior"] == true && node["leader"] == true;
        let node = status["nodes"]
            .as_array()
            .ok_or("no nodes")?
            .iter()
            .find(leads)
            .ok_or_else(|| status.to_string())?;
        cluster
            .number(node)
            .ok_or_else(|| "an unknown node".to_owned())
    })
}

#[test]
#[ignore = "long"]
fn the_commands_show_and_change_the_cluster() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("commands"));
    let leader = leading_senior(&cluster);
    let [next, last] = [1, 2].map(|step| (leader + step) % 3);
    let numbers = [leader, next, last].map(|node| number(&cluster, node));
    let name = |at: usize| {
        let status = cluster.status(last).unwrap();
        let mut nodes = status["nodes"].as_array().unwrap().iter();
        let node = nodes
            .find(|node| node["id"].as_u64() == numbers[at].parse().ok())
            .unwrap();
        node["name"].as_str().unwrap().to_owned()
    };

    // Checksums need the newest format.
    let shown = wait_for("states to be compared", WAIT_TIMEOUT, || {
        let shown = successful_output(&cluster, next, &["status"]);
        if shown.contains("3 of 3 nodes compared, equal: ") {
            Ok(shown)
        } else {
            Err(shown)
        }
    });
    assert!(
        shown.starts_with("Healthy")
            && shown.contains(": 3 of 3 nodes in sync. Tolerates 1 failure.\n"),
        "{shown}"
    );
    assert!(
        shown.contains(&format!("leader     {} in term ", name(0))),
        "{shown}"
    );
    let listed = successful_output(&cluster, last, &["nodes"]);
    assert_eq!(listed.lines().count(), 4, "{listed}");
    let with_commit = concat!(env!("CARGO_PKG_VERSION"), "+");
    assert_eq!(listed.matches(with_commit).count(), 3, "{listed}");
    let json: serde_json::Value =
        serde_json::from_str(&successful_output(&cluster, last, &["nodes", "--json"])).unwrap();
    assert_eq!(json.as_array().map(Vec::len), Some(3), "{json}");

    assert_eq!(
        successful_output(&cluster, last, &["transfer", "--node", &numbers[1]]),
        format!("{} is the leader\n", name(1))
    );
    let (done, output) = hearth(&cluster, leader, &["transfer", "--node", "1000000"], SECRET);
    assert!(!done && output.contains("1000000"), "{output}");

    // Any node drains any other.
    let drain = ["drain", "--node", &name(2)];
    let output = successful_output(&cluster, next, &drain);
    assert!(output.contains(&format!("{} is drained", name(2))));
    let ready = |node: usize| cluster.client(node).get("/system/readiness").status;
    wait_for("the others to be ready", WAIT_TIMEOUT, || {
        if ready(leader) == 200 {
            Ok(())
        } else {
            Err(String::new())
        }
    });
    assert_eq!(ready(last), 503);
    wait_for("the drained node to be shown as such", WAIT_TIMEOUT, || {
        let nodes = cluster.status(leader)?;
        let draining =
            |node: &serde_json::Value| (node["draining"] == true).then(|| node["id"].to_string());
        let shown: Vec<_> = nodes["nodes"]
            .as_array()
            .ok_or("no nodes")?
            .iter()
            .filter_map(draining)
            .collect();
        if shown == [numbers[2].clone()] {
            Ok(())
        } else {
            Err(nodes.to_string())
        }
    });

    let (done, output) = hearth(&cluster, leader, &["remove", &numbers[2]], "another secret");
    assert!(!done && output.contains("401"), "{output}");
    // The absence of a drained node would only be a warning.
    successful_output(&cluster, next, &["undrain", "--node", &name(2)]);
    cluster.kill(last);
    wait_for("a dead node to be missed", WAIT_TIMEOUT, || {
        let status = cluster.status(leader)?;
        let up = status["nodes"]
            .as_array()
            .ok_or("no nodes")?
            .iter()
            .filter(|node| node["up"] == true)
            .count();
        if up == 2 {
            Ok(())
        } else {
            Err(format!("{up} are up"))
        }
    });
    let (is_healthy, output) = hearth(&cluster, next, &["status"], SECRET);
    let first = output.lines().next().unwrap_or_default();
    assert!(
        !is_healthy && first.ends_with("is unreachable. Tolerates no failures."),
        "{output}"
    );
    wait_for(
        "the change that would need the dead one to be refused",
        WAIT_TIMEOUT,
        || {
            let follower = if cluster.leader(&[leader, next])? == leader {
                next
            } else {
                leader
            };
            let (done, output) = hearth(
                &cluster,
                next,
                &["remove", &number(&cluster, follower)],
                SECRET,
            );
            assert!(!done, "the cluster cannot go on: {output}");
            if output.contains("would be no majority") {
                Ok(())
            } else {
                Err(output)
            }
        },
    );
    put(&cluster, leader, "still", "there");
    wait_for("a dead node to be taken out", WAIT_TIMEOUT, || {
        match hearth(&cluster, leader, &["remove", &numbers[2]], SECRET) {
            // The response to an earlier attempt may have been lost.
            (done, output) if done || output.contains("there is no node") => Ok(()),
            (_, output) => Err(output),
        }
    });
    assert_eq!(
        cluster.status(leader).unwrap()["voters"]
            .as_array()
            .map(Vec::len),
        Some(2)
    );
}
