//! The cost of request tracing and the metrics history for durable writes, with export off and at the
//! default sample ratio.
//!
//! The baseline is the same binary with both turned off. The servers take short turns, and each is
//! frozen during the other's turn, so that background work such as sampling slows only its own side.
//! Every round starts new server processes, and the margin is computed over the rounds, so it includes
//! the differences between processes.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use cluster_tests::node::{Node, binary, serve_with_binary};
use measurement::load::Load;
use measurement::stats::PairedRatio;
use measurement::table::{Table, Target};
use rustix::process::{Pid, Signal, kill_process};

use crate::node::writes::{prepare, property};
use crate::plan::Plan;
use crate::support::scratch_dir;

const SLICE: Duration = Duration::from_millis(50);
const WARM_UP: Duration = Duration::from_millis(300);
const PAIRS_PER_ROUND: usize = 40;
const BASELINE: &str = "[telemetry]\nhistory = false\ntracing = false\n";
const CONNECTIONS: [usize; 2] = [1, 64];

/// The bytes that the sink has received.
static EXPORTED_BYTES: AtomicU64 = AtomicU64::new(0);

/// The mean of each of the two servers in one round.
struct Round {
    rate: [f64; 2],
    cpu: [f64; 2],
}

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let export = format!("[telemetry]\notlp_endpoint = \"http://{}\"\n", start_sink());
    // A smaller cost takes more rounds to resolve.
    compare(8 * plan.rounds, table, "Export off", "", 0.01);
    compare(2 * plan.rounds, table, "Export on", &export, 0.05);
    let exported = EXPORTED_BYTES.load(Ordering::Relaxed);
    assert!(exported > 0, "no spans were exported");
    table.note("Exported spans", &format!("{} KiB", exported / 1024));
}

fn start_node(config: &str, data: &Path) -> Node {
    let file = data.with_extension("toml");
    std::fs::write(&file, config).expect("a configuration file");
    let mut command = serve_with_binary(&binary(), data, "127.0.0.1:0");
    command.arg("--config").arg(file);
    let node = Node::spawn(command, data);
    prepare(&node);
    node
}

/// Reports the throughput and CPU time with `config`, relative to the baseline.
fn compare(rounds: usize, table: &mut Table, what: &str, config: &str, max_cost: f64) {
    let setups = [config, BASELINE];
    let mut results = CONNECTIONS.map(|_| Vec::<Round>::new());
    for _ in 0..rounds {
        let scratch = scratch_dir();
        let nodes = [0_usize, 1]
            .map(|side| start_node(setups[side], &scratch.path().join(format!("node{side}"))));
        for (connections, rounds) in CONNECTIONS.into_iter().zip(&mut results) {
            rounds.push(run_round(&nodes, connections));
        }
    }
    for (connections, rounds) in CONNECTIONS.into_iter().zip(results) {
        let (rates, cpu): (Vec<_>, Vec<_>) =
            rounds.iter().map(|round| (round.rate, round.cpu)).unzip();
        let row = format!("{what} / no tracing or history: writes, {connections} connections");
        table.paired(
            &row,
            "/s",
            PairedRatio::of(&rates),
            Target::AtLeast(1.0 - max_cost),
        );
        let row = format!(
            "{what} / no tracing or history: CPU time per write, {connections} connections"
        );
        table.paired(&row, " µs", PairedRatio::of(&cpu), Target::None);
    }
}

fn run_round(nodes: &[Node; 2], connections: usize) -> Round {
    let mut loads = nodes
        .each_ref()
        .map(|node| Load::open(node.server(), connections, property(0)));
    for load in &mut loads {
        load.run(WARM_UP);
    }
    let (mut cpu, mut writes) = ([0_u64; 2], [0_usize; 2]);
    let rate = PairedRatio::sample(PAIRS_PER_ROUND, |side| {
        signal(&nodes[1 - side], Signal::STOP);
        signal(&nodes[side], Signal::CONT);
        let slice = loads[side].run(SLICE);
        cpu[side] += slice.usage.cpu;
        writes[side] += slice.latencies.len();
        slice.rate()
    });
    for node in nodes {
        signal(node, Signal::CONT);
    }
    Round {
        rate: rate.means,
        cpu: [0_usize, 1].map(|side| cpu[side] as f64 / writes[side] as f64),
    }
}

/// Unlike [`Node::signal`], this starts no process, which would disturb a short turn.
fn signal(node: &Node, signal: Signal) {
    let pid = Pid::from_raw(node.pid().cast_signed()).expect("a process id");
    kill_process(pid, signal).expect("the node runs");
}

/// Starts an OTLP/HTTP receiver that discards everything.
fn start_sink() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("its address");
    thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            thread::spawn(move || discard_requests(stream));
        }
    });
    address
}

fn discard_requests(stream: TcpStream) -> io::Result<()> {
    let (mut stream, mut length) = (BufReader::new(stream), 0_u64);
    loop {
        let mut line = String::new();
        if stream.read_line(&mut line)? == 0 {
            return Ok(());
        }
        if let Some(value) = line.to_ascii_lowercase().strip_prefix("content-length:") {
            length = value.trim().parse().expect("a number");
        }
        if line == "\r\n" {
            let read = io::copy(&mut stream.by_ref().take(length), &mut io::sink())?;
            EXPORTED_BYTES.fetch_add(read, Ordering::Relaxed);
            let response = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";
            stream.get_mut().write_all(response)?;
        }
    }
}
