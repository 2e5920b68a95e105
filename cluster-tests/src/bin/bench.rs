//! `make bench`: measures the optimised build of `hearth` and prints a table.
//!
//! Usage: `bench [BENCHMARK…] [--users N] [--rounds N] [--entries N] [--sessions N] [--messages N]`
//!
//! - Default: `get`, `lists`, `pagination`, `write`, `create`, `million`, `backup`, `xmpp`,
//!   `logins`.
//! - Change feed: `changes`.
//! - XMPP clients: `publish`, `files`, `entries`.
//! - Migration and bulk loading: `import`, `directory`, `jobs`.
//! - Cluster: `cluster`, `kills`, `freezes`, `steady`, `catch-up`.
//! - XMPP clients of a cluster: `talk`, `talk-rooms`, `phones`, `leaving`, `crowd`.
//! - Comparison with the release in `HEARTH_BEFORE`: `releases`.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::process::Command;

use cluster_tests::bench::{Plan, contenders, run};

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
            "cluster-tests",
            "--bins",
            "--quiet",
        ])
        .status();
    assert!(
        built.is_ok_and(|status| status.success()),
        "hearth does not build"
    );
}
