//! Measures the CPU time of an archived message between two BOSH clients, compared with Prosody.
//!
//! Hearth's figure is the sum of three nodes. Each request of a session goes to the next node, as
//! behind a round-robin load balancer, so two thirds of them are forwarded. Like a web chat, a client
//! uses keep-alive connections and sends each message in a request of its own.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::http::{Connection, request};
use cluster_tests::node::{DOMAIN, Node};
use cluster_tests::xmpp::{PASSWORD, user};
use measurement::stats::PairedRatio;
use measurement::table::{Table, Target};
use measurement::usage::Usage;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::timeout;

use crate::plan::Plan;
use crate::support::cluster::BenchCluster;
use crate::support::contenders::prosody_with_bosh;
use crate::support::scratch_dir;
use crate::support::xmpp::{create_users, runtime};

/// The numbers of concurrent conversations. With few, the nodes have little to batch.
const PAIRS: [usize; 2] = [4, 50];
/// Messages per round, in all conversations together.
const MESSAGES: usize = 1500;
const ROUND_TIMEOUT: Duration = Duration::from_secs(120);
/// A session has two open requests, and either can be at any of three nodes.
const CONNECTIONS: usize = 6;
const WEB: &str = "[web]\nlisten = \"127.0.0.1:0\"\nallow_plain = true\n";
const XBOSH: &str = "xmlns:xmpp='urn:xmpp:xbosh'";

/// The processes of one server.
struct Deployment {
    addresses: Vec<String>,
    pids: Vec<u32>,
}

impl Deployment {
    fn usage(&self) -> Usage {
        self.pids.iter().copied().map(Usage::of).sum()
    }
}

/// Measures three nodes, and Prosody where it is installed.
pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let scratch = scratch_dir();
    let three = BenchCluster::with_config(scratch.path(), 3, WEB);
    let accounts = 2 * PAIRS[1];
    create_users(&three.client(0).json(), accounts);
    three.await_senior_leader();
    let hearth = Deployment {
        addresses: three.running().map(web_address).collect(),
        pids: three.running().map(Node::pid).collect(),
    };
    let prosody = prosody_with_bosh(&scratch.path().join("prosody"), accounts);
    let other = prosody.as_ref().map(|contender| Deployment {
        addresses: vec![contender.address.clone()],
        pids: vec![contender.server().1],
    });
    let runtime = runtime();
    for pairs in PAIRS {
        let what = format!("CPU time for an archived BOSH message, {pairs} conversations");
        let sample = |server: &Deployment| runtime.block_on(round(server, pairs));
        let Some(other) = &other else {
            table.figure(&what, sample(&hearth), " µs", Target::None);
            continue;
        };
        let paired = PairedRatio::sample(plan.rounds, |side| sample([&hearth, other][side]));
        table.paired_with(&what, " µs", "Prosody", paired, Target::AtMost(0.5));
    }
}

fn web_address(node: &Node) -> String {
    let log = node.log();
    let address = log
        .split_once("serving BOSH and WebSocket on ")
        .and_then(|(_, rest)| rest.split_whitespace().next());
    address.expect("the node logs its BOSH address").to_owned()
}

/// Returns CPU microseconds per message. Logging in and out is not counted.
async fn round(server: &Deployment, pairs: usize) -> f64 {
    let mut sessions = Vec::new();
    for pair in 0..pairs {
        let sender = Session::log_in(server, 2 * pair).await;
        sessions.push((sender, Session::log_in(server, 2 * pair + 1).await));
    }
    let (each, before) = (MESSAGES / pairs, server.usage());
    let mut conversations = JoinSet::new();
    for (mut sender, mut recipient) in sessions {
        conversations.spawn(async move {
            for number in 0..each {
                let (to, text) = (&recipient.user, format!("{number}: the tea is ready."));
                let message = format!(
                    "<message xmlns='jabber:client' to='{to}@{DOMAIN}' type='chat' id='m{number}'>\
                     <body>{text} So are the biscuits. Will you come?</body></message>"
                );
                recipient.send("", "").await;
                sender.send("", &message).await;
                let response = recipient.until(&text).await;
                assert!(response.contains("<stanza-id"), "not archived: {response}");
            }
            [sender, recipient]
        });
    }
    let sessions = timeout(ROUND_TIMEOUT, conversations.join_all()).await;
    let used = server.usage() - before;
    for mut session in sessions.expect("all arrive").into_iter().flatten() {
        session.send("type='terminate'", "").await;
        session.receive().await;
    }
    used.cpu as f64 / (each * pairs) as f64
}

/// An open request. It returns its connection and the body of the response.
type Pending = JoinHandle<(Connection, String)>;

/// A BOSH session with `hold='1'`.
struct Session {
    user: String,
    /// The `sid` attribute, or nothing before the first response.
    sid: String,
    rid: usize,
    /// By `rid`, modulo their number. `None` while in use.
    connections: Vec<Option<Connection>>,
    /// The open request, with the index of its connection.
    held: Option<(usize, Pending)>,
}

impl Session {
    async fn log_in(server: &Deployment, number: usize) -> Self {
        let mut connections = Vec::new();
        for address in server.addresses.iter().cycle().take(CONNECTIONS) {
            connections.push(Some(Connection::open(address).await.expect("it listens")));
        }
        let mut session = Self {
            user: user(number),
            sid: String::new(),
            // The first request decides the session's node.
            rid: 1000 + number,
            connections,
            held: None,
        };
        let terms =
            format!("to='{DOMAIN}' hold='1' wait='60' ver='1.6' xmpp:version='1.0' {XBOSH}");
        session.send(&terms, "").await;
        let created = session.until("mechanisms").await;
        let sid = created.split(" sid='").nth(1);
        let sid = sid.and_then(|rest| rest.split('\'').next());
        session.sid = format!("sid='{}'", sid.expect("a session id"));

        let auth = format!(
            "<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{}</auth>",
            STANDARD.encode(format!("\0{}\0{PASSWORD}", session.user))
        );
        let restart = format!("to='{DOMAIN}' xmpp:restart='true' {XBOSH}");
        let bind = "<iq xmlns='jabber:client' type='set' id='b'>\
                    <bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>";
        for (attributes, payload, marker) in [
            ("", auth.as_str(), "<success"),
            (restart.as_str(), "", "xmpp-bind"),
            ("", bind, "</jid>"),
            ("", "<presence xmlns='jabber:client'/>", "<presence"),
        ] {
            session.send(attributes, payload).await;
            session.until(marker).await;
        }
        session
    }

    /// Sends a request. If another was held, waits for its response and discards it.
    async fn send(&mut self, attributes: &str, payload: &str) {
        self.rid += 1;
        let body = format!(
            "<body xmlns='http://jabber.org/protocol/httpbind' rid='{}' {} {attributes}>{payload}</body>",
            self.rid, self.sid
        );
        let headers = [("Content-Type", "text/xml; charset=utf-8")];
        let request = request("POST", "/http-bind", &headers, &body);
        let index = self.rid % CONNECTIONS;
        let mut connection = self.connections[index].take().expect("it is idle");
        let pending = tokio::spawn(async move {
            let response = connection.fetch(&request).await.expect("a response");
            assert_eq!(response.status, 200, "{}", response.text());
            (connection, response.text())
        });
        self.receive().await;
        self.held = Some((index, pending));
    }

    /// The response to the open request, if there is one.
    async fn receive(&mut self) -> Option<String> {
        let (index, pending) = self.held.take()?;
        let (connection, response) = pending.await.expect("the request succeeds");
        self.connections[index] = Some(connection);
        Some(response)
    }

    /// Polls until a response contains `marker`, and returns that response.
    async fn until(&mut self, marker: &str) -> String {
        loop {
            match self.receive().await {
                Some(response) if response.contains(marker) => return response,
                Some(response) => assert!(!response.contains("'terminate'"), "{response}"),
                None => self.send("", "").await,
            }
        }
    }
}
