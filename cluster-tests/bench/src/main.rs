//! `make bench`: measures the optimised build of `hearth` and prints a table.
//!
//! Baselines run on the same machine, interleaved with Hearth. Absolute figures depend on the machine
//! as much as on the programs, so ratios of medians are more meaningful. All results are printed,
//! including missed targets. A benchmark that loses a session, a message or a request fails.
//!
//! Usage: `bench [BENCHMARK…] [--users N] [--rounds N] [--sessions N] [--messages N] [--warm-up SECONDS]`
//!
//! docs/design/benchmarks.md says what each benchmark measures. The name `all` selects every one
//! that has figures there, except `openfire`, which needs a running Openfire.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod cluster;
mod node;
mod openfire;
mod plan;
mod releases;
mod support;
mod xmpp;

use std::process::Command;

use measurement::table::Table;

use crate::cluster::failover::Failure;
use crate::plan::Plan;
use crate::support::contenders;

/// A name, and the function that adds its rows to the table.
type Benchmark = (&'static str, fn(&Plan, &mut Table));

/// The benchmarks that run if none is named.
const DEFAULT: &[Benchmark] = &[
    ("get", node::reads::measure),
    ("lists", node::lists::measure),
    ("write", node::writes::measure),
    ("create", node::user_creation::measure),
    ("million", node::million_users::measure),
    ("backup", node::backup::measure),
    ("xmpp", |_, table| xmpp::messaging::measure(table)),
];

const OTHERS: &[Benchmark] = &[
    ("releases", releases::measure_node),
    ("releases-list", releases::measure_user_list),
    ("releases-cluster", releases::measure_cluster),
    ("import", node::import::measure),
    ("talk", |_, table| xmpp::messaging::measure_latency(table)),
    ("talk-rooms", |_, table| xmpp::muc::measure_latency(table)),
    ("chat", cluster::chat::measure),
    ("conversations", cluster::chat::measure_conversations),
    ("cluster", cluster::etcd::measure),
    ("kills", |_, table| {
        cluster::failover::measure(Failure::Killed, table)
    }),
    ("freezes", |_, table| {
        cluster::failover::measure(Failure::Frozen, table)
    }),
    ("leaving", |plan, table| {
        cluster::shutdown::measure(plan.sessions, table)
    }),
    ("capacity-nodes", cluster::capacity::measure_nodes),
    ("capacity-data", cluster::capacity::measure_data),
];

/// The benchmarks that need a server which they cannot start.
const EXTERNAL: &[Benchmark] = &[("openfire", openfire::measure)];

/// Further workloads for `deploy/pgo.sh`, whose figures are not published.
const TRAINING: &[Benchmark] = &[
    ("pagination", node::pagination::measure),
    ("logins", |_, table| xmpp::logins::measure(table)),
    ("publish", |_, table| xmpp::pubsub::measure(table)),
    ("chat-search", cluster::chat::measure_search),
];

fn main() {
    let mut selected: Vec<&Benchmark> = Vec::new();
    let mut args = std::env::args().skip(1);
    let mut plan = Plan {
        users: 1_000_000,
        rounds: 7,
        sessions: 9_000,
        messages: 1_000_000,
        warm_up: 15,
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
            "--sessions" => plan.sessions = number(),
            "--messages" => plan.messages = number(),
            "--warm-up" => plan.warm_up = number(),
            option if option.starts_with('-') => panic!("unknown option {option}"),
            "all" => selected.extend(DEFAULT.iter().chain(OTHERS)),
            name => selected.push(named(name)),
        }
    }
    if std::env::var_os("HEARTH_BIN").is_none() {
        build();
    }
    if selected.is_empty() {
        selected.extend(DEFAULT);
    }
    let mut table = Table::default();
    for (_, measure) in selected {
        measure(&plan, &mut table);
    }
    println!("\n{table}");
}

fn all() -> impl Iterator<Item = &'static Benchmark> {
    DEFAULT.iter().chain(OTHERS).chain(EXTERNAL).chain(TRAINING)
}

fn named(name: &str) -> &'static Benchmark {
    all().find(|(known, _)| *known == name).unwrap_or_else(|| {
        let names: Vec<&str> = all().map(|(name, _)| *name).collect();
        panic!("unknown benchmark {name}; choose from {}", names.join(", "))
    })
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
