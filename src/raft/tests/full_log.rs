//! Measures how long a node with a full log takes to start.
//!
//! `HEARTH_LOG_MIB=1024 cargo test --lib full_log -- --ignored --nocapture`, best with
//! `CARGO_PROFILE_TEST_OPT_LEVEL=2`.

use std::path::Path;
use std::time::{Duration, Instant};

use hearth_actors::FrozenState;
use hearth_store::engine::{Keyspace, Op};

use super::node::{SLED, no_snapshots, start};
use super::{Values, entry};
use crate::codec::{encode_entry, encode_log_id};
use crate::data_dir::DataDir;
use crate::snapshot::SnapshotStore;
use crate::types::SnapshotMeta;

/// The size of a chat message with its envelope.
const ENTRY_BYTES: usize = 300;

/// Appends `mebibytes` of committed entries. Half of them are in a snapshot.
async fn fill(dir: &Path, mebibytes: usize) {
    start(dir, SLED, &no_snapshots())
        .await
        .node
        .close()
        .await
        .unwrap();
    let data = DataDir::open(dir, &SLED, || unreachable!()).unwrap();
    let last = data.log.last().unwrap();
    let (term, first) = (last.leader_id.term, last.index + 1);
    let count = u64::try_from((mebibytes << 20) / ENTRY_BYTES).unwrap();
    let log_entry = |index: u64| {
        entry(
            term,
            index,
            vec![u8::try_from(index % 250).unwrap(); ENTRY_BYTES],
        )
    };
    for start in (first..first + count).step_by(800) {
        let put = |index| Op::Put {
            space: Keyspace::Log,
            key: index,
            value: encode_entry(&log_entry(index)).unwrap(),
        };
        let ops = (start..(start + 800).min(first + count)).map(put).collect();
        data.writer.write(ops).await.unwrap();
    }
    let committed = encode_log_id(log_entry(first + count - 1).log_id).unwrap();
    let commit = Op::Put {
        space: Keyspace::Meta,
        key: 2,
        value: committed,
    };
    data.writer.write(vec![commit]).await.unwrap();
    data.writer.stop().await.unwrap();
    let snapshots = SnapshotStore::open(&dir.join("snapshots")).unwrap();
    let index = first + count / 2;
    let state = Values {
        index,
        ..Values::default()
    };
    let meta = SnapshotMeta {
        last_log_id: Some(log_entry(index).log_id),
        ..SnapshotMeta::default()
    };
    let written = snapshots.write(&meta, state.records()).unwrap();
    snapshots.publish(written).unwrap();
}

fn seconds(since: Instant) -> f64 {
    since.elapsed().as_secs_f64()
}

/// A measurement that writes a gibibyte, or `HEARTH_LOG_MIB`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn time_to_start() {
    let mebibytes = std::env::var("HEARTH_LOG_MIB").map_or(1024, |text| text.parse().unwrap());
    let dir = tempfile::tempdir().unwrap();
    let since = Instant::now();
    fill(dir.path(), mebibytes).await;
    println!("{mebibytes} MiB of log written in {:.1} s", seconds(since));
    let since = Instant::now();
    let engine = SLED.open(&dir.path().join("log")).unwrap();
    println!("engine opened in {:.1} s", seconds(since));
    drop(engine);
    let since = Instant::now();
    let data = DataDir::open(dir.path(), &SLED, || unreachable!()).unwrap();
    println!("directory opened and log read in {:.1} s", seconds(since));
    data.writer.stop().await.unwrap();
    drop(data);
    let since = Instant::now();
    let started = start(dir.path(), SLED, &no_snapshots()).await;
    println!("node started in {:.1} s", seconds(since));
    let applied = started.node.progress().applied();
    println!("{applied} entries applied");
    tokio::time::sleep(Duration::from_millis(10)).await;
    started.node.close().await.unwrap();
}
