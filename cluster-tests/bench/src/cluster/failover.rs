//! Measures leader failover.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use cluster_tests::http::Connection;
use cluster_tests::node::Node;
use cluster_tests::rest::BASE;
use measurement::table::{Table, Target};

use crate::node::writes::{property, warm_up};
use crate::support::cluster::{BenchCluster, wait_for};
use crate::support::scratch_dir;

/// How often the leader fails.
const REPETITIONS: usize = 20;
/// How long a surviving node is observed after it has stopped listing the old leader.
const OBSERVATION_TIME: Duration = Duration::from_secs(1);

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
    /// How long the leader stayed in `clustering/nodes`, in milliseconds.
    listed: f64,
}

/// Makes the leader fail repeatedly while a client writes through another node.
pub(crate) fn measure(failure: Failure, table: &mut Table) {
    let scratch = scratch_dir();
    let mut three = BenchCluster::start(scratch.path());
    warm_up(three.node(0));
    let mut seen = Vec::new();
    for n in 0..REPETITIONS {
        seen.push(fail(&mut three, failure));
        let Observation { gap, listed } = &seen[n];
        eprintln!("{failure:?} {n}: gap {gap:.0} ms, listed for {listed:.0} ms");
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
    let gap = while_writing(&address, || {
        let since = Instant::now();
        match failure {
            Failure::Killed => three.kill(senior),
            Failure::Frozen => three.node(senior).signal("STOP"),
        }
        wait_for("a list without the old leader", || {
            (listed(three.node(survivor)) == Some(2)).then_some(())
        });
        gone = since.elapsed();
        std::thread::sleep(OBSERVATION_TIME);
    });
    match failure {
        Failure::Killed => three.restart(senior),
        Failure::Frozen => {
            three.node(senior).signal("CONT");
            three.await_all();
        }
    }
    let milliseconds = |time: Duration| time.as_secs_f64() * 1000.0;
    Observation {
        gap: milliseconds(gap),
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
fn while_writing(address: &str, work: impl FnOnce()) -> Duration {
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let writing = scope.spawn(|| write(address, &stop));
        std::thread::sleep(Duration::from_millis(500));
        work();
        stop.store(true, Ordering::Relaxed);
        writing.join().expect("the writer ends")
    })
}

/// Writes on one connection until `stop` is set. Returns the longest time between two successes.
fn write(address: &str, stop: &AtomicBool) -> Duration {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .expect("a runtime");
    runtime.block_on(async {
        let mut connection = Connection::open(address).await.expect("the node listens");
        let (make, mut last, mut longest) = (property(0), Instant::now(), Duration::ZERO);
        let mut n = 0;
        while !stop.load(Ordering::Relaxed) {
            n += 1;
            let response = connection.fetch(&make(0, n)).await.expect("an answer");
            assert_eq!(response.status, 200, "a write failed: {}", response.text());
            longest = longest.max(last.elapsed());
            last = Instant::now();
        }
        longest.max(last.elapsed())
    })
}

/// How many sessions the cluster has.
pub(crate) fn sessions(node: &Node) -> Option<u64> {
    let counts = node.client().json().get("/system/statistics/sessions");
    counts.value()["clusterSessions"].as_u64()
}
