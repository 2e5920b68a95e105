//! The kernel settings of a node's process: its scheduling policy and huge pages.

use std::path::Path;
use std::process::{Command, Stdio};

use cluster_tests::Node;
use cluster_tests::node::serve;

const SCHED_BATCH: u32 = 3;
const SCHED_IDLE: u32 = 5;

/// Starts a node through this command.
fn start_with_wrapper(wrapper: &[&str], data: &Path) -> Node {
    let bare = serve(data);
    let mut command = Command::new(wrapper[0]);
    command
        .args(&wrapper[1..])
        .arg(bare.get_program())
        .args(bare.get_args());
    command
        .envs(
            bare.get_envs()
                .filter_map(|(key, value)| Some((key, value?))),
        )
        .env_remove("HEARTH_LOG");
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    Node::spawn(command, data)
}

/// Niceness and policy of each thread of a process: fields 19 and 41, see proc(5).
fn threads(process: &str) -> Vec<(i32, u32)> {
    let task = |entry: std::io::Result<std::fs::DirEntry>| {
        let stat = std::fs::read_to_string(entry.unwrap().path().join("stat")).ok()?; // a thread may end meanwhile
        let fields: Vec<_> = stat
            .rsplit_once(')')
            .unwrap()
            .1
            .split_whitespace()
            .collect();
        Some((
            fields[19 - 3].parse().unwrap(),
            fields[41 - 3].parse().unwrap(),
        ))
    };
    std::fs::read_dir(format!("/proc/{process}/task"))
        .unwrap()
        .filter_map(task)
        .collect()
}

/// Starts a node through `wrapper`. Returns the niceness and policy, which all its threads must
/// share.
fn scheduling_of(wrapper: &[&str]) -> (i32, u32) {
    let dir = tempfile::tempdir().unwrap();
    let node = start_with_wrapper(wrapper, dir.path());
    let threads = threads(&node.pid().to_string());
    assert!(
        threads.len() > 3 && threads.iter().all(|thread| *thread == threads[0]),
        "{threads:?}"
    );
    threads[0]
}

#[test]
fn all_threads_have_the_batch_policy_and_the_given_niceness() {
    let (own, _) = threads("self")[0];
    for more in [0, 3, 11] {
        assert_eq!(
            scheduling_of(&["nice", "-n", &more.to_string()]),
            ((own + more).min(19), SCHED_BATCH)
        );
    }
}

#[test]
fn a_policy_that_the_operator_chose_is_kept() {
    assert_eq!(scheduling_of(&["chrt", "--idle", "0"]).1, SCHED_IDLE);
}

#[test]
fn a_node_uses_no_transparent_huge_pages() {
    let dir = tempfile::tempdir().unwrap();
    let node = start_with_wrapper(&["env"], dir.path());
    let status = std::fs::read_to_string(format!("/proc/{}/status", node.pid())).unwrap();
    assert!(status.contains("THP_enabled:\t0"), "{status}");
}
