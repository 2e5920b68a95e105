//! Measures the memory of both servers, and the start time of Hearth.

use std::time::{Duration, Instant};

use cluster_tests::node::Node;
use measurement::stats::median;
use measurement::table::{Table, Target};
use measurement::usage::memory;

use super::server::Openfire;
use crate::support::cluster::{BenchCluster, wait_for};
use crate::support::scratch_dir;

const STARTS: usize = 5;
/// How long the servers get to finish their background work before their memory is read.
const SETTLE_TIME: Duration = Duration::from_secs(3);

/// Openfire is already running, so its start time is unknown.
pub(super) fn measure_start(table: &mut Table) {
    let times = (0..STARTS).map(|_| time_to_ready().as_secs_f64() * 1000.0);

    let what = "Start to ready, with an empty data directory";
    table.figure(what, median(times.collect()), " ms", Target::None);
}

fn time_to_ready() -> Duration {
    let scratch = scratch_dir();
    let begin = Instant::now();

    let node = Node::start_on(scratch.path());
    wait_for("a node that is ready", || {
        (node.client().get("/system/readiness").status == 200).then(|| begin.elapsed())
    })
}

pub(super) fn measure_memory(
    state: &str,
    node: &Node,
    cluster: &BenchCluster,
    openfire: &Openfire,
    table: &mut Table,
) {
    std::thread::sleep(SETTLE_TIME);

    let own = mib(memory(node.pid()));
    let jvm = openfire
        .process
        .map(|jvm| ("Openfire", mib(memory(jvm.root()))));
    table.pair(
        &format!("Resident memory, {state}"),
        "MiB",
        own,
        jvm,
        Target::None,
    );

    let largest = cluster.running().map(|node| memory(node.pid())).max();
    let largest = mib(largest.unwrap_or_default());
    table.figure(
        "The same, largest of three nodes",
        largest,
        " MiB",
        Target::None,
    );

    if let Some(database) = openfire.database {
        let text = match database.memory() {
            Some(bytes) => format!("{:.1} MiB", mib(bytes)),
            None => "readable only for root and the database's user".to_owned(),
        };
        table.note("In addition, Openfire's database", &text);
    }
}

fn mib(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}
