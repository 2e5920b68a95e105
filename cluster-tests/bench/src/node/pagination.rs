//! Compares the CPU time of paging through a sorted list with that of fetching the list whole.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;

use cluster_tests::http::{Connection, request};
use cluster_tests::node::{Node, SECRET};
use cluster_tests::rest::BASE;
use measurement::stats::median;
use measurement::table::{Table, Target};
use measurement::usage::Usage;

use super::backup::{hearth, measure_process};
use crate::plan::Plan;
use crate::support::scratch_dir;

const GROUPS: usize = 100_000;
const LIMIT: usize = 1000;
const RATIO_MAX: f64 = 3.0;
/// CPU time has a resolution of 10 ms, so each sample reads the list several times.
const READS_PER_SAMPLE: usize = 10;

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let groups = plan.users.min(GROUPS);
    let scratch = scratch_dir();
    let (data, lines) = (
        scratch.path().join("data"),
        scratch.path().join("lines.ndjson"),
    );
    let node = Node::start_on(&data);
    write_job(&lines, groups).expect("a file with lines");
    measure_process(hearth(&["job", "create", "--data-dir"], &data, &lines));
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().build().expect("a runtime");
    let sorted_query = format!("?limit={LIMIT}&sort=description");
    for format in ["json", "xml"] {
        let cpu = |query: &str, pages| runtime.block_on(cpu_millis(&node, query, format, pages));
        let (mut whole, mut sorted) = (Vec::new(), Vec::new());
        for _ in 0..plan.rounds {
            whole.push(cpu("", 1));
            sorted.push(cpu(&sorted_query, groups.div_ceil(LIMIT)));
        }
        let (whole, sorted) = (median(whole), median(sorted));
        let what = |how: &str| format!("{groups} groups as {format}, CPU time: {how}");
        table.figure(&what("whole list"), whole, " ms", Target::None);
        table.figure(&what("sorted pages"), sorted, " ms", Target::None);
        let target = Target::AtMost(RATIO_MAX);
        table.figure(
            &what("sorted pages / whole list"),
            sorted / whole,
            "",
            target,
        );
    }
}

/// The node's CPU time for reading all pages once. Every first page sorts the list anew.
async fn cpu_millis(node: &Node, query: &str, format: &str, expected_pages: usize) -> f64 {
    let (address, pid) = node.server();
    let mut connection = Connection::open(address).await.expect("a connection");
    let accept = format!("application/{format}");
    let headers = [("Authorization", SECRET), ("Accept", &accept)];
    let before = Usage::of(pid);
    for _ in 0..READS_PER_SAMPLE {
        let (mut next, mut pages) = (Some(format!("{BASE}/groups{query}")), 0);
        while let Some(target) = next {
            let get = request("GET", &target, &headers, "");
            let page = connection.fetch(&get).await.expect("a page");
            assert_eq!(page.status, 200, "{target}");
            let link = page
                .header("link")
                .and_then(|link| link.split(['<', '>']).nth(1));
            next = link.map(str::to_owned);
            pages += 1;
        }
        assert_eq!(pages, expected_pages);
    }
    (Usage::of(pid) - before).cpu as f64 / 1000.0 / READS_PER_SAMPLE as f64
}

/// The descriptions share a prefix, and their order is unrelated to that of the names.
fn write_job(path: &Path, groups: usize) -> io::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    for number in 0..groups {
        let team = (number as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 40;
        let body = format!(r#"{{"name":"group{number:06}","description":"Project team {team}"}}"#);
        writeln!(file, r#"{{"method":"POST","path":"groups","body":{body}}}"#)?;
    }
    file.flush()
}
