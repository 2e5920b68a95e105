//! Restoring a cluster from a backup after all nodes are permanently lost.

use std::process::Command;

use cluster_tests::node::binary;
use cluster_tests::{Cluster, SeededRng};

use super::CONFIG;
use crate::{assert_property, put};

#[test]
fn a_lost_cluster_is_restored_from_its_backup() {
    let mut rng = SeededRng::new("a lost cluster");
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup");
    let mut cluster = Cluster::start(3, CONFIG, rng.split());
    (0..3).for_each(|node| put(&cluster, node, &format!("by {node}"), "before"));
    let asked = usize::try_from(rng.below(3)).unwrap();
    let hearth = |words: &[&str], data: usize, cluster: &Cluster| {
        let mut command = Command::new(binary());
        command.args(words).arg("--data-dir");
        let done = command.arg(cluster.data(data)).arg(&file).output().unwrap();
        assert!(done.status.success(), "{done:?}");
    };
    hearth(&["backup"], asked, &cluster);
    put(&cluster, 0, "later", "lost");
    (0..3).for_each(|node| cluster.kill(node));

    cluster.wipe(0);
    hearth(&["restore"], 0, &cluster);
    cluster.restart(0);
    (0..3).for_each(|node| assert_property(&cluster, 0, &format!("by {node}"), "before"));
    let later = cluster.client(0).get("/system/properties/later");
    assert_eq!(later.status, 404);
    put(&cluster, 0, "after", "1");
    // A node of the old cluster has a different history.
    cluster.restart(1);
    cluster.wait_for_foreign_cluster(1, "that cluster is the successor");
    cluster.kill(1);
    for node in [1, 2] {
        cluster.wipe(node);
        cluster.restart(node);
        assert_property(&cluster, node, "after", "1");
    }
    cluster.wait_until_settled();
    cluster.wait_for_equal_checksums();
    cluster.kill(0);
    assert_property(&cluster, 1, "by 2", "before");
    put(&cluster, 2, "without", "it");
}
