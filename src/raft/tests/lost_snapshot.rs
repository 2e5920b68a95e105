//! A start without the node's own snapshot: from the log, from the second copy, or from another node's.

use std::fs;
use std::path::{Path, PathBuf};

use hearth_base::config::Store;
use hearth_store::engine::{Batch, Engine, LogEngine, MemoryDisk};
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt};

use super::node::{no_snapshots, start};
use super::{entry, log_id, stack, vote};
use crate::log_store::{CacheLimits, RecoveredLog};

fn files(dir: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(dir.join("snapshots")).unwrap();
    files.map(|file| file.unwrap().path()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_log_that_is_not_purged_needs_no_snapshot() {
    let (dir, engine) = (
        tempfile::tempdir().unwrap(),
        Engine::Memory(MemoryDisk::new()),
    );
    let first = start(dir.path(), engine.clone(), &Store::default()).await;
    first.write(1, b"value").await.unwrap();
    first.node.take_snapshot().await.unwrap();
    first.node.close().await.unwrap();
    fs::write(&files(dir.path())[0], "damaged").unwrap();
    let again = start(dir.path(), engine, &Store::default()).await;
    assert_eq!(again.replica.published(), first.replica.published());
    assert!(files(dir.path()).is_empty());
    assert_eq!(again.node.take_repairs().len(), 1);
    again.node.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn either_copy_is_enough_and_the_scrub_checks_both() {
    let (dir, engine) = (
        tempfile::tempdir().unwrap(),
        Engine::Memory(MemoryDisk::new()),
    );
    let mut started = start(dir.path(), engine.clone(), &no_snapshots()).await;
    started.node.take_snapshot().await.unwrap();
    let older = fs::read(&files(dir.path())[0]).unwrap();
    let faults = [
        ("snapshot", Some(&older[..20])),
        ("snapshot", Some(&older[..])),
        ("snapshot", None),
        ("copy", Some(&older[..20])),
    ];
    for (key, (extension, content)) in (0..).zip(faults) {
        let node = &started.node;
        node.snapshots().keep_copy(true).unwrap();
        started.write(key, b"value").await.unwrap();
        node.compact_log().await.unwrap();
        assert_eq!(files(dir.path()).len(), 2);
        let path = files(dir.path())[0].with_extension(extension);
        content
            .map_or_else(|| fs::remove_file(&path), |bytes| fs::write(&path, bytes))
            .unwrap();
        node.snapshots().newest().unwrap().file.scrub();
        assert!(node.has_damaged_snapshot());
        node.close().await.unwrap();
        let before = started.replica.published().map;
        started = start(dir.path(), engine.clone(), &no_snapshots()).await;
        assert_eq!(started.replica.published().map, before);
        assert!(path.with_extension("snapshot").exists());
    }
    started.node.snapshots().keep_copy(false).unwrap();
    assert_eq!(files(dir.path()).len(), 1);
    started.node.close().await.unwrap();
}

/// The log has the entries 0 to 4 of term 1, which are committed, and 5 to 9 of term 3.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_log_keeps_exactly_the_entries_that_can_follow_a_fetched_snapshot() {
    let cases = [
        (log_id(1, 2), Some((log_id(3, 9), 3))),
        (log_id(3, 7), Some((log_id(3, 9), 3))),
        (log_id(3, 20), Some((log_id(3, 20), 3))),
        (log_id(2, 20), Some((log_id(2, 20), 3))),
        (log_id(4, 7), Some((log_id(4, 7), 4))),
        (log_id(4, 3), None),
    ];
    for (snapshot, expected) in cases {
        let (dir, disk) = (tempfile::tempdir().unwrap(), MemoryDisk::new());
        let mut old = stack(disk.open().unwrap(), dir.path(), CacheLimits::default())
            .await
            .unwrap();
        old.log.save_vote(&vote(3)).await.unwrap();
        let entries = (0..10).map(|index| entry(if index < 5 { 1 } else { 3 }, index, vec![1]));
        old.log.blocking_append(entries).await.unwrap();
        old.log.save_committed(Some(log_id(1, 4))).await.unwrap();
        old.writer.stop().await.unwrap();

        let mut engine = disk.open().unwrap();
        let log = RecoveredLog::read(&*engine.reader(), CacheLimits::default()).unwrap();
        let Ok(ops) = log.continue_after(snapshot) else {
            assert_eq!(expected, None);
            continue;
        };
        engine.write(Batch { ops }).unwrap();
        let mut new = stack(engine, dir.path(), CacheLimits::default())
            .await
            .unwrap();
        let last = new.log.get_log_state().await.unwrap().last_log_id;
        let term = new
            .log
            .read_vote()
            .await
            .unwrap()
            .map(|vote| vote.leader_id.term);
        assert_eq!(last.zip(term), expected, "{snapshot}");
    }
}

#[tokio::test]
async fn committed_entries_that_neither_the_log_nor_the_snapshot_has_are_damage() {
    for (committed, snapshot, is_whole) in [
        (9, 2, true),
        (10, 2, false),
        (20, 19, false),
        (20, 20, true),
    ] {
        let (dir, disk) = (tempfile::tempdir().unwrap(), MemoryDisk::new());
        let mut old = stack(disk.open().unwrap(), dir.path(), CacheLimits::default())
            .await
            .unwrap();
        let entries = (0..10).map(|index| entry(1, index, vec![1]));
        old.log.blocking_append(entries).await.unwrap();
        old.log
            .save_committed(Some(log_id(1, committed)))
            .await
            .unwrap();
        old.writer.stop().await.unwrap();
        let engine = disk.open().unwrap();
        let log = RecoveredLog::read(&*engine.reader(), CacheLimits::default()).unwrap();
        assert_eq!(log.check_end(Some(log_id(1, snapshot))).is_ok(), is_whole);
    }
}
