//! Measures the time from an XMPP client's send to a bot's receipt from the message feed.
//!
//! One message is in flight at a time, and the bot is already waiting when it is sent.

use std::time::{Duration, Instant};

use cluster_tests::http::{Connection, request};
use cluster_tests::node::{DOMAIN, Node};
use cluster_tests::xmpp::{Client, user};
use measurement::table::{Table, Target};
use tokio::runtime::Runtime;
use tokio::time::sleep;

use super::{ApiKey, MESSAGES, ok_json};
use crate::support::xmpp::{MeasuredServer, create_users, runtime};

/// Messages to each bot. A bot has no XMPP session, so they must fit into its offline queue.
const SAMPLES: usize = 1_000;
/// The pause before each message, in which the bot's next long poll reaches its node.
const PAUSE: Duration = Duration::from_millis(10);

/// The XMPP client connects to the first node, and the bots to the second.
pub(super) fn measure([client_node, bot_node]: [&Node; 2], key: &ApiKey, table: &mut Table) {
    create_users(&client_node.client().json(), 3);
    let (runtime, server) = (runtime(), MeasuredServer::node(client_node).server);
    let mut sender = runtime
        .block_on(Client::log_in(&server, 0))
        .expect("a login");
    let latencies = runtime.block_on(long_poll(&mut sender, bot_node, key, &user(1)));
    report("long poll", latencies, table);
    let latencies = event_stream(&runtime, &mut sender, bot_node, key, &user(2));
    report("server-sent events", latencies, table);
}

async fn long_poll(sender: &mut Client, node: &Node, key: &ApiKey, bot: &str) -> Vec<Duration> {
    let headers = [("Authorization", key.authorization.as_str())];
    let get = |query: &str| request("GET", &format!("{MESSAGES}?to={bot}&{query}"), &headers, "");
    let mut connection = Connection::open(&node.address).await.expect("a connection");
    let first = connection.fetch(&get("wait=0")).await;
    let mut batch = ok_json(&first.expect("a response"));
    let mut latencies = Vec::new();
    for number in 0..SAMPLES {
        let after = batch["next"].as_str().expect("a position");
        let (poll, text) = (get(&format!("wait=25&after={after}")), question(number));
        let (response, sent) = tokio::join!(connection.fetch(&poll), send(sender, bot, &text));
        latencies.push(sent.elapsed());
        batch = ok_json(&response.expect("a response"));
        assert_eq!(batch["events"][0]["data"]["body"], text, "{batch}");
    }
    latencies
}

fn event_stream(
    runtime: &Runtime,
    sender: &mut Client,
    node: &Node,
    key: &ApiKey,
    bot: &str,
) -> Vec<Duration> {
    let client = key.client(node).header("Accept", "text/event-stream");
    let mut stream = client.open(&format!("{MESSAGES}?to={bot}"));
    stream.until("event: position");
    let mut latencies = Vec::new();
    for text in (0..SAMPLES).map(question) {
        let sent = runtime.block_on(send(sender, bot, &text));
        stream.until(&text);
        latencies.push(sent.elapsed());
    }
    latencies
}

/// A text that no other message to the same bot contains.
fn question(number: usize) -> String {
    format!("What is the status of order {number}?")
}

/// Pauses, and then sends a message. Returns when the send began.
async fn send(sender: &mut Client, bot: &str, text: &str) -> Instant {
    let stanza = format!("<message to='{bot}@{DOMAIN}' type='chat'><body>{text}</body></message>");
    sleep(PAUSE).await;
    let sent = Instant::now();
    sender.send(&stanza).await.expect("it is sent");
    sent
}

fn report(transport: &str, mut latencies: Vec<Duration>, table: &mut Table) {
    latencies.sort_unstable();
    for (label, percent, target) in [
        ("median", 50, Target::AtMost(20.0)),
        ("p99", 99, Target::None),
    ] {
        let latency = latencies[latencies.len() * percent / 100];
        let what = format!("three nodes: XMPP client to bot, {transport}: {label}");
        table.figure(&what, latency.as_secs_f64() * 1000.0, " ms", target);
    }
}
