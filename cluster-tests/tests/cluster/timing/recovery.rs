//! Recovery after the quorum is permanently lost.

use std::process::Command;

use cluster_tests::node::binary;
use cluster_tests::{Cluster, SeededRng, wait_for};

use super::CONFIG;
use crate::{WAIT_TIMEOUT, assert_property, put};

/// Runs `hearth recover` on the data of a stopped node. Returns whether it succeeded, and its
/// output.
fn recover(cluster: &Cluster, node: usize, words: &[&str]) -> (bool, String) {
    let done = Command::new(binary())
        .arg("recover")
        .args(words)
        .arg("--data-dir")
        .arg(cluster.data(node))
        .output()
        .unwrap();
    let output = [done.stdout, done.stderr]
        .map(|bytes| String::from_utf8(bytes).unwrap())
        .concat();
    (done.status.success(), output)
}

#[test]
fn a_survivor_can_be_recovered_as_a_new_cluster() {
    let mut rng = SeededRng::new("recovering");
    let mut cluster = Cluster::start(3, CONFIG, rng.split());
    (0..3).for_each(|node| put(&cluster, node, &format!("by {node}"), "before"));
    let survivor = usize::try_from(rng.below(3)).unwrap();
    let lost = [1, 2].map(|step| (survivor + step) % 3);
    (0..3).for_each(|node| assert_property(&cluster, survivor, &format!("by {node}"), "before"));
    lost.iter().for_each(|node| cluster.kill(*node));
    let fenced = cluster.client(survivor).body(
        "POST",
        "/system/properties",
        r#"{"key":"too","value":"late"}"#,
    );
    assert_eq!(fenced.status, 503);
    let (done, output) = recover(&cluster, survivor, &["--yes"]);
    assert!(!done && output.contains("in use"), "{output}");
    cluster.kill(survivor);

    let (done, output) = recover(&cluster, survivor, &[]);
    assert!(done && output.contains("nothing was changed"), "{output}");
    let voters = output
        .lines()
        .find(|line| line.starts_with("voters"))
        .unwrap();
    assert_eq!(voters.split_whitespace().count(), 4, "{output}");
    let (done, output) = recover(&cluster, survivor, &["--yes"]);
    assert!(
        done && output.contains("is now the only member of cluster"),
        "{output}"
    );
    let (done, output) = recover(&cluster, survivor, &["--yes"]);
    assert!(!done && output.contains("only voter"), "{output}");

    cluster.restart(survivor);
    (0..3).for_each(|node| assert_property(&cluster, survivor, &format!("by {node}"), "before"));
    put(&cluster, survivor, "after", "1");
    // The recovered node does not help a node of the old cluster to a quorum.
    cluster.restart(lost[0]);
    cluster.wait_for_foreign_cluster(lost[0], "that cluster is the successor");
    assert_eq!(cluster.client(lost[0]).get("/system/readiness").status, 503);
    cluster.kill(lost[0]);
    for node in lost {
        cluster.wipe(node);
        cluster.restart(node);
        assert_property(&cluster, node, "after", "1");
        let identity = std::fs::read_to_string(cluster.data(node).join("node.json")).unwrap();
        assert!(identity.contains("predecessors"), "{identity}");
    }
    wait_for("three voters", WAIT_TIMEOUT, || {
        let status = cluster.status(survivor)?;
        let voters = status["voters"].as_array().ok_or("no voters")?.len();
        if voters == 3 {
            Ok(())
        } else {
            Err(status.to_string())
        }
    });
    cluster.wait_until_settled();
    cluster.wait_for_equal_checksums();
    cluster.kill(survivor);
    assert_property(&cluster, lost[0], "by 0", "before");
    put(&cluster, lost[1], "without", "it");
}

/// The two other nodes still have a quorum. The recovered one must not rejoin them.
#[test]
fn after_an_early_recovery_both_sides_restart_and_name_the_successor() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("too soon"));
    put(&cluster, 0, "k", "1");
    assert_property(&cluster, 2, "k", "1");
    cluster.kill(2);
    let (done, output) = recover(&cluster, 2, &["--yes"]);
    assert!(done, "{output}");
    cluster.restart(2);
    cluster.wait_for_foreign_cluster(2, "this cluster is the successor");
    cluster.kill(1);
    cluster.restart(1);
    cluster.wait_for_foreign_cluster(1, "that cluster is the successor");
    put(&cluster, 0, "k", "old");
    put(&cluster, 2, "k", "new");
    assert_property(&cluster, 1, "k", "old");
    assert_property(&cluster, 2, "k", "new");
}
