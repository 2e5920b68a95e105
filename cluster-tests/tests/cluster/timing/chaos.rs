//! Random faults under traffic. Afterwards the history must be linearizable, all states equal, and
//! the order of seniority consistent.

use std::time::Duration;

use cluster_tests::{Cluster, Plan, Record, SeededRng, Traffic};

use super::CONFIG;
use super::nemesis::inject_faults;
use super::seniority_checker::SeniorityChecker;

/// Runs clients of every node while faults happen.
pub(crate) fn round(
    cluster: &mut Cluster,
    rng: &mut SeededRng,
    name: &str,
    time: Duration,
    spared: &[usize],
) {
    let plan = Plan {
        name: name.to_owned(),
        clients: 12,
        keys: 4,
        pause: Duration::from_millis(20),
    };
    let seniority = SeniorityChecker::start(cluster);
    let traffic = Traffic::start(&cluster.addresses(), &plan, rng.split());
    inject_faults(cluster, rng, time, spared);
    let crashed = cluster.crashed();
    assert!(
        crashed.is_empty(),
        "nodes exited unexpectedly: {crashed:#?}"
    );
    let record = traffic.stop();
    assert!(seniority.stop() > 0, "no node reported the seniority order");
    check(cluster, record);
    assert_eq!(
        cluster.network.unknown_connections(),
        0,
        "nodes call from their own address"
    );
}

/// Checks the recorded traffic once the cluster is healthy again.
pub(crate) fn check(cluster: &Cluster, record: Record) {
    cluster.wait_until_settled();
    let clients: Vec<_> = (0..cluster.size())
        .map(|node| cluster.client(node))
        .collect();
    record.check(&clients);
    cluster.wait_for_equal_checksums();
}

fn chaos(name: &str, nodes: usize, time: Duration) {
    let mut rng = SeededRng::new(name);
    let mut cluster = Cluster::start(nodes, CONFIG, rng.split());
    round(&mut cluster, &mut rng, "t", time, &[]);
}

#[test]
fn three_nodes_withstand_random_faults() {
    chaos("chaos of three", 3, Duration::from_secs(45));
}

#[test]
#[ignore = "slow"]
fn five_nodes_withstand_random_faults() {
    chaos("chaos of five", 5, Duration::from_secs(25));
}
