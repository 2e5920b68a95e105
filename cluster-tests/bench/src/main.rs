//! `make bench`: measures the optimised build of `hearth` and prints a table.
//!
//! Baselines run on the same machine, interleaved with Hearth. Absolute figures depend on the machine
//! as much as on the programs, so ratios of medians are more meaningful. All results are printed,
//! including missed targets.
//!
//! Usage: `bench [BENCHMARK…] [--users N] [--rounds N] [--entries N] [--sessions N] [--messages N]`
//!
//! - Default: `get`, `lists`, `pagination`, `write`, `create`, `million`, `backup`, `xmpp`,
//!   `logins`.
//! - Change feed: `changes`.
//! - XMPP clients: `publish`, `files`, `entries`.
//! - Migration and bulk loading: `import`, `directory`, `jobs`.
//! - Cluster: `cluster`, `kills`, `freezes`, `steady`, `catch-up`.
//! - Capacity by cluster size and by data size: `capacity-nodes`, `capacity-data`.
//! - XMPP clients of a cluster: `talk`, `talk-rooms`, `phones`, `leaving`, `crowd`, `bosh`.
//! - The chat API of a cluster: `chat`, `chat-search`, `conversations`.
//! - Comparison with the release in `HEARTH_BEFORE`: `releases`.
//! - The cost of request tracing and the metrics history: `tracing`.
//! - Every one of them: `all`.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod cluster;
mod node;
mod plan;
mod releases;
mod support;
mod tracing;
mod xmpp;

use std::process::Command;

use measurement::table::Table;

use crate::cluster::failover::Failure;
use crate::plan::Plan;
use crate::support::contenders;

fn main() {
    let mut args = std::env::args().skip(1);
    let mut plan = Plan {
        only: Vec::new(),
        users: 1_000_000,
        rounds: 7,
        entries: 1_000_000,
        sessions: 10_000,
        messages: 10_000_000,
    };
    while let Some(arg) = args.next() {
        let mut number = || {
            args.next()
                .and_then(|text| text.parse().ok())
                .expect("a number follows")
        };
        match arg.as_str() {
            contenders::BARE => return contenders::serve_bare(&args.next().expect("a body")),
            "--users" => plan.users = number(),
            "--rounds" => plan.rounds = number(),
            "--entries" => plan.entries = number(),
            "--sessions" => plan.sessions = number(),
            "--messages" => plan.messages = number(),
            option if option.starts_with('-') => panic!("unknown option {option}"),
            _ => plan.only.push(arg),
        }
    }
    if std::env::var_os("HEARTH_BIN").is_none() {
        build();
    }
    run(&plan);
}

/// Measures and prints.
fn run(plan: &Plan) {
    let mut table = Table::default();
    if plan.wants("get") {
        node::reads::measure(plan, &mut table);
    }
    if plan.wants("lists") {
        node::lists::measure(plan, &mut table);
    }
    if plan.wants("pagination") {
        node::pagination::measure(plan, &mut table);
    }
    if plan.wants("write") {
        node::writes::measure(plan, &mut table);
    }
    if plan.wants("create") {
        node::user_creation::measure(plan, &mut table);
    }
    if plan.wants("million") {
        node::million_users::measure(plan, &mut table);
    }
    if plan.wants("backup") {
        node::backup::measure(plan, &mut table);
    }
    if plan.wants("xmpp") {
        xmpp::messaging::measure(&mut table);
    }
    if plan.wants("logins") {
        xmpp::logins::measure(&mut table);
    }
    if plan.selects_explicitly("releases") {
        releases::measure(plan, &mut table);
    }
    if plan.selects_explicitly("tracing") {
        tracing::measure(plan, &mut table);
    }
    if plan.selects_explicitly("entries") {
        xmpp::entry_budget::measure(&mut table);
    }
    if plan.selects_explicitly("files") {
        xmpp::file_transfer::measure(plan, &mut table);
    }
    if plan.selects_explicitly("publish") {
        xmpp::pubsub::measure(&mut table);
    }
    if plan.selects_explicitly("changes") {
        node::change_feed::measure(&mut table);
    }
    if plan.selects_explicitly("directory") {
        node::ldap::measure(plan, &mut table);
    }
    if plan.selects_explicitly("import") {
        node::import::measure(plan, &mut table);
    }
    if plan.selects_explicitly("jobs") {
        node::jobs::measure(plan, &mut table);
    }
    if plan.selects_explicitly("talk") {
        xmpp::messaging::measure_latency(&mut table);
    }
    if plan.selects_explicitly("bosh") {
        xmpp::bosh::measure(plan, &mut table);
    }
    if plan.selects_explicitly("phones") {
        xmpp::mobile::measure(&mut table);
    }
    if plan.selects_explicitly("leaving") {
        cluster::shutdown::measure(plan.sessions, &mut table);
    }
    if plan.selects_explicitly("talk-rooms") {
        xmpp::muc::measure_latency(&mut table);
    }
    if plan.selects_explicitly("chat") {
        cluster::chat::measure(plan, &mut table);
    }
    if plan.selects_explicitly("chat-search") {
        cluster::chat::measure_search(plan, &mut table);
    }
    if plan.selects_explicitly("conversations") {
        cluster::chat::measure_conversations(plan, &mut table);
    }
    if plan.selects_explicitly("cluster") {
        cluster::etcd::measure(plan, &mut table);
    }
    if plan.selects_explicitly("kills") {
        cluster::failover::measure(Failure::Killed, &mut table);
    }
    if plan.selects_explicitly("freezes") {
        cluster::failover::measure(Failure::Frozen, &mut table);
    }
    if plan.selects_explicitly("crowd") {
        cluster::failover::measure_many_sessions(plan.sessions, &mut table);
    }
    if plan.selects_explicitly("steady") {
        cluster::failover::measure_leader_stability(&mut table);
    }
    if plan.selects_explicitly("catch-up") {
        cluster::catch_up::measure(plan, &mut table);
    }
    if plan.selects_explicitly("capacity-nodes") {
        cluster::capacity::measure_nodes(plan, &mut table);
    }
    if plan.selects_explicitly("capacity-data") {
        cluster::capacity::measure_data(plan, &mut table);
    }
    println!("\n{table}");
}

/// Builds the `hearth` binary next to this one from the current sources.
fn build() {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let built = Command::new(cargo)
        .args([
            "build",
            "--profile",
            "dist",
            "--package",
            "hearth",
            "--package",
            "benchmarks",
            "--bins",
            "--quiet",
        ])
        .status();
    assert!(
        built.is_ok_and(|status| status.success()),
        "hearth does not build"
    );
}
