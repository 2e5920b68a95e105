//! Compares the rate of `POST /messages` with that of property writes.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use cluster_tests::http::request;
use cluster_tests::node::Node;
use cluster_tests::rest::BASE;
use measurement::load::{Load, RequestFactory, SLICE, WARM_UP};
use measurement::stats::PairedRatio;
use measurement::table::{Table, Target};

use super::{ApiKey, MESSAGES, TEXT};
use crate::node::import::{name, populate};
use crate::node::writes::warm_up;
use crate::plan::Plan;
use crate::support::cluster::BenchCluster;

const CONNECTIONS: [usize; 2] = [1, 64];
/// The senders and recipients. All are offline, and each can queue 1,000 messages.
const USERS: usize = 10_000;
/// Pairs of slices for each of the plan's rounds.
const PAIRS_PER_ROUND: usize = 3;

/// Creates the users, and the properties that are overwritten. `dump` is a scratch file.
pub(super) fn prepare(cluster: &BenchCluster, dump: &Path) {
    populate(cluster.node(0), dump, USERS, 0);
    warm_up(cluster.node(0));
    cluster.await_all();
}

/// Sends both loads to `node`, in alternating slices.
pub(super) fn measure(plan: &Plan, node: &Node, key: &ApiKey, table: &mut Table) {
    for connections in CONNECTIONS {
        let mut loads = [
            Load::open(node.server(), connections, message(key.clone())).expect_status(201),
            Load::open(node.server(), connections, property(key.clone())),
        ];
        for load in &mut loads {
            load.run(WARM_UP);
        }
        let pairs = PAIRS_PER_ROUND * plan.rounds;
        let rates = PairedRatio::sample(pairs, |side| loads[side].run(SLICE).rate());
        let what = format!("three nodes: POST /messages, {connections} connections");
        table.paired_with(&what, "/s", "property PUT", rates, Target::AtLeast(0.8));
    }
}

/// Sends a message from one user to the next, through all users in turn.
fn message(key: ApiKey) -> RequestFactory {
    let sent = AtomicUsize::new(0);
    Arc::new(move |_, _| {
        let number = sent.fetch_add(1, Ordering::Relaxed);
        let (from, to) = (name(number % USERS), name((number + 1) % USERS));
        let body = format!(r#"{{"from":"{from}","to":"{to}","body":"{TEXT}"}}"#);
        json_request(&key, "POST", MESSAGES, &body)
    })
}

/// Overwrites one property per connection.
fn property(key: ApiKey) -> RequestFactory {
    Arc::new(move |connection, n| {
        let target = format!("{BASE}/system/properties/bench.p{connection}");
        let body = format!(r#"{{"key":"bench.p{connection}","value":"value {n}"}}"#);
        json_request(&key, "PUT", &target, &body)
    })
}

fn json_request(key: &ApiKey, method: &str, target: &str, body: &str) -> Vec<u8> {
    let headers = [
        ("Authorization", key.authorization.as_str()),
        ("Accept", "application/json"),
        ("Content-Type", "application/json"),
    ];
    request(method, target, &headers, body)
}
