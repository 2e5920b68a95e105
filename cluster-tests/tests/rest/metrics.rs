//! The metrics page.

use std::collections::BTreeSet;

use cluster_tests::Node;
use cluster_tests::metrics::Scrape;
use cluster_tests::rest::BASE;
use hearth_base::telemetry::metrics::catalog;

use super::{idle, users};

/// Metrics that only a leader with other nodes has, or a cluster with findings, zones, webhooks or components.
const CONDITIONAL_METRICS: [&str; 8] = [
    "hearth_backup_follower_failing",
    "hearth_backup_lag_seconds",
    "hearth_health_finding_severity",
    "hearth_cluster_zone_failure_tolerated",
    "hearth_raft_lag_entries",
    "hearth_webhook_delay_seconds",
    "hearth_component_connected",
    "hearth_component_queued_messages",
];

fn requests(page: &Scrape, endpoint: &str, method: &str, status: &str) -> f64 {
    let series = format!(
        "hearth_rest_requests_total{{endpoint=\"{endpoint}\",method=\"{method}\",status=\"{status}\"}}"
    );
    page.value(&series).unwrap_or(0.0)
}

fn bound(page: &Scrape, bound: &str) -> f64 {
    page.value(&format!("hearth_bound_hits_total{{bound=\"{bound}\"}}"))
        .unwrap()
}

#[test]
fn every_metric_is_described_and_there_are_no_others() {
    let node = Node::start();
    assert_eq!(node.client().get("/users").status, 200);
    let page = Scrape::of(&node.address);
    let served: BTreeSet<&str> = page
        .metrics
        .keys()
        .map(String::as_str)
        .chain(CONDITIONAL_METRICS)
        .collect();
    let described: BTreeSet<&str> = catalog::ALL
        .iter()
        .map(|described| described.name)
        .collect();
    assert_eq!(served, described);
    for described in catalog::ALL
        .iter()
        .filter(|described| !CONDITIONAL_METRICS.contains(&described.name))
    {
        let metric = &page.metrics[described.name];
        assert_eq!(
            (metric.kind.as_str(), metric.help.as_str()),
            (described.kind.name(), described.help)
        );
        for series in &metric.series {
            let labels: Vec<&str> = series
                .labels
                .iter()
                .map(|(name, _)| name.as_str())
                .filter(|name| *name != "le")
                .collect();
            assert_eq!(labels, described.labels, "{}", described.name);
        }
    }
}

#[test]
fn requests_are_counted_by_the_template_of_their_path() {
    let node = Node::start();
    let client = node.client();
    users(&node, &["ann"]);
    for path in [
        "/users/ann",
        "/users/ann",
        "/users/nobody-here",
        "/users/ann/x/y/z",
    ] {
        client.get(path);
    }
    client.send("HEAD", "/users/ann", None);
    client.send("PATCH", "/users/ann", None);
    node.anonymous_client().get("/users/ann");
    client.absolute("GET", "/somewhere/else", None);
    let page = Scrape::of(&node.address);
    let user = format!("{BASE}/users/{{username}}");
    let seen = [
        ("GET", "200"),
        ("GET", "404"),
        ("GET", "401"),
        ("other", "405"),
    ]
    .map(|(method, status)| requests(&page, &user, method, status));
    assert_eq!(seen, [3.0, 1.0, 1.0, 1.0]);
    assert_eq!(
        requests(&page, &format!("{BASE}/users"), "POST", "201"),
        1.0
    );
    assert_eq!(requests(&page, "none", "other", "404"), 2.0);
    let count = page.value(&format!(
        "hearth_rest_request_seconds_count{{endpoint=\"{user}\",method=\"GET\"}}"
    ));
    assert_eq!(count, Some(5.0));
    let text = format!("{page:?}");
    assert!(
        !text.contains("nobody-here") && !text.contains("somewhere") && !text.contains("PATCH"),
        "{text}"
    );
}

#[test]
fn values_follow_the_state_of_the_node() {
    let node = idle::start_node();
    let before = idle::scrape(&node);
    users(&node, &["ann", "bob"]);
    node.client()
        .body("POST", "/groups", r#"{"name":"friends","description":""}"#)
        .assert_status(201);
    let after = idle::scrape(&node);
    let grown = |series: &str| after.value(series).unwrap() - before.value(series).unwrap();
    assert_eq!(
        (
            grown("hearth_users"),
            grown("hearth_groups"),
            grown("hearth_rooms")
        ),
        (2.0, 1.0, 0.0)
    );
    for index in idle::INDEXES {
        assert_eq!(grown(index), 2.0, "{index}");
    }
    assert!(
        grown("hearth_log_flush_seconds_count") >= 2.0
            && grown("hearth_apply_seconds_count") >= 1.0
    );
    for (series, value) in [
        ("hearth_raft_is_leader", 1.0),
        ("hearth_raft_leader", 1.0),
        ("hearth_raft_voters", 1.0),
        ("hearth_raft_learners", 0.0),
        ("hearth_cluster_members", 1.0),
        ("hearth_cluster_is_senior", 1.0),
        ("hearth_cluster_in_contact", 1.0),
        ("hearth_sessions", 0.0),
    ] {
        assert_eq!(after.value(series), Some(value), "{series}");
    }
    assert!(after.value("hearth_disk_bytes{part=\"log\"}").unwrap() > 1000.0);
    assert!(after.value("process_resident_memory_bytes").unwrap() > 1e6);
}

#[test]
fn reached_limits_are_counted() {
    let node = Node::configured(
        "[throttle]\nper_address = 2\n[limits]\nbody_bytes = 1024\n[rest]\nworkers = 1\n",
    );
    let client = node.client();
    let large = format!(r#"{{"username":"{}"}}"#, "x".repeat(2000));
    assert_eq!(client.body("PUT", "/users/ann", &large).status, 413);
    let guessed: Vec<u16> = (0..4)
        .map(|_| {
            node.anonymous_client()
                .header("Authorization", "guess")
                .get("/users")
                .status
        })
        .collect();
    assert_eq!(guessed, [401, 401, 429, 429]);
    let page = Scrape::of(&node.address);
    assert_eq!(
        (
            bound(&page, "body"),
            bound(&page, "logins"),
            bound(&page, "hashing")
        ),
        (1.0, 2.0, 0.0)
    );
}

#[test]
fn reaching_the_limit_of_connections_is_counted() {
    let node = Node::configured("[limits]\nconnections = 2\n[rest]\nworkers = 1\n");
    let first = std::net::TcpStream::connect(&node.address).unwrap();
    let page = Scrape::of(&node.address);
    assert_eq!(
        (
            page.value("hearth_rest_connections"),
            bound(&page, "connections")
        ),
        (Some(2.0), 1.0)
    );
    drop(first);
}

#[test]
fn the_page_is_restricted_to_the_allowed_addresses_of_the_api() {
    let node = Node::start();
    let page = |method: &str| {
        node.anonymous_client()
            .json()
            .absolute(method, "/metrics", None)
    };
    assert_eq!(
        [page("GET").status, page("HEAD").status, page("POST").status],
        [200, 200, 405]
    );
    assert_eq!(page("POST").header("allow"), Some("GET,HEAD"));
    node.client()
        .set_property("plugin.restapi.allowedIPs", "192.0.2.1");
    page("GET").assert_error(401, "NotAuthorizedException", "Unauthorized", "/metrics");
}

#[test]
fn the_page_can_be_disabled() {
    let node = Node::configured("[metrics]\nenabled = false\nlisten = \"127.0.0.1:0\"\n");
    assert_eq!(
        node.anonymous_client()
            .absolute("GET", "/metrics", None)
            .status,
        404
    );
    assert!(!node.log().contains("serving metrics"));
}

#[test]
fn the_page_can_have_a_listener_of_its_own() {
    let node = Node::configured("[metrics]\nlisten = \"127.0.0.1:0\"\n");
    let log = node.log();
    let (_, behind) = log.split_once("serving metrics at http://").unwrap();
    let address = behind.split('/').next().unwrap();
    assert_eq!(Scrape::of(address).value("hearth_users"), Some(1.0));
    assert_eq!(
        node.anonymous_client()
            .absolute("GET", "/metrics", None)
            .status,
        404
    );
    let other = cluster_tests::rest::Client::new(address);
    assert_eq!(
        [
            other.absolute("GET", "/", None).status,
            other.get("/users").status,
            other.absolute("POST", "/metrics", None).status
        ],
        [404, 404, 405]
    );
    assert!(node.stop().success());
}
