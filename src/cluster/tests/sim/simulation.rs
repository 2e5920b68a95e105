//! Runs hundreds of simulations, one for each seed.
//!
//! `HEARTH_SIM_SEED=n` repeats one of them and prints its trace. `HEARTH_SIM_SEEDS=n` sets how many
//! run, and `HEARTH_TEST_SEED=n` the first seed. The shorter runs always start at 0.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use hearth_base::sync::Mutex;

use super::run::{Scenario, simulate};

/// How many seeds run by default.
const SEEDS: u64 = 200;
/// How many seeds run in CI. They contain all expected events.
const DOZENS_OF_SEEDS: u64 = 40;
/// How many seeds run in `make check`.
const FEW_SEEDS: u64 = 6;
/// How many lines of the trace are printed after a failure.
const TRACE_TAIL_LINES: usize = 80;

/// Events that dozens of simulations must contain. Without them the runs would prove nothing.
const EXPECTED_EVENTS: [&str; 39] = [
    "early commits",
    "delayed acknowledgements",
    "clocks stepped forward",
    "clocks stepped back",
    "majorities stepped",
    "provisional times",
    "deletions held",
    "ups",
    "downs",
    "downs of ended incarnations",
    "transfers",
    "crashes",
    "power cuts",
    "pauses",
    "slow disks",
    "flaky networks",
    "partitions",
    "bridges",
    "cannot receive",
    "cannot send",
    "leases lost",
    "snapshots installed",
    "newer formats",
    "refused",
    "removals",
    "removed processes that stopped",
    "graceful stops",
    "announced stops",
    "campaigns",
    "retries in the log",
    "writes asked again",
    "the senior leads",
    "turns",
    "turns refused",
    "swaps",
    "zones lost",
    "lost voters swapped",
    "lasting transfers",
    "leaders in their zone",
];

const EXPECTED_TRIALS: [&str; 5] = [
    "links cut",
    "one-way links",
    "failures survived",
    "zones survived",
    "drains survived",
];

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable)
        .ok()
        .map(|text| text.parse().unwrap())
}

fn show(scenario: Scenario, seed: u64, violations: &[String]) {
    let trace = simulate(scenario, seed, true).trace;
    println!(
        "{}",
        trace[trace.len().saturating_sub(TRACE_TAIL_LINES)..].join("\n")
    );
    println!(
        "HEARTH_SIM_SEED={seed} replays the full trace\n{}",
        violations[..violations.len().min(10)].join("\n")
    );
}

#[test]
fn a_few_seeds() {
    simulate_seeds(Scenario::Faults, 0, FEW_SEEDS);
}

#[test]
#[ignore = "long"]
fn dozens_of_seeds() {
    simulate_seeds(Scenario::Faults, 0, DOZENS_OF_SEEDS);
}

#[test]
#[ignore = "slow"]
fn hundreds_of_seeds() {
    simulate_selected_seeds(Scenario::Faults);
}

#[test]
fn promises_of_a_few_seeds() {
    simulate_seeds(Scenario::Promises, 0, FEW_SEEDS);
}

/// In this seed, the leader cannot call two of the other four voters, and then a third is stopped.
#[test]
fn a_leader_that_reaches_only_a_minority_is_replaced() {
    simulate_seeds(Scenario::Promises, 23_389, 1);
}

/// In these seeds, two of five voters never hear of the leader, because it cannot call them. Then a third is stopped.
#[test]
fn voters_that_do_not_know_the_leader_help_to_replace_it() {
    simulate_seeds(Scenario::Promises, 2_701_080_983, 1);
    simulate_seeds(Scenario::Promises, 2_701_081_302, 1);
}

#[test]
#[ignore = "long"]
fn promises_of_dozens_of_seeds() {
    simulate_seeds(Scenario::Promises, 0, DOZENS_OF_SEEDS);
}

#[test]
#[ignore = "slow"]
fn promises_of_hundreds_of_seeds() {
    simulate_selected_seeds(Scenario::Promises);
}

#[test]
fn failovers_of_a_few_seeds() {
    simulate_seeds(Scenario::Failover, 0, FEW_SEEDS);
}

#[test]
#[ignore = "slow"]
fn failovers_of_hundreds_of_seeds() {
    simulate_selected_seeds(Scenario::Failover);
}

#[test]
fn skipped_releases_of_a_few_seeds() {
    simulate_seeds(Scenario::Skipping, 0, FEW_SEEDS);
}

#[test]
#[ignore = "slow"]
fn skipped_releases_of_hundreds_of_seeds() {
    simulate_selected_seeds(Scenario::Skipping);
}

fn simulate_selected_seeds(scenario: Scenario) {
    if let Some(seed) = number("HEARTH_SIM_SEED") {
        let verdict = simulate(scenario, seed, true);
        println!("{}\n{:?}", verdict.trace.join("\n"), verdict.counts);
        assert!(
            verdict.violations.is_empty(),
            "{}",
            verdict.violations.join("\n")
        );
        return;
    }
    let first = number("HEARTH_TEST_SEED").unwrap_or(0);
    simulate_seeds(scenario, first, number("HEARTH_SIM_SEEDS").unwrap_or(SEEDS));
}

fn simulate_seeds(scenario: Scenario, first: u64, seeds: u64) {
    let (next, counts, bad) = (
        AtomicU64::new(first),
        Mutex::new(BTreeMap::<_, u64>::new()),
        Mutex::new(Vec::new()),
    );
    let work = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed - first >= seeds || bad.lock().len() >= 5 {
                return;
            }
            let verdict = simulate(scenario, seed, false);
            verdict
                .counts
                .iter()
                .for_each(|(what, times)| *counts.lock().entry(*what).or_default() += times);
            if !verdict.violations.is_empty() {
                bad.lock().push((seed, verdict.violations));
            }
        }
    };
    std::thread::scope(|scope| (0..2).for_each(|_| drop(scope.spawn(work))));
    let (counts, bad) = (counts.into_inner(), bad.into_inner());
    println!("{seeds} seeds: {counts:?}");
    bad.iter()
        .for_each(|(seed, violations)| show(scenario, *seed, violations));
    assert!(
        bad.is_empty(),
        "seeds {:?}",
        bad.iter().map(|(seed, _)| seed).collect::<Vec<_>>()
    );

    let expected: &[&str] = match scenario {
        Scenario::Faults => &EXPECTED_EVENTS,
        Scenario::Promises => &EXPECTED_TRIALS,
        Scenario::Failover => &["campaigns"],
        Scenario::Skipping => &["raises held back"],
    };
    let missing: Vec<_> = expected
        .iter()
        .filter(|what| !counts.contains_key(*what))
        .collect();
    assert!(
        seeds < DOZENS_OF_SEEDS || missing.is_empty(),
        "expected events did not occur: {missing:?}"
    );
}

#[test]
#[ignore = "long"]
fn a_seed_gives_the_same_trace_every_time() {
    // A short trace proves little, and which seeds give one changes with the scenarios.
    let is_long = |&seed: &u64| {
        let [first, second] = [(); 2].map(|()| simulate(Scenario::Faults, seed, true).trace);
        let first_difference = first
            .iter()
            .zip(&second)
            .find(|(first, second)| first != second);
        assert_eq!(first_difference, None, "seed {seed}");
        assert_eq!(first.len(), second.len(), "seed {seed}");
        println!("seed {seed}: {} events", first.len());
        first.len() > 300
    };
    assert_eq!((0..12).filter(is_long).take(4).count(), 4);
}
