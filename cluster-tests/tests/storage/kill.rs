//! Kills a process while clients write to it.

use std::time::Duration;

use cluster_tests::Node;

use super::load::Load;
use super::support::{SeededRng, stored_state};

const WRITERS: usize = 6;

#[test]
fn acknowledged_writes_survive_ten_kills_under_load() {
    kill_under_load(10);
}

#[test]
#[ignore = "slow"]
fn acknowledged_writes_survive_fifty_kills_under_load() {
    kill_under_load(50);
}

fn kill_under_load(kills: u32) {
    let mut rng = SeededRng::new("killed");
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let mut node = Node::start_on(&data);
    let mut load = Load::new(WRITERS, &mut rng, &node);
    for _ in 0..kills {
        let time = Duration::from_millis(20 + rng.below(300));
        load.run(node, time, Node::kill);
        node = Node::start_on(&data);
        load.check_and_retry(&node);
    }
    node.kill();
    let first = stored_state(&data);
    eprintln!(
        "{} changes acknowledged over {kills} kills",
        load.acknowledged()
    );
    // Each change took effect once: none is lost, and no retry was executed again.
    assert_eq!(first.audited, load.acknowledged());
    assert_eq!(
        stored_state(&data),
        first,
        "the state is the same each time it is read"
    );
    assert!(
        load.acknowledged() > u64::from(kills) * WRITERS as u64,
        "there was load"
    );
}
