//! Measures the cost of XMPP sessions, logins and messages, compared with Prosody.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::runtime::{Builder, Runtime};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{interval, sleep, timeout};

use super::contenders::prosody;
use super::rooms::{RoomCosts, measure_room, occupants};
use super::table::{Table, Target};
use super::three::BenchCluster;
use super::usage::{Usage, memory};
use crate::node::{Node, binary, serve_with_binary};
use crate::rest::Client as Rest;
use crate::xmpp::{Client, Incoming, PASSWORD, Server, find, user};

/// Sessions that are opened.
const SESSIONS: usize = 1000;
/// Pairs of users who exchange messages.
const PAIRS: usize = 50;
/// Messages per pair.
const MESSAGES: usize = 1000;
/// The maximum number of messages in flight per pair.
const WINDOW: usize = 20;
/// Occupants of a room, and messages sent to it.
const ROOMS: [(usize, usize); 3] = [(30, 2000), (100, 1000), (SESSIONS - 1, 200)];
/// How many clients log in at once.
const CONCURRENT_LOGINS: usize = 16;

/// A server that can be measured.
pub struct MeasuredServer {
    pub pid: u32,
    pub server: Server,
}

impl MeasuredServer {
    /// This node of Hearth.
    pub fn node(node: &Node) -> Self {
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

/// A message with and without text. Only the first kind is archived.
#[derive(Clone, Copy, Debug)]
pub enum Kind {
    Text,
    ChatState,
}

impl Kind {
    fn stanza(self, to: usize, since: Instant) -> String {
        let content = match self {
            Self::Text => "<body>The tea is ready, and so are the biscuits. Will you come?</body>",
            Self::ChatState => "<composing xmlns='http://jabber.org/protocol/chatstates'/>",
        };
        let (to, sent) = (user(to), since.elapsed().as_micros());
        format!("<message to='{to}@example.org' type='chat' id='t{sent}'>{content}</message>")
    }
}

pub fn runtime() -> Runtime {
    let mut builder = Builder::new_multi_thread();
    builder
        .worker_threads(1)
        .enable_all()
        .build()
        .expect("a runtime")
}

pub fn create_users(rest: &Rest, count: usize) {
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
pub async fn log_in(server: &Server, users: std::ops::Range<usize>) -> Vec<Client> {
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

/// What the clients of one server cost.
struct Costs {
    /// KiB for each idle session.
    memory: f64,
    /// CPU milliseconds per login.
    login: f64,
    /// KiB for each occupant of a room with all of them.
    occupant: f64,
    /// For messages with a body: CPU microseconds per message, and messages per second.
    text: (f64, f64),
    /// The same for chat states.
    state: (f64, f64),
    /// One for each of [`ROOMS`].
    rooms: Vec<RoomCosts>,
}

/// Measures one node, and Prosody where it is installed.
pub fn measure(table: &mut Table) {
    let scratch = super::scratch_dir();
    let node = unlimited(&scratch.path().join("hearth"));
    create_users(&node.client().json(), SESSIONS);
    let measured = MeasuredServer::node(&node);
    let hearth = costs(&measured);
    let other = prosody(&scratch.path().join("prosody"), node.data(), SESSIONS);
    let other = other.map(|(contender, address)| {
        let pid = contender.server().1;
        let server = Server::new(address, &node.data().join("xmpp-cert.pem"));
        costs(&MeasuredServer { pid, server })
    });
    let mut row = |what: &str, unit: &str, figure: fn(&Costs) -> f64, target| {
        let beside = other.as_ref().map(|costs| ("Prosody", figure(costs)));
        table.pair(what, unit, figure(&hearth), beside, target);
    };
    let at_most = Target::AtMost;
    row(
        "memory of an idle TLS session",
        "KiB",
        |one| one.memory,
        at_most(20.0),
    );
    row(
        "memory of an occupant of a room of 1,000",
        "KiB",
        |one| one.occupant,
        Target::None,
    );
    row("CPU time for a login", "ms", |one| one.login, at_most(1.0));
    row(
        "CPU time for an archived message",
        "µs",
        |one| one.text.0,
        at_most(60.0),
    );
    row(
        "archived messages",
        "/s",
        |one| one.text.1,
        Target::AtLeast(10_000.0),
    );
    row(
        "CPU time for a chat state",
        "µs",
        |one| one.state.0,
        at_most(25.0),
    );
    row("chat states", "/s", |one| one.state.1, Target::None);
    for (at, (occupant_count, _)) in ROOMS.iter().enumerate() {
        let mut row = |what: &str, unit: &str, figure: fn(&RoomCosts) -> f64, target| {
            let beside = other.as_ref();
            let beside = beside.map(|costs| ("Prosody", figure(&costs.rooms[at])));
            let what = format!("a room of {occupant_count}: {what}");
            table.pair(&what, unit, figure(&hearth.rooms[at]), beside, target);
        };
        row(
            "CPU time for a delivery",
            "µs",
            |one| one.delivery,
            at_most(10.0),
        );
        row("deliveries", "/s", |one| one.rate, Target::None);
        row("time to join", "ms", |one| one.join, at_most(50.0));
    }
}

/// Starts a node without client rate limits.
pub fn unlimited(data: &Path) -> Node {
    unlimited_with_binary(&binary(), data)
}

/// Like [`unlimited`], with this binary.
pub fn unlimited_with_binary(program: &Path, data: &Path) -> Node {
    let config = data.with_extension("toml");
    let limits = "[xmpp]\nstanzas_per_s = 0\nbytes_per_s = 0\n";
    std::fs::write(&config, limits).expect("a configuration file");
    let mut command = serve_with_binary(program, data, "127.0.0.1:0");
    command.arg("--config").arg(config);
    Node::spawn(command, data)
}

fn costs(measured: &MeasuredServer) -> Costs {
    runtime().block_on(async {
        let (used, held) = (Usage::of(measured.pid), memory(measured.pid));
        let clients = log_in(&measured.server, 0..SESSIONS).await;
        sleep(Duration::from_secs(2)).await;
        let (used, held) = (Usage::of(measured.pid) - used, memory(measured.pid) - held);
        let each = |all: u64| all as f64 / SESSIONS as f64;
        let occupant = occupants(measured, clients).await;
        let (text, state) = (
            measure_messages(measured, Kind::Text, MESSAGES).await,
            measure_messages(measured, Kind::ChatState, MESSAGES).await,
        );
        let mut rooms = Vec::new();
        for (occupant_count, messages) in ROOMS {
            rooms.push(measure_room(measured, occupant_count, messages).await);
        }
        Costs {
            memory: each(held) / 1024.0,
            login: each(used.cpu) / 1000.0,
            occupant,
            text,
            state,
            rooms,
        }
    })
}

/// Returns CPU microseconds per message, and messages per second.
pub async fn measure_messages(
    measured: &MeasuredServer,
    kind: Kind,
    messages: usize,
) -> (f64, f64) {
    let clients = log_in(&measured.server, 0..2 * PAIRS).await;
    let (used, since) = (Usage::of(measured.pid), Instant::now());
    exchange(clients, kind, messages).await;
    let (used, span) = (Usage::of(measured.pid) - used, since.elapsed());
    let count = (PAIRS * messages) as f64;
    (used.cpu as f64 / count, count / span.as_secs_f64())
}

/// Half of the clients send, the others receive, as fast as the window lets them.
async fn exchange(clients: Vec<Client>, kind: Kind, messages: usize) {
    let since = Instant::now();
    let mut clients = clients.into_iter();
    let mut pairs = JoinSet::new();
    for pair in 0..PAIRS {
        let (Some(mut sender), Some(receiver)) = (clients.next(), clients.next()) else {
            break;
        };
        let window = Arc::new(Semaphore::new(WINDOW));
        let free = Arc::clone(&window);
        pairs.spawn(async move {
            let send = async {
                for _ in 0..messages {
                    window.acquire().await.expect("it stays open").forget();
                    let stanza = kind.stanza(2 * pair + 1, since);
                    sender.send(&stanza).await.expect("it is sent");
                }
            };
            let mut incoming = receiver.incoming;
            let receive = async {
                let mut received = 0;
                while received < messages {
                    let count = receive_latencies(&mut incoming, since).await.len();
                    free.add_permits(count);
                    received += count;
                }
            };
            let both = async { tokio::join!(send, receive) };
            timeout(Duration::from_secs(120), both)
                .await
                .expect("all arrive");
        });
    }
    pairs.join_all().await;
}

/// Waits for messages and returns the latency of each, in microseconds.
pub async fn receive_latencies(incoming: &mut Incoming, since: Instant) -> Vec<u32> {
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

/// Measures message latency across three nodes, at several rates.
pub fn measure_latency(table: &mut Table) {
    let scratch = super::scratch_dir();
    let three = BenchCluster::start(scratch.path());
    create_users(&three.client(0).json(), 2 * PAIRS);
    let servers: Vec<_> = (0..3)
        .map(|index| MeasuredServer::node(three.node(index)).server)
        .collect();
    for rate in [500, 1000, 2000, 4000] {
        let mut latencies = runtime().block_on(at_rate(&servers, rate));
        latencies.sort_unstable();
        let at = |part: usize| latencies.get(latencies.len() * part / 100).copied();
        let [p50, p99] = [50, 99].map(|part| f64::from(at(part).unwrap_or_default()) / 1000.0);
        let target = if rate == 500 {
            Target::AtMost(25.0)
        } else {
            Target::None
        };
        table.figure(
            &format!("three nodes, {rate} messages/s: median"),
            p50,
            "ms",
            Target::None,
        );
        table.figure(
            &format!("three nodes, {rate} messages/s: 99 %"),
            p99,
            "ms",
            target,
        );
    }
}

/// Sends `rate` messages per second for a fixed time, each to a user on another node.
async fn at_rate(servers: &[Server], rate: usize) -> Vec<u32> {
    const SPAN: Duration = Duration::from_secs(10);
    let since = Instant::now();
    let mut pairs = JoinSet::new();
    for pair in 0..PAIRS {
        let [from, to] = [&servers[pair % 3], &servers[(pair + 1) % 3]];
        let mut sender = Client::log_in(from, 2 * pair).await.expect("a login");
        let receiver = Client::log_in(to, 2 * pair + 1).await.expect("a login");
        pairs.spawn(async move {
            let mut ticks = interval(Duration::from_secs_f64(PAIRS as f64 / rate as f64));
            let count = rate * SPAN.as_secs() as usize / PAIRS;
            let send = async {
                for _ in 0..count {
                    ticks.tick().await;
                    let stanza = Kind::Text.stanza(2 * pair + 1, since);
                    sender.send(&stanza).await.expect("it is sent");
                }
            };
            let mut incoming = receiver.incoming;
            let receive = async {
                let mut latencies = Vec::new();
                while latencies.len() < count {
                    latencies.extend(receive_latencies(&mut incoming, since).await);
                }
                latencies
            };
            let both = async { tokio::join!(send, receive).1 };
            timeout(6 * SPAN, both).await.expect("all arrive")
        });
    }
    pairs.join_all().await.concat()
}
