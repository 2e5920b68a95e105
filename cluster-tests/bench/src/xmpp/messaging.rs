//! Measures the cost of XMPP sessions, logins and messages, compared with Prosody.

use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster_tests::xmpp::{Client, Server, user};
use measurement::table::{Table, Target};
use measurement::usage::{Usage, memory};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{interval, sleep, timeout};

use super::muc::{RoomCosts, measure_room, occupants};
use crate::support::cluster::BenchCluster;
use crate::support::contenders::prosody;
use crate::support::scratch_dir;
use crate::support::xmpp::{
    MeasuredServer, create_users, log_in, receive_latencies, runtime, unlimited,
};

/// Sessions that are opened.
const SESSIONS: usize = 1000;
/// Pairs of users who exchange messages.
const PAIRS: usize = 50;
/// Messages per pair. Prosody gets fewer, which take it longer.
const MESSAGES: usize = 1000;
const PROSODY_MESSAGES: usize = 200;
/// The maximum number of messages in flight per pair.
const WINDOW: usize = 20;
/// The time to fill a room grows with the square of its size: 1,000 take Prosody several minutes.
const LARGE_ROOM: usize = 500;
/// Occupants of a room, and messages sent to it.
const ROOMS: [(usize, usize); 3] = [(30, 2000), (100, 600), (LARGE_ROOM, 120)];

/// A message with and without text. Only the first kind is archived.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Kind {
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

/// What the clients of one server cost.
struct Costs {
    /// KiB for each idle session.
    memory: f64,
    /// CPU milliseconds per login.
    login: f64,
    /// KiB for each occupant of a large room.
    occupant: f64,
    /// For messages with a body: CPU microseconds per message, and messages per second.
    text: (f64, f64),
    /// The same for chat states.
    state: (f64, f64),
    /// One for each of [`ROOMS`].
    rooms: Vec<RoomCosts>,
}

/// Measures one node, and Prosody where it is installed.
pub(crate) fn measure(table: &mut Table) {
    let scratch = scratch_dir();
    let node = unlimited(&scratch.path().join("hearth"));
    create_users(&node.client().json(), SESSIONS);
    let measured = MeasuredServer::node(&node);
    let hearth = costs(&measured, MESSAGES);
    let other = prosody(&scratch.path().join("prosody"), node.data(), SESSIONS);
    let other = other.map(|(contender, server)| {
        let pid = contender.server().1;
        costs(&MeasuredServer { pid, server }, PROSODY_MESSAGES)
    });
    if let Some(other) = &other {
        let what = "Prosody / Hearth: CPU time for a login";
        table.figure(what, other.login / hearth.login, "", Target::AtLeast(5.0));
        let what = "Prosody / Hearth: memory of an idle TLS session";
        table.figure(what, other.memory / hearth.memory, "", Target::AtLeast(3.0));
    }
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
        &format!("memory of an occupant of a room of {LARGE_ROOM}"),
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

fn costs(measured: &MeasuredServer, messages: usize) -> Costs {
    runtime().block_on(async {
        let (used, held) = (Usage::of(measured.pid), memory(measured.pid));
        let mut clients = log_in(&measured.server, 0..SESSIONS).await;
        sleep(Duration::from_secs(2)).await;
        let (used, held) = (Usage::of(measured.pid) - used, memory(measured.pid) - held);
        let each = |all: u64| all as f64 / SESSIONS as f64;
        // The others stay connected, or the room would reuse their memory.
        let others = clients.split_off(LARGE_ROOM);
        let occupant = occupants(measured, clients).await;
        for mut client in others {
            let ping = "<iq type='get' id='still-open'><ping xmlns='urn:xmpp:ping'/></iq>";
            let answer = client.request(ping, "still-open").await;
            answer.expect("an idle session stays open");
        }
        let (text, state) = (
            measure_messages(measured, Kind::Text, messages).await,
            measure_messages(measured, Kind::ChatState, messages).await,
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
pub(crate) async fn measure_messages(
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

/// Measures message latency across three nodes, at several rates.
pub(crate) fn measure_latency(table: &mut Table) {
    let scratch = scratch_dir();
    let three = BenchCluster::start(scratch.path());
    create_users(&three.client(0).json(), 2 * PAIRS);
    let servers: Vec<_> = (0..3)
        .map(|index| MeasuredServer::node(three.node(index)).server)
        .collect();
    for rate in [500, 2000, 4000] {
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
