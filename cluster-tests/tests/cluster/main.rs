//! Tests of multi-node clusters: forming, membership changes, faults and recovery.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
#![allow(
    clippy::disallowed_types,
    reason = "the rule is for the server's locks"
)]

mod bootstrap;
mod consistency;
mod jobs;
mod mirror;
mod rejected_nodes;
mod retries;
mod shared_rules;
mod standalone;
mod timing;

use std::time::Duration;

use cluster_tests::Cluster;
use cluster_tests::rest::retry_while_unavailable;

/// How long a test waits for the cluster to reach a state.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Frequent snapshots, so that slow nodes need them.
const CONFIG: &str = "[store]\nsnapshot_log_entries = 1000\nkept_log_bytes = 40000\n";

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
