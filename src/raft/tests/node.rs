//! Tests of a whole node: proposals, tables, restarts, snapshots and crashes.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::config::Store;
use hearth_store::engine::{Engine, MemoryDisk};
use hearth_store::testing::SeededRng;
use hearth_store::{Keyspace, Order};
use openraft::async_runtime::WatchReceiver;
use tokio::sync::oneshot;

use super::{INVALID, TestReplica};
use crate::start::open_with;
use crate::{LogIndexes, Payload, RaftNode, StartMode};

pub(crate) const SLED: Engine = Engine::Sled {
    cache_bytes: 8 << 20,
};

/// The node takes no snapshots.
pub(crate) fn no_snapshots() -> Store {
    Store {
        snapshot_log_bytes: u64::MAX,
        snapshot_log_entries: u64::MAX,
        kept_log_bytes: 200,
        ..Store::default()
    }
}

/// The node takes a snapshot every 40 entries.
pub(crate) fn frequent_snapshots() -> Store {
    Store {
        snapshot_log_entries: 40,
        ..no_snapshots()
    }
}

pub(crate) struct TestNode {
    pub node: RaftNode<TestReplica>,
    pub replica: Arc<TestReplica>,
}

pub(crate) async fn start(dir: &Path, engine: Engine, config: &Store) -> TestNode {
    let replica = Arc::new(TestReplica::default());
    let node = open_with(
        dir,
        engine,
        config,
        Arc::clone(&replica),
        StartMode::Standalone,
    )
    .await
    .unwrap();
    TestNode { node, replica }
}

impl TestNode {
    /// Proposes a write and returns the index it was applied at.
    pub(crate) async fn write(&self, key: u8, value: &[u8]) -> Result<u64, String> {
        let payload = [&[key], value].concat();
        let written = self
            .node
            .raft()
            .client_write(Payload(payload.into()))
            .await
            .map_err(|e| e.to_string())?;
        Ok(written.log_id.index)
    }

    async fn fill(&self, rng: &mut SeededRng, count: u64) {
        for _ in 0..count {
            let (key, value) = (
                u8::try_from(rng.below(100)).unwrap(),
                rng.below(u64::MAX).to_be_bytes(),
            );
            self.write(key, &value).await.unwrap();
        }
    }

    async fn snapshot_at(&self) -> Option<u64> {
        self.node
            .raft()
            .metrics()
            .borrow_watched()
            .snapshot
            .map(|id| id.index)
    }

    pub(crate) async fn wait_for_snapshot_after(&self, index: u64) -> u64 {
        let wait = self.node.raft().wait(Some(Duration::from_secs(20)));
        let metrics = wait
            .metrics(
                |m| m.snapshot.is_some_and(|id| id.index > index),
                "a snapshot",
            )
            .await
            .unwrap();
        metrics.snapshot.unwrap().index
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_acknowledged_write_is_in_the_state_and_in_the_table() {
    let dir = tempfile::tempdir().unwrap();
    let started = start(dir.path(), SLED, &no_snapshots()).await;
    assert!(started.node.is_only_voter());
    let tables = started.node.tables();
    for round in 0..50u8 {
        let index = started.write(round % 5, &[round]).await.unwrap();
        assert_eq!(
            started.replica.published().map[&(round % 5)],
            (index, vec![round])
        );
        assert_eq!(
            tables.get(Keyspace::Audit, index).unwrap().unwrap()[..],
            [round % 5, round]
        );
        let newest = tables
            .range(Keyspace::Audit, 0..u64::MAX, Order::Descending, 1)
            .unwrap();
        assert_eq!(newest[0].0, index);
    }
    started.node.close().await.unwrap();
    assert!(tables.get(Keyspace::Audit, 3).is_err(), "closed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_reported_indexes_include_an_acknowledged_write() {
    let dir = tempfile::tempdir().unwrap();
    let started = start(dir.path(), SLED, &no_snapshots()).await;

    // Otherwise the pause could hold one of the node's first entries instead.
    started.write(1, b"first").await.unwrap();

    let (resume, pause) = oneshot::channel();
    *started.replica.pause.lock() = Some(pause);
    let index = started.write(1, b"second").await.unwrap();

    let expected = LogIndexes {
        last_log: index,
        committed: index,
        applied: index,
    };
    assert_eq!(started.node.indexes(), expected);

    resume.send(()).unwrap();
    started.node.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restart_restores_everything() {
    let dir = tempfile::tempdir().unwrap();
    let mut rng = SeededRng(5);
    let started = start(dir.path(), SLED, &no_snapshots()).await;
    let identity = started.node.identity().clone();
    started.fill(&mut rng, 100).await;
    let before = started.replica.published();
    started.node.close().await.unwrap();
    let again = start(dir.path(), SLED, &no_snapshots()).await;
    assert_eq!(*again.node.identity(), identity);
    assert_eq!(again.replica.published(), before);
    assert_eq!(before.applied, 100);
    again.fill(&mut rng, 10).await;
    assert_eq!(
        again
            .node
            .tables()
            .range(Keyspace::Audit, 0..u64::MAX, Order::Ascending, 1000)
            .unwrap()
            .len(),
        110
    );
    again.node.close().await.unwrap();
}

/// Even if the permissions were changed in the meantime.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_users_of_the_machine_cannot_read_the_data() {
    let dir = tempfile::tempdir().unwrap();
    for _ in 0..2 {
        let started = start(dir.path(), SLED, &no_snapshots()).await;
        started.write(1, b"secret").await.unwrap();
        started.node.close().await.unwrap();
        for part in ["log", "snapshots"].map(|part| dir.path().join(part)) {
            assert_eq!(
                fs::metadata(&part).unwrap().permissions().mode() & 0o777,
                0o700,
                "{part:?}"
            );
            fs::set_permissions(&part, Permissions::from_mode(0o755)).unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_and_the_log_after_it_restore_the_same_state_as_the_whole_log() {
    let (full, short) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut states = Vec::new();
    for (dir, config) in [(&full, no_snapshots()), (&short, frequent_snapshots())] {
        let mut rng = SeededRng(9);
        let started = start(dir.path(), SLED, &config).await;
        started.fill(&mut rng, 150).await;
        if config == frequent_snapshots() {
            let at = started.wait_for_snapshot_after(0).await;
            started.fill(&mut rng, 90).await;
            started.wait_for_snapshot_after(at).await;
        } else {
            started.fill(&mut rng, 90).await;
            assert_eq!(started.snapshot_at().await, None);
        }
        started.fill(&mut rng, 7).await;
        let before = started.replica.published();
        started.node.close().await.unwrap();

        let again = start(dir.path(), SLED, &config).await;
        assert_eq!(again.replica.published(), before);
        let purged = again
            .node
            .raft()
            .metrics()
            .borrow_watched()
            .purged
            .map(|id| id.index);
        assert_eq!(
            purged.is_some(),
            config == frequent_snapshots(),
            "the log covered by a snapshot is purged"
        );
        assert_eq!(
            again
                .node
                .tables()
                .range(Keyspace::Audit, 0..u64::MAX, Order::Ascending, 1000)
                .unwrap()
                .len(),
            247
        );
        states.push(again.replica.published());
        again.node.close().await.unwrap();
    }
    assert_eq!(states[0], states[1]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_proposals_share_syncs_and_publishes() {
    let dir = tempfile::tempdir().unwrap();
    let disk = MemoryDisk::new();
    let started = Arc::new(start(dir.path(), Engine::Memory(disk.clone()), &no_snapshots()).await);
    let before = disk.syncs();
    let writes: Vec<_> = (0..1000u32)
        .map(|i| {
            let started = Arc::clone(&started);
            tokio::spawn(async move {
                started
                    .write(u8::try_from(i % 100).unwrap(), &i.to_be_bytes())
                    .await
            })
        })
        .collect();
    let mut indexes = Vec::new();
    for write in writes {
        indexes.push(write.await.unwrap().unwrap());
    }
    indexes.sort_unstable();
    indexes.dedup();
    assert_eq!(indexes.len(), 1000);
    let syncs = disk.syncs() - before;
    assert!(syncs < 500, "{syncs} syncs for 1000 proposals");
    let publishes = started.replica.publishes.lock().len();
    assert!(publishes < 700, "{publishes} publishes for 1000 proposals");
    started.node.close().await.unwrap();
}

/// The disk fails first, and then the power.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_acknowledged_write_survives_a_crash() {
    for nth in 0..12 {
        let dir = tempfile::tempdir().unwrap();
        let disk = MemoryDisk::new();
        let started = start(
            dir.path(),
            Engine::Memory(disk.clone()),
            &frequent_snapshots(),
        )
        .await;
        disk.fail_sync(nth * 5);
        let mut acknowledged = Vec::new();
        let mut failed = false;
        for i in 0..100u8 {
            match started.write(i, b"x").await {
                Ok(index) if !failed => acknowledged.push((i, index)),
                Ok(_) => panic!("acknowledged after the disk failed"),
                Err(_) => failed = true,
            }
        }
        assert!(failed);
        let reason = started.node.stopped().await;
        assert!(reason.contains("injected"), "{reason}");
        disk.crash(usize::try_from(nth % 3).unwrap());
        let _ = started.node.close().await;

        let again = start(
            dir.path(),
            Engine::Memory(disk.clone()),
            &frequent_snapshots(),
        )
        .await;
        let state = again.replica.published();
        for (key, index) in &acknowledged {
            assert_eq!(state.map[key], (*index, b"x".to_vec()), "nth {nth}");
            assert!(
                again
                    .node
                    .tables()
                    .get(Keyspace::Audit, *index)
                    .unwrap()
                    .is_some()
            );
        }
        again.node.close().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_entry_that_cannot_be_applied_stops_the_node() {
    let dir = tempfile::tempdir().unwrap();
    let started = start(
        dir.path(),
        Engine::Memory(MemoryDisk::new()),
        &no_snapshots(),
    )
    .await;
    started.write(1, b"fine").await.unwrap();
    assert!(started.write(INVALID, b"").await.is_err());
    let reason = started.node.stopped().await;
    assert!(reason.contains("entry"), "{reason}");
    assert!(started.write(2, b"after").await.is_err());
    assert!(!started.replica.published().map.contains_key(&2));
    let _ = started.node.close().await;
}
