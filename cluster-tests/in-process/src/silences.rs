//! Silences hold back alarms, but not their ends, and are visible and audited.

use std::time::Duration;

use serde_json::{Value, json};

use crate::harness::{Checked, Clock, Json, TestNode, User, eventually};

const SILENCES: &str = "/cluster/silences";

fn add(node: &TestNode, silence: Value) -> Value {
    node.api().post(SILENCES, silence).ok()
}

fn listed(node: &TestNode) -> Value {
    let silences = node.api().get(SILENCES).ok()["silences"].clone();
    assert_eq!(node.api().get("/cluster").ok()["silences"], silences);
    silences
}

/// Runs the health checks, and returns the lines about the drain that the user gets.
fn announced(node: &TestNode, user: &User) -> String {
    for worker in ["health-checks", "health-checks", "notification-messages"] {
        node.run_worker(worker);
    }
    let texts = user.received().join("\n");
    let lines = texts.lines().filter(|line| line.contains("[drained]"));
    lines.collect()
}

#[test]
fn an_incident_that_outlasts_its_silence_is_announced_and_gets_its_end() {
    let clock = Clock::exclusive();
    let node = TestNode::configured("[notifications]\nxmpp = ['ann']\ndelay_s = 0");
    node.create_user("ann");
    let (ann, api) = (node.log_in("ann", "desk").available(), node.api());
    let name = api.get("/cluster").ok()["nodes"][0]["name"].clone();
    add(&node, json!({"node": name, "period": "1m"}));
    add(&node, json!({"node": name, "check": "memory"}));
    api.send("POST", "/cluster/drain", None).ok();
    assert_eq!(announced(&node, &ann), "");

    clock.advance(Duration::from_secs(60));
    assert_eq!(listed(&node).each("check"), json!(["memory"]));
    assert!(announced(&node, &ann).starts_with("Warning"));

    add(&node, json!({"check": "drained"}));
    assert_eq!(announced(&node, &ann), "");
    api.delete("/cluster/drain").ok();
    eventually("the end", || announced(&node, &ann).starts_with("Cleared"));

    api.send("POST", "/cluster/drain", None).ok();
    assert_eq!(announced(&node, &ann), "");
    api.delete("/cluster/drain").ok();
    assert_eq!(announced(&node, &ann), "");
}

#[test]
fn a_silence_is_replaced_ended_and_audited() {
    let node = TestNode::start();
    let first = add(&node, json!({"check": "memory"}));
    let second = add(&node, json!({"check": "memory", "period": "2d"}));
    let millis = |field: &str| second[field].as_i64().unwrap();
    assert_eq!(millis("endDate") - millis("startDate"), 172_800_000);
    assert_eq!(listed(&node), json!([second]));
    for (silence, status) in [(&first, 404), (&second, 200), (&second, 404)] {
        let path = format!("{SILENCES}/{}", silence["id"]);
        node.api().delete(&path).with_status(status);
    }
    assert_eq!(listed(&node), json!([]));
    let audit = node.openfire().get("/logs/security?limit=3").ok();
    let added = "silenced memory on all nodes";
    let ended = format!("ended silence {} of memory on all nodes", second["id"]);
    assert_eq!(audit["logs"].each("summary"), json!([ended, added, added]));
}

#[test]
fn a_mistaken_silence_is_refused() {
    let node = TestNode::start();
    for (silence, words) in [
        (json!({}), "a check, a node or both"),
        (json!({"check": "diskspace"}), "disk_space"),
        (json!({"check": "memory", "nodes": "1"}), "nodes"),
        (json!({"node": "nowhere"}), "the nodes are"),
        (json!({"node": "99"}), "no node 99"),
        (json!({"check": "push", "node": "1"}), "whole cluster"),
        (json!({"check": "memory", "period": "31d"}), "30d"),
        (json!({"check": "memory", "period": "5"}), "45m"),
        (json!({"check": "memory", "comment": "a\nb"}), "one line"),
    ] {
        let response = node.api().post(SILENCES, silence);
        let text = response.text();
        assert!(response.status == 400 && text.contains(words), "{text}");
    }
    let reader = node.api().key(&node.create_key(&["cluster:read"]).1);
    let refused = reader.post(SILENCES, json!({"check": "memory"}));
    assert_eq!((refused.status, listed(&node)), (403, json!([])));
}

#[test]
fn the_console_adds_shows_and_ends_a_silence() {
    let node = TestNode::start();
    let mut admin = node.console();
    let fields = [("check", "memory"), ("node", ""), ("period", "2h")];
    admin.submit("incidents", "silence", &fields);
    // The first page also has the confirmation.
    for page in ["incidents", "incidents", "cluster"] {
        assert!(admin.page(page).contains("memory on all nodes"), "{page}");
    }
    let id = listed(&node)[0]["id"].to_string();
    admin.submit("incidents", "unsilence", &[("silence", &id)]);
    assert_eq!(listed(&node), json!([]));
}
