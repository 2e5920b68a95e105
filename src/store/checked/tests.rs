#![allow(clippy::unwrap_used)]

use std::sync::atomic::{AtomicU64, Ordering};

use super::*;
use crate::engine::{Batch, LogEngine, MemoryDisk, Order};

const SPACE: Keyspace = Keyspace::Archive;
const GAP: Damage = Damage {
    space: SPACE,
    keys: 4..7,
};

fn all(keys: Range<u64>) -> RequiredKeys {
    RequiredKeys::sparse(keys.clone(), keys.collect())
}

/// The keys 1 to 9, without those of the gap.
fn with_gap(
    required: impl Fn() -> RequiredKeys + Send + Sync + 'static,
) -> (CheckedTables, Writer) {
    let mut engine = MemoryDisk::new().open().unwrap();
    let ops = [1, 2, 3, 7, 8, 9].map(|key| Op::Put {
        space: SPACE,
        key,
        value: "text".into(),
    });
    engine.write(Batch { ops: ops.into() }).unwrap();
    (
        CheckedTables::new(Tables::new(engine.reader()), move |_| required()),
        Writer::start(engine).unwrap(),
    )
}

fn keys(read: io::Result<Records>) -> Vec<u64> {
    read.unwrap().into_iter().map(|(key, _)| key).collect()
}

#[tokio::test]
async fn a_read_fails_if_it_passes_a_gap_until_the_gap_is_filled() {
    let (tables, writer) = with_gap(|| all(1..10));
    assert_eq!(
        keys(tables.range(SPACE, 0..99, Order::Ascending, 3)),
        [1, 2, 3]
    );
    assert_eq!(
        keys(tables.range(SPACE, 0..99, Order::Descending, 3)),
        [9, 8, 7]
    );
    assert!(tables.get(SPACE, 10).unwrap().is_none() && !tables.suspects_damage());
    for read in [
        tables.range(SPACE, 0..99, Order::Ascending, 4),
        tables.range(SPACE, 4..99, Order::Descending, 4),
        tables.page(SPACE, 4..7, 10, 1000),
        tables.scan(SPACE, 0..99, OnGap::Fail).next().unwrap(),
    ] {
        assert_eq!(Damage::of(&read.unwrap_err()), Some(&GAP));
    }
    assert!(tables.get(SPACE, 5).is_err());
    assert_eq!(tables.confirm_damage().unwrap(), [GAP]);
    let indexed = |limit| tables.find_indexed((0..99, Order::Ascending, limit), |_, _| Ok(vec![2]));
    assert!(indexed(1).is_ok() && indexed(2).is_err());
    assert!(
        tables
            .scan(SPACE, 0..99, OnGap::Skip)
            .flat_map(keys)
            .eq([1, 2, 3, 7, 8, 9])
    );

    let from_peer = [0, 4, 5, 6].map(|key| (key, Bytes::new()));
    tables
        .store(&writer, SPACE, from_peer.into())
        .await
        .unwrap();
    writer.barrier().await.unwrap();
    assert!(tables.confirm_damage().unwrap().is_empty() && !tables.suspects_damage());
    assert!(
        keys(tables.page(SPACE, 0..99, 99, 1000))
            .into_iter()
            .eq(1..10)
    );
}

#[tokio::test]
async fn reads_leave_out_an_accepted_loss() {
    let (tables, _writer) = with_gap(|| {
        let mut required = all(1..10);
        required.lost.insert(3..7);
        required
    });
    assert_eq!(
        keys(tables.range(SPACE, 0..99, Order::Descending, 4)),
        [9, 8, 7, 2]
    );
    assert_eq!(keys(tables.page(SPACE, 3..99, 2, 1000)), [7, 8]);
    assert!(tables.get(SPACE, 3).unwrap().is_none() && !tables.suspects_damage());
}

#[tokio::test]
async fn a_record_that_expires_during_a_read_is_no_damage() {
    let first = AtomicU64::new(1);
    let (tables, _writer) = with_gap(move || all(first.swap(7, Ordering::Relaxed)..10));
    assert!(tables.get(SPACE, 5).unwrap().is_none() && !tables.suspects_damage());
}
