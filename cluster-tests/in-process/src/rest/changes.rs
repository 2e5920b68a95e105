//! The change feed.

use cluster_tests::{Client, Response};
use serde_json::Value;

use super::users;
use crate::harness::TestNode;

const CHANGES: &str = "/hearth/v1/changes";

fn read(client: &Client, query: &str) -> Response {
    client.absolute("GET", &format!("{CHANGES}{query}"), None)
}

/// Type and subject of each event.
fn event_summaries(response: &Response) -> Vec<String> {
    assert_eq!(response.status, 200, "{}", response.text());
    let found = response.value();
    let events = found["events"].as_array().unwrap().iter();
    let text = |event: &Value, key: &str| event[key].as_str().unwrap().to_owned();
    events
        .map(|event| format!("{} {}", text(event, "type"), text(event, "subject")))
        .collect()
}

/// The current feed position, from a list response.
fn position(client: &Client) -> String {
    let client = client.clone().header("If-None-Match", r#""""#);
    let response = client.get("/users");
    response.header("hearth-position").unwrap().to_owned()
}

#[test]
fn the_feed_reports_changes_since_a_list_was_read() {
    let node = TestNode::start();
    let client = node.client().json();
    assert_eq!(client.get("/users").header("hearth-position"), None);
    let from = position(&client);
    users(&node, &["ann", "bob"]);
    client.post("/users/ann/groups/crew").assert_status(201);
    client.delete("/users/ann").assert_status(200);
    let expected = [
        "users.created users/ann",
        "users.created users/bob",
        "groups.created groups/crew",
        "users.deleted users/ann",
        "groups.updated groups/crew",
    ];
    let all = read(&client, &format!("?after={from}"));
    assert_eq!(event_summaries(&all), expected);
    let first = &all.value()["events"][0];
    assert_eq!(first["by"], "REST API");
    assert!(first["audit"].is_number() && first["specversion"] == "1.0");
    // Any event id is a cursor to resume from, even in the middle of a log entry.
    let id = first["id"].as_str().unwrap();
    assert_eq!(
        event_summaries(&read(&client, &format!("?after={id}"))),
        expected[1..]
    );
    let page = read(&client, &format!("?after={from}&limit=3&types=users"));
    assert_eq!(event_summaries(&page).len(), 3);
    let next = page.value()["next"].as_str().unwrap().to_owned();
    assert_eq!(
        event_summaries(&read(&client, &format!("?after={next}&types=users"))),
        [""; 0]
    );
}

#[test]
fn a_long_poll_and_a_stream_deliver_a_change_immediately() {
    let node = TestNode::start();
    let client = node.client().json();
    let from = position(&client);
    let mut stream = node
        .client()
        .header("Accept", "text/event-stream")
        .open(&format!("{CHANGES}?types=users"));
    stream.until("id: ");
    let waiting = {
        let client = client.clone();
        let query = format!("?after={from}&wait=25&types=groups");
        std::thread::spawn(move || read(&client, &query))
    };
    users(&node, &["ann"]);
    client.post("/users/ann/groups/crew").assert_status(201);
    assert_eq!(
        event_summaries(&waiting.join().unwrap()),
        ["groups.created groups/crew"]
    );
    let event = stream.until("\"users.created\"");
    let id = event.split("id: ").nth(1).unwrap().lines().next().unwrap();
    let mut again = node
        .client()
        .header("Accept", "text/event-stream")
        .header("Last-Event-ID", id)
        .open(&format!("{CHANGES}?after=of-old"));
    assert!(again.until("crew").contains("groups.created"));
}

#[test]
fn an_api_key_sees_only_changes_within_its_scopes() {
    let node = TestNode::start();
    let client = node.client().json();
    let from = position(&client);
    let body = br#"{"name":"portal","scopes":["groups:read"],"expires":null}"#;
    let made = client.absolute("POST", "/hearth/v1/keys", Some(("application/json", body)));
    let made = made.value();
    let key = made["key"].as_str().unwrap();
    let bearer = format!("Bearer {key}");
    let portal = node.http().json().header("Authorization", &bearer);
    users(&node, &["ann"]);
    client.post("/users/ann/groups/crew").assert_status(201);
    let seen = read(&portal, &format!("?after={from}"));
    assert_eq!(event_summaries(&seen), ["groups.created groups/crew"]);
    assert_eq!(seen.value()["events"][0]["by"], Value::Null);
    assert_eq!(read(&portal, "?types=users").status, 403);
    let mut stream = portal
        .clone()
        .header("Accept", "text/event-stream")
        .open(CHANGES);
    stream.until("id: ");
    client
        .absolute("DELETE", "/hearth/v1/keys/portal", None)
        .assert_status(200);
    client.post("/users/ann/groups/late").assert_status(201);
    stream.until("0\r\n\r\n"); // the end of the response
}

#[test]
fn an_expired_position_is_refused() {
    let node = TestNode::start();
    let client = node.client().json();
    let now = position(&client);
    let gone = read(&client, "?after=aaaaaa-5");
    assert_eq!(gone.status, 410, "{}", gone.text());
    let gone = gone.value();
    assert_eq!(gone["exception"], "GoneException");
    assert_eq!(gone["message"], "These changes are no longer kept");
    assert_eq!(gone["resource"], "aaaaaa-5");
    assert_eq!(
        gone["now"].as_str().unwrap().split('-').next(),
        now.split('-').next()
    );
    let mut stream = node
        .client()
        .header("Accept", "text/event-stream")
        .open(&format!("{CHANGES}?after=aaaaaa-5"));
    stream.until("\"changes.lost\"");
    for query in ["?after=5", "?limit=0", "?wait=26", "?types=people"] {
        let refused = read(&client, query);
        assert_eq!(refused.status, 400, "{query}");
        assert_eq!(refused.value()["exception"], "IllegalArgumentException");
    }
}
