//! The properties `conversation.messageArchiving` and `conversation.maxAge`.

use std::time::Duration;

use hearth_base::clock::DAY;

use super::support::*;
use crate::harness::Clock;

const ARCHIVING: &str = "conversation.messageArchiving";
const MAX_AGE: &str = "conversation.maxAge";
const HOUR: Duration = Duration::from_secs(3600);

fn first_offline_message(node: &TestNode, username: &str) -> Element {
    node.log_in(username, "r")
        .send("<presence/>")
        .expect(message().having("delay"))
}

fn expire_after(node: &TestNode, clock: &Clock, span: Duration) {
    clock.advance(span);
    node.run_worker("archive-retention");
    node.run_worker("archive-cleanup");
}

#[test]
fn a_copy_is_deleted_after_a_day_unless_it_is_undelivered() {
    let clock = Clock::exclusive();
    let (node, api) = start();
    node.set_property(ARCHIVING, "false");
    let (ann, away, start) = (node.account(), node.account(), api.position());
    let no_queue = json!({"key": "hearth.offlineQueue", "value": "false"});
    let user = json!({"username": ann, "properties": [no_queue]});
    node.openfire().put(&format!("/users/{ann}"), user).ok();
    api.send(&ann, &away, "waiting");
    let done = api.send(&away, &ann, "done");
    expire_after(&node, &clock, 22 * HOUR);
    assert_json!(texts(&api.events(&start)), ["waiting", "done"]);

    expire_after(&node, &clock, 3 * HOUR);
    api.query("after", &start).get("/messages").fails(GONE);
    api.retract(&away, &done).with_status(404);
    assert_eq!(first_offline_message(&node, &away).body(), Some("waiting"));
}

#[test]
fn the_maximum_age_expires_archives_but_no_undelivered_message() {
    let clock = Clock::exclusive();
    let (node, api) = start();
    node.set_retention(MAX_AGE, "7");
    let [ann, away] = &accounts(&node);
    let room = node.create_room(ann);
    api.send(ann, &room, "older");
    api.send(ann, away, "waiting");
    let old = api.send(ann, &room, "old");
    expire_after(&node, &clock, 6 * DAY);
    api.send(ann, &room, "new");
    assert_json!(api.bodies(&room), ["older", "old", "new"]);
    assert_eq!(api.conversations(away).items().len(), 1);

    expire_after(&node, &clock, 2 * DAY);
    assert_json!(api.bodies(&room), ["new"]);
    assert_json!(api.archived(away), []);
    assert_json!(api.conversations(away), []);
    assert_eq!(first_offline_message(&node, away).body(), Some("waiting"));
    api.retract(&room, &old).ok();
    assert!(!chat_history(&node, &room).items().contains(&json!("old")));
}

#[test]
fn only_administrators_can_set_the_policy_and_only_to_valid_values() {
    let node = TestNode::start();
    let (_, key) = node.create_key(&["properties:write"]);
    let (admin, other) = (node.openfire(), node.openfire().key(&key));
    for (name, valid, invalid) in [(ARCHIVING, "false", "no"), (MAX_AGE, "30", "-1")] {
        case(&name);
        let [valid, invalid] = [valid, invalid].map(|value| json!({"key": name, "value": value}));
        other.post("/system/properties", valid).with_status(403);
        admin.post("/system/properties", invalid).with_status(400);
    }
}

#[test]
fn a_lowered_limit_and_a_compaction_expire_messages_at_once() {
    let clock = Clock::exclusive();
    let (node, api) = start_configured("[xmpp]\narchive_messages = 2");
    let bot = bot_account(&node);
    node.run_worker("archive-retention");
    for text in ["one", "two", "three"] {
        api.send(CALLER, &bot, text);
    }
    api.post("/cluster/compact", json!({})).ok();
    assert_json!(api.bodies(&bot), ["two", "three"]);

    expire_after(&node, &clock, 3 * DAY);
    assert_json!(api.bodies(&bot), ["two", "three"]);
    node.set_retention(MAX_AGE, "1");
    crate::harness::eventually("the purge", || json!(api.bodies(&bot)) == json!([]));
}

#[test]
fn only_administrators_can_confirm_the_retention() {
    let (node, api) = start_configured("[xmpp]\narchive_days = 30");
    node.run_worker("archive-retention");
    let (_, key) = node.create_key(&["cluster:write"]);
    let (path, other) = ("/cluster/retention/confirmation", node.api().key(&key));
    other.post(path, json!({})).with_status(403);
    let limits = other.get("/cluster/retention").ok();
    assert_eq!(limits["days"], 30);
    assert_eq!(api.post(path, json!({})).ok(), limits);
}
