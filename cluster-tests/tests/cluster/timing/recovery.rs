//! Recovery after the quorum is permanently lost.

use std::process::Command;

use cluster_tests::node::{binary, run_expecting_failure};
use cluster_tests::{Cluster, Launched, SeededRng, wait_for};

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
    // A node of the old cluster would count the recovered one among its voters.
    let (code, output) = run_expecting_failure(cluster.command(lost[0]));
    assert!(
        code == Some(1)
            && output
                .lines()
                .last()
                .unwrap_or_default()
                .contains("another cluster"),
        "{output}"
    );
    for node in lost {
        cluster.wipe(node);
        cluster.restart(node);
        assert_property(&cluster, node, "after", "1");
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
#[ignore = "long"]
fn a_node_that_was_recovered_too_early_does_not_rejoin() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("too soon"));
    put(&cluster, 0, "k", "1");
    assert_property(&cluster, 2, "k", "1");
    cluster.kill(2);
    let (done, output) = recover(&cluster, 2, &["--yes"]);
    assert!(done, "{output}");
    let recovered = Launched::new(cluster.command(2), &cluster.data(2));
    wait_for("it to be refused", WAIT_TIMEOUT, || {
        let log = recovered.log();
        if log.contains("another cluster") {
            Ok(())
        } else {
            Err(log)
        }
    });
    assert!(
        !recovered.log().contains("serving http"),
        "{}",
        recovered.log()
    );
    put(&cluster, 0, "k2", "2");
    assert_property(&cluster, 1, "k2", "2");
}
