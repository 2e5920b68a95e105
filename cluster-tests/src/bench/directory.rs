//! Benchmarks LDAP against OpenLDAP: the first sync of a large directory, a sync without changes,
//! and logins.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_ldap::{self as ldap, Connection, Security};
use tokio::task::JoinSet;

use super::Plan;
use super::slapd::{self, Slapd};
use super::stats::{Slice, Summary};
use super::table::{Table, Target};
use super::usage::Usage;
use super::xmpp::{Measured, runtime};
use crate::node::Node;
use crate::xmpp::{Client, PASSWORD};

/// The maximum number of users.
const PEOPLE: usize = 100_000;
/// The directory's password hash schemes: its cheapest and its strongest.
const SCHEMES: [&str; 2] = ["SSHA", "ARGON2"];
/// Concurrent logins, and logins per round.
const LOADS: [(usize, usize); 2] = [(1, 32), (64, 384)];
const PATIENCE: Duration = Duration::from_secs(600);

pub fn measure(plan: &Plan, table: &mut Table) {
    if !Path::new(slapd::PROGRAM).exists() {
        return table.note("directory", "skipped: slapd is not installed");
    }
    let logging_in = LOADS.iter().map(|(_, turn)| turn * plan.rounds).sum();
    let people = plan.many.min(PEOPLE).max(logging_in);
    for scheme in SCHEMES {
        let room = super::room();
        let slapd = Slapd::start(room.path(), people, scheme).expect("slapd");
        let node = node_of(&slapd);
        let what = format!("directory with {scheme}");
        renewals(&node, people, &what, table);
        runtime().block_on(logins(plan, &node, &slapd, &what, table));
    }
}

fn node_of(slapd: &Slapd) -> Node {
    let trusted = slapd.certificate.display();
    let node = Node::configured(&format!("[directory]\nca = '{trusted}'\n"));
    for (key, value) in [
        ("ldap.port", slapd.port.to_string().as_str()),
        ("ldap.sslEnabled", "false"),
        ("ldap.startTlsEnabled", "true"),
        ("ldap.baseDN", slapd::BASE),
        ("ldap.adminDN", slapd::READER),
        ("ldap.adminPassword", PASSWORD),
        ("ldap.host", slapd::HOST),
    ] {
        let property = format!(r#"{{"key":"{key}","value":"{value}"}}"#);
        let answer = node.client().body("POST", "/system/properties", &property);
        answer.is(201);
    }
    node
}

fn renewals(node: &Node, people: usize, directory: &str, table: &mut Table) {
    let client = node.client().json().patience(PATIENCE);
    let renew = || {
        let begun = Instant::now();
        let answer = client.absolute("POST", "/hearth/v1/directory/renewal", None);
        assert_eq!(answer.value()["people"], people, "{}", answer.text());
        begun.elapsed().as_secs_f64()
    };
    let mut row = |what: &str, seconds, target| {
        table.figure(&format!("{directory}: {what}"), seconds, " s", target);
    };
    let what = format!("{people} users imported");
    row(&what, renew(), Target::AtMost(120.0));
    let before = Usage::of(node.pid());
    row("a sync without changes", renew(), Target::None);
    let used = (Usage::of(node.pid()) - before).cpu as f64 / 1e6;
    row("its CPU time", used, Target::AtMost(10.0));
}

/// Compares full XMPP logins with the LDAP binds alone. At a user's first login the node derives
/// the SCRAM credentials that it uses during directory outages.
async fn logins(plan: &Plan, node: &Node, slapd: &Slapd, directory: &str, table: &mut Table) {
    let server = Measured::node(node).server;
    let log_in = move |number| {
        let server = server.clone();
        async move {
            drop(
                Client::log_in_plain(&server, number)
                    .await
                    .expect("a login"),
            )
        }
    };
    let trust = ldap::trusting(Some(&slapd.certificate)).expect("a certificate");
    let server = ldap::Server {
        host: slapd::HOST.into(),
        port: slapd.port,
        security: Security::StartTls,
        connect_time: PATIENCE,
        answer_time: PATIENCE,
    };
    let bind = move |number| {
        let (server, trust) = (server.clone(), Arc::clone(&trust));
        async move {
            let mut open = Connection::open(&server, &trust).await.expect("TLS");
            let bound = open.bind(&slapd::dn(number), PASSWORD).await;
            bound.expect("a bind");
        }
    };
    let (mut people, (_, pid)) = (0..0, slapd.process.server());
    for (at_once, count) in LOADS {
        let [mut binds, mut first, mut later] = [const { Vec::new() }; 3];
        for _ in 0..plan.rounds {
            people = people.end..people.end + count;
            binds.push(turn(pid, &people, at_once, &bind).await);
            first.push(turn(node.pid(), &people, at_once, &log_in).await);
            later.push(turn(node.pid(), &people, at_once, &log_in).await);
        }
        let binds = Summary::of(&binds);
        for (which, logins) in [("first", first), ("later", later)] {
            let logins = Summary::of(&logins);
            let what = format!("{directory}: {which} logins, {at_once} at once");
            let ratio = logins.rate / binds.rate;
            table.versus(&what, logins, ("binds alone", binds), ratio, Target::None);
        }
    }
}

/// Runs `work` for each of these users, and records the resource usage of the process.
async fn turn<F: Future<Output = ()> + Send>(
    pid: u32,
    people: &Range<usize>,
    at_once: usize,
    work: &(impl Fn(usize) -> F + Clone + Send + 'static),
) -> Slice {
    let (begun, before, mut tasks) = (Instant::now(), Usage::of(pid), JoinSet::new());
    for place in 0..at_once {
        let (people, work) = (people.clone().skip(place).step_by(at_once), work.clone());
        tasks.spawn(async move {
            let mut latencies = Vec::new();
            for number in people {
                let begun = Instant::now();
                work(number).await;
                latencies.push(u32::try_from(begun.elapsed().as_micros()).unwrap_or(u32::MAX));
            }
            latencies
        });
    }
    Slice {
        latencies: tasks.join_all().await.concat(),
        span: begun.elapsed(),
        usage: Usage::of(pid) - before,
    }
}
