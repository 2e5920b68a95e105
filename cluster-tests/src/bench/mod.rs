//! Benchmarks the real binary against baselines on the same machine, interleaved in one run.
//!
//! Absolute figures depend on the machine as much as on the programs; ratios of medians over
//! interleaved slices are more meaningful. All results are printed, including missed targets.

mod backup;
mod cluster;
pub mod contenders;
mod creation;
mod devices;
mod directory;
mod entries;
mod etcd;
mod failover;
mod files;
mod followers;
pub mod http;
mod jobs;
mod leaving;
mod lists;
mod load;
mod million;
mod moving;
mod pagination;
mod phones;
mod publishing;
mod reads;
mod releases;
mod rooms;
mod slapd;
mod stats;
mod table;
mod three;
mod usage;
mod writes;
mod xmpp;

use std::path::PathBuf;

use failover::Failure;
use table::Table;

/// What to measure.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The benchmarks to run, by name. Empty means the default single-node set.
    pub only: Vec<String>,
    /// Users in the large directory.
    pub users: usize,
    /// Slices per contender.
    pub rounds: usize,
    /// Entries that a node has missed when it comes back.
    pub entries: usize,
    /// Sessions on a node that is killed or stops.
    pub sessions: usize,
    /// Messages in a large archive.
    pub messages: usize,
}

impl Plan {
    fn wants(&self, name: &str) -> bool {
        self.only.is_empty() || self.selects_explicitly(name)
    }

    fn selects_explicitly(&self, name: &str) -> bool {
        self.only.iter().any(|only| only == name)
    }
}

/// Creates a directory for a run's data next to the build, so that it is on the same disk.
pub fn scratch_dir() -> tempfile::TempDir {
    let beside = std::env::current_exe()
        .ok()
        .and_then(|me| me.parent().map(PathBuf::from))
        .expect("a program has a directory");
    tempfile::Builder::new()
        .prefix("bench-")
        .tempdir_in(beside)
        .expect("a directory for the run")
}

/// Measures and prints.
pub fn run(plan: &Plan) {
    let mut table = Table::default();
    if plan.wants("get") {
        reads::measure(plan, &mut table);
    }
    if plan.wants("lists") {
        lists::measure(plan, &mut table);
    }
    if plan.wants("pagination") {
        pagination::measure(plan, &mut table);
    }
    if plan.wants("write") {
        writes::measure(plan, &mut table);
    }
    if plan.wants("create") {
        creation::measure(plan, &mut table);
    }
    if plan.wants("million") {
        million::measure(plan, &mut table);
    }
    if plan.wants("backup") {
        backup::measure(plan, &mut table);
    }
    if plan.wants("xmpp") {
        xmpp::measure(&mut table);
    }
    if plan.wants("logins") {
        devices::measure(&mut table);
    }
    if plan.selects_explicitly("releases") {
        releases::measure(plan, &mut table);
    }
    if plan.selects_explicitly("entries") {
        entries::measure(&mut table);
    }
    if plan.selects_explicitly("files") {
        files::measure(plan, &mut table);
    }
    if plan.selects_explicitly("publish") {
        publishing::measure(&mut table);
    }
    if plan.selects_explicitly("changes") {
        followers::measure(&mut table);
    }
    if plan.selects_explicitly("directory") {
        directory::measure(plan, &mut table);
    }
    if plan.selects_explicitly("import") {
        moving::measure(plan, &mut table);
    }
    if plan.selects_explicitly("jobs") {
        jobs::measure(plan, &mut table);
    }
    if plan.selects_explicitly("talk") {
        xmpp::measure_latency(&mut table);
    }
    if plan.selects_explicitly("phones") {
        phones::measure(&mut table);
    }
    if plan.selects_explicitly("leaving") {
        leaving::measure(plan.sessions, &mut table);
    }
    if plan.selects_explicitly("talk-rooms") {
        rooms::measure_latency(&mut table);
    }
    if plan.selects_explicitly("cluster") {
        etcd::measure(plan, &mut table);
    }
    if plan.selects_explicitly("kills") {
        failover::measure(Failure::Killed, &mut table);
    }
    if plan.selects_explicitly("freezes") {
        failover::measure(Failure::Frozen, &mut table);
    }
    if plan.selects_explicitly("crowd") {
        failover::measure_many_sessions(plan.sessions, &mut table);
    }
    if plan.selects_explicitly("steady") {
        failover::measure_leader_stability(&mut table);
    }
    if plan.selects_explicitly("catch-up") {
        cluster::catch_up(plan, &mut table);
    }
    println!("\n{table}");
}
