//! A log that is damaged while its node runs.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;

use hearth_store::engine::{Keyspace, Op, Order};
use hearth_store::writer::Writer;

use super::node::{SLED, no_snapshots, start};

/// Damages every copy of the value that consists of this byte.
fn damage(dir: &Path, byte: u8) {
    let path = dir.join("log/db");
    let file = File::options().write(true).open(&path).unwrap();
    for (at, chunk) in (0..).step_by(512).zip(fs::read(&path).unwrap().chunks(512)) {
        if chunk == [byte; 512] {
            file.write_all_at(&[0], at).unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rewrite_does_not_read_purged_entries_and_keeps_all_later_ones() {
    let (dir, space) = (tempfile::tempdir().unwrap(), Keyspace::Log);
    let open = || {
        let engine = SLED.open(&dir.path().join("log")).unwrap();
        (engine.reader(), Writer::start(engine).unwrap())
    };
    // The last entries are small enough to share a block.
    let put = |key: u8| Op::Put {
        space,
        key: key.into(),
        value: vec![key; if key < 90 { 3000 } else { 10 }].into(),
    };
    let (_, writer) = open();
    writer.write((0..100).map(put).collect()).await.unwrap();
    writer.stop().await.unwrap();

    // sled's cache is empty now.
    let (reader, writer) = open();
    writer.write(vec![put(100)]).await.unwrap();
    damage(dir.path(), 50);
    let disk = reader.disk().unwrap();
    assert!(disk.defragment(&writer).await.is_err());
    disk.rewrite_log(&writer, 95).await.unwrap();
    writer.stop().await.unwrap();

    let (reader, writer) = open();
    assert_eq!(
        reader
            .range(space, 95..200, Order::Ascending, 200)
            .unwrap()
            .len(),
        6
    );
    writer.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stop_rewrites_a_log_whose_damage_was_not_noticed_yet() {
    let dir = tempfile::tempdir().unwrap();
    let started = start(dir.path(), SLED, &no_snapshots()).await;
    let node = &started.node;
    node.migrate(|_| Ok(())).await.unwrap();
    for key in 0..20 {
        started.write(key, &[key; 3000]).await.unwrap();
    }
    node.verify_log().await.unwrap();
    assert!(!node.has_damaged_log());
    damage(dir.path(), 10);
    started.write(200, b"after the damage").await.unwrap();

    node.prepare_stop().await.unwrap();
    node.verify_log().await.unwrap();
    assert!(!node.has_damaged_log());
    started.write(201, b"after the repair").await.unwrap();
    node.close().await.unwrap();
    let again = start(dir.path(), SLED, &no_snapshots()).await;
    assert!(again.replica.published().map == started.replica.published().map);
    assert_eq!(again.node.identity(), node.identity());
    again.node.close().await.unwrap();
}
