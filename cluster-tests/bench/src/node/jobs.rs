//! Creates many users in one job while another client reads.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use cluster_tests::node::Node;
use measurement::table::{Table, Target};

use super::backup::{hearth, measure_process};
use crate::plan::Plan;
use crate::support::scratch_dir;

/// The maximum number of users.
const USERS: usize = 100_000;
/// The pause between two reads.
const PAUSE: Duration = Duration::from_millis(20);

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let users = plan.users.min(USERS);
    let scratch = scratch_dir();
    let (data, lines) = (
        scratch.path().join("data"),
        scratch.path().join("lines.ndjson"),
    );
    let node = Node::start_on(&data);
    write(&lines, users).expect("a file with lines");
    let (alone, is_over) = (reads(&node, || false), AtomicBool::new(false));
    let (time, others) = thread::scope(|scope| {
        let others = scope.spawn(|| reads(&node, || !is_over.load(Ordering::Relaxed)));
        let command = hearth(&["job", "create", "--data-dir"], &data, &lines);
        let (time, _) = measure_process(command);
        is_over.store(true, Ordering::Relaxed);
        (time, others.join().expect("the reader thread finishes"))
    });
    // 300 s for all of them.
    let max_seconds = 300.0 * users as f64 / USERS as f64;
    let what = format!("{users} users by a job");
    table.figure(&what, time, " s", Target::AtMost(max_seconds));
    for (when, time) in [("before", alone), ("meanwhile", others)] {
        let what = format!("{what}: a read {when}, median");
        table.figure(&what, time, " ms", Target::None);
    }
}

/// The median read latency in milliseconds, over 100 reads and then for as long as `keep_going`
/// returns true.
fn reads(node: &Node, keep_going: impl Fn() -> bool) -> f64 {
    let (client, mut times) = (node.client(), Vec::new());
    while times.len() < 100 || keep_going() {
        let since = Instant::now();
        client.get("/users/admin");
        times.push(since.elapsed());
        thread::sleep(PAUSE);
    }
    times.sort_unstable();
    times[times.len() / 2].as_secs_f64() * 1000.0
}

fn write(path: &Path, users: usize) -> io::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    for number in 0..users {
        let body = format!(r#"{{"username":"j{number:06}","password":"pass-{number}"}}"#);
        writeln!(file, r#"{{"method":"POST","path":"users","body":{body}}}"#)?;
    }
    file.flush()
}
