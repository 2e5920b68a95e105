//! Several nodes in one process, over real connections.
#![allow(clippy::unwrap_used)]

use std::net::{SocketAddr, TcpListener as StdTcpListener, TcpStream};
use std::ops::Deref;
use std::path::Path;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use ::bytes::Bytes;
use futures_util::{StreamExt, stream};
use hearth_base::clock::Timestamp;
use hearth_base::config;
use hearth_base::formats;
use hearth_base::jid::Domain;
use hearth_cluster::raft_group::RaftMember;
use hearth_cluster::{Proposer, Reads, RelayError};
use hearth_state::properties::Command as Property;
use hearth_state::{Authority, Command, Proposal, RequestId};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::{Builder, Runtime};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::*;

const TEST_TIMEOUT: Duration = Duration::from_secs(60);

/// A free port below the ephemeral range, so that it stays free while its node is stopped.
fn free_address() -> SocketAddr {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let first = u16::try_from(std::process::id() % 1000).unwrap() * 10 + 20_000;
    loop {
        let address =
            SocketAddr::from(([127, 0, 0, 1], first + NEXT.fetch_add(1, Ordering::Relaxed)));
        if StdTcpListener::bind(address).is_ok() {
            return address;
        }
    }
}

fn config(dir: &Path, listen: SocketAddr, seeds: &[SocketAddr], format: u8) -> Config {
    let seeds = seeds.iter().map(ToString::to_string).collect::<Vec<_>>();
    let cluster = config::Cluster {
        listen: Some(listen),
        bootstrap_expect: seeds.len(),
        seeds,
        format,
        // Long timeouts, so that a node keeps serving on an overloaded machine.
        fence_after_ms: 20_000,
        down_after_ms: 40_000,
        ..config::Cluster::default()
    };
    Config {
        data_dir: dir.to_owned(),
        cluster,
        ..Config::default()
    }
}

/// A node on its own runtime, which stops with it. On a shared runtime its connections would
/// outlive it.
struct RunningNode {
    opened: Option<OpenedNode>,
    runtime: Option<Runtime>,
}

impl RunningNode {
    async fn start(config: Config) -> Self {
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .unwrap();
        let listen = config.cluster.listen.unwrap();
        let opening = runtime.spawn(async move {
            open(
                &config,
                &start_options(),
                listen,
                Arc::new(Actors::start().unwrap()),
            )
            .await
        });
        let opened = timeout(TEST_TIMEOUT, opening)
            .await
            .unwrap()
            .unwrap()
            .unwrap();
        Self {
            opened: Some(opened),
            runtime: Some(runtime),
        }
    }

    async fn stop(mut self) {
        let opened = self.opened.take().unwrap();
        opened.cluster.leave().await;
        opened.raft.close().await.unwrap();
        drop(opened);
        // Waits for the tasks to be dropped, one of which holds the port that a restart needs.
        let runtime = self.runtime.take().unwrap();
        spawn_blocking(|| runtime.shutdown_timeout(TEST_TIMEOUT))
            .await
            .unwrap();
    }
}

impl Deref for RunningNode {
    type Target = OpenedNode;

    fn deref(&self) -> &OpenedNode {
        self.opened.as_ref().unwrap()
    }
}

impl Drop for RunningNode {
    fn drop(&mut self) {
        self.opened = None;
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Starts one node per entry of `formats`, which is the newest format that the node supports.
async fn start(formats: &[u8]) -> Vec<(RunningNode, TempDir)> {
    let seeds: Vec<SocketAddr> = formats.iter().map(|_| free_address()).collect();
    let dirs: Vec<TempDir> = formats
        .iter()
        .map(|_| tempfile::tempdir().unwrap())
        .collect();
    let configs = dirs
        .iter()
        .zip(&seeds)
        .zip(formats)
        .map(|((dir, at), format)| config(dir.path(), *at, &seeds, *format));
    let running = futures_util::future::join_all(configs.map(RunningNode::start)).await;
    let nodes: Vec<(RunningNode, TempDir)> = running.into_iter().zip(dirs).collect();
    for (node, _) in &nodes {
        wait_until(|| serves(node) && node.views.load().nodes.len() == nodes.len()).await;
    }
    nodes
}

/// Checks the node's own view: the leader may have acted on a node's request before that node gets
/// the response.
fn serves(node: &OpenedNode) -> bool {
    node.cluster.is_up() && node.cluster.group().lease().is_valid()
}

fn start_options() -> StartOptions {
    StartOptions {
        cluster_secret: Some(Secret::new("the secret of a test".to_owned())),
        ..StartOptions::default()
    }
}

async fn wait_until(mut condition: impl FnMut() -> bool) {
    let met = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(TEST_TIMEOUT, met).await.unwrap();
}

fn set(value: &str) -> Proposal {
    let command = Command::Properties(Property::Set {
        key: "key".into(),
        value: value.into(),
    });
    Proposal {
        id: Some(RequestId(random_uuid().unwrap())),
        fingerprint: None,
        at: Timestamp::now(),
        domain: Domain::localhost(),
        audit: None,
        command,
        precondition: None,
        authority: Authority::Full,
        quotas: Default::default(),
        credential: None,
    }
}

/// The peer that probes it may have lost its own data and be the designated founder.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_starting_node_does_not_look_like_a_new_one() {
    let (first, listen, dir) = (free_address(), free_address(), tempfile::tempdir().unwrap());
    let before = RunningNode::start(config(dir.path(), listen, &[listen], 0)).await;
    wait_until(|| serves(&before)).await;
    let cluster = before.raft.identity().cluster_id;
    before.stop().await;
    // A seed that accepts connections but never responds, which slows down the starting node.
    let silent_seed = StdTcpListener::bind("127.0.0.1:0").unwrap();
    let config = config(
        dir.path(),
        listen,
        &[first, listen, silent_seed.local_addr().unwrap()],
        0,
    );
    let (uuid, seeds) = (random_uuid().unwrap(), config.cluster.sorted_seeds());
    let wiped = JoiningNode {
        uuid,
        advertise: first.to_string(),
        seeds,
        expect: 2,
        format: formats::NEWEST,
    };
    assert_eq!(wiped.seeds[0], wiped.advertise);
    let dialer = Dialer::new(
        &Credentials::derive(&start_options().cluster_secret.unwrap()).unwrap(),
        None,
    )
    .unwrap();
    let forming = async {
        wait_until(|| TcpStream::connect(listen).is_ok()).await;
        timeout(TEST_TIMEOUT, wiped.form(&dialer))
            .await
            .unwrap()
            .unwrap()
    };
    let (again, formed) = tokio::join!(RunningNode::start(config), forming);
    assert!(
        matches!(formed, BootstrapOutcome::Joined { cluster: joined, .. } if joined == cluster),
        "{formed:?}"
    );
    again.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_node_takes_proposals_and_reads_what_was_acknowledged() {
    let nodes = start(&[0, 0, 0]).await;
    for (writer, _) in &nodes {
        let proposer = Proposer::new(writer.cluster.group().clone(), writer.views.clone());
        let value = writer.raft.identity().uuid.to_string();
        proposer.propose(set(&value)).await.unwrap().unwrap();
        for (reader, _) in &nodes {
            let reads = Reads::new(reader.cluster.group().clone(), reader.views.clone());
            assert_eq!(
                reads.linearizable().await.unwrap().properties.value("key"),
                Some(value.as_str())
            );
        }
    }
}

/// The only voter commits alone, so a learner can apply and acknowledge a write before it does.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_at_a_learner_is_visible_at_the_only_voter() {
    let (voter, _voter_dir) = start(&[0]).await.remove(0);
    let slowly = |_: &_, after: &hearth_state::State, _: &_| {
        if after.properties.value("key").is_some() {
            std::thread::sleep(Duration::from_millis(100));
        }
        false
    };
    let _updates = voter.actors.upgrade().unwrap().subscribe(slowly).await;

    let seed = voter.cluster.group().members()[0].address.clone().unwrap();
    let dir = tempfile::tempdir().unwrap();
    let config = config(
        dir.path(),
        free_address(),
        &[seed.host_port.parse().unwrap()],
        0,
    );
    let learner = RunningNode::start(config).await;
    wait_until(|| serves(&learner)).await;

    let proposer = Proposer::new(learner.cluster.group().clone(), learner.views.clone());
    let reads = Reads::new(voter.cluster.group().clone(), voter.views.clone());
    for value in ["first", "second", "third"] {
        proposer.propose(set(value)).await.unwrap().unwrap();
        assert_eq!(
            reads.linearizable().await.unwrap().properties.value("key"),
            Some(value)
        );
    }
}

/// The stored addresses cannot be updated without a leader, and no leader can be elected among
/// nodes that cannot reach each other.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_that_have_all_moved_find_each_other_by_the_seeds() {
    let (running, dirs): (Vec<RunningNode>, Vec<TempDir>) =
        start(&[0, 0, 0]).await.into_iter().unzip();
    wait_until(|| {
        running[0]
            .cluster
            .group()
            .members()
            .iter()
            .all(|member| member.voter)
    })
    .await;
    futures_util::future::join_all(running.into_iter().map(RunningNode::stop)).await;
    let seeds: Vec<SocketAddr> = dirs.iter().map(|_| free_address()).collect();
    let moved = dirs
        .iter()
        .zip(&seeds)
        .map(|(dir, at)| RunningNode::start(config(dir.path(), *at, &seeds, 0)));
    let nodes = futures_util::future::join_all(moved).await;
    for node in &nodes {
        wait_until(|| serves(node) && node.views.load().nodes.len() == nodes.len()).await;
        Proposer::new(node.cluster.group().clone(), node.views.clone())
            .propose(set("moved"))
            .await
            .unwrap()
            .unwrap();
        let is_listed = |seed: &SocketAddr| {
            node.cluster
                .group()
                .members()
                .iter()
                .any(|member| member.address.as_ref().unwrap().host_port == seed.to_string())
        };
        wait_until(|| seeds.iter().all(is_listed)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn relayed_messages_arrive_in_order_and_after_the_state_of_their_sender() {
    let mut nodes = start(&[0, 0, 0]).await;
    let (from, to): (&OpenedNode, &OpenedNode) = (&nodes[0].0, &nodes[1].0);
    let (sender, receiver) = (from.raft.identity().uuid, to.raft.identity().uuid);
    let proposer = Proposer::new(from.cluster.group().clone(), from.views.clone());
    for round in 0..20_u8 {
        let value = round.to_string();
        proposer.propose(set(&value)).await.unwrap().unwrap();
        let payloads = [0, 1, 2].map(|position| Bytes::from(vec![round, position]));
        for payload in &payloads {
            from.cluster.send(receiver, payload.clone()).unwrap();
        }
        let mut received = Vec::new();
        while received.len() < payloads.len() {
            let delivery = timeout(TEST_TIMEOUT, to.cluster.receive())
                .await
                .unwrap()
                .unwrap();
            assert_eq!(delivery.from, sender);
            received.extend(delivery.contents);
        }
        assert_eq!(received, payloads);
        assert_eq!(
            to.views.load().properties.value("key"),
            Some(value.as_str())
        );
    }
    let oversized = Bytes::from(vec![0; 5 << 20]);
    assert_eq!(
        from.cluster.send(receiver, oversized),
        Err(RelayError::Full)
    );
    nodes.remove(1).0.stop().await;
    let from = &nodes[0].0;
    wait_until(|| from.views.load().nodes.get(receiver).is_none()).await;
    let late = from.cluster.send(receiver, Bytes::new());
    assert_eq!(late, Err(RelayError::Gone));
}

/// The cluster writes the newest format that all members can read, and no newer one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_of_mixed_versions_writes_what_all_of_them_read() {
    // The first node founds the cluster, and must not reject the older one.
    let mut nodes = start(&[0, formats::OLDEST_SERVED, 0]).await;
    wait_until(|| {
        nodes[0]
            .0
            .cluster
            .group()
            .members()
            .iter()
            .all(|member| member.voter)
    })
    .await;
    let write = async |node: &OpenedNode, value: &str| {
        let proposer = Proposer::new(node.cluster.group().clone(), node.views.clone());
        proposer.propose(set(value)).await.unwrap().unwrap();
    };
    for (node, _) in &nodes {
        write(node, "old").await;
        assert_eq!(node.views.load().nodes.format(), formats::OLDEST_SERVED);
    }
    let (old, dir) = nodes.remove(1);
    let listen = old
        .cluster
        .group()
        .address_of(old.raft.identity().node_id)
        .unwrap()
        .host_port
        .parse()
        .unwrap();
    old.stop().await;
    let again = RunningNode::start(config(dir.path(), listen, &[listen], 0)).await;
    nodes.push((again, dir));
    for (node, _) in &nodes {
        wait_until(|| serves(node) && node.views.load().nodes.format() == formats::NEWEST).await;
        write(node, "new").await;
    }
}

/// Writes HTTP/2 frames (RFC 9113) by hand, so that all of them have arrived when the server reads.
#[tokio::test]
async fn a_burst_of_cancelled_calls_leaves_the_connection_open() {
    const HEADERS: u8 = 1;
    const RST_STREAM: u8 = 3;
    const SETTINGS: u8 = 4;
    const GOAWAY: u8 = 7;
    const END_HEADERS: u8 = 4;
    const CANCEL: [u8; 4] = [0, 0, 0, 8];
    /// `POST`, `http` and `/` from the static table of HPACK.
    const REQUEST: [u8; 3] = [0x83, 0x86, 0x84];
    let frame = |kind, flags, stream: u32, payload: &[u8]| {
        let head = [0, 0, u8::try_from(payload.len()).unwrap(), kind, flags];
        [&head[..], &stream.to_be_bytes(), payload].concat()
    };
    let last = 2 * 10_000 + 1;
    let mut burst = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    burst.extend(frame(SETTINGS, 0, 0, &[]));
    for stream in (1..last).step_by(2) {
        burst.extend(frame(HEADERS, END_HEADERS, stream, &REQUEST));
        burst.extend(frame(RST_STREAM, 0, stream, &CANCEL));
    }
    burst.extend(frame(HEADERS, END_HEADERS, last, &REQUEST));
    let (mut client, connection) = tokio::io::duplex(burst.len());
    client.write_all(&burst).await.unwrap();

    let incoming = stream::iter([std::io::Result::Ok(connection)]).chain(stream::pending());
    let services = Router::default().with(RelayService::new(Arc::default()));
    tokio::spawn(grpc_server().serve_with_incoming(services, incoming));
    let last_response = async {
        loop {
            let mut head = [0; 9];
            client.read_exact(&mut head).await.unwrap();
            let [_, high, low, kind, _, stream @ ..] = head;
            let mut payload = vec![0; u16::from_be_bytes([high, low]).into()];
            client.read_exact(&mut payload).await.unwrap();
            assert_ne!(kind, GOAWAY, "{}", payload.escape_ascii());
            if kind == HEADERS && u32::from_be_bytes(stream) == last {
                break;
            }
        }
    };
    timeout(TEST_TIMEOUT, last_response).await.unwrap();
}
