//! While there is a record, a shorter retention applies after seven days, or once it is confirmed.

use hearth_base::clock::DAY;

use super::compliance_search::search;
use super::support::*;
use crate::harness::{Api, Clock};

const MAX_AGE: &str = "conversation.maxAge";

/// A node with a message that is 30 days old.
fn node_with_old_message(clock: &Clock, is_recorded: bool) -> (TestNode, ChatApi) {
    let (node, api) = start();
    node.set_property(MAX_AGE, "2555");
    node.set_property("conversation.recordAll", &is_recorded.to_string());
    api.send(&node.account(), &node.account(), "contract");

    clock.advance(30 * DAY);
    (node, api)
}

fn has_message(node: &TestNode, api: &ChatApi) -> bool {
    node.run_worker("archive-retention");
    !search(api, json!({})).items().is_empty()
}

#[test]
fn a_shorter_retention_is_announced_and_applies_after_seven_days() {
    let clock = Clock::exclusive();
    let (node, api) = node_with_old_message(&clock, true);
    node.set_property(MAX_AGE, "7");
    assert!(has_message(&node, &api));

    let held = node.api().get("/cluster/retention").ok()["held"].clone();
    assert_eq!(held["days"], 2555);
    let finding = node.finding("pending_retention");
    assert!(
        finding.contains("will delete 1 messages") && finding.contains(&held["until"].str()[..16]),
        "{finding}"
    );

    clock.advance(6 * DAY);
    assert!(has_message(&node, &api));
    clock.advance(DAY);
    assert!(!has_message(&node, &api));
    assert_eq!(node.finding("pending_retention"), "");
}

#[test]
fn only_an_administrator_can_confirm_it() {
    let clock = Clock::exclusive();
    let (node, api) = node_with_old_message(&clock, true);
    let (_, key) = node.create_key(&["cluster:write"]);
    node.set_property(MAX_AGE, "7");

    let confirm = |api: Api| api.post("/cluster/retention/confirmation", Value::Null);
    confirm(node.api().key(&key)).with_status(403);
    confirm(node.api().query("dryRun", true)).ok();
    assert!(has_message(&node, &api));

    assert_eq!(confirm(node.api()).ok()["needsConfirmation"], false);
    assert!(!has_message(&node, &api));
}

#[test]
fn setting_the_longer_retention_again_cancels_it() {
    let clock = Clock::exclusive();
    let (node, api) = node_with_old_message(&clock, true);
    node.set_property(MAX_AGE, "7");
    node.set_property(MAX_AGE, "2555");

    assert_eq!(
        node.api().get("/cluster/retention").ok()["held"],
        Value::Null
    );
    clock.advance(8 * DAY);
    assert!(has_message(&node, &api));
}

#[test]
fn without_a_record_it_applies_at_once() {
    let clock = Clock::exclusive();
    let (node, api) = node_with_old_message(&clock, false);
    node.set_property(MAX_AGE, "7");
    assert!(!has_message(&node, &api));
}
