//! A node receives the table records of a snapshot, and its disk fails meanwhile.

use std::io;
use std::ops::Range;

use hearth_state::Table;
use hearth_store::engine::{Engine, Keyspace, MemoryDisk, Order, TableReader};
use hearth_store::tables::blocking;

use super::node::{TestNode, no_snapshots, start};
use crate::snapshot::SnapshotStore;
use crate::transfer::TableReceiver;
use crate::types::SnapshotMeta;

/// Sets a checkpoint after each part.
async fn receive(started: &TestNode, parts: Vec<(Keyspace, Range<u64>)>) -> io::Result<()> {
    let node = started.node.clone();
    blocking(move || {
        let dir = tempfile::tempdir()?;
        let store = SnapshotStore::open(dir.path())?;
        let snapshot = store.publish(store.write(&SnapshotMeta::default(), std::iter::empty())?)?;
        let mut receiver = TableReceiver::begin(&node, &snapshot.file)?;
        parts.into_iter().try_for_each(|(space, keys)| {
            receiver.add(space, keys.map(|key| (key, vec![0; 300].into())).collect())?;
            receiver.save()
        })
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transfer_resumes_after_the_records_that_have_survived_a_crash() {
    for nth in 0.. {
        let (dir, disk) = (tempfile::tempdir().unwrap(), MemoryDisk::new());
        let started = start(dir.path(), Engine::Memory(disk.clone()), &no_snapshots()).await;
        let own = started.write(1, b"own").await.unwrap();
        let parts = (0..5)
            .map(|part| own + 1 + part * 10)
            .map(|first| (Keyspace::Archive, first..first + 10));
        disk.fail_write(nth);
        let is_complete = receive(&started, parts.collect()).await.is_ok();
        let next = started.node.transfer_start(Table::Archive).unwrap();
        disk.crash(0);
        let _ = started.node.close().await;
        let again = start(dir.path(), Engine::Memory(disk), &no_snapshots()).await;
        assert_eq!(again.node.transfer_start(Table::Archive).unwrap(), next);
        let end = next.max(own + 1);
        let stored =
            again
                .node
                .inner
                .tables
                .range(Keyspace::Archive, 0..end, Order::Ascending, usize::MAX);
        assert!(
            stored.unwrap().into_iter().map(|(key, _)| key).eq(own..end),
            "write {nth}"
        );
        again.node.close().await.unwrap();
        if is_complete {
            assert!(next == own + 51 && nth > 3, "{next} after {nth} writes");
            return;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn table_records_out_of_order_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let started = start(
        dir.path(),
        Engine::Memory(MemoryDisk::new()),
        &no_snapshots(),
    )
    .await;
    for last in [(Keyspace::Archive, 2..3), (Keyspace::Audit, 10..11)] {
        let error = receive(
            &started,
            vec![(Keyspace::Audit, 9..10), (Keyspace::Archive, 2..3), last],
        )
        .await
        .unwrap_err();
        assert!(error.to_string().contains("not in order"), "{error}");
    }
    started.node.close().await.unwrap();
}
