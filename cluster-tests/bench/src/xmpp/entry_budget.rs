//! The most expensive log entries that an ordinary user can cause.
//!
//! For each kind of stanza, the benchmark looks for the largest one that the node accepts. It reports
//! the CPU time of the whole process for that stanza, parsing included, and the growth of its peak memory.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::ops::Range;
use std::time::Duration;

use cluster_tests::node::DOMAIN;
use cluster_tests::xmpp::{Client, user};
use measurement::table::{Table, Target};
use tokio::time::sleep;

use crate::support::scratch_dir;
use crate::support::xmpp::{MeasuredServer, create_users, runtime, unlimited};

const CPU_MAX_MS: f64 = 50.0;
const MEMORY_MAX_MIB: f64 = 16.0;
/// Offline users who get invitations.
const INVITEES: usize = 200;
/// A stanza can have 8,192 elements and attributes, and a list item is up to three of them.
const ITEMS_MAX: usize = 2700;
const MUC: &str = "http://jabber.org/protocol/muc";
const PUBSUB: &str = "http://jabber.org/protocol/pubsub";

pub(crate) fn measure(table: &mut Table) {
    let directory = scratch_dir();
    let node = unlimited(&directory.path().join("data"));
    create_users(&node.client().json(), 1 + INVITEES);
    for quota in ["rooms", "muc.bytes", "pubsub.affiliations"] {
        let property = format!(r#"{{"key":"xmpp.quota.{quota}","value":"-1"}}"#);
        let set = node
            .client()
            .json()
            .body("POST", "/system/properties", &property);
        set.assert_status(201);
    }
    let MeasuredServer { pid, server } = MeasuredServer::node(&node);
    runtime().block_on(async {
        let client = Client::log_in(&server, 0).await.expect("a login");
        let mut user = User { client, pid, table };
        user.rooms().await;
        user.pubsub().await;
        user.largest("elements in a message", 8000, message).await;
        user.largest("bookmarks stored at once", 1000, bookmarks)
            .await;
        user.leave_many_rooms().await;
    });
}

struct User<'t> {
    client: Client,
    pid: u32,
    table: &'t mut Table,
}

impl User<'_> {
    async fn rooms(&mut self) {
        assert!(self.send(&enter("hall")).await, "the room is created");
        self.largest("invitations", ITEMS_MAX, |count| invite(count, 0))
            .await;
        let long = |count| invite(count, 30_000);
        self.largest("invitations with a long reason", ITEMS_MAX, long)
            .await;
        self.largest("new members of a room", ITEMS_MAX, |count| {
            members(0..count)
        })
        .await;
        for first in (0..19_000).step_by(1000) {
            assert!(
                self.send(&members(first..first + 1000)).await,
                "members are added"
            );
        }
        let destroy = iq(
            &room("hall"),
            &format!("<query xmlns='{MUC}#owner'><destroy/></query>"),
        );
        assert!(
            self.report("destroying a room with 19,000 members", &destroy)
                .await
        );
    }

    async fn pubsub(&mut self) {
        assert!(
            self.send(&pubsub("", "<create node='n'/>")).await,
            "the node is created"
        );
        let affiliations = |users| node_list("affiliation", "member", users);
        let subscriptions = |users| node_list("subscription", "subscribed", users);
        self.largest("pubsub affiliations", ITEMS_MAX, |count| {
            affiliations(0..count)
        })
        .await;
        self.largest("pubsub subscriptions", ITEMS_MAX, |count| {
            subscriptions(0..count)
        })
        .await;
        for first in (0..9900).step_by(900) {
            let both = affiliations(first..first + 900) + &subscriptions(first..first + 900);
            assert!(self.send(&both).await, "the node takes them");
        }
        let delete = pubsub("#owner", "<delete node='n'/>");
        assert!(
            self.report("deleting a node with 9,900 subscribed members", &delete)
                .await
        );
    }

    async fn leave_many_rooms(&mut self) {
        let mut count = 0;
        while count < 1000 && self.send(&enter(&format!("r{count}"))).await {
            count += 1;
        }
        let meter = Meter::start(self.pid).await;
        self.client
            .send("</stream:stream>")
            .await
            .expect("the stream ends");
        meter
            .report(&format!("leaving {count} rooms at once"), self.table)
            .await;
    }

    /// Reports the stanza with the most items that the node accepts, to within a tenth.
    async fn largest(&mut self, what: &str, mut count: usize, stanza: impl Fn(usize) -> String) {
        while !self
            .report(&format!("{count} {what}"), &stanza(count))
            .await
        {
            count = count * 9 / 10;
            assert!(count > 0, "the node accepts no {what}");
        }
    }

    async fn report(&mut self, what: &str, stanza: &str) -> bool {
        let meter = Meter::start(self.pid).await;
        let is_accepted = self.send(stanza).await;
        if is_accepted {
            meter.report(what, self.table).await;
        }
        is_accepted
    }

    /// Whether the stanza gets no error.
    async fn send(&mut self, stanza: &str) -> bool {
        let ping = iq_of(
            "get",
            &format!("conference.{DOMAIN}"),
            "last",
            "<ping xmlns='urn:xmpp:ping'/>",
        );
        let responses = self
            .client
            .request(&format!("{stanza}{ping}"), "id='last'")
            .await;
        let responses = responses.expect("an answer");
        let before_ping = &responses[..responses.rfind("<iq").unwrap_or_default()];
        !before_ping.contains("type='error'")
    }
}

/// Measures a process's CPU time and peak memory from a starting point.
struct Meter {
    pid: u32,
    cpu_ns: BTreeMap<OsString, u64>,
    memory: u64,
}

impl Meter {
    async fn start(pid: u32) -> Self {
        sleep(Duration::from_millis(100)).await;
        fs::write(format!("/proc/{pid}/clear_refs"), "5").expect("the peak memory is reset");
        let (cpu_ns, memory) = (cpu_ns(pid), peak_memory(pid));
        Self {
            pid,
            cpu_ns,
            memory,
        }
    }

    /// First waits for the work that the node does after responding.
    async fn report(self, what: &str, table: &mut Table) {
        sleep(Duration::from_millis(300)).await;
        let used = |(thread, ns): (OsString, u64)| {
            ns.saturating_sub(*self.cpu_ns.get(&thread).unwrap_or(&0))
        };
        let cpu = cpu_ns(self.pid).into_iter().map(used).sum::<u64>() as f64 / 1e6;
        let memory = peak_memory(self.pid).saturating_sub(self.memory) as f64 / f64::from(1 << 20);
        table.figure(
            &format!("{what}: CPU"),
            cpu,
            " ms",
            Target::AtMost(CPU_MAX_MS),
        );
        table.figure(
            &format!("{what}: memory"),
            memory,
            " MiB",
            Target::AtMost(MEMORY_MAX_MIB),
        );
    }
}

/// More precise than [`measurement::usage::Usage`].
/// It is per thread, because idle threads can exit at any time.
fn cpu_ns(pid: u32) -> BTreeMap<OsString, u64> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).expect("the process runs");
    let of_thread = |thread: fs::DirEntry| {
        let statistics = fs::read_to_string(thread.path().join("schedstat")).ok()?;
        let ns = statistics.split_whitespace().next()?.parse().ok()?;
        Some((thread.file_name(), ns))
    };
    threads.flatten().filter_map(of_thread).collect()
}

fn peak_memory(pid: u32) -> u64 {
    measurement::usage::status_bytes(pid, "VmHWM:")
}

fn room(name: &str) -> String {
    format!("{name}@conference.{DOMAIN}")
}

fn iq_of(kind: &str, to: &str, id: &str, payload: &str) -> String {
    format!("<iq type='{kind}' to='{to}' id='{id}'>{payload}</iq>")
}

fn iq(to: &str, payload: &str) -> String {
    iq_of("set", to, "q", payload)
}

fn enter(name: &str) -> String {
    format!(
        "<presence to='{}/me'><x xmlns='{MUC}'/></presence>",
        room(name)
    )
}

fn invite(count: usize, reason: usize) -> String {
    let invite = |n: usize| format!("<invite to='{}@{DOMAIN}/{n}'/>", user(1 + n % INVITEES));
    let others: String = (1..count).map(invite).collect();
    let first = format!(
        "<invite to='{}@{DOMAIN}'><reason>{}</reason></invite>",
        user(1),
        ">".repeat(reason)
    );
    format!(
        "<message to='{}'><x xmlns='{MUC}#user'>{first}{others}</x></message>",
        room("hall")
    )
}

fn members(users: Range<usize>) -> String {
    let item = |n| format!("<item jid='m{n}@{DOMAIN}' affiliation='member'/>");
    let items: String = users.map(item).collect();
    iq(
        &room("hall"),
        &format!("<query xmlns='{MUC}#admin'>{items}</query>"),
    )
}

fn pubsub(suffix: &str, request: &str) -> String {
    let payload = format!("<pubsub xmlns='{PUBSUB}{suffix}'>{request}</pubsub>");
    iq(&format!("pubsub.{DOMAIN}"), &payload)
}

fn node_list(kind: &str, value: &str, users: Range<usize>) -> String {
    let item = |n| format!("<{kind} jid='m{n}@{DOMAIN}' {kind}='{value}'/>");
    let items: String = users.map(item).collect();
    pubsub("#owner", &format!("<{kind}s node='n'>{items}</{kind}s>"))
}

fn message(count: usize) -> String {
    let elements = "<p:a/>".repeat(count);
    let namespace = "urn:example:namespace";
    format!(
        "<message to='{}@{DOMAIN}' xmlns:p='{namespace}'><body>hi</body>{elements}</message>",
        user(1)
    )
}

fn bookmarks(count: usize) -> String {
    let list: String = (0..count)
        .map(|n| format!("<conference jid='{n}@c.{DOMAIN}'/>"))
        .collect();
    let query = format!(
        "<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'>{list}</storage></query>"
    );
    iq(&format!("{}@{DOMAIN}", user(0)), &query)
}
