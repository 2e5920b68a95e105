//! Several nodes over real connections.

use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use hearth_base::config::Store;
use hearth_base::secrets::Secret;
use hearth_state::IndexKey;
use hearth_store::engine::Op;
use hearth_store::{FindByIndexKey, Keyspace, Order};
use hearth_transport::raft::raft_client::RaftClient;
use hearth_transport::raft::snapshot_part::Part;
use hearth_transport::raft::{
    Ballot, LedgerRecord, LedgerRecords, LogId, SnapshotHead, SnapshotPart, VoteRequest,
};
use hearth_transport::{Credentials, Dialer, Incoming, NodeName, PeerName};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tonic::Code;
use tonic::transport::{Channel, Server};
use uuid::Uuid;

use super::node::{SLED, TestNode, no_snapshots};
use super::{TestReplica, log_id};
use crate::codec::encode_meta;
use crate::data_dir::DataDir;
use crate::log_store::META_IDENTITY;
use crate::snapshot::format::SnapshotWriter;
use crate::start::open_with;
use crate::types::SnapshotMeta;
use crate::{Identity, MemberAddress, RaftNode, RaftService, StartMode};

/// A node with its gRPC server.
struct Member {
    started: TestNode,
    address: MemberAddress,
    server: JoinHandle<()>,
}

impl Drop for Member {
    fn drop(&mut self) {
        self.server.abort();
    }
}

/// Starts a node that bootstraps a cluster, or one that has joined as `joined`.
async fn member(dir: &Path, config: &Store, joined: Option<Identity>) -> Member {
    let credentials = Credentials::derive(&Secret::new("the secret of a test".to_owned())).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let advertise = listener.local_addr().unwrap().to_string();
    let node = Arc::<OnceLock<RaftNode<TestReplica>>>::default();
    let service = RaftService::new(Arc::clone(&node));
    let incoming = Incoming::accept(listener, &credentials).unwrap();
    let server = tokio::spawn(async move {
        Server::builder()
            .serve_with_incoming(service, incoming)
            .await
            .unwrap()
    });
    let begin = StartMode::Clustered {
        dialer: Dialer::new(&credentials, None).unwrap(),
        advertise: advertise.clone(),
        joined,
    };
    let replica = Arc::new(TestReplica::default());
    let opened = open_with(dir, SLED, config, Arc::clone(&replica), begin)
        .await
        .unwrap();
    let identity = opened.identity();
    credentials
        .become_node(NodeName {
            cluster: identity.cluster_id,
            node: identity.node_id,
        })
        .unwrap();
    let address = MemberAddress {
        uuid: identity.uuid,
        host_port: advertise,
    };
    assert!(node.set(opened.clone()).is_ok());
    Member {
        started: TestNode {
            node: opened,
            replica,
        },
        address,
        server,
    }
}

async fn bootstrap_node(dir: &Path, config: &Store) -> Member {
    let bootstrap_node = member(dir, config, None).await;
    bootstrap_node
        .started
        .node
        .raft()
        .wait_for_recovery(Some(Duration::from_secs(20)))
        .await
        .unwrap();
    bootstrap_node
}

fn identity(bootstrap_node: &Member, node_id: u64) -> Identity {
    Identity::joined(
        bootstrap_node.started.node.identity().cluster_id,
        node_id,
        Uuid::from_u128(u128::from(node_id)),
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_are_replicated_and_any_node_can_lead() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let first = bootstrap_node(dirs[0].path(), &no_snapshots()).await;
    let mut others = Vec::new();
    for (id, dir) in [7, 9].into_iter().zip(&dirs[1..]) {
        let other = member(dir.path(), &no_snapshots(), Some(identity(&first, id))).await;
        first
            .started
            .node
            .raft()
            .add_learner(id, other.address.node(), true)
            .await
            .unwrap();
        others.push(other);
    }
    let index = first.started.write(3, b"value").await.unwrap();
    for other in &others {
        other.started.node.progress().wait(index).await;
        assert_eq!(
            other.started.replica.published().map[&3],
            (index, b"value".to_vec())
        );
    }
    first
        .started
        .node
        .raft()
        .change_membership([1, 7, 9], false)
        .await
        .unwrap();
    // A transfer fails if the target's disk is slow. Then another node may lead.
    loop {
        for leads in [&first, &others[0]] {
            leads
                .started
                .node
                .raft()
                .trigger()
                .transfer_leader(9)
                .await
                .unwrap();
        }
        let wait = first.started.node.raft().wait(Some(Duration::from_secs(3)));
        if wait
            .current_leader(9, "leadership is handed over")
            .await
            .is_ok()
        {
            break;
        }
    }
    let index = loop {
        // A new leader rejects writes until a quorum has responded to it.
        match others[1].started.write(4, b"by another leader").await {
            Ok(index) => break index,
            Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    };
    first.started.node.progress().wait(index).await;
}

/// Heartbeats share a stream, on which an old response must not confirm a new read.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_read_needs_a_new_heartbeat_response() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let leader = bootstrap_node(dirs[0].path(), &no_snapshots()).await;
    let follower = member(dirs[1].path(), &no_snapshots(), Some(identity(&leader, 7))).await;
    let raft = leader.started.node.raft();
    let address = follower.address.node();
    raft.add_learner(7, address, true).await.unwrap();
    raft.change_membership([1, 7], false).await.unwrap();
    let read = || raft.get_read_linearizer(openraft::ReadPolicy::ReadIndex);
    for key in 0..20 {
        let written = leader.started.write(key, b"value").await.unwrap();
        assert!(read().await.unwrap().read_log_id().index() >= written);
    }
    follower.started.node.close().await.unwrap();
    assert!(read().await.is_err());
}

/// The log is purged up to the last snapshot.
fn purging() -> Store {
    Store {
        snapshot_log_entries: 40,
        kept_log_bytes: 0,
        ..no_snapshots()
    }
}

/// A bootstrap node with two hundred entries, of which the first hundred are purged.
async fn purged_bootstrap_node(dir: &Path) -> Member {
    let first = bootstrap_node(dir, &purging()).await;
    for round in 0..200_u8 {
        first.started.write(round % 5, &[round]).await.unwrap();
    }
    let wait = first
        .started
        .node
        .raft()
        .wait(Some(Duration::from_secs(20)));
    wait.metrics(
        |m| m.purged.is_some_and(|id| id.index > 100),
        "the log is purged",
    )
    .await
    .unwrap();
    first
}

fn audit_of(member: &Member) -> Vec<(u64, Bytes)> {
    all_in(member, Keyspace::Audit)
}

fn all_in(member: &Member, space: Keyspace) -> Vec<(u64, Bytes)> {
    member
        .started
        .node
        .tables()
        .range(space, 0..u64::MAX, Order::Ascending, 1000)
        .unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_late_node_gets_a_snapshot_and_all_table_records() {
    let (one, two) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let first = purged_bootstrap_node(one.path()).await;
    let late = member(two.path(), &purging(), Some(identity(&first, 300))).await;
    first
        .started
        .node
        .raft()
        .add_learner(300, late.address.node(), true)
        .await
        .unwrap();
    let index = first.started.write(1, b"after").await.unwrap();
    late.started.node.progress().wait(index).await;
    assert_eq!(
        late.started.replica.published(),
        first.started.replica.published()
    );
    assert_eq!(audit_of(&late).len(), 201);
    assert_eq!(audit_of(&late), audit_of(&first));
    let archive = all_in(&late, Keyspace::Archive);
    assert_eq!(archive, all_in(&first, Keyspace::Archive));
    assert_eq!(archive.len(), 201);
    let index = late.started.node.archive_index();
    let found = index.find(IndexKey([3; 16]), 1..1000, Order::Ascending, 1000);
    assert_eq!(
        found.unwrap().len(),
        40,
        "the index keys were transferred too"
    );
    let left = std::fs::read_dir(two.path().join("snapshots"))
        .unwrap()
        .count();
    assert!(left <= 1, "{left} files");
}

/// Such entries came with a snapshot that was never installed. A recovered cluster may have had a
/// different history since.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn audit_entries_beyond_the_state_are_sent_again() {
    let (one, two) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let first = purged_bootstrap_node(one.path()).await;
    let identity = identity(&first, 300);
    let data = DataDir::open(two.path(), &SLED, || Ok(identity.clone())).unwrap();
    let put = |space, key, value| Op::Put { space, key, value };
    let beyond = vec![
        put(Keyspace::Meta, META_IDENTITY, identity.fingerprint()),
        put(Keyspace::Audit, 150, "of a history that is gone".into()),
    ];
    data.writer.write(beyond).await.unwrap();
    data.writer.stop().await.unwrap();
    drop(data);
    identity.write(two.path()).unwrap();

    let late = member(two.path(), &purging(), None).await;
    first
        .started
        .node
        .raft()
        .add_learner(300, late.address.node(), true)
        .await
        .unwrap();
    let index = first.started.write(1, b"after").await.unwrap();
    late.started.node.progress().wait(index).await;
    assert_eq!(audit_of(&late), audit_of(&first));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connection_attempts_to_an_unreachable_node_back_off() {
    let dir = tempfile::tempdir().unwrap();
    let first = bootstrap_node(dir.path(), &no_snapshots()).await;
    let (listener, attempts) = (
        TcpListener::bind("127.0.0.1:0").await.unwrap(),
        Arc::new(AtomicUsize::new(0)),
    );
    let at = listener.local_addr().unwrap().to_string();
    let counter = Arc::clone(&attempts);
    let server = tokio::spawn(async move {
        while listener.accept().await.is_ok() {
            counter.fetch_add(1, Ordering::Relaxed);
        }
    });
    let address = MemberAddress {
        uuid: Uuid::from_u128(8),
        host_port: at,
    };
    first
        .started
        .node
        .raft()
        .add_learner(8, address.node(), false)
        .await
        .unwrap();
    for round in 0..20 {
        first.started.write(round, b"value").await.unwrap();
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    server.abort();
    let attempts = attempts.load(Ordering::Relaxed);
    assert!(
        (1..200).contains(&attempts),
        "{attempts} attempts in two seconds"
    );
}

/// A client with the certificate of node 9 of this node's cluster.
fn client_of_node_9(bootstrap_node: &Member) -> RaftClient<Channel> {
    let credentials = Credentials::derive(&Secret::new("the secret of a test".to_owned())).unwrap();
    let cluster = bootstrap_node.started.node.identity().cluster_id;
    credentials
        .become_node(NodeName { cluster, node: 9 })
        .unwrap();
    RaftClient::new(Dialer::new(&credentials, None).unwrap().channel(
        &bootstrap_node.address.host_port,
        PeerName::Node(NodeName { cluster, node: 1 }),
    ))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_candidate_with_a_shorter_log_is_an_election_hint() {
    let dir = tempfile::tempdir().unwrap();
    let first = bootstrap_node(dir.path(), &no_snapshots()).await;
    let last = first.started.write(1, b"value").await.unwrap();
    let mut client = client_of_node_9(&first);
    let mut request_vote = async |term, index| {
        let last = Some(LogId {
            term: 1,
            node: 1,
            index,
        });
        let vote = Some(Ballot {
            term,
            node: 9,
            committed: false,
        });
        client
            .vote(VoteRequest {
                vote,
                last,
                leadership_transfer: true,
            })
            .await
            .unwrap()
            .into_inner()
            .granted
    };
    let refused = first.started.node.election_hints().refused();
    assert!(!request_vote(70, last - 1).await);
    assert!(refused.has_changed().unwrap(), "there is no hint");
    assert_eq!(*refused.borrow(), 70);
    assert!(request_vote(71, last + 1).await);
    assert_eq!(
        *refused.borrow(),
        70,
        "a candidate with all entries is not a hint"
    );
}

/// A snapshot up to the entry at `index`, as a file.
fn file(index: u64) -> Vec<u8> {
    let meta = SnapshotMeta {
        last_log_id: Some(log_id(1, index)),
        ..SnapshotMeta::default()
    };
    let mut writer = SnapshotWriter::begin(Vec::new(), &meta).unwrap();
    writer.push(1, &index.to_be_bytes()).unwrap();
    writer.finish().unwrap().0
}

/// The messages that send `file` as a snapshot up to index 1000, with one table record.
fn parts(file: Vec<u8>) -> [SnapshotPart; 4] {
    let meta = SnapshotMeta {
        last_log_id: Some(log_id(1, 1000)),
        ..SnapshotMeta::default()
    };
    let vote = Some(Ballot {
        term: 70,
        node: 9,
        committed: true,
    });
    let head = SnapshotHead {
        vote,
        meta: encode_meta(&meta).unwrap(),
        length: file.len() as u64,
    };
    let records = vec![LedgerRecord {
        key: 1000,
        value: "came".into(),
    }];
    let records = LedgerRecords {
        space: Keyspace::Audit as u32,
        records,
    };
    [
        Part::Head(head),
        Part::File(file.into()),
        Part::Records(records),
        Part::End(true),
    ]
    .map(|part| SnapshotPart { part: Some(part) })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_or_wrong_snapshot_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let first = bootstrap_node(dir.path(), &no_snapshots()).await;
    let index = first.started.write(1, b"value").await.unwrap();
    let mut corrupt = file(1000);
    let last = corrupt.len() - 1;
    corrupt[last] ^= 1;
    for (file, expected) in [
        (corrupt, "does not match its digest"),
        (file(999), "does not match its metadata"),
    ] {
        let refused = client_of_node_9(&first)
            .install_snapshot(tokio_stream::iter(parts(file)))
            .await
            .unwrap_err();
        assert_eq!(refused.code(), Code::Aborted, "{refused}");
        assert!(refused.message().contains(expected), "{refused}");
    }
    assert_eq!(
        first
            .started
            .node
            .tables()
            .get(Keyspace::Audit, 1000)
            .unwrap(),
        None
    );
    assert!(first.started.write(2, b"after").await.unwrap() > index);
    assert_eq!(
        std::fs::read_dir(dir.path().join("snapshots"))
            .unwrap()
            .count(),
        0,
        "no temporary files remain"
    );
}
