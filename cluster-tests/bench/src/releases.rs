//! Compares this build with the earlier release in `HEARTH_BEFORE`.
//!
//! The speed of a shared machine drifts by more than the 5 % that this benchmark has to resolve. So both
//! servers run throughout and take short turns, and each figure is a [`PairedRatio`] of adjacent samples.

use std::path::Path;
use std::time::Duration;

use cluster_tests::node::{Node, SECRET};
use measurement::load::{Load, SLICE, WARM_UP};
use measurement::stats::PairedRatio;
use measurement::table::{Table, Target};
use measurement::usage::Usage;

use crate::node::lists;
use crate::node::writes::{Kind as Write, prepare, property, roster};
use crate::plan::Plan;
use crate::support::scratch_dir;
use crate::support::xmpp::{
    MeasuredServer, create_users, log_in, runtime, unlimited, unlimited_with_binary,
};
use crate::xmpp::messaging::{Kind, measure_messages};

const RATE_RATIO_MIN: f64 = 0.95;
const CPU_RATIO_MAX: f64 = 1.05;
const WRITE_SLICE: Duration = Duration::from_millis(200);
const WRITE_PAIRS_PER_ROUND: usize = 10;
const CLIENT_PAIRS_PER_ROUND: usize = 2;
const LOGINS_PER_SAMPLE: usize = 200;
const MESSAGES_PER_SENDER: usize = 300;

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let Some(before) = std::env::var_os("HEARTH_BEFORE") else {
        return table.note("An earlier release", "skipped: HEARTH_BEFORE is not set");
    };
    let room = scratch_dir();
    let start = |name: &str| {
        [
            unlimited(&room.path().join(format!("{name}-now"))),
            unlimited_with_binary(
                Path::new(&before),
                &room.path().join(format!("{name}-before")),
            ),
        ]
    };
    measure_user_list(plan, &start("lists"), table);
    let nodes = start("writes");
    for node in &nodes {
        prepare(node);
        create_users(&node.client().json(), LOGINS_PER_SAMPLE);
    }
    let kinds: [(&str, Write); 2] = [("property PUT", property), ("roster POST", roster)];
    for (wave, (what, make)) in (0..).zip(kinds) {
        for connections in [1, 64, 256] {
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

fn measure_user_list(plan: &Plan, nodes: &[Node; 2], table: &mut Table) {
    // Both are filled first, because a server closes a connection that sends no request.
    for node in nodes {
        lists::fill(node.server().0, SECRET);
    }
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
