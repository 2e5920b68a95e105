//! Compares this build with the earlier release in `HEARTH_BEFORE`.
//!
//! The speed of a shared machine drifts by more than the 5 % that this benchmark has to resolve. So both
//! servers run throughout and take short turns, and each figure is a [`PairedRatio`] of adjacent samples.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster_tests::node::{Node, SECRET};
use measurement::load::{Load, SLICE, WARM_UP};
use measurement::stats::PairedRatio;
use measurement::table::{Table, Target};
use measurement::usage::Usage;

use crate::node::lists;
use crate::node::writes::{CONNECTIONS, Kind as Write, prepare, property, roster, warm_up};
use crate::plan::Plan;
use crate::support::cluster::BenchCluster;
use crate::support::scratch_dir;
use crate::support::xmpp::{
    MeasuredServer, create_users, log_in, runtime, unlimited, unlimited_with_binary,
};
use crate::xmpp::messaging::{Kind, measure_messages};

const RATE_RATIO_MIN: f64 = 0.95;
const CPU_RATIO_MAX: f64 = 1.05;
const WRITE_SLICE: Duration = Duration::from_millis(200);
const IDLE_SLICE: Duration = Duration::from_secs(5);
const WRITE_PAIRS_PER_ROUND: usize = 10;
const CLIENT_PAIRS_PER_ROUND: usize = 2;
const LOGINS_PER_SAMPLE: usize = 200;
const MESSAGES_PER_SENDER: usize = 300;

/// The binary in `HEARTH_BEFORE`. Without one, the table says that the benchmark is skipped.
fn earlier_binary(table: &mut Table) -> Option<PathBuf> {
    let before = std::env::var_os("HEARTH_BEFORE").map(PathBuf::from);
    if before.is_none() {
        table.note("An earlier release", "skipped: HEARTH_BEFORE is not set");
    }
    before
}

fn start_nodes(before: &Path, dir: &Path) -> [Node; 2] {
    [
        unlimited(&dir.join("now")),
        unlimited_with_binary(before, &dir.join("before")),
    ]
}

/// Compares clusters of three nodes: idle, and with writes at a follower.
pub(crate) fn measure_cluster(plan: &Plan, table: &mut Table) {
    let Some(before) = earlier_binary(table) else {
        return;
    };
    let scratch = [scratch_dir(), scratch_dir()];
    let clusters = [
        BenchCluster::start(scratch[0].path()),
        BenchCluster::with_binary(&before, scratch[1].path(), 3),
    ];
    let followers = clusters
        .each_ref()
        .map(|cluster| cluster.node((cluster.await_senior_leader() + 1) % 3));
    measure_idle(plan, &clusters, table);
    followers.into_iter().for_each(warm_up);
    for connections in CONNECTIONS {
        let mut loads = followers.map(|node| Load::open(node.server(), connections, property(0)));
        for load in &mut loads {
            load.run(WARM_UP);
        }
        let mut costs = [Vec::new(), Vec::new()];
        let rates = PairedRatio::sample(plan.rounds * WRITE_PAIRS_PER_ROUND, |side| {
            let before = clusters[side].usage();
            let slice = loads[side].run(WRITE_SLICE);
            let used = clusters[side].usage() - before;
            costs[side].push(used.cpu as f64 / slice.latencies.len() as f64);
            slice.rate()
        });
        let [now, before] = costs;
        let costs: Vec<[f64; 2]> = now.into_iter().zip(before).map(Into::into).collect();
        let what = format!("three nodes, {connections} connections");
        table.paired(
            &format!("{what}: writes"),
            "/s",
            rates,
            Target::AtLeast(RATE_RATIO_MIN),
        );
        let what = format!("{what}: CPU time of all nodes per write");
        table.paired(
            &what,
            " µs",
            PairedRatio::of(&costs),
            Target::AtMost(CPU_RATIO_MAX),
        );
    }
}

/// Idle clusters do not compete, so both are sampled at the same time.
fn measure_idle(plan: &Plan, clusters: &[BenchCluster; 2], table: &mut Table) {
    clusters.iter().for_each(BenchCluster::await_idle);
    let sample = |_| {
        let before = clusters.each_ref().map(BenchCluster::usage);
        std::thread::sleep(IDLE_SLICE);
        [0, 1].map(|side| {
            let millis = (clusters[side].usage() - before[side]).cpu as f64 / 1000.0;
            millis / IDLE_SLICE.as_secs_f64() / clusters[side].nodes.len() as f64
        })
    };
    let samples: Vec<[f64; 2]> = (0..plan.rounds).map(sample).collect();
    let what = "three nodes: CPU time of an idle node";
    table.paired(
        what,
        " ms/s",
        PairedRatio::of(&samples),
        Target::AtMost(CPU_RATIO_MAX),
    );
}

/// Compares standalone nodes: writes, logins and messages.
pub(crate) fn measure_node(plan: &Plan, table: &mut Table) {
    let Some(before) = earlier_binary(table) else {
        return;
    };
    let scratch = scratch_dir();
    let nodes = start_nodes(&before, scratch.path());
    for node in &nodes {
        prepare(node);
        create_users(&node.client().json(), LOGINS_PER_SAMPLE);
    }
    let kinds: [(&str, Write); 2] = [("property PUT", property), ("roster POST", roster)];
    for (wave, (what, make)) in (0..).zip(kinds) {
        for connections in CONNECTIONS {
            let wave = wave * 1000 + connections as u64;
            let mut loads = nodes
                .each_ref()
                .map(|node| Load::open(node.server(), connections, make(wave)));
            for load in &mut loads {
                load.run(WARM_UP);
            }
            let rate = |side: usize| loads[side].run(WRITE_SLICE).rate();
            let ratio = PairedRatio::sample(plan.rounds * WRITE_PAIRS_PER_ROUND, rate);
            let what = format!("{what}, {connections} connections");
            table.paired(&what, "/s", ratio, Target::AtLeast(RATE_RATIO_MIN));
        }
    }
    measure_clients(plan, &nodes.each_ref().map(MeasuredServer::node), table);
}

pub(crate) fn measure_user_list(plan: &Plan, table: &mut Table) {
    let Some(before) = earlier_binary(table) else {
        return;
    };
    let scratch = scratch_dir();
    let nodes = start_nodes(&before, scratch.path());
    // Both are filled first, because a server closes a connection that sends no request.
    std::thread::scope(|scope| {
        for (address, _) in nodes.iter().map(Node::server) {
            scope.spawn(move || lists::fill(address, SECRET));
        }
    });
    let mut loads = nodes
        .each_ref()
        .map(|node| lists::open_load(node.server(), SECRET, "/users", "json"));
    let cpu = |side: usize| {
        let slice = loads[side].run(SLICE);
        slice.usage.cpu as f64 / slice.latencies.len() as f64
    };
    let ratio = PairedRatio::sample(plan.rounds * CLIENT_PAIRS_PER_ROUND, cpu);
    let what = "CPU time for listing 10,000 users in JSON";
    table.paired(what, " µs", ratio, Target::AtMost(CPU_RATIO_MAX));
}

fn measure_clients(plan: &Plan, nodes: &[MeasuredServer; 2], table: &mut Table) {
    let costs = [
        ("a login", None),
        ("an archived message", Some(Kind::Text)),
        ("a chat state", Some(Kind::ChatState)),
    ];
    for (what, kind) in costs {
        let cpu = |side: usize| match kind {
            Some(kind) => {
                runtime()
                    .block_on(measure_messages(&nodes[side], kind, MESSAGES_PER_SENDER))
                    .0
            }
            None => runtime().block_on(login_cpu_micros(&nodes[side])),
        };
        let ratio = PairedRatio::sample(plan.rounds * CLIENT_PAIRS_PER_ROUND, cpu);
        let what = format!("CPU time for {what}");
        table.paired(&what, " µs", ratio, Target::AtMost(CPU_RATIO_MAX));
    }
}

async fn login_cpu_micros(node: &MeasuredServer) -> f64 {
    let before = Usage::of(node.pid);
    drop(log_in(&node.server, 0..LOGINS_PER_SAMPLE).await);
    (Usage::of(node.pid) - before).cpu as f64 / LOGINS_PER_SAMPLE as f64
}
