//! Starts nodes for XMPP benchmarks, logs in their clients, and times the messages that they
//! receive.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use cluster_tests::node::{Node, binary, serve_with_binary};
use cluster_tests::rest::Client as Rest;
use cluster_tests::xmpp::{Client, Incoming, PASSWORD, Server, find, user};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// How many clients log in at once.
const CONCURRENT_LOGINS: usize = 16;

/// A server that can be measured.
pub(crate) struct MeasuredServer {
    pub pid: u32,
    pub server: Server,
}

impl MeasuredServer {
    /// This node of Hearth.
    pub(crate) fn node(node: &Node) -> Self {
        let address = node.log();
        let address = address.lines().find_map(|line| {
            let (_, rest) = line.split_once("serving XMPP clients on ")?;
            rest.split_once(" (tls)")?.0.parse::<SocketAddr>().ok()
        });
        let address = address.expect("the node says where it serves XMPP clients");
        Self {
            pid: node.pid(),
            server: Server::new(address, &node.data().join("xmpp-cert.pem")),
        }
    }
}

/// Starts a node without client rate limits.
pub(crate) fn unlimited(data: &Path) -> Node {
    unlimited_with_binary(&binary(), data)
}

/// Like [`unlimited`], with this binary.
pub(crate) fn unlimited_with_binary(program: &Path, data: &Path) -> Node {
    let config = data.with_extension("toml");
    let limits = "[xmpp]\nstanzas_per_s = 0\nbytes_per_s = 0\n";
    std::fs::write(&config, limits).expect("a configuration file");
    let mut command = serve_with_binary(program, data, "127.0.0.1:0");
    command.arg("--config").arg(config);
    Node::spawn(command, data)
}

pub(crate) fn runtime() -> Runtime {
    let mut builder = Builder::new_multi_thread();
    builder
        .worker_threads(1)
        .enable_all()
        .build()
        .expect("a runtime")
}

pub(crate) fn create_users(rest: &Rest, count: usize) {
    let one = |number| {
        format!(
            r#"{{"username":"{}","password":"{PASSWORD}"}}"#,
            user(number)
        )
    };
    for number in 0..count {
        rest.body("POST", "/users", &one(number)).assert_status(201);
    }
}

/// Logs in users, with limited concurrency.
pub(crate) async fn log_in(server: &Server, users: std::ops::Range<usize>) -> Vec<Client> {
    let (permits, mut tasks) = (Arc::new(Semaphore::new(CONCURRENT_LOGINS)), JoinSet::new());
    for number in users {
        let (permits, server) = (Arc::clone(&permits), server.clone());
        tasks.spawn(async move {
            let _place = permits.acquire().await;
            (
                number,
                Client::log_in(&server, number).await.expect("a login"),
            )
        });
    }
    let mut clients = tasks.join_all().await;
    clients.sort_by_key(|(number, _)| *number);
    clients.into_iter().map(|(_, client)| client).collect()
}

/// Waits for messages and returns the latency of each, in microseconds.
pub(crate) async fn receive_latencies(incoming: &mut Incoming, since: Instant) -> Vec<u32> {
    incoming.read_more().await.expect("the stream is open");
    let now = since.elapsed().as_micros();
    let mut latencies = Vec::new();
    let mut read = &incoming.read[..];
    while let Some(end) = find(read, "</message>") {
        let message = String::from_utf8_lossy(&read[..end]);
        if let Some((_, sent)) = message.split_once("id='t") {
            let sent = sent.split('\'').next().and_then(|sent| sent.parse().ok());
            let latency = now.saturating_sub(sent.unwrap_or(now));
            latencies.push(u32::try_from(latency).unwrap_or(u32::MAX));
        }
        read = &read[end + "</message>".len()..];
    }
    incoming.read = read.to_vec();
    latencies
}
