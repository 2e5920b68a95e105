//! A node that does not belong to the cluster is refused, with one clear line.

use std::collections::BTreeMap;

use cluster_tests::{Cluster, Launched, SeededRng, wait_for};

use crate::{CONFIG, WAIT_TIMEOUT, put};

/// Waits until a node logs a line with one of these words.
fn await_log_line(node: &Launched, words: &[&str]) -> String {
    wait_for(
        &format!("a line with one of {words:?}"),
        WAIT_TIMEOUT,
        || {
            let log = node.log();
            let line = log
                .lines()
                .find(|line| words.iter().any(|word| line.to_lowercase().contains(word)));
            line.map(str::to_owned).ok_or(log.clone())
        },
    )
}

#[test]
fn a_wrong_secret_is_refused() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("secret"));
    let node = cluster.add();
    let mut command = cluster.command(node);
    command.env("HEARTH_CLUSTER_SECRET", "another-secret-0123456");
    let outsider = Launched::new(command, &cluster.data(node));
    await_log_line(&outsider, &["secret", "certificate", "tls"]);
    assert!(
        !outsider.log().contains("serving http"),
        "{}",
        outsider.log()
    );
    for secret in ["test-cluster-secret-0123", "another-secret-0123456"] {
        assert!(!outsider.log().contains(secret), "a secret is in the log");
    }
    let status = cluster.status(0).unwrap();
    assert_eq!(status["nodes"].as_array().unwrap().len(), 3);
    put(&cluster, 0, "k", "1");
}

#[test]
fn a_short_or_missing_secret_is_refused() {
    let cluster = Cluster::planned(3, CONFIG, SeededRng::new("short"));
    for secret in [None, Some("short")] {
        let mut command = cluster.command(0);
        command.env_remove("HEARTH_CLUSTER_SECRET");
        if let Some(secret) = secret {
            command.env("HEARTH_CLUSTER_SECRET", secret);
        }
        let (code, output) = cluster_tests::node::run_expecting_failure(command);
        let line = output.lines().last().unwrap_or_default();
        assert!(
            code == Some(1) && line.contains("secret"),
            "{code:?} {output}"
        );
    }
}

#[test]
#[ignore = "long"]
fn data_of_another_cluster_is_refused() {
    let mut other = Cluster::start(1, CONFIG, SeededRng::new("other"));
    put(&other, 0, "k", "theirs");
    assert!(other.stop(0).success());
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("foreign"));
    put(&cluster, 0, "k", "ours");
    let node = cluster.add();
    let copied = std::process::Command::new("cp")
        .arg("-a")
        .arg(other.data(0))
        .arg(cluster.data(node))
        .status()
        .unwrap();
    assert!(copied.success());
    let foreign = Launched::new(cluster.command(node), &cluster.data(node));
    await_log_line(
        &foreign,
        &["another cluster", "different cluster", "other cluster"],
    );
    let status = cluster.status(0).unwrap();
    assert_eq!(status["nodes"].as_array().unwrap().len(), 3, "{status}");
}

/// A copy would vote a second time and take the place of the original. It is refused when it asks
/// the seeds, when both send heartbeats, or when a leader looks for the other members.
#[test]
fn a_copy_of_a_members_data_is_refused() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("copy"));
    let later = cluster.add();
    cluster.launch(later);
    cluster.wait_until_serving(later);
    let incarnations = |cluster: &Cluster| {
        let status = cluster.status(0)?;
        let incarnations: BTreeMap<_, _> = status["nodes"]
            .as_array()
            .ok_or("no nodes")?
            .iter()
            .map(|node| (node["id"].as_u64(), node["incarnation"].as_u64()))
            .collect();
        if incarnations.values().all(Option::is_some) {
            Ok(incarnations)
        } else {
            Err(format!("{incarnations:?}"))
        }
    };
    let before = wait_for("all to be up", WAIT_TIMEOUT, || incarnations(&cluster));
    for (original, leads) in [(1, false), (later, false), (later, true)] {
        if leads {
            let to = cluster.status(later).unwrap()["nodeId"].clone();
            wait_for("it to lead", WAIT_TIMEOUT, || {
                let response = cluster.client(0).absolute(
                    "POST",
                    &format!("/hearth/v1/cluster/transfer?to={to}"),
                    None,
                );
                if response.status == 200 {
                    Ok(())
                } else {
                    Err(format!("{} {}", response.status, response.text()))
                }
            });
        }
        let node = cluster.add();
        // Pausing the node makes the copy consistent.
        cluster.pause(original);
        let copied = std::process::Command::new("cp")
            .arg("-a")
            .arg(cluster.data(original))
            .arg(cluster.data(node))
            .status()
            .unwrap();
        cluster.resume(original);
        assert!(copied.success());
        let copy = Launched::new(cluster.command(node), &cluster.data(node));
        await_log_line(&copy, &["another process runs as the same node"]);
        assert!(!copy.log().contains("serving http"), "{}", copy.log());
    }
    wait_for("the originals to go on", WAIT_TIMEOUT, || {
        let now = incarnations(&cluster)?;
        if now == before {
            Ok(())
        } else {
            Err(format!("{before:?}, now {now:?}"))
        }
    });
    put(&cluster, later, "k", "1");
}

#[test]
#[ignore = "long"]
fn a_removed_node_cannot_come_back() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("taken out"));
    put(&cluster, 0, "k", "1");
    let gone = (0..3)
        .find(|node| cluster.leader(&[0]) != Ok(*node))
        .unwrap();
    let asked = (gone + 1) % 3;
    let id = cluster.status(gone).unwrap()["nodeId"].clone();
    cluster.kill(gone);
    wait_for("a dead node to be taken out", WAIT_TIMEOUT, || {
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
    let back = Launched::new(cluster.command(gone), &cluster.data(gone));
    await_log_line(
        &back,
        &["removed", "taken out", "no member", "not a member"],
    );
    let status = cluster.status(asked).unwrap();
    assert_eq!(status["voters"].as_array().unwrap().len(), 2, "{status}");
    put(&cluster, asked, "k", "2");
}
