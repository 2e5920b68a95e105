//! The migration of tables from sled to segments.

use std::io;
use std::path::Path;

use bytes::Bytes;
use futures_util::FutureExt;

use crate::engine::{Engine, Keyspace, Op, Order, TableReader};
use crate::segments::FlushScope;
use crate::tables::Tables;
use crate::writer::{Job, Writer};

const RECORDS: u64 = 600;

fn open(dir: &Path) -> (Tables, Writer) {
    let engine = Engine::Sled {
        cache_bytes: 8 << 20,
    }
    .open(&dir.join("log"))
    .unwrap();
    (Tables::new(engine.reader()), Writer::start(engine).unwrap())
}

fn put(space: Keyspace, key: u64, byte: u8) -> Op {
    let value = Bytes::from(vec![byte; 1000]);
    Op::Put { space, key, value }
}

fn contents(reader: &dyn TableReader) -> [Vec<(u64, Bytes)>; 4] {
    Keyspace::TABLES.map(|space| {
        reader
            .range(space, 0..u64::MAX, Order::Ascending, usize::MAX)
            .unwrap()
    })
}

async fn filled(dir: &Path) -> (Tables, Writer) {
    let (tables, writer) = open(dir);
    for space in [Keyspace::Audit, Keyspace::Archive, Keyspace::Changes] {
        writer
            .write((0..RECORDS).map(|key| put(space, key, 1)).collect())
            .await
            .unwrap();
    }
    (tables, writer)
}

#[tokio::test]
async fn writes_during_a_migration_are_kept_and_sled_drops_the_tables() {
    let dir = tempfile::tempdir().unwrap();
    let (tables, writer) = filled(dir.path()).await;
    let mut step = 0;
    let change = |_| {
        step += 1;
        let change = |space| {
            [
                put(space, step, 2),
                put(space, RECORDS + step, 3),
                Op::Delete {
                    space,
                    key: RECORDS - step,
                },
            ]
        };
        let ops = Keyspace::TABLES.into_iter().flat_map(change).collect();
        writer
            .submit(Job {
                ops,
                durable: true,
                ..Job::default()
            })
            .now_or_never()
            .unwrap()
    };
    tables.migrate(&writer, change).await.unwrap();
    let disk = tables.disk().unwrap();
    let expected = contents(&*disk.sled);
    assert!(step > 6 && !tables.has_old_layout() && contents(&tables) == expected);
    tables.flush(&writer, FlushScope::All).await.unwrap();
    disk.defragment(&writer).await.unwrap();
    assert!(contents(&*disk.sled).iter().all(Vec::is_empty));
    writer.stop().await.unwrap();
    assert!(contents(&open(dir.path()).0) == expected);
}

#[tokio::test]
async fn a_migration_that_fails_or_is_interrupted_leaves_the_old_layout() {
    let dir = tempfile::tempdir().unwrap();
    let (tables, writer) = filled(dir.path()).await;
    let expected = contents(&tables);
    let fail = |percent| {
        if percent < 50 {
            Ok(())
        } else {
            Err(io::ErrorKind::StorageFull.into())
        }
    };
    assert!(tables.migrate(&writer, fail).await.is_err());
    assert!(tables.has_old_layout() && !dir.path().join("tables").exists());

    let (reached, mut halfway) = tokio::sync::watch::channel(0);
    tokio::select! {
        _ = tables.migrate(&writer, |percent| reached.send(percent).map_err(io::Error::other)) => unreachable!(),
        _ = halfway.wait_for(|percent| *percent >= 50) => {}
    }
    tables.flush(&writer, FlushScope::All).await.unwrap();
    writer.stop().await.unwrap();
    let (tables, writer) = open(dir.path());
    assert!(tables.has_old_layout() && contents(&tables) == expected);
    tables.migrate(&writer, |_| Ok(())).await.unwrap();
    assert!(!tables.has_old_layout() && contents(&tables) == expected);
}
