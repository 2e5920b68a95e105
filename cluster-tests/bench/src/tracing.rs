//! The cost of request tracing for durable writes, with export off and at the default sample ratio.
//!
//! The baseline is the binary in `HEARTH_BEFORE`, which should be the last commit without tracing.
//! Without it, only the cost of exporting is measured. As in `releases`, the servers take short turns.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use cluster_tests::node::{Node, binary, serve_with_binary};
use measurement::load::{Load, WARM_UP};
use measurement::stats::PairedRatio;
use measurement::table::{Table, Target};

use crate::node::writes::{prepare, property};
use crate::plan::Plan;
use crate::support::scratch_dir;

const EXPORT_OFF_COST_MAX: f64 = 0.01;
const EXPORT_ON_COST_MAX: f64 = 0.05;
const SLICE: Duration = Duration::from_millis(200);
const PAIRS_PER_ROUND: usize = 20;

/// The bytes that the sink has received.
static EXPORTED_BYTES: AtomicU64 = AtomicU64::new(0);

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let scratch = scratch_dir();
    let start = |name: &str, program: &Path, config: &str| {
        start_node(program, &scratch.path().join(name), config)
    };
    let export = format!("[telemetry]\notlp_endpoint = \"http://{}\"\n", start_sink());
    let (off, on) = (start("off", &binary(), ""), start("on", &binary(), &export));
    if let Some(before) = std::env::var_os("HEARTH_BEFORE") {
        let before = start("before", Path::new(&before), "");
        let what = "Export off / no tracing";
        compare(plan, table, what, [&off, &before], EXPORT_OFF_COST_MAX);
        let what = "Export on / no tracing";
        compare(plan, table, what, [&on, &before], EXPORT_ON_COST_MAX);
    } else {
        let what = "Export off / no tracing";
        table.note(what, "skipped: HEARTH_BEFORE is not set");
        let what = "Export on / export off";
        compare(plan, table, what, [&on, &off], EXPORT_ON_COST_MAX);
    }
    let exported = EXPORTED_BYTES.load(Ordering::Relaxed);
    assert!(exported > 0, "no spans were exported");
    table.note("Exported spans", &format!("{} KiB", exported / 1024));
}

fn start_node(program: &Path, data: &Path, config: &str) -> Node {
    let file = data.with_extension("toml");
    std::fs::write(&file, config).expect("a configuration file");
    let mut command = serve_with_binary(program, data, "127.0.0.1:0");
    command.arg("--config").arg(file);
    let node = Node::spawn(command, data);
    prepare(&node);
    node
}

/// Reports the throughput and CPU time of the first node relative to the second.
fn compare(plan: &Plan, table: &mut Table, what: &str, nodes: [&Node; 2], max_cost: f64) {
    let pairs = plan.rounds * PAIRS_PER_ROUND;
    for connections in [1, 64] {
        let mut loads = nodes.map(|node| Load::open(node.server(), connections, property(0)));
        for load in &mut loads {
            load.run(WARM_UP);
        }
        let mut cpu_samples = [Vec::new(), Vec::new()];
        let rate = PairedRatio::sample(pairs, |side| {
            let slice = loads[side].run(SLICE);
            cpu_samples[side].push(slice.usage.cpu as f64 / slice.latencies.len() as f64);
            slice.rate()
        });
        let mut cpu_samples = cpu_samples.map(Vec::into_iter);
        let cpu = PairedRatio::sample(pairs, |side| {
            cpu_samples[side].next().expect("one for each slice")
        });
        let row = format!("{what}: writes, {connections} connections");
        table.paired(&row, "/s", rate, Target::AtLeast(1.0 - max_cost));
        let row = format!("{what}: CPU time per write, {connections} connections");
        table.paired(&row, " µs", cpu, Target::None);
    }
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
