//! Tests of multi-node clusters: forming, membership changes, faults and recovery.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod backup;
mod bootstrap;
mod chaos;
mod consistency;
mod disk;
mod jobs;
mod membership;
mod mirror;
mod nemesis;
mod operations;
mod partitions;
mod power;
mod recovery;
mod rejected_nodes;
mod restarts;
mod retries;
mod rolling_restart;
mod seniority;
mod seniority_checker;
mod shared_rules;
mod soak;
mod standalone;

use std::time::Duration;

use cluster_tests::Cluster;
use cluster_tests::rest::retry_while_unavailable;

/// How long a test waits for the cluster to reach a state.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// `fence_after_ms` in these tests.
const FENCE_AFTER_MS: u64 = 2000;

/// Shorter timeouts than the defaults, and frequent snapshots, so that slow nodes need them.
const CONFIG: &str = "[cluster]\nfence_after_ms = 2000\ndown_after_ms = 3500\ntransfer_after_ms = 4000\n\
                      [store]\nsnapshot_log_entries = 1000\nkept_log_bytes = 40000\n";

/// [`CONFIG`] with long timeouts, for tests that must not fail on a slow machine.
fn relaxed_config() -> String {
    CONFIG.replace(
        "fence_after_ms = 2000\ndown_after_ms = 3500",
        "fence_after_ms = 20000\ndown_after_ms = 40000",
    )
}

/// Writes a property at a node, as soon as the node has a quorum.
#[track_caller]
fn put(cluster: &Cluster, node: usize, key: &str, value: &str) {
    let body = format!(r#"{{"key":"{key}","value":"{value}"}}"#);
    retry_while_unavailable(|| {
        cluster
            .client(node)
            .body("POST", "/system/properties", &body)
    })
    .assert_status(201);
}

/// Expects a node to return this value, as soon as the node has a quorum.
#[track_caller]
fn assert_property(cluster: &Cluster, node: usize, key: &str, value: &str) {
    let path = format!("/system/properties/{}", key.replace(' ', "%20"));
    retry_while_unavailable(|| cluster.client(node).get(&path))
        .assert_body(&format!(r#"{{"key":"{key}","value":"{value}"}}"#));
}
