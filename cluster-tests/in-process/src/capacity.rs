//! The status says how much of its memory, disk and connections a node uses.

use serde_json::{Value, json};

use crate::harness::{Checked, TestNode, eventually};

fn member(node: &TestNode) -> Value {
    node.api().get("/cluster").ok()["nodes"][0].clone()
}

#[test]
fn the_status_has_the_use_and_the_limit_of_memory_and_disk() {
    let member = member(&TestNode::start());
    for resource in ["memory", "disk"] {
        let [used, limit] = ["used", "limit"].map(|field| member[resource][field].as_u64());
        assert!(Some(0) < used && used <= limit, "{resource}: {member}");
    }
}

#[test]
fn the_fullest_connection_limit_is_shown_first_while_its_clients_are_connected() {
    let node = TestNode::configured("[xmpp]\nconnections = 4");
    let fullest = || member(&node)["connections"][0].clone();
    let clients = (node.online(), node.online());

    // The node's own probe of the port takes a connection for a moment.
    let expected = json!({"kind": "xmpp", "used": 2, "limit": 4});
    eventually("two connections", || fullest() == expected);
    let page = node.console().page("cluster");
    assert!(page.contains("of 4 (xmpp)"));

    drop(clients);
    eventually("free connections", || fullest()["kind"] != "xmpp");
}
