//! Measures leader failover, and whether a cluster under load keeps its leader.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use cluster_tests::http::Connection;
use cluster_tests::node::Node;
use cluster_tests::rest::BASE;
use measurement::load::Load;
use measurement::table::{Table, Target};

use super::catch_up::prepare;
use crate::node::writes::property;
use crate::support::cluster::{BenchCluster, all_cores, wait_for};
use crate::support::scratch_dir;
use crate::support::xmpp::{MeasuredServer, create_users, log_in, runtime};

/// How often the leader fails.
const REPETITIONS: usize = 20;
/// How long a surviving node is observed after the failure: longer than it takes to declare an
/// unresponsive node down.
const OBSERVATION_TIME: Duration = Duration::from_secs(7);
/// How long a cluster is loaded.
const LOAD_DURATION: Duration = Duration::from_secs(60);

/// Sessions per user on a node with many sessions.
pub(crate) const SESSIONS_PER_USER: usize = 10;

/// What happens to the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    /// SIGKILL: its connections close.
    Killed,
    /// SIGSTOP: its connections stay open, and nothing answers.
    Frozen,
}

/// What a client at another node saw.
struct Observation {
    /// The longest time from one successful write to the next, in milliseconds.
    gap: f64,
    errors: usize,
    /// How long the leader stayed in `clustering/nodes`, in milliseconds.
    listed: f64,
}

/// Makes the leader fail repeatedly while a client writes through another node.
pub(crate) fn measure(failure: Failure, table: &mut Table) {
    let scratch = scratch_dir();
    let mut three = BenchCluster::start(scratch.path());
    prepare(&three);
    let mut seen = Vec::new();
    for n in 0..REPETITIONS {
        seen.push(fail(&mut three, failure));
        let Observation {
            gap,
            errors,
            listed,
        } = &seen[n];
        eprintln!("{failure:?} {n}: gap {gap:.0} ms, {errors} errors, listed for {listed:.0} ms");
    }
    let what = format!("leader {failure:?}").to_lowercase();
    let mut row = |name: &str, value: fn(&Observation) -> f64, targets: [Target; 2]| {
        let mut values: Vec<f64> = seen.iter().map(value).collect();
        values.sort_by(f64::total_cmp);
        let [median, worst] = targets;
        let row = format!("{what}: {name}");
        table.figure(
            &format!("{row}, median of {REPETITIONS}"),
            values[REPETITIONS / 2],
            " ms",
            median,
        );
        table.figure(
            &format!("{row}, worst of {REPETITIONS}"),
            values[REPETITIONS - 1],
            " ms",
            worst,
        );
    };
    let gap = [Target::AtMost(1000.0), Target::AtMost(1500.0)];
    row("longest gap between writes", |seen| seen.gap, gap);
    let listed = match failure {
        Failure::Killed => [Target::AtMost(1000.0), Target::None],
        Failure::Frozen => [Target::None, Target::None],
    };
    row("time until it is not listed", |seen| seen.listed, listed);
    let errors = seen.iter().map(|seen| seen.errors).sum::<usize>();
    table.figure(
        &format!("{what}: writes that got an error"),
        errors as f64,
        "",
        Target::AtMost(0.0),
    );
}

fn fail(three: &mut BenchCluster, failure: Failure) -> Observation {
    let senior = wait_for("a senior that leads", || {
        three
            .index_of("senior")
            .filter(|senior| three.index_of("leader") == Some(*senior))
    });
    let survivor = (senior + 1) % 3;
    let address = three.node(survivor).address.clone();
    let mut gone = Duration::ZERO;
    let (gap, errors) = while_writing(&address, || {
        let since = Instant::now();
        match failure {
            Failure::Killed => three.kill(senior),
            Failure::Frozen => three.node(senior).signal("STOP"),
        }
        wait_for("a list without the old leader", || {
            (listed(three.node(survivor)) == Some(2)).then_some(())
        });
        gone = since.elapsed();
        std::thread::sleep(OBSERVATION_TIME.saturating_sub(gone));
    });
    match failure {
        Failure::Killed => three.restart(senior, &all_cores()),
        Failure::Frozen => {
            three.node(senior).signal("CONT");
            three.await_all();
        }
    }
    let milliseconds = |time: Duration| time.as_secs_f64() * 1000.0;
    Observation {
        gap: milliseconds(gap),
        errors,
        listed: milliseconds(gone),
    }
}

fn listed(node: &Node) -> Option<usize> {
    let response = node
        .client()
        .json()
        .absolute("GET", &format!("{BASE}/clustering/nodes"), None);
    (response.status == 200).then(|| response.value()["clusterNodes"].as_array().map(Vec::len))?
}

/// Runs `work` while a client writes to this address.
fn while_writing(address: &str, work: impl FnOnce()) -> (Duration, usize) {
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let writing = scope.spawn(|| write(address, &stop));
        std::thread::sleep(Duration::from_millis(500));
        work();
        stop.store(true, Ordering::Relaxed);
        writing.join().expect("the writer ends")
    })
}

/// Writes on one connection until `stop` is set. Returns the longest time between two successes and
/// the number of failed writes.
fn write(address: &str, stop: &AtomicBool) -> (Duration, usize) {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .expect("a runtime");
    runtime.block_on(async {
        let mut connection = Connection::open(address).await.expect("the node listens");
        let (make, mut last, mut longest) = (property(0), Instant::now(), Duration::ZERO);
        let (mut n, mut errors) = (0, 0);
        while !stop.load(Ordering::Relaxed) {
            n += 1;
            let response = connection.fetch(&make(0, n)).await.expect("an answer");
            if response.status == 200 {
                longest = longest.max(last.elapsed());
                last = Instant::now();
            } else {
                if errors == 0 {
                    eprintln!("{} {}", response.status, response.text());
                }
                errors += 1;
            }
        }
        (longest.max(last.elapsed()), errors)
    })
}

/// Kills a node with `count` sessions, each of which is closed through the Raft log.
pub(crate) fn measure_many_sessions(count: usize, table: &mut Table) {
    let scratch = scratch_dir();
    let mut three = BenchCluster::start(scratch.path());
    prepare(&three);
    let (leader, crowded) = three.leader_and_follower();
    create_users(&three.client(leader).json(), count / SESSIONS_PER_USER);
    let server = MeasuredServer::node(three.node(crowded)).server;
    let (runtime, mut clients) = (runtime(), Vec::new());
    for _ in 0..SESSIONS_PER_USER {
        clients.extend(runtime.block_on(log_in(&server, 0..count / SESSIONS_PER_USER)));
    }
    let address = three.node(leader).address.clone();
    let mut gone = Duration::ZERO;
    let (gap, errors) = while_writing(&address, || {
        let since = Instant::now();
        three.kill(crowded);
        wait_for("the end of all sessions", || {
            (sessions(three.node(leader)) == Some(0)).then_some(())
        });
        gone = since.elapsed();
    });
    let what = format!("a node with {} sessions is killed", clients.len());
    let mut row = |name: &str, value: f64, unit, target| {
        table.figure(&format!("{what}: {name}"), value, unit, target);
    };
    row(
        "all sessions closed",
        gone.as_secs_f64(),
        " s",
        Target::None,
    );
    let gap = gap.as_secs_f64() * 1000.0;
    row("longest gap", gap, " ms", Target::AtMost(1000.0));
    row("failed writes", errors as f64, "", Target::AtMost(0.0));
}

/// How many sessions the cluster has.
pub(crate) fn sessions(node: &Node) -> Option<u64> {
    let counts = node.client().json().get("/system/statistics/sessions");
    counts.value()["clusterSessions"].as_u64()
}

/// Checks that a cluster with overloaded CPUs keeps its leader.
pub(crate) fn measure_leader_stability(table: &mut Table) {
    let scratch = scratch_dir();
    let three = BenchCluster::start(scratch.path());
    prepare(&three);
    let term = || three.overview().and_then(|all| all["term"].as_u64());
    wait_for("a senior that leads", || {
        (three.index_of("senior") == three.index_of("leader")).then_some(())
    });
    let before = wait_for("a term", term);
    let mut loads: Vec<Load> = (0..3)
        .map(|index| Load::open(three.node(index).server(), 256, property(0)))
        .collect();
    std::thread::scope(|scope| {
        for load in &mut loads {
            scope.spawn(|| load.run(LOAD_DURATION));
        }
    });
    let elections = wait_for("a term", term) - before;
    table.figure(
        &format!(
            "elections in {} s with 768 connections that write",
            LOAD_DURATION.as_secs()
        ),
        elections as f64,
        "",
        Target::AtMost(0.0),
    );
}
