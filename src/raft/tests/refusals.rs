//! The conditions under which a node must not start, and the errors it reports.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use hearth_store::engine::{Engine, MemoryDisk};

use super::TestReplica;
use super::node::{SLED, no_snapshots, start};
use crate::StartMode;
use crate::start::open_with;

async fn filled(dir: &Path, engine: Engine) {
    let started = start(dir, engine, &no_snapshots()).await;
    for i in 0..20 {
        started.write(i, b"value").await.unwrap();
    }
    started.node.raft().trigger().snapshot().await.unwrap();
    let wait = started
        .node
        .raft()
        .wait(Some(std::time::Duration::from_secs(20)));
    wait.metrics(|m| m.snapshot.is_some(), "a snapshot")
        .await
        .unwrap();
    started.node.close().await.unwrap();
}

async fn start_error(dir: &Path, engine: Engine) -> String {
    match open_with(
        dir,
        engine,
        &no_snapshots(),
        Arc::new(TestReplica::default()),
        StartMode::Standalone,
    )
    .await
    {
        Ok(_) => panic!("the node started"),
        Err(error) => error.to_string(),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_log_and_the_identity_must_belong_together() {
    let dir = tempfile::tempdir().unwrap();
    filled(dir.path(), SLED).await;
    let (log, aside) = (dir.path().join("log"), dir.path().join("aside"));

    fs::rename(&log, &aside).unwrap();
    let error = start_error(dir.path(), SLED).await;
    assert!(
        error.contains("says this is node 1, but its log is gone"),
        "{error}"
    );
    assert!(!log.exists(), "no new log is created");
    fs::rename(&aside, &log).unwrap();

    let identity = dir.path().join("node.json");
    let kept = fs::read(&identity).unwrap();
    fs::remove_file(&identity).unwrap();
    let error = start_error(dir.path(), SLED).await;
    assert!(
        error.contains("holds a log, but its node.json is missing"),
        "{error}"
    );

    let other = crate::Identity::bootstrap(1).unwrap();
    other.write(dir.path()).unwrap();
    let error = start_error(dir.path(), SLED).await;
    assert!(error.contains("belongs to another one"), "{error}");

    fs::write(&identity, &kept).unwrap();
    start(dir.path(), SLED, &no_snapshots())
        .await
        .node
        .close()
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_log_with_an_identity_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    filled(dir.path(), Engine::Memory(MemoryDisk::new())).await;
    let error = start_error(dir.path(), Engine::Memory(MemoryDisk::new())).await;
    assert!(error.contains("its log is gone"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_directory_in_use_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let started = start(dir.path(), SLED, &no_snapshots()).await;
    // The directory itself is locked, whatever the engine.
    for engine in [SLED, Engine::Memory(MemoryDisk::new())] {
        let error = start_error(dir.path(), engine).await;
        assert!(error.ends_with("is in use by another process"), "{error}");
    }
    started.node.close().await.unwrap();
    start(dir.path(), SLED, &no_snapshots())
        .await
        .node
        .close()
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_snapshot_of_purged_entries_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    filled(dir.path(), SLED).await;
    let node = start(dir.path(), SLED, &no_snapshots()).await.node;
    node.compact_log().await.unwrap();
    node.close().await.unwrap();
    let file = fs::read_dir(dir.path().join("snapshots"))
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let mut bytes = fs::read(&file).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&file, &bytes).unwrap();
    let error = start_error(dir.path(), SLED).await;
    assert!(
        error.contains("is damaged") && error.contains("restore it from a backup"),
        "{error}"
    );
    bytes[middle] ^= 1;
    fs::write(&file, &bytes).unwrap();
    start(dir.path(), SLED, &no_snapshots())
        .await
        .node
        .close()
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crash_during_the_first_start_leaves_the_directory_new() {
    let dir = tempfile::tempdir().unwrap();
    let disk = MemoryDisk::new();
    disk.fail_sync(0);
    let error = start_error(dir.path(), Engine::Memory(disk.clone())).await;
    assert!(error.contains("injected"), "{error}");
    for torn in [0, 1] {
        disk.crash(torn);
        assert!(!dir.path().join("node.json").exists());
    }
    start(dir.path(), Engine::Memory(disk), &no_snapshots())
        .await
        .node
        .close()
        .await
        .unwrap();
}
