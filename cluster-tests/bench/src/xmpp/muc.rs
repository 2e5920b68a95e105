//! Measures MUC: the cost of a delivery, a join and an occupant, and message latency across three
//! nodes.

use std::time::{Duration, Instant};

use cluster_tests::xmpp::{Client, Incoming, Server};
use measurement::stats::median;
use measurement::table::{Table, Target};
use measurement::usage::{Usage, memory};
use tokio::io::{AsyncWriteExt, WriteHalf};
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;
use tokio::time::{interval, sleep, timeout};
use tokio_rustls::client::TlsStream;

use crate::support::cluster::BenchCluster;
use crate::support::scratch_dir;
use crate::support::xmpp::{MeasuredServer, create_users, log_in, receive_latencies, runtime};

const MUC: &str = "http://jabber.org/protocol/muc";
/// The maximum number of messages in flight.
const WINDOW: usize = 20;
/// How often a client joins a populated room.
const JOINS: usize = 20;
/// How long everything may take to arrive.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(120);
/// Occupants of the room on three nodes.
const OCCUPANTS: usize = 100;
/// How long messages are sent at each rate.
const SPAN: Duration = Duration::from_secs(10);
/// The target for the 99th percentile of delivery latency, in milliseconds.
const P99_TARGET_MS: f64 = 25.0;

/// What a room costs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RoomCosts {
    /// CPU microseconds per delivery.
    pub delivery: f64,
    /// Deliveries per second.
    pub rate: f64,
    /// Milliseconds for one more client to join.
    pub join: f64,
}

/// A room whose occupants read everything that they receive.
struct OccupiedRoom {
    room: String,
    since: Instant,
    outgoing: Vec<WriteHalf<TlsStream<TcpStream>>>,
    /// Message latencies in microseconds.
    received: UnboundedReceiver<Vec<u32>>,
    _listening: JoinSet<()>,
}

async fn enter(client: &mut Client, room: &str, nick: usize) {
    let enter = format!("<presence to='{room}/n{nick}'><x xmlns='{MUC}'/></presence>");
    client.send(&enter).await.expect("it is sent");
    client.incoming.until("<subject").await.expect("it enters");
}

/// The owner configures the room to admit any number of occupants.
async fn accept(owner: &mut Client, room: &str) {
    let field = |name, value| format!("<field var='{name}'><value>{value}</value></field>");
    let fields = field("FORM_TYPE", "http://jabber.org/protocol/muc#roomconfig")
        + &field("muc#roomconfig_maxusers", "none");
    let request = format!(
        "<iq type='set' id='accept' to='{room}'><query xmlns='{MUC}#owner'><x xmlns='jabber:x:data' type='submit'>{fields}</x></query></iq>"
    );
    owner.send(&request).await.expect("it is sent");
    let accepted = owner.incoming.until("accept").await;
    accepted.expect("the room is open");
}

async fn listen(mut incoming: Incoming, since: Instant, received: UnboundedSender<Vec<u32>>) {
    loop {
        let latencies = receive_latencies(&mut incoming, since).await;
        if !latencies.is_empty() && received.send(latencies).is_err() {
            return;
        }
    }
}

impl OccupiedRoom {
    async fn begin(room: &str, clients: Vec<Client>) -> Self {
        let (since, mut listening) = (Instant::now(), JoinSet::new());
        let (sender, received) = unbounded_channel();
        let mut outgoing = Vec::new();
        for (nick, mut client) in clients.into_iter().enumerate() {
            enter(&mut client, room, nick).await;
            if nick == 0 {
                accept(&mut client, room).await;
            }
            listening.spawn(listen(client.incoming, since, sender.clone()));
            outgoing.push(client.outgoing);
        }
        Self {
            room: room.into(),
            since,
            outgoing,
            received,
            _listening: listening,
        }
    }

    async fn say(&mut self, speaker: usize) {
        let (room, sent) = (&self.room, self.since.elapsed().as_micros());
        let stanza = format!(
            "<message to='{room}' type='groupchat' id='t{sent}'><body>The tea is ready, and so are the biscuits.</body></message>"
        );
        let speaker = &mut self.outgoing[speaker];
        let sent = speaker.write_all(stanza.as_bytes()).await;
        sent.expect("it is sent");
        speaker.flush().await.expect("it is sent");
    }

    /// Waits until an occupant has received messages, and returns their latencies.
    async fn receive(&mut self) -> Vec<u32> {
        let received = timeout(DELIVERY_TIMEOUT, self.received.recv()).await;
        received.expect("everything arrives").expect("they listen")
    }
}

/// KiB per client when all are in one room. The server must be freshly started, or it would reuse
/// memory that it has already allocated.
pub(crate) async fn occupants(measured: &MeasuredServer, clients: Vec<Client>) -> f64 {
    let (occupant_count, held) = (clients.len(), memory(measured.pid));
    let mut meeting = OccupiedRoom::begin("crowd@conference.example.org", clients).await;
    sleep(Duration::from_secs(2)).await;
    let growth = memory(measured.pid).saturating_sub(held);
    // Everybody must still be in the room.
    meeting.say(0).await;
    let mut received = 0;
    while received < occupant_count {
        received += meeting.receive().await.len();
    }
    growth as f64 / occupant_count as f64 / 1024.0
}

/// Measures a room with this many occupants, one of whom sends `messages` messages. They are
/// archived.
pub(crate) async fn measure_room(
    measured: &MeasuredServer,
    occupant_count: usize,
    messages: usize,
) -> RoomCosts {
    let room = format!("bench{occupant_count}@conference.example.org");
    let mut clients = log_in(&measured.server, 0..occupant_count + 1).await;
    let mut late = clients.pop().expect("one more client");
    let mut meeting = OccupiedRoom::begin(&room, clients).await;
    let mut joins = Vec::new();
    for _ in 0..JOINS {
        let begin = Instant::now();
        enter(&mut late, &room, occupant_count).await;
        joins.push(begin.elapsed().as_secs_f64() * 1000.0);
        let leave = format!("<presence to='{room}/n{occupant_count}' type='unavailable'/>");
        late.send(&leave).await.expect("it is sent");
        let left = late.incoming.until("type='unavailable'").await;
        left.expect("it leaves");
    }
    let (used, since) = (Usage::of(measured.pid), Instant::now());
    let mut received = 0;
    for sent in 1..=messages {
        meeting.say(0).await;
        while sent * occupant_count > received + WINDOW * occupant_count {
            received += meeting.receive().await.len();
        }
    }
    while received < messages * occupant_count {
        received += meeting.receive().await.len();
    }
    let (used, span) = (Usage::of(measured.pid) - used, since.elapsed());
    RoomCosts {
        delivery: used.cpu as f64 / received as f64,
        rate: received as f64 / span.as_secs_f64(),
        join: median(joins),
    }
}

/// Measures message latency in a room whose occupants are on three nodes, at several rates.
pub(crate) fn measure_latency(table: &mut Table) {
    let folder = scratch_dir();
    let three = BenchCluster::start(folder.path());
    create_users(&three.client(0).json(), OCCUPANTS);
    let servers: Vec<Server> = (0..3)
        .map(|index| MeasuredServer::node(three.node(index)).server)
        .collect();
    runtime().block_on(async {
        let mut clients = Vec::new();
        for number in 0..OCCUPANTS {
            let client = Client::log_in(&servers[number % 3], number).await;
            clients.push(client.expect("a login"));
        }
        let mut meeting = OccupiedRoom::begin("bench@conference.example.org", clients).await;
        for rate in [50, 200, 800] {
            let [p50, p99] = at_rate(&mut meeting, rate).await;
            let what = format!("a room of {OCCUPANTS} on three nodes, {rate} messages/s");
            let target = match rate {
                200 => Target::AtMost(P99_TARGET_MS),
                _ => Target::None,
            };
            table.figure(&format!("{what}: median"), p50, "ms", Target::None);
            table.figure(&format!("{what}: 99 %"), p99, "ms", target);
            if p99 > 10.0 * P99_TARGET_MS {
                break;
            }
        }
    });
}

/// The median and 99th percentile of delivery latency, in milliseconds.
async fn at_rate(meeting: &mut OccupiedRoom, rate: u32) -> [f64; 2] {
    let count = rate as usize * SPAN.as_secs() as usize;
    let mut ticks = interval(Duration::from_secs(1) / rate);
    let mut latencies = Vec::with_capacity(count * OCCUPANTS);
    for number in 0..count {
        ticks.tick().await;
        meeting.say(number % OCCUPANTS).await;
        while let Ok(received) = meeting.received.try_recv() {
            latencies.extend(received);
        }
    }
    while latencies.len() < count * OCCUPANTS {
        latencies.extend(meeting.receive().await);
    }
    latencies.sort_unstable();
    [50, 99].map(|part| f64::from(latencies[latencies.len() * part / 100]) / 1000.0)
}
