//! Backing up a node that keeps writing, and restoring new nodes from the backup.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use futures_util::TryStreamExt;
use hearth_actors::{FrozenState, Replica};
use hearth_base::clock::Timestamp;
use hearth_base::formats::NEWEST;
use hearth_store::{Keyspace, Order};
use uuid::Uuid;

use super::Values;
use super::node::{SLED, TestNode, no_snapshots, start};
use crate::backup::{
    BackupError, BackupHeader, BackupReader, Record, RestoreError, RestorePoint, restore,
};

fn header(format: u8, index: u64) -> BackupHeader {
    BackupHeader {
        release: "9.8.7".into(),
        format,
        cluster: Uuid::nil(),
        index,
        time: Timestamp(0),
        domain: "example.org".into(),
        counts: BTreeMap::new(),
    }
}

/// Returns a backup and the state it was taken from. The node writes more while it is taken.
async fn back_up(started: &TestNode, format: u8) -> (Vec<u8>, Values) {
    let backup = started.node.backups().begin().unwrap();
    let state = started.replica.freeze();
    let parts = backup.stream(header(format, state.index), state.clone());
    let parts = parts.unwrap();
    started.write(7, b"later").await.unwrap();
    let parts: Vec<_> = parts.try_collect().await.unwrap();
    (parts.concat(), state)
}

async fn small_backup(dir: &Path, format: u8) -> Vec<u8> {
    let started = start(dir, SLED, &no_snapshots()).await;
    for round in 0..3 {
        started.write(round, b"value").await.unwrap();
    }
    let (bytes, _) = back_up(&started, format).await;
    started.node.close().await.unwrap();
    bytes
}

fn read(bytes: &[u8]) -> Result<Vec<Record>, BackupError> {
    BackupReader::open(bytes)?.collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restored_node_has_a_point_in_time_state_and_accepts_writes() {
    let dir = tempfile::tempdir().unwrap();
    let started = start(&dir.path().join("old"), SLED, &no_snapshots()).await;
    for round in 0..250 {
        started.write(round % 50, &[round; 40]).await.unwrap();
    }
    let (bytes, state) = back_up(&started, NEWEST).await;
    let old = started.node.identity().clone();
    started.node.close().await.unwrap();

    let (new, index) = (dir.path().join("new"), state.index);
    let to = new.clone();
    let restored = move || {
        let reader = BackupReader::open(&bytes[..]).unwrap();
        restore(
            &to,
            RestorePoint {
                index,
                ..reader.header().point()
            },
            reader,
        )
        .unwrap()
    };
    let cluster = tokio::task::spawn_blocking(restored).await.unwrap();
    let restored = start(&new, SLED, &no_snapshots()).await;
    let identity = restored.node.identity();
    assert!(identity.cluster_id == cluster && cluster != old.cluster_id);
    assert_ne!(identity.uuid, old.uuid);
    assert_eq!(restored.replica.published().map, state.map);
    let tables = restored.node.tables();
    for space in [Keyspace::Audit, Keyspace::Archive] {
        let newest = tables.range(space, 0..u64::MAX, Order::Descending, 1000);
        let newest = newest.unwrap();
        assert_eq!((newest[0].0, newest.len()), (index, 250), "{space:?}");
    }
    let payloads = tables.range(Keyspace::Payloads, 0..u64::MAX, Order::Ascending, 1000);
    let payloads: Vec<u64> = payloads.unwrap().iter().map(|(key, _)| *key).collect();
    assert_eq!(payloads, state.payloads(), "only what is in use");
    assert!(restored.write(1, b"new").await.unwrap() > index);
    restored.node.close().await.unwrap();
    let again = start(&new, SLED, &no_snapshots()).await;
    assert_eq!(again.replica.published().map[&1].1, b"new");
    again.node.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corruption_is_distinguished_from_truncation() {
    let dir = tempfile::tempdir().unwrap();
    let bytes = small_backup(dir.path(), NEWEST).await;
    assert!(read(&bytes).unwrap().len() > 6);
    for end in 0..bytes.len() {
        let read = read(&bytes[..end]);
        assert!(
            matches!(read, Err(BackupError::Truncated)),
            "{end}: {read:?}"
        );
    }
    for at in 0..bytes.len() {
        let mut damaged = bytes.clone();
        damaged[at] ^= 0x10;
        let read = read(&damaged);
        let is_named = matches!(read, Err(BackupError::Damaged(_) | BackupError::NotABackup));
        assert!(is_named, "{at}: {read:?}");
    }
    let longer = [&bytes[..], b"x"].concat();
    assert!(matches!(read(&longer), Err(BackupError::Damaged(_))));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_of_a_newer_release_names_it() {
    let dir = tempfile::tempdir().unwrap();
    let error = read(&small_backup(dir.path(), NEWEST + 1).await).unwrap_err();
    assert!(matches!(error, BackupError::NewerFormat(_)), "{error}");
    assert!(error.to_string().contains("release 9.8.7"), "{error}");
}

#[test]
fn a_restore_is_all_or_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let new = dir.path().join("new");
    let record = |collection| {
        Ok(Record::State {
            collection,
            bytes: vec![1],
        })
    };
    let truncated = || [record(1), Err(BackupError::Truncated)].into_iter();
    let failed = restore(
        &new,
        RestorePoint {
            index: 5,
            ..RestorePoint::default()
        },
        truncated(),
    );
    assert!(matches!(
        failed,
        Err(RestoreError::Backup(BackupError::Truncated))
    ));
    assert!(!new.exists());

    // Leftovers of a killed restore and `lost+found` do not count as content.
    fs::create_dir_all(new.join("restoring/log")).unwrap();
    fs::create_dir_all(new.join("lost+found")).unwrap();
    restore(
        &new,
        RestorePoint {
            index: 5,
            ..RestorePoint::default()
        },
        truncated(),
    )
    .unwrap_err();
    let names = || fs::read_dir(&new).unwrap().map(|file| file.unwrap());
    assert_eq!(names().count(), 1);
    restore(
        &new,
        RestorePoint {
            index: 5,
            ..RestorePoint::default()
        },
        [record(1)].into_iter(),
    )
    .unwrap();
    let mut names: Vec<_> = names().map(|file| file.file_name()).collect();
    names.sort();
    let own = ["files", "index", "lock", "log", "lost+found", "node.json"];
    assert_eq!(names, [&own[..], &["snapshots"]].concat());

    // A complete directory is never emptied.
    fs::create_dir(new.join("restoring")).unwrap();
    let refused = restore(
        &new,
        RestorePoint {
            index: 5,
            ..RestorePoint::default()
        },
        [record(1)].into_iter(),
    );
    assert!(matches!(refused, Err(RestoreError::NotEmpty(_))));
    assert!(new.join("node.json").exists());
}
