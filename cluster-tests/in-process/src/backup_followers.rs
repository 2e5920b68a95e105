//! The cluster knows what the archive of each backup follower lacks.

use std::time::Duration;

use hearth_service::backup::BackupReader;
use serde_json::{Value, json};

use crate::harness::{Checked, Clock, TestNode};

const FOLLOWERS: &str = "/backup/followers";

/// Reports that the archive has everything so far.
fn report(node: &TestNode) {
    node.api()
        .put(&format!("{FOLLOWERS}/a1"), position(node))
        .ok();
}

fn position(node: &TestNode) -> Value {
    let bytes = node.api().get("/backup").body;
    let backup = BackupReader::open(&bytes[..]).unwrap().header().clone();
    json!({ "cluster": backup.cluster, "target": "s3://vault", "archivedIndex": backup.index })
}

fn listed(node: &TestNode) -> Value {
    node.api().get(FOLLOWERS).ok()["followers"].clone()
}

fn is_a_finding(node: &TestNode) -> bool {
    node.run_worker("reliability");
    node.api()
        .get("/cluster")
        .ok()
        .to_string()
        .contains("the backup follower a1")
}

#[test]
fn the_lag_is_the_age_of_the_oldest_write_that_is_not_archived() {
    let clock = Clock::exclusive();
    let node = TestNode::start();
    report(&node);
    clock.advance(Duration::from_secs(50));
    assert_eq!(listed(&node)[0]["lagSeconds"], 0);

    node.online();
    clock.advance(Duration::from_secs(100));
    let lag = listed(&node)[0]["lagSeconds"].as_u64().unwrap();
    assert!((100..150).contains(&lag), "{lag}");
}

#[test]
fn a_follower_that_has_stopped_is_a_finding_until_the_console_retires_it() {
    let clock = Clock::exclusive();
    let node = TestNode::start();
    report(&node);
    assert!(!is_a_finding(&node));

    clock.advance(Duration::from_secs(240));
    assert!(is_a_finding(&node));

    let mut admin = node.console();
    assert!(admin.page("backup").contains("s3://vault"));
    admin.submit("backup", "retire", &[("follower", "a1")]);
    assert_eq!(listed(&node), json!([]));
    assert!(!is_a_finding(&node));
}

#[test]
fn a_lower_index_raises_the_lag_and_an_error_that_lasts_is_a_finding() {
    let clock = Clock::exclusive();
    let node = TestNode::start();
    let mut earlier = position(&node);
    earlier["error"] = json!("the bucket is <full>");
    node.online();
    report(&node);

    for is_lasting in [false, true] {
        clock.advance(Duration::from_secs(65));
        node.api()
            .put(&format!("{FOLLOWERS}/a1"), earlier.clone())
            .ok();
        assert_eq!(is_a_finding(&node), is_lasting);
    }
    assert!(listed(&node)[0]["lagSeconds"].as_u64() >= Some(130));
    assert_eq!(listed(&node)[0]["error"], earlier["error"]);
    assert!(
        node.console()
            .page("backup")
            .contains("the bucket is &lt;full&gt;")
    );

    report(&node);
    assert!(!is_a_finding(&node));
}
