//! Random faults under traffic. Afterwards the history must be linearizable, all states equal, and
//! the order of seniority consistent.

use std::time::Duration;

use cluster_tests::{Cluster, Dice, Plan, Record, Traffic};

use crate::CONFIG;
use crate::nemesis::harm;
use crate::seniority_checker::SeniorityChecker;

/// Runs clients of every node while faults happen.
pub fn round(cluster: &mut Cluster, dice: &mut Dice, name: &str, time: Duration, spared: &[usize]) {
    let plan = Plan {
        name: name.to_owned(),
        clients: 12,
        keys: 4,
        pause: Duration::from_millis(20),
    };
    let seniority = SeniorityChecker::start(cluster);
    let traffic = Traffic::start(&cluster.addresses(), &plan, dice.split());
    harm(cluster, dice, time, spared);
    let fallen = cluster.fallen();
    assert!(fallen.is_empty(), "nodes exited unexpectedly: {fallen:#?}");
    let record = traffic.stop();
    assert!(seniority.stop() > 0, "no node reported the seniority order");
    check(cluster, record);
    assert_eq!(
        cluster.network.strangers(),
        0,
        "nodes call from their own address"
    );
}

/// Checks the recorded traffic once the cluster is healthy again.
pub fn check(cluster: &Cluster, record: Record) {
    cluster.settled();
    let clients: Vec<_> = (0..cluster.size())
        .map(|node| cluster.client(node))
        .collect();
    record.check(&clients);
    cluster.same_state();
}

fn chaos(name: &str, nodes: usize, time: Duration) {
    let mut dice = Dice::new(name);
    let mut cluster = Cluster::start(nodes, CONFIG, dice.split());
    round(&mut cluster, &mut dice, "t", time, &[]);
}

#[test]
fn three_nodes_withstand_random_faults() {
    chaos("chaos of three", 3, Duration::from_secs(45));
}

#[test]
fn five_nodes_withstand_random_faults() {
    chaos("chaos of five", 5, Duration::from_secs(25));
}
