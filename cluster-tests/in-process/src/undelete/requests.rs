//! The plan, repetition, and the requests that are refused.

use std::cell::Cell;

use hearth_base::clock::DAY;

use super::*;
use crate::harness::Clock;

fn refusal(backup: &Backup, api: &Api) -> String {
    backup
        .try_undelete(api, &Selection::Missing)
        .unwrap_err()
        .to_string()
}

#[test]
fn a_plan_changes_nothing_and_its_execution_is_checked_again_and_audited() {
    let node = node_with(&["ann", "bob"]);
    befriend(&node, "ann", "bob");
    let backup = Backup::of(&node);
    delete_users(&node, &["ann", "bob"]);
    let log = || node.openfire().get("/logs/security").ok().to_string();
    let (before, transport) = (log(), |body: Vec<u8>| post(&node.api(), &body));

    let plan = backup.plan(&Selection::Missing, &transport).unwrap();
    assert_eq!(plan.report().counts(Status::Planned), "2 users");
    assert!(!plan.report().to_string().contains("not linked"));
    assert_eq!(log(), before);
    node.create_user("bob");
    let mut done = 0;
    let report = plan.execute(&mut |count| done += count).unwrap();
    assert_eq!(
        (done, report.counts(Status::Undeleted).as_str()),
        (2, "1 user")
    );
    assert!(contacts(&node, "ann").is_empty());
    assert_has(&log(), &["undeleted user ann"]);
}

#[test]
fn a_repetition_completes_a_run_that_lost_any_response_and_keeps_later_changes() {
    let node = node_with(&["ann", "bob"]);
    befriend(&node, "ann", "bob");
    upload(&node, "ann", "one");
    upload(&node, "ann", "two");
    let backup = Backup::of(&node);
    for lost in 0.. {
        delete_users(&node, &["ann", "bob"]);
        let sent = Cell::new(0);
        let transport = |body: Vec<u8>| {
            let response = post(&node.api(), &body);
            if sent.replace(sent.get() + 1) == lost {
                Err("lost".into())
            } else {
                response
            }
        };
        let first = backup
            .plan(&Selection::Missing, &transport)
            .and_then(|plan| plan.execute(&mut |_| {}));
        backup.undelete_missing(&node);
        assert_eq!(contacts(&node, "ann"), ["bob"]);
        assert_eq!(files(&node).items().len(), 2);
        if first.is_ok() {
            break;
        }
    }
    node.openfire()
        .delete(&format!("/users/ann/roster/{}", jid("bob")))
        .ok();
    assert_has(&backup.undelete_missing(&node), &["ann: already undeleted"]);
    assert!(contacts(&node, "ann").is_empty());
}

#[test]
fn an_api_key_an_unknown_name_and_a_malformed_body_are_refused() {
    let node = node_with(&["ann"]);
    let backup = Backup::of(&node);
    delete_users(&node, &["ann"]);
    let (_, key) = node.create_key(&["users:write", "backup:read"]);
    assert_has(&refusal(&backup, &node.api().key(&key)), &["403"]);
    let unknown = backup.try_undelete(&node.api(), &only("/users/anne"));
    assert_eq!(
        unknown.unwrap_err().to_string(),
        "the backup has no user anne"
    );
    for body in [&b"{}"[..], b"HRTHBKUP", b"\0\0\0\x02\x05\xff"] {
        assert_has(&post(&node.api(), body).unwrap_err().to_string(), &["400"]);
    }
    node.openfire().get("/users/ann").with_status(404);
}

#[test]
fn a_backup_of_another_cluster_is_refused_whatever_the_length_of_its_log() {
    let (backup, node) = (Backup::of(&node_with(&["ann"])), TestNode::start());
    for _ in 0..4 {
        assert_has(
            &refusal(&backup, &node.api()),
            &["400", "not from this cluster's history"],
        );
        node.account();
    }
}

#[test]
fn a_backup_from_before_the_start_of_the_audit_log_is_refused() {
    let clock = Clock::exclusive();
    let node = node_with(&["ann"]);
    let backup = Backup::of(&node);
    delete_users(&node, &["ann"]);
    clock.advance(40 * DAY);
    node.set_retention("securityAudit.daystolive", "30");
    node.run_worker("audit-retention");
    assert_has(
        &refusal(&backup, &node.api()),
        &["400", "no longer reaches back"],
    );
}
