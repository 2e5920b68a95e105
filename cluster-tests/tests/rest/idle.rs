//! An idle node, for tests that count log entries.
//!
//! A new node writes some entries in the background, while it already serves.

use std::time::Duration;

use cluster_tests::metrics::Scrape;
use cluster_tests::{Node, wait_for};

const TIMEOUT: Duration = Duration::from_secs(60);

/// In their first run, these store the limits of the archive and the first checkpoint of cluster time.
const STARTUP_WRITERS: [&str; 2] = ["archive-retention", "cluster-time"];

/// The Raft indexes among the metrics.
pub(crate) const INDEXES: [&str; 3] = [
    "hearth_raft_last_log_index",
    "hearth_raft_committed_index",
    "hearth_raft_applied_index",
];

/// Starts a node, and waits until only requests append to its log.
#[track_caller]
pub(crate) fn start_node() -> Node {
    let node = Node::start();

    for worker in STARTUP_WRITERS {
        let last_run = format!("hearth_worker_last_run_time_seconds{{worker=\"{worker}\"}}");
        scrape_when(&node, worker, |page| page.value(&last_run) > Some(0.0));
    }

    // The first request with the secret causes one more entry, which records the client's network.
    let before = applied_entries(&scrape(&node));
    crate::json(&node, "/groups");
    scrape_when(&node, "the record of the network", |page| {
        applied_entries(page) > before
    });

    node
}

/// The metrics once they agree on the length of the log. The histograms are updated after a write has been answered.
#[track_caller]
pub(crate) fn scrape(node: &Node) -> Scrape {
    scrape_when(node, "all entries to be applied and counted", |page| {
        // The first index is 0.
        let last = Some(applied_entries(page) - 1.0);
        INDEXES.iter().all(|index| page.value(index) == last)
    })
}

fn applied_entries(page: &Scrape) -> f64 {
    page.value("hearth_apply_entries_sum").unwrap()
}

#[track_caller]
fn scrape_when(node: &Node, what: &str, condition: impl Fn(&Scrape) -> bool) -> Scrape {
    wait_for(what, TIMEOUT, || {
        let page = Scrape::of(&node.address);
        match condition(&page) {
            true => Ok(page),
            false => Err(format!("{page:?}")),
        }
    })
}
