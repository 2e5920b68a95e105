//! Tests of the harness itself.

use hearth_base::clock::{DAY, Timestamp};

use super::user::contents;
use super::{Checked, Clock, TestNode, body, eventually};

#[test]
fn the_api_the_console_and_xmpp_share_one_node_and_no_other() {
    let (node, other) = (TestNode::start(), TestNode::start());
    let ann = node.online();
    let sessions = node.openfire().get("/sessions").ok();
    assert_eq!(sessions["sessions"][0]["sessionId"], ann.full_jid);
    assert!(node.console().page("users").contains(&ann.name));
    let path = format!("/users/{}", ann.name);
    other.openfire().get(&path).with_status(404);
}

#[test]
fn a_worker_runs_on_demand_and_sees_the_moved_clock() {
    let clock = Clock::exclusive();
    let node = TestNode::configured("[xmpp]\narchive_days = 100");
    let (ann, bob) = (node.online(), node.online());
    ann.message(&bob.jid, &body("old")).settle();
    for (days, expected) in [(99, &["old"][..]), (3, &[])] {
        clock.advance(days * DAY);
        node.run_worker("archive-retention");
        assert_eq!(contents(&node.log_in(&ann.name, "r").archive("")), expected);
    }
}

#[test]
fn the_next_test_gets_the_real_time() {
    let clock = Clock::exclusive();
    clock.advance(DAY);
    let moved = Timestamp::now();
    drop(clock);
    let _node = TestNode::start();
    assert!(Timestamp::now() < moved);
}

/// Otherwise this binary would exceed the usual limit of 1,024 open files.
#[test]
#[cfg(target_os = "linux")]
fn a_stopped_node_leaves_no_file_open() {
    let _alone = Clock::exclusive();
    let open_files = || std::fs::read_dir("/proc/self/fd").unwrap().count();
    let run = || drop(TestNode::start().online());
    run();
    let before = open_files();
    (0..10).for_each(|_| run());
    eventually("the files to be closed", || open_files() < before + 10);
}
