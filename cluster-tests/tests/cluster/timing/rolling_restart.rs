//! Restarts every node in turn under load. Clients that try another node after a 503 notice
//! nothing.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use cluster_tests::history::Outcome;
use cluster_tests::{Cluster, Plan, SeededRng, Traffic, wait_for};

use super::CONFIG;
use crate::WAIT_TIMEOUT;

/// The allowance for a leadership transfer of 3 s and two elections.
const MAX_WRITE_GAP: Duration = Duration::from_secs(7);

/// Measures how long the machine delays a thread that is ready to run.
struct SchedulingDelayProbe {
    worst: Arc<Mutex<Duration>>,
}

impl SchedulingDelayProbe {
    const TICK: Duration = Duration::from_millis(10);

    fn start() -> Self {
        let worst = Arc::<Mutex<Duration>>::default();
        let watched = Arc::downgrade(&worst);
        std::thread::spawn(move || {
            loop {
                let since = Instant::now();
                std::thread::sleep(Self::TICK);
                let Some(worst) = watched.upgrade() else {
                    return;
                };
                let mut worst = worst.lock().unwrap();
                *worst = worst.max(since.elapsed() - Self::TICK);
            }
        });
        Self { worst }
    }

    fn worst(&self) -> Duration {
        *self.worst.lock().unwrap()
    }
}

#[test]
fn a_rolling_restart_fails_no_request() {
    let mut rng = SeededRng::new("rolling");
    let mut cluster = Cluster::start(3, CONFIG, rng.split());
    let plan = Plan {
        name: "t".into(),
        clients: 12,
        keys: 4,
        pause: Duration::from_millis(10),
    };
    let probe = SchedulingDelayProbe::start();
    let traffic = Traffic::start(&cluster.addresses(), &plan, rng.split());
    for node in 0..3 {
        assert!(cluster.stop(node).success(), "{}", cluster.log(node));
        cluster.restart(node);
        wait_for("the node to be ready again", WAIT_TIMEOUT, || match cluster
            .client(node)
            .get("/system/readiness")
            .status
        {
            200 => Ok(()),
            other => Err(other.to_string()),
        });
    }
    let record = traffic.stop();
    cluster.wait_until_settled();
    let open = record
        .history
        .operations
        .iter()
        .filter(|operation| operation.outcome == Outcome::Unknown)
        .count();
    assert_eq!((open, record.without_response), (0, 0), "requests failed");
    let (gap, late) = (record.longest_gap(), probe.worst());
    assert!(
        gap < MAX_WRITE_GAP + 2 * late,
        "nothing was written for {gap:?}; the worst scheduling delay was {late:?}"
    );
    let clients: Vec<_> = (0..3).map(|node| cluster.client(node)).collect();
    record.check(&clients);
    cluster.wait_for_equal_checksums();
}
