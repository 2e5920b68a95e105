//! Benchmarks LDAP against OpenLDAP: the first sync of a large directory, a sync without changes,
//! and logins.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster_tests::node::Node;
use cluster_tests::xmpp::{Client, PASSWORD};
use hearth_ldap::{self as ldap, Connection, Security};
use measurement::stats::{Slice, Summary};
use measurement::table::{Table, Target};
use measurement::usage::Usage;
use tokio::task::JoinSet;

use crate::plan::Plan;
use crate::support::scratch_dir;
use crate::support::slapd::{self, Slapd};
use crate::support::xmpp::{MeasuredServer, runtime};

/// The maximum number of users.
const MAX_USERS: usize = 100_000;
/// The directory's password hash schemes: its cheapest and its strongest.
const SCHEMES: [&str; 2] = ["SSHA", "ARGON2"];
/// Concurrent logins, and logins per round.
const LOADS: [(usize, usize); 2] = [(1, 32), (64, 384)];
const TIMEOUT: Duration = Duration::from_secs(600);

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    if !Path::new(slapd::PROGRAM).exists() {
        return table.note("directory", "skipped: slapd is not installed");
    }
    let logging_in = LOADS.iter().map(|(_, turn)| turn * plan.rounds).sum();
    let people = plan.users.min(MAX_USERS).max(logging_in);
    for scheme in SCHEMES {
        let scratch = scratch_dir();
        let slapd = Slapd::start(scratch.path(), people, scheme).expect("slapd");
        let node = node_of(&slapd);
        let what = format!("directory with {scheme}");
        measure_syncs(&node, people, &what, table);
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
        let response = node.client().body("POST", "/system/properties", &property);
        response.assert_status(201);
    }
    node
}

fn measure_syncs(node: &Node, people: usize, directory: &str, table: &mut Table) {
    let client = node.client().json().timeout(TIMEOUT);
    let sync = || {
        let begun = Instant::now();
        let response = client.absolute("POST", "/hearth/v1/directory/renewal", None);
        assert_eq!(response.value()["people"], people, "{}", response.text());
        begun.elapsed().as_secs_f64()
    };
    let mut row = |what: &str, seconds, target| {
        table.figure(&format!("{directory}: {what}"), seconds, " s", target);
    };
    let what = format!("{people} users imported");
    row(&what, sync(), Target::AtMost(120.0));
    let before = Usage::of(node.pid());
    row("a sync without changes", sync(), Target::None);
    let used = (Usage::of(node.pid()) - before).cpu as f64 / 1e6;
    row("its CPU time", used, Target::AtMost(10.0));
}

/// Compares full XMPP logins with the LDAP binds alone. At a user's first login the node derives
/// the SCRAM credentials that it uses during directory outages.
async fn logins(plan: &Plan, node: &Node, slapd: &Slapd, directory: &str, table: &mut Table) {
    let server = MeasuredServer::node(node).server;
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
    let trust = ldap::tls_config(Some(&slapd.certificate)).expect("a certificate");
    let server = ldap::Server {
        host: slapd::HOST.into(),
        port: slapd.port,
        security: Security::StartTls,
        connect_timeout: TIMEOUT,
        response_timeout: TIMEOUT,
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
    for (concurrency, count) in LOADS {
        let [mut binds, mut first, mut later] = [const { Vec::new() }; 3];
        for _ in 0..plan.rounds {
            people = people.end..people.end + count;
            binds.push(turn(pid, &people, concurrency, &bind).await);
            first.push(turn(node.pid(), &people, concurrency, &log_in).await);
            later.push(turn(node.pid(), &people, concurrency, &log_in).await);
        }
        let binds = Summary::of(&binds);
        for (which, logins) in [("first", first), ("later", later)] {
            let logins = Summary::of(&logins);
            let what = format!("{directory}: {which} logins, {concurrency} at once");
            let ratio = logins.rate / binds.rate;
            table.versus(&what, logins, ("binds alone", binds), ratio, Target::None);
        }
    }
}

/// Runs `work` for each of these users, and records the resource usage of the process.
async fn turn<F: Future<Output = ()> + Send>(
    pid: u32,
    people: &Range<usize>,
    concurrency: usize,
    work: &(impl Fn(usize) -> F + Clone + Send + 'static),
) -> Slice {
    let (begun, before, mut tasks) = (Instant::now(), Usage::of(pid), JoinSet::new());
    for offset in 0..concurrency {
        let (people, work) = (
            people.clone().skip(offset).step_by(concurrency),
            work.clone(),
        );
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
