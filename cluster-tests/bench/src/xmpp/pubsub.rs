//! Measures PubSub and PEP: publish throughput on three nodes, the cost of a notification, and
//! logins with contacts who publish.

use std::io::Write;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::rest::Client as Rest;
use cluster_tests::xmpp::{Client, Incoming, Server, find, user};
use measurement::stats::median;
use measurement::table::{Table, Target};
use measurement::usage::{Usage, of_this_thread};
use sha1::{Digest, Sha1};
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::support::cluster::BenchCluster;
use crate::support::scratch_dir;
use crate::support::xmpp::{MeasuredServer, create_users, log_in, runtime, unlimited};

const PUBSUB: &str = "http://jabber.org/protocol/pubsub";
const SERVICE: &str = "pubsub.example.org";
/// A PEP node that each user has.
const MOOD: &str = "http://jabber.org/protocol/mood";

/// Concurrent publishers.
const PUBLISHERS: usize = 240;
/// Items per publisher.
const ITEMS_PER_PUBLISHER: usize = 250;
/// The maximum number of requests in flight per publisher.
const WINDOW: usize = 20;
/// Subscribers of one node, items published to it, and the numbers of concurrent publishers.
const SUBSCRIBERS: usize = 300;
const EVENTS: usize = 300;
const CONCURRENT_PUBLISHERS: [usize; 2] = [1, 30];
/// Events this far apart reach each client in separate writes.
const EVENT_SPACING: Duration = Duration::from_millis(50);
/// The approximate size of such an event.
const EVENT_BYTES: usize = 400;
/// Contacts of the user who logs in, and the number of logins.
const CONTACTS: usize = 200;
const LOGINS: usize = 20;
/// How long everything may take to arrive.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) fn measure(table: &mut Table) {
    let folder = scratch_dir();
    let three = BenchCluster::start(folder.path());
    create_users(&three.client(0).json(), PUBLISHERS);
    let servers: Vec<Server> = (0..3)
        .map(|index| MeasuredServer::node(three.node(index)).server)
        .collect();
    let rate = runtime().block_on(publish_at(&servers));
    let what = "three nodes: small publications";
    table.figure(what, rate, "/s", Target::AtLeast(5000.0));
    drop(three);

    let folder = scratch_dir();
    let node = unlimited(&folder.path().join("data"));
    let rest = node.client().json();
    create_users(&rest, SUBSCRIBERS.max(2 * CONTACTS + 2));
    let measured = MeasuredServer::node(&node);
    for publishers in CONCURRENT_PUBLISHERS {
        let event = runtime().block_on(fan_out_cost(&measured, publishers, Duration::ZERO));
        let what = format!("an event for one of {SUBSCRIBERS} subscribers, {publishers} publish");
        table.figure(&what, event, " µs", Target::AtMost(10.0));
    }
    let event = runtime().block_on(fan_out_cost(&measured, 1, EVENT_SPACING));
    table.figure(
        "the same, if each event comes alone",
        event,
        " µs",
        Target::None,
    );
    let alone = runtime().block_on(write_alone());
    let what = "the same bytes written to as many sockets, by a loop that does nothing else";
    table.figure(what, alone, " µs", Target::None);
    let [quiet, busy] = [0, CONTACTS + 1].map(|first| add_contacts(&rest, first));
    runtime().block_on(async {
        let publishers = log_in(&measured.server, busy + 1..busy + 1 + CONTACTS).await;
        for mut client in publishers {
            publish(&mut client, "", MOOD, 0).await;
            client.incoming.until("id='p0'").await.expect("an answer");
        }
        announce_capabilities(&measured, quiet).await;
        let login = format!("a login with {CONTACTS} contacts");
        for (what, user, events) in [
            ("", quiet, 0),
            (" who publish", busy, 0),
            (" who publish, until all events are there", busy, CONTACTS),
        ] {
            let time = login_time(&measured, user, events).await;
            table.figure(&format!("{login}{what}"), time, " ms", Target::None);
        }
    });
}

async fn publish(client: &mut Client, to: &str, node: &str, number: usize) {
    let stanza = format!(
        "<iq type='set' id='p{number}'{to}><pubsub xmlns='{PUBSUB}'><publish node='{node}'><item id='current'><mood xmlns='{MOOD}'><happy/><text>{number} biscuits</text></mood></item></publish></pubsub></iq>"
    );
    client.send(&stanza).await.expect("it is sent");
}

/// Waits for at least one more occurrence of this text, and returns the number of occurrences.
async fn count_received(incoming: &mut Incoming, mark: &str) -> usize {
    let mut count = 0;
    loop {
        assert!(
            find(&incoming.read, "<error").is_none(),
            "a request failed: {}",
            String::from_utf8_lossy(&incoming.read)
        );
        while let Some(at) = find(&incoming.read, mark) {
            incoming.read.drain(..at + mark.len());
            count += 1;
        }
        if count > 0 {
            return count;
        }
        let more = timeout(DELIVERY_TIMEOUT, incoming.read_more()).await;
        more.expect("everything arrives")
            .expect("the stream is open");
    }
}

/// Publications per second, by users on all nodes.
async fn publish_at(servers: &[Server]) -> f64 {
    let mut clients = Vec::new();
    for number in 0..PUBLISHERS {
        let client = Client::log_in(&servers[number % servers.len()], number).await;
        clients.push(client.expect("a login"));
    }
    let since = Instant::now();
    let mut tasks = JoinSet::new();
    for mut client in clients {
        tasks.spawn(async move {
            let (mut sent, mut done) = (0, 0);
            while done < ITEMS_PER_PUBLISHER {
                while sent < ITEMS_PER_PUBLISHER && sent - done < WINDOW {
                    publish(&mut client, "", MOOD, sent).await;
                    sent += 1;
                }
                done += count_received(&mut client.incoming, "id='p").await;
            }
        });
    }
    tasks.join_all().await;
    (PUBLISHERS * ITEMS_PER_PUBLISHER) as f64 / since.elapsed().as_secs_f64()
}

/// CPU microseconds per event delivered to a subscriber.
async fn fan_out_cost(measured: &MeasuredServer, publishers: usize, apart: Duration) -> f64 {
    let mut clients = log_in(&measured.server, 0..SUBSCRIBERS).await;
    let to = format!(" to='{SERVICE}'");
    let node = format!("news-{publishers}-{}", apart.as_millis());
    let create = format!(
        "<iq type='set' id='c'{to}><pubsub xmlns='{PUBSUB}'><create node='{node}'/><configure><x xmlns='jabber:x:data' type='submit'><field var='pubsub#publish_model'><value>open</value></field></x></configure></pubsub></iq>"
    );
    clients[0].send(&create).await.expect("it is sent");
    for (number, client) in clients.iter_mut().enumerate() {
        let jid = user(number);
        let subscribe = format!(
            "<iq type='set' id='s'{to}><pubsub xmlns='{PUBSUB}'><subscribe node='{node}' jid='{jid}@example.org'/></pubsub></iq>"
        );
        client.send(&subscribe).await.expect("it is sent");
        let answer = client.incoming.until("id='s'").await;
        answer.expect("an answer");
    }
    let used = Usage::of(measured.pid);
    let mut others = clients.split_off(publishers);
    for number in 0..EVENTS {
        publish(&mut clients[number % publishers], &to, &node, number).await;
        if !apart.is_zero() {
            sleep(apart).await;
        }
    }
    for client in &mut others {
        let mut count = 0;
        while count < EVENTS {
            count += count_received(&mut client.incoming, "</event>").await;
        }
    }
    let used = Usage::of(measured.pid) - used;
    used.cpu as f64 / (EVENTS * SUBSCRIBERS) as f64
}

/// CPU microseconds per write to a socket with a waiting reader: the lower bound for a server that
/// notifies each client immediately.
async fn write_alone() -> f64 {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("its address");
    let mut sockets = Vec::new();
    for _ in 0..SUBSCRIBERS {
        let socket = TcpStream::connect(address).expect("a connection");
        socket.set_nodelay(true).expect("it sends at once");
        sockets.push(socket);
        let (mut other, _) = listener.accept().await.expect("a connection");
        tokio::spawn(async move {
            let mut read = [0; 4096];
            while matches!(other.read(&mut read).await, Ok(1..)) {}
        });
    }
    let write = move || {
        let before = of_this_thread();
        for _ in 0..EVENTS {
            for socket in &mut sockets {
                socket.write_all(&[b'x'; EVENT_BYTES]).expect("it is sent");
            }
        }
        of_this_thread() - before
    };
    let used = tokio::task::spawn_blocking(write).await;
    used.expect("the loop ends") / (EVENTS * SUBSCRIBERS) as f64
}

/// Adds mutual subscriptions between a user and the following users. Returns the user's number.
fn add_contacts(rest: &Rest, first: usize) -> usize {
    let add = |owner, contact| {
        let (owner, contact) = (user(owner), user(contact));
        let body = format!(r#"{{"jid":"{contact}@example.org","subscriptionType":3}}"#);
        rest.body("POST", &format!("/users/{owner}/roster"), &body)
            .assert_status(201);
    };
    for number in first + 1..=first + CONTACTS {
        add(first, number);
        add(number, first);
    }
    first
}

/// The presence of a client that wants mood notifications, and its entity capabilities hash.
fn notify_presence() -> (String, String) {
    let features = format!("client/pc//bench<{MOOD}+notify<");
    let version = STANDARD.encode(Sha1::digest(features));
    let presence = format!(
        "<presence><c xmlns='http://jabber.org/protocol/caps' hash='sha-1' node='b' ver='{version}'/></presence>"
    );
    (presence, version)
}

/// Answers the server's disco#info query for these capabilities, which only the first client gets.
async fn announce_capabilities(measured: &MeasuredServer, number: usize) {
    let (presence, version) = notify_presence();
    let mut client = Client::log_in(&measured.server, number)
        .await
        .expect("a login");
    client.send(&presence).await.expect("it is sent");
    let question = client.incoming.until("disco#info").await;
    let question = question.expect("a question");
    let id = question.rsplit("id='").next();
    let id = id.and_then(|id| id.split('\'').next()).unwrap_or_default();
    let answer = format!(
        "<iq type='result' to='example.org' id='{id}'><query xmlns='http://jabber.org/protocol/disco#info' node='b#{version}'><identity category='client' type='pc' name='bench'/><feature var='{MOOD}+notify'/></query></iq>"
    );
    client.send(&answer).await.expect("it is sent");
    sleep(Duration::from_secs(1)).await;
}

/// The median time in milliseconds from the start of a login until all events have arrived. The
/// client advertises `+notify` for them.
async fn login_time(measured: &MeasuredServer, number: usize, events: usize) -> f64 {
    let (presence, _) = notify_presence();
    let mut times = Vec::new();
    for _ in 0..LOGINS {
        let since = Instant::now();
        let mut client = Client::log_in(&measured.server, number)
            .await
            .expect("a login");
        client.send(&presence).await.expect("it is sent");
        let mut count = 0;
        while count < events {
            count += count_received(&mut client.incoming, "</event>").await;
        }
        times.push(since.elapsed().as_secs_f64() * 1000.0);
    }
    median(times)
}
