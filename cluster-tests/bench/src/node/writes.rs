//! Durable writes to one node.

use std::sync::Arc;

use cluster_tests::http::request;
use cluster_tests::node::Node;
use cluster_tests::rest::BASE;
use measurement::load::{Load, RequestFactory, WARM_UP, interleave};
use measurement::table::Table;

use super::reads::{basic, create};
use crate::plan::Plan;
use crate::support::scratch_dir;

/// The numbers of concurrent connections.
pub(crate) const CONNECTIONS: [usize; 3] = [1, 64, 256];
/// Accounts that are written to.
const USERS: usize = 256;
/// The first 4,096 entries after a start cost more, because a node tracks them to detect a crash loop.
const WARM_UP_WRITES: usize = 5000;

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let scratch = scratch_dir();
    let node = Node::start_on(&scratch.path().join("data"));
    prepare(&node);
    let mut wave = 0;
    let kinds: [(&str, Kind); 2] = [("property PUT", property), ("roster POST", roster)];
    for (what, make) in kinds {
        for connections in CONNECTIONS {
            wave += 1;
            let load = Load::open(node.server(), connections, make(wave));
            let [hearth] = interleave([load], plan.rounds);
            table.alone(&format!("{what}, {connections} connections"), hearth);
        }
    }
}

/// Builds the requests for one kind of write. Different waves add different roster items.
pub(crate) type Kind = fn(u64) -> RequestFactory;

/// Creates the accounts, and the properties that are overwritten.
pub(crate) fn prepare(node: &Node) {
    let one = |n| format!(r#"{{"username":"w{n}","password":"x"}}"#);
    let all: Vec<String> = (0..USERS).map(one).collect();
    create(node, &format!(r#"{{"users":[{}]}}"#, all.join(",")));
    warm_up(node);
}

/// Creates the properties that [`property`] overwrites, and writes until the node is in its steady state.
pub(crate) fn warm_up(node: &Node) {
    for n in 0..USERS {
        node.client()
            .body(
                "POST",
                "/system/properties",
                &format!(r#"{{"key":"bench.p{n}","value":"none"}}"#),
            )
            .assert_status(201);
    }
    let (mut load, mut written) = (Load::open(node.server(), 16, property(0)), 0);
    while written < WARM_UP_WRITES {
        written += load.run(WARM_UP).latencies.len();
    }
}

/// A request to the API, as administrator, in JSON.
pub(crate) fn json(method: &str, target: &str, body: &str) -> Vec<u8> {
    let headers = [
        ("Authorization", basic()),
        ("Accept", "application/json".into()),
        ("Content-Type", "application/json".into()),
    ];
    let headers = headers
        .each_ref()
        .map(|(name, value)| (*name, value.as_str()));
    request(method, &format!("{BASE}{target}"), &headers, body)
}

/// Overwrites one property per connection.
pub(crate) fn property(_: u64) -> RequestFactory {
    Arc::new(|connection, n| {
        let (key, value) = (format!("bench.p{connection}"), format!("value {n}"));
        json(
            "PUT",
            &format!("/system/properties/{key}"),
            &format!(r#"{{"key":"{key}","value":"{value}"}}"#),
        )
    })
}

/// Adds a contact to a roster. No contact is added twice in a run.
pub(crate) fn roster(wave: u64) -> RequestFactory {
    Arc::new(move |connection, n| {
        let (owner, body) = contact(wave, connection, n);
        json("POST", &format!("/users/{owner}/roster"), &body)
    })
}

/// Whose roster the `n`th contact of a connection is added to, and the contact.
fn contact(wave: u64, connection: usize, n: u64) -> (String, String) {
    let owner = format!("w{}", (connection + n as usize) % USERS);
    (
        owner,
        format!(
            r#"{{"jid":"c{wave}-{connection}-{n}@example.net","nickname":"Contact","subscriptionType":3}}"#
        ),
    )
}
