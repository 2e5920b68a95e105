//! Three nodes of Hearth against three of etcd, loaded at all nodes in turn or at one follower. CPU time and context
//! switches are summed over all three nodes.
//!
//! One load generator drives both: the Go program in `cluster-tests/etcd`, which reaches etcd over
//! gRPC with etcd's own client. `ETCD_BENCH_DIR` names the directory with that program, `load`, and
//! with `etcd`. `make bench-cluster` builds both.

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

use cluster_tests::node::{Node, SECRET, binary};
use cluster_tests::ports::free_address;
use measurement::load::{Generator, interleave};
use measurement::stats::{Slice, Summary};
use measurement::table::{Table, Target};
use measurement::usage::Usage;
use serde_json::Value;

use super::floor::Floor;
use crate::plan::Plan;
use crate::support::cluster::{BenchCluster, wait_for};
use crate::support::contenders::Contender;
use crate::support::latency::Latency;
use crate::support::scratch_dir;

/// Where the requests arrive.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Entry {
    /// In turn, as behind a load balancer.
    AllNodes,
    Follower,
}

/// The operation, its entry, the number of concurrent callers, and the targets: Hearth's rate over etcd's, and etcd's CPU
/// time over Hearth's.
type Workload = (&'static str, Entry, usize, [f64; 2]);

const WORKLOADS: [Workload; 7] = [
    ("write", Entry::AllNodes, 1, [0.9, 1.0]),
    ("write", Entry::AllNodes, 64, [1.2, 1.0]),
    ("read", Entry::AllNodes, 64, [1.0, 1.0]),
    ("write", Entry::Follower, 1, [0.95, 1.0]),
    ("write", Entry::Follower, 64, [1.4, 2.0]),
    ("write", Entry::Follower, 256, [1.4, 2.0]),
    ("read", Entry::Follower, 64, [1.5, 2.0]),
];

const NETWORK_WORKLOADS: [Workload; 3] = [
    ("write", Entry::AllNodes, 1, [1.25, 1.0]),
    ("write", Entry::AllNodes, 64, [1.2, 1.0]),
    ("write", Entry::Follower, 1, [1.4, 1.0]),
];

const PRODUCTION_WORKLOADS: [Workload; 2] = [
    ("write", Entry::Follower, 1, [1.0, 1.0]),
    ("write", Entry::Follower, 64, [1.0, 1.0]),
];

/// How long the CPU time of idle nodes is observed.
const IDLE_TIME: Duration = Duration::from_secs(10);

/// Compares durable writes and linearizable reads, without a warm-up.
pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    compare(Latency::Local, &WORKLOADS, plan, table);
    compare(Latency::Network, &NETWORK_WORKLOADS, plan, table);
    compare(Latency::Production, &PRODUCTION_WORKLOADS, plan, table);
}

fn compare(latency: Latency, workloads: &[Workload], plan: &Plan, table: &mut Table) {
    let Some(tools) = std::env::var_os("ETCD_BENCH_DIR").map(PathBuf::from) else {
        return table.note("Comparison with etcd", "skipped: run `make bench-cluster`");
    };
    let scratch = scratch_dir();
    let members = start_etcd(&tools, scratch.path(), latency);
    let three = BenchCluster::with_latency(&binary(), scratch.path(), 3, latency);
    three.await_senior_leader();
    three.await_idle(); // a new node generates its keys

    etcd_follower(&tools, &members); // waits for their election

    let name = format!("etcd {}", etcd_version(&tools));
    let hearth_pids: Vec<u32> = three.running().map(Node::pid).collect();
    let etcd_pids: Vec<u32> = members.iter().map(|member| member.server().1).collect();
    let setting = match latency {
        Latency::Local => "",
        Latency::Network => ", 1 ms round trips",
        Latency::Production => ", 1 ms round trips and syncs",
    };

    for &(operation, entry, callers, targets) in workloads {
        let [rate_target, cpu_target] = targets.map(Target::AtLeast);
        let (place, hearth_addresses, etcd_addresses) = match entry {
            Entry::AllNodes => (
                "at all nodes",
                three.running().map(|node| &*node.address).collect(),
                members.iter().map(|member| &*member.address).collect(),
            ),
            Entry::Follower => (
                "through a follower",
                vec![&*three.node(three.leader_and_follower().1).address],
                vec![&*etcd_follower(&tools, &members).address],
            ),
        };

        let systems = [
            ("hearth", hearth_addresses.join(","), &hearth_pids),
            ("etcd", etcd_addresses.join(","), &etcd_pids),
        ];
        let loads = systems.map(|(system, addresses, pids)| {
            LoadProcess::start(&tools, system, operation, &addresses, pids, callers)
        });
        let [hearth, etcd] = if (entry, callers, latency) == (Entry::Follower, 1, Latency::Local) {
            interleave_with_floor(loads, scratch.path(), plan, table)
        } else {
            interleave(loads, plan.rounds)
        };
        let what = format!("{operation} {place}, {callers} callers{setting}");
        let row = format!("{what}: rate, Hearth / etcd");
        table.versus(
            &row,
            hearth,
            (&name, etcd),
            hearth.rate / etcd.rate,
            rate_target,
        );
        let row = format!("{what}: CPU time of all nodes per operation, etcd / Hearth");
        table.versus(
            &row,
            hearth,
            (&name, etcd),
            etcd.cpu / hearth.cpu,
            cpu_target,
        );
    }

    if latency == Latency::Local {
        measure_idle(&three, table);
    }
}

fn measure_idle(three: &BenchCluster, table: &mut Table) {
    three.await_idle();
    let before = three.usage();
    std::thread::sleep(IDLE_TIME);
    let cpu = Duration::from_micros((three.usage() - before).cpu) / 3;

    let percent = 100.0 * cpu.div_duration_f64(IDLE_TIME);
    table.figure(
        "CPU time of an idle node",
        percent,
        " % of a core",
        Target::AtMost(0.7),
    );
}

/// Gives the [`Floor`] its turns between those of Hearth and etcd, and reports the latencies of all.
fn interleave_with_floor(
    [mut hearth, mut etcd]: [LoadProcess; 2],
    dir: &Path,
    plan: &Plan,
    table: &mut Table,
) -> [Summary; 2] {
    let [mut sync, mut round_trip, mut write] = [
        Floor::sync(dir),
        Floor::round_trip(),
        Floor::replicated_write(dir),
    ]
    .map(|floor| floor.expect("files and loopback connections"));
    let loads: [&mut dyn Generator; 5] = [
        &mut hearth,
        &mut etcd,
        &mut sync,
        &mut round_trip,
        &mut write,
    ];
    let [hearth, etcd, sync, round_trip, write] = interleave(loads, plan.rounds);
    for (what, floor) in [("one sync", sync), ("two hops", round_trip)] {
        table.figure(
            &format!("floor: p50 of {what}"),
            f64::from(floor.p50),
            " µs",
            Target::None,
        );
    }
    let ratio = f64::from(hearth.p50) / f64::from(write.p50);
    table.versus(
        "p50 of a write through a follower, Hearth / floor",
        hearth,
        ("floor", write),
        ratio,
        Target::None,
    );
    [hearth, etcd]
}

/// Starts three members with etcd's default settings and their data in `dir`.
fn start_etcd(tools: &Path, dir: &Path, latency: Latency) -> [Contender; 3] {
    let program = latency.program(&tools.join("etcd"), dir);
    let listeners = [0, 1, 2].map(|_| free_address());
    let peers = [0, 1, 2].map(|n| format!("http://{}", latency.advertised(&listeners[n])));
    let cluster = [0, 1, 2].map(|n| format!("n{n}={}", peers[n])).join(",");
    [0, 1, 2].map(|n| {
        let address = free_address();
        let process = Command::new(&program)
            .args(["--log-level", "fatal", "--name", &format!("n{n}")])
            .args(["--initial-cluster", &cluster])
            .args(["--listen-client-urls", &format!("http://{address}")])
            .args(["--advertise-client-urls", &format!("http://{address}")])
            .args(["--listen-peer-urls", &format!("http://{}", listeners[n])])
            .args(["--initial-advertise-peer-urls", &peers[n]])
            .arg("--data-dir")
            .arg(dir.join(format!("etcd-{n}")))
            .stdin(Stdio::null())
            .spawn()
            .expect("ETCD_BENCH_DIR has etcd");
        Contender::of(process, address)
    })
}

fn etcd_version(tools: &Path) -> String {
    let output = Command::new(tools.join("etcd")).arg("--version").output();
    let text = String::from_utf8(output.expect("etcd runs").stdout).expect("UTF-8");
    let version = text
        .lines()
        .find_map(|line| line.strip_prefix("etcd Version: "));
    version.expect("etcd prints its version").to_owned()
}

fn etcd_follower<'m>(tools: &Path, members: &'m [Contender]) -> &'m Contender {
    wait_for("etcd's leader", || {
        let output = Command::new(tools.join("load"))
            .arg("follower")
            .args(members.iter().map(|member| &member.address))
            .output()
            .expect("ETCD_BENCH_DIR has the load generator");
        let address = String::from_utf8_lossy(&output.stdout);
        members
            .iter()
            .find(|member| member.address == address.trim())
    })
}

/// A running load generator, which keeps its connections between slices. It is killed when dropped.
struct LoadProcess {
    process: Child,
    results: BufReader<ChildStdout>,
    server_pids: Vec<u32>,
}

impl LoadProcess {
    fn start(
        tools: &Path,
        system: &str,
        operation: &str,
        addresses: &str,
        server_pids: &[u32],
        callers: usize,
    ) -> Self {
        let mut process = Command::new(tools.join("load"))
            .args([system, operation, addresses, &callers.to_string()])
            .env("HEARTH_API_SECRET", SECRET)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("ETCD_BENCH_DIR has the load generator");
        let results = BufReader::new(process.stdout.take().expect("it is piped"));
        Self {
            process,
            results,
            server_pids: server_pids.to_vec(),
        }
    }

    fn server_usage(&self) -> Usage {
        self.server_pids.iter().copied().map(Usage::of).sum()
    }
}

impl Generator for LoadProcess {
    fn slice(&mut self, span: Duration) -> Slice {
        let before = self.server_usage();
        let input = self.process.stdin.as_mut().expect("it is piped");
        writeln!(input, "{}ms", span.as_millis()).expect("the load generator runs");
        let mut line = String::new();
        self.results.read_line(&mut line).expect("its result");
        let usage = self.server_usage() - before;
        let mut result: Value = serde_json::from_str(&line).expect("every request succeeds");
        Slice {
            latencies: serde_json::from_value(result["latencies"].take()).expect("latencies"),
            span: Duration::from_micros(result["span"].as_u64().expect("a span")),
            usage,
        }
    }
}

impl Drop for LoadProcess {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
