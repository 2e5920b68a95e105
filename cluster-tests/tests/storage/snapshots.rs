//! Snapshots: what a restart replays.

use std::fs;
use std::path::Path;
use std::time::Duration;

use cluster_tests::node::serve;
use cluster_tests::{Node, wait_for};
use serde_json::Value;

use super::load::Load;
use super::support::{SeededRng, stored_state};

const ENTRIES: u64 = 100;

fn start(dir: &Path) -> Node {
    let (config, data) = (dir.join("hearth.toml"), dir.join("data"));
    let store = format!("[store]\nsnapshot_log_entries = {ENTRIES}\nkept_log_bytes = 0\n");
    fs::write(&config, store).unwrap();
    let mut command = serve(&data);
    command.arg("--config").arg(config);
    Node::spawn(command, &data)
}

/// What the node has restored, according to its log.
fn restored(node: &Node) -> Value {
    let log = node.log();
    let line = log
        .lines()
        .find(|line| line.contains("restored the replicated state"))
        .unwrap_or_else(|| panic!("{log}"));
    serde_json::from_str(line).unwrap()
}

#[test]
#[ignore = "long"]
fn a_restart_replays_only_the_log_after_the_snapshot() {
    let mut rng = SeededRng::new("snapshots");
    let dir = tempfile::tempdir().unwrap();
    let mut node = start(dir.path());
    assert_eq!(restored(&node)["snapshot"], 0);
    let mut load = Load::new(4, &mut rng, &node);
    let (mut last, mut least_replayed, mut round) = (0, u64::MAX, 0);
    // Enough for several snapshots on any machine.
    while round < 4 || last <= 3 * ENTRIES {
        round += 1;
        load.run(node, Duration::from_millis(1000), Node::kill);
        node = start(dir.path());
        load.check_and_retry(&node);
        let line = restored(&node);
        let number = |key: &str| line[key].as_u64().unwrap();
        let (snapshot, replayed, applied) =
            (number("snapshot"), number("replayed"), number("applied"));
        assert_eq!(snapshot + replayed, applied, "{line}");
        assert!(applied > last, "round {round}: {line}");
        (last, least_replayed) = (
            applied,
            least_replayed.min(if snapshot > 0 { replayed } else { u64::MAX }),
        );
        wait_for(
            "old snapshots to be deleted",
            Duration::from_secs(60),
            || {
                let files = fs::read_dir(node.data().join("snapshots"))
                    .unwrap()
                    .map(|file| file.unwrap().path());
                let count = files
                    .filter(|file| {
                        file.extension()
                            .is_some_and(|extension| extension == "snapshot")
                    })
                    .count();
                if count <= 1 {
                    Ok(())
                } else {
                    Err(count.to_string())
                }
            },
        );
    }
    // One snapshot's worth of entries, another one that was being written at the kill, and the
    // entries that came meanwhile.
    assert!(
        least_replayed < 3 * ENTRIES,
        "history before the snapshot is replayed: {least_replayed} entries of {last}"
    );
    assert!(restored(&node)["snapshot"].as_u64().unwrap() > 0);
    node.kill();
    let before = stored_state(&dir.path().join("data"));
    assert_eq!(before.audited, load.acknowledged());
}
