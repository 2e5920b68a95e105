//! Preconditions, API keys, rate limits and the exemptions from the login throttle are enforced across the cluster, not per node.

use std::thread::scope;

use cluster_tests::rest::retry_while_unavailable;
use cluster_tests::{Client, Cluster, PASSWORD, Response, SeededRng};
use serde_json::{Value, json};

use crate::{CONFIG, put};

const KEYS: &str = "/hearth/v1/keys";

fn keys(client: &Client, method: &str, path: &str, body: Option<Value>) -> Response {
    let body = body.map(|body| body.to_string().into_bytes());
    let body = body.as_ref().map(|body| ("application/json", &body[..]));
    client.absolute(method, &format!("{KEYS}{path}"), body)
}

fn create(cluster: &Cluster, name: &str, rate: Value) -> String {
    let body =
        json!({ "name": name, "scopes": ["properties:read"], "expires": null, "rate": rate });
    let created = keys(&cluster.client(0), "POST", "", Some(body));
    assert_eq!(created.status, 201, "{}", created.text());
    created.value()["key"].as_str().unwrap().to_owned()
}

fn status(cluster: &Cluster, node: usize, key: &str) -> u16 {
    let client = Client::new(&cluster.addresses()[node]);
    let client = client.header("Authorization", key);
    client.get("/system/properties/k").status
}

#[test]
#[ignore = "long"]
fn preconditions_and_api_keys_are_enforced_at_every_node() {
    let mut cluster = Cluster::start(3, CONFIG, SeededRng::new("shared rules"));
    put(&cluster, 0, "k", "0");
    only_one_writer_with_the_same_etag_wins(&cluster);
    a_deleted_key_is_refused_at_every_node_at_once(&cluster);
    a_limit_counts_requests_at_all_nodes(&cluster);
    an_unlock_lifts_the_throttle_at_another_node(&cluster);
    an_exemption_holds_at_another_node_after_its_restart(&mut cluster);
}

fn log_in(cluster: &Cluster, node: usize, password: &str) -> u16 {
    let client = Client::new(&cluster.addresses()[node]).basic("admin", password);
    retry_while_unavailable(|| client.get("/system/properties/k")).status
}

fn throttle_admin(cluster: &Cluster, node: usize) {
    let mut guesses = (0..100).map(|number| log_in(cluster, node, &format!("guess{number}")));
    assert!(guesses.any(|status| status == 429));
}

fn an_unlock_lifts_the_throttle_at_another_node(cluster: &Cluster) {
    throttle_admin(cluster, 1);
    assert_eq!(log_in(cluster, 1, PASSWORD), 429);

    let explain = || {
        cluster
            .client(0)
            .absolute("GET", "/hearth/v1/users/admin/explanation", None)
    };
    assert_eq!(
        retry_while_unavailable(explain).value()["login"]["cause"],
        "throttle"
    );

    retry_while_unavailable(|| cluster.client(0).delete("/lockouts/admin")).assert_status(200);
    assert_eq!(log_in(cluster, 1, PASSWORD), 200);
}

/// Only node 1 has seen the password.
fn an_exemption_holds_at_another_node_after_its_restart(cluster: &mut Cluster) {
    cluster.stop(2);
    cluster.restart(2);
    throttle_admin(cluster, 2);
    assert_eq!(log_in(cluster, 2, PASSWORD), 200);
}

fn only_one_writer_with_the_same_etag_wins(cluster: &Cluster) {
    for round in 0..20 {
        let read = cluster.client(round % 3).header("If-None-Match", r#""""#);
        let read = read.get("/system/properties/k");
        let tag = read.header("etag").unwrap();
        let clients = [0, 1, 2].map(|node| cluster.client(node).header("If-Match", tag));
        let write = |node: usize| {
            let body = json!({ "key": "k", "value": format!("{round} by {node}") });
            clients[node]
                .body("PUT", "/system/properties/k", &body.to_string())
                .status
        };
        let mut statuses = scope(|scope| {
            let writers = [0, 1, 2].map(|node| scope.spawn(move || write(node)));
            writers.map(|writer| writer.join().unwrap())
        });
        statuses.sort_unstable();
        assert_eq!(statuses, [200, 412, 412], "round {round}");
    }
}

fn a_deleted_key_is_refused_at_every_node_at_once(cluster: &Cluster) {
    for round in 0..5 {
        let key = create(cluster, "gone", Value::Null);
        let works = |node| status(cluster, node, &key);
        assert_eq!([0, 1, 2].map(works), [200; 3], "round {round}");
        keys(&cluster.client(round % 3), "DELETE", "/gone", None).assert_status(200);
        let read = |node: usize| {
            let client = cluster.client(node).get("/system/properties/k");
            assert_eq!(client.status, 200); // so the node has applied the deletion
            works(node)
        };
        assert_eq!([0, 1, 2].map(read), [401; 3], "round {round}");
    }
}

/// Sends twice the limit, spread over three nodes.
fn a_limit_counts_requests_at_all_nodes(cluster: &Cluster) {
    let key = create(cluster, "busy", json!({ "requests": 300, "seconds": 3600 }));
    let mut passed = 0;
    for request in 0..600 {
        match status(cluster, request % 3, &key) {
            200 => passed += 1,
            status => assert_eq!(status, 429),
        }
    }
    assert!((270..=300).contains(&passed), "{passed} of 300 passed");
    let client = Client::new(&cluster.addresses()[0]).header("Authorization", &key);
    let refused = client.get("/system/properties/k");
    assert_eq!(
        refused.header("ratelimit-policy"),
        Some(r#""key";q=300;w=3600"#)
    );
    let wait = refused
        .header("retry-after")
        .unwrap()
        .parse::<u32>()
        .unwrap();
    assert!((1..=3600).contains(&wait));
    let left = format!(r#""key";r=0;t={wait}"#);
    assert_eq!(refused.header("ratelimit"), Some(left.as_str()));
}
