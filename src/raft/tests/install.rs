//! The disk fails while a snapshot from another node is installed. The state must still find its
//! archived messages.

use std::ops::RangeInclusive;
use std::path::Path;

use hearth_store::engine::{Batch, Keyspace, LogEngine, MemoryDisk, Op, Order, TableReader};
use openraft::storage::RaftStateMachine;

use super::{Stack, log_id, stack};
use crate::log_store::CacheLimits;
use crate::snapshot::format::SnapshotWriter;
use crate::snapshot::{SnapshotFile, SnapshotReceiver, SnapshotStore};
use crate::types::SnapshotMeta;

fn meta() -> SnapshotMeta {
    SnapshotMeta {
        last_log_id: Some(log_id(1, 1000)),
        ..SnapshotMeta::default()
    }
}

/// The messages that the old state refers to.
const OLD: RangeInclusive<u64> = 1..=300;

/// The messages that only the state in the snapshot refers to.
const NEW: RangeInclusive<u64> = 301..=600;

/// A snapshot from another node, with its table records.
fn received(dir: &Path) -> SnapshotFile {
    let mut writer = SnapshotWriter::begin(Vec::new(), &meta()).unwrap();
    writer.push(1, &7_u64.to_be_bytes()).unwrap();
    let bytes = writer.finish().unwrap().0;
    let mut receiver =
        SnapshotReceiver::begin(&SnapshotStore::open(dir).unwrap(), bytes.len() as u64).unwrap();
    receiver.add_file_part(&bytes).unwrap();
    receiver
        .add_record(Keyspace::Audit as u8, 1000, b"audit")
        .unwrap();
    NEW.for_each(|key| {
        receiver
            .add_record(Keyspace::Archive as u8, key, &[1; 3000])
            .unwrap()
    });
    receiver.finish(&meta()).unwrap()
}

fn messages(reader: &dyn TableReader) -> Vec<u64> {
    let found = reader
        .range(Keyspace::Archive, 0..u64::MAX, Order::Ascending, usize::MAX)
        .unwrap();
    found.into_iter().map(|(key, _)| key).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crash_while_a_snapshot_is_installed_loses_no_message_of_the_state() {
    for nth in 0.. {
        let (dir, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let disk = MemoryDisk::new();
        let mut engine = disk.open().unwrap();
        let put = |key| Op::Put {
            space: Keyspace::Archive,
            key,
            value: vec![1; 3000].into(),
        };
        engine
            .write(Batch {
                ops: OLD.map(put).collect(),
            })
            .unwrap();
        engine.sync().unwrap();
        let Stack {
            mut machine,
            reader,
            writer,
            ..
        } = stack(engine, dir.path(), CacheLimits::default())
            .await
            .unwrap();
        disk.fail_write(nth);
        if machine
            .install_snapshot(&meta(), received(other.path()))
            .await
            .is_ok()
        {
            assert!(messages(&*reader).into_iter().eq(1..=*NEW.end()));
            assert_eq!(reader.get(Keyspace::Audit, 1000).unwrap().unwrap(), "audit");
            assert!(nth > 3, "{nth} writes are too few for a test");
            return;
        }
        disk.crash(0);
        let _ = writer.stop().await;
        let newest = match SnapshotStore::open(dir.path()).unwrap().newest() {
            Some(_) => *NEW.end(),
            None => *OLD.end(),
        };
        let found = messages(&*disk.open().unwrap().reader());
        let needed = found.into_iter().take_while(|key| *key <= newest);
        assert!(needed.eq(1..=newest), "write {nth}: messages are gone");
    }
}
