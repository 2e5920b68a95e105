//! Disaster recovery: one node of three becomes a new cluster.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use hearth_actors::FrozenState;
use hearth_base::config::Store;
use hearth_store::Keyspace;
use hearth_store::engine::Op;
use hearth_store::engine::{Engine, MemoryDisk};
use openraft::impls::BasicNode;

use super::node::{SLED, TestNode, frequent_snapshots, no_snapshots, start};
use super::{TestReplica, Values, log_id};
use crate::data_dir::DataDir;
use crate::log_store::META_IDENTITY;
use crate::snapshot::SnapshotStore;
use crate::start::open_with;
use crate::types::{Membership, SnapshotMeta, StoredMembership};
use crate::{Identity, StartMode, StoppedNode};

/// The directory of a node whose last log entry adds two more voters.
async fn one_of_three(dir: &Path, engine: &Engine, config: &Store) -> TestNode {
    let started = start(dir, engine.clone(), config).await;
    for i in 0..100 {
        started.write(i, b"value").await.unwrap();
    }
    if *config == frequent_snapshots() {
        started.wait_for_snapshot_after(0).await;
    }
    started.node.close().await.unwrap();
    let data = DataDir::open(dir, engine, || unreachable!()).unwrap();
    let voters = [1, 2, 3].map(|id| (id, BasicNode::new(""))).into();
    let last = data.log.last().unwrap();
    data.writer
        .write(data.log.force_membership(&voters, 1, last).unwrap())
        .await
        .unwrap();
    data.writer.stop().await.unwrap();
    started
}

async fn start_error(dir: &Path, engine: &Engine) -> String {
    match open_with(
        dir,
        engine.clone(),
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
async fn a_recovered_node_keeps_its_data_and_leads_a_new_cluster() {
    for (engine, config) in [
        (SLED, no_snapshots()),
        (SLED, frequent_snapshots()),
        (Engine::Memory(MemoryDisk::new()), no_snapshots()),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let before = one_of_three(dir.path(), &engine, &config).await;
        let identity = before.node.identity();
        let stuck = start(dir.path(), engine.clone(), &config).await;
        assert!(!stuck.node.is_only_voter());
        stuck.node.close().await.unwrap();

        let stopped = StoppedNode::open_with(dir.path(), &engine).unwrap();
        assert_eq!(
            (stopped.identity(), stopped.voters()),
            (identity, vec![1, 2, 3])
        );
        let last = stopped.last().unwrap();
        stopped.close().await.unwrap();
        let stopped = StoppedNode::open_with(dir.path(), &engine).unwrap();
        assert_eq!(
            (stopped.voters(), stopped.last()),
            (vec![1, 2, 3], Some(last)),
            "opening it changes nothing"
        );
        let cluster = stopped.recover().await.unwrap();

        let after = start(dir.path(), engine.clone(), &config).await;
        assert!(after.node.is_only_voter());
        let renamed = after.node.identity();
        assert_eq!(
            (renamed.node_id, renamed.uuid, renamed.cluster_id),
            (identity.node_id, identity.uuid, cluster)
        );
        assert_ne!(cluster, identity.cluster_id);
        assert!(Identity::has_inherited_data(cluster));
        assert_eq!(renamed.predecessors, [identity.cluster_id]);
        assert_eq!(after.replica.published(), before.replica.published());
        assert!(after.write(1, b"more").await.unwrap() > last.index + 1);
        after.node.close().await.unwrap();
    }
}

/// The power failed after a snapshot was received and before the log was purged up to it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recovery_uses_a_snapshot_that_is_newer_than_the_log() {
    for filled in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        if filled {
            let started = start(dir.path(), SLED, &no_snapshots()).await;
            started.write(1, b"in the log").await.unwrap();
            started.node.close().await.unwrap();
        } else {
            let identity = Identity::bootstrap(1).unwrap();
            let data = DataDir::open(dir.path(), &SLED, || Ok(identity.clone())).unwrap();
            data.writer
                .write(vec![Op::Put {
                    space: Keyspace::Meta,
                    key: META_IDENTITY,
                    value: identity.fingerprint(),
                }])
                .await
                .unwrap();
            data.writer.stop().await.unwrap();
            identity.write(dir.path()).unwrap();
        }
        let members = Membership::new(
            vec![[1, 2, 3].into()],
            BTreeMap::from([1, 2, 3].map(|id| (id, BasicNode::new("")))),
        )
        .unwrap();
        let meta = SnapshotMeta {
            last_log_id: Some(log_id(7, 1000)),
            last_membership: StoredMembership::new(Some(log_id(7, 900)), members),
        };
        let mut values = Values {
            index: 1000,
            applied: 900,
            ..Values::default()
        };
        values.map.insert(5, (1000, b"in the snapshot".to_vec()));
        let snapshots = SnapshotStore::open(&dir.path().join("snapshots")).unwrap();
        snapshots
            .publish(snapshots.write(&meta, values.records()).unwrap())
            .unwrap();

        let stopped = StoppedNode::open_with(dir.path(), &SLED).unwrap();
        assert_eq!(
            (stopped.voters(), stopped.last()),
            (vec![1, 2, 3], meta.last_log_id)
        );
        stopped.recover().await.unwrap();
        let again = StoppedNode::open_with(dir.path(), &SLED).unwrap();
        assert_eq!(
            (again.voters(), again.last().unwrap().index),
            (vec![1], 1001)
        );
        again.close().await.unwrap();
        for _ in 0..2 {
            let after = start(dir.path(), SLED, &no_snapshots()).await;
            assert!(after.node.is_only_voter());
            assert_eq!(after.replica.published().map[&5], values.map[&5]);
            assert!(after.write(1, b"more").await.unwrap() > 1001);
            after.node.close().await.unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_needs_no_recovery_is_not_changed() {
    let dir = tempfile::tempdir().unwrap();
    start(dir.path(), SLED, &no_snapshots())
        .await
        .node
        .close()
        .await
        .unwrap();
    let before = fs::read(dir.path().join("node.json")).unwrap();
    let error = StoppedNode::open_with(dir.path(), &SLED)
        .unwrap()
        .recover()
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("node 1 is the only voter"), "{error}");
    assert_eq!(fs::read(dir.path().join("node.json")).unwrap(), before);
    let held = start(dir.path(), SLED, &no_snapshots()).await;
    assert!(
        StoppedNode::open_with(dir.path(), &SLED)
            .err()
            .unwrap()
            .to_string()
            .contains("in use")
    );
    held.node.close().await.unwrap();
}

/// The log names the new cluster, but `node.json` still names the old one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_recovery_must_be_completed_before_the_node_starts() {
    let dir = tempfile::tempdir().unwrap();
    let before = one_of_three(dir.path(), &SLED, &no_snapshots()).await;
    let (file, aside) = (dir.path().join("node.json"), dir.path().join("old"));
    fs::copy(&file, &aside).unwrap();
    let cluster = StoppedNode::open_with(dir.path(), &SLED)
        .unwrap()
        .recover()
        .await
        .unwrap();
    fs::copy(&aside, &file).unwrap();

    let error = start_error(dir.path(), &SLED).await;
    assert!(
        error.contains("was interrupted: run `hearth recover`"),
        "{error}"
    );
    let stopped = StoppedNode::open_with(dir.path(), &SLED).unwrap();
    assert_eq!(stopped.voters(), [1]);
    assert_eq!(stopped.recover().await.unwrap(), cluster);
    let after = start(dir.path(), SLED, &no_snapshots()).await;
    assert_eq!(
        (after.node.identity().cluster_id, after.replica.published()),
        (cluster, before.replica.published())
    );
    after.node.close().await.unwrap();
}
