//! Measures how a node that catches up affects the throughput of its cluster.

use std::io::Write;
use std::time::{Duration, Instant};

use measurement::load::Load;
use measurement::table::{Table, Target};

use crate::node::writes::property;
use crate::plan::Plan;
use crate::support::cluster::{BenchCluster, all_cores, pin_to_cores};
use crate::support::scratch_dir;

/// Properties that are written to.
const KEYS: usize = 256;

/// Creates the properties that are written to.
pub(crate) fn prepare(three: &BenchCluster) {
    for n in 0..KEYS {
        three.client(0).body(
            "POST",
            "/system/properties",
            &format!(r#"{{"key":"bench.p{n}","value":"none"}}"#),
        );
    }
}

/// The core for the node that catches up, as if it had its own machine. The other nodes and the
/// load are pinned to the first core.
const OWN_CORE: &str = "1";

/// A node that was down catches up while the others are under load.
pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let scratch = scratch_dir();
    let mut three = BenchCluster::start(scratch.path());
    prepare(&three);
    let (leader, follower) = three.leader_and_follower();
    let late = 3 - leader - follower;
    three.kill(late);
    let mut load = Load::open(three.node(follower).server(), 64, property(0));
    let since = Instant::now();
    let mut written = 0;
    while written < plan.entries {
        written += load.run(Duration::from_secs(5)).latencies.len();
        eprint!(
            "\r{written} entries after {:.0} s",
            since.elapsed().as_secs_f64()
        );
        let _ = std::io::stderr().flush();
    }
    eprintln!();
    let rate = |load: &mut Load, seconds| {
        let slice = load.run(Duration::from_secs(seconds));
        slice.latencies.len() as f64 / slice.span.as_secs_f64()
    };
    let cores = all_cores();
    if cores == "0-0" {
        return table.note("Catching up", "skipped: that takes two cores");
    }
    pin_to_cores("0", &three);
    let alone = rate(&mut load, 10);
    let back = std::thread::scope(|scope| {
        let restarted = scope.spawn(|| {
            let since = Instant::now();
            three.restart(late, OWN_CORE);
            since.elapsed()
        });
        let mut rates = Vec::new();
        while !restarted.is_finished() || rates.is_empty() {
            rates.push(rate(&mut load, 1));
        }
        (restarted.join().expect("it comes back"), rates)
    });
    pin_to_cores(&cores, &three);
    let ratios: Vec<f64> = back.1.iter().map(|rate| rate / alone).collect();
    eprintln!("relative throughput per second: {ratios:.2?}");
    let (all, min) = (
        ratios.iter().sum::<f64>() / ratios.len() as f64,
        ratios.iter().copied().fold(f64::INFINITY, f64::min),
    );
    table.figure(
        &format!("a node that missed {written} entries catches up in"),
        back.0.as_secs_f64(),
        " s",
        Target::None,
    );
    table.figure(
        "relative throughput of the other two nodes during catch-up",
        all,
        "",
        Target::AtLeast(0.8),
    );
    table.figure("the same, in the worst second", min, "", Target::None);
}
