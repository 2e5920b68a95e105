//! Injects faults at random, like the nemesis of Jepsen.

use std::time::{Duration, Instant};

use cluster_tests::proxy::LinkState;
use cluster_tests::{Cluster, SeededRng};

/// The longest fault: long enough for a node to be declared down and to come back.
const MAX_FAULT_DURATION: Duration = Duration::from_secs(6);

/// The longest pause between two faults.
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// A fault between nodes or of one node.
#[derive(Clone, Copy, Debug)]
enum Fault {
    Kill,
    KillTwo,
    Pause,
    Isolate(LinkState),
    CutPair(LinkState),
    OneWay,
    Slow,
    /// All answers to the victim are late, so that as the leader it learns of commits after its followers.
    SlowAcknowledgements,
    Lossy,
}

const FAULTS: &[Fault] = &[
    Fault::Kill,
    Fault::Kill,
    Fault::KillTwo,
    Fault::Pause,
    Fault::Pause,
    Fault::Isolate(LinkState::Silent),
    Fault::Isolate(LinkState::Refused),
    Fault::CutPair(LinkState::Silent),
    Fault::CutPair(LinkState::Refused),
    Fault::OneWay,
    Fault::OneWay,
    Fault::Slow,
    Fault::SlowAcknowledgements,
    Fault::SlowAcknowledgements,
    Fault::Lossy,
];

/// Injects faults for a while and repairs everything. Nodes in `spared` are cut off and paused, but
/// never killed.
pub(crate) fn inject_faults(
    cluster: &mut Cluster,
    rng: &mut SeededRng,
    time: Duration,
    spared: &[usize],
) {
    let since = Instant::now();
    while since.elapsed() < time {
        let fault = rng.pick(FAULTS);
        // Half of the faults hit the leader.
        let victim = match cluster.leader(&[rng.pick(&cluster.running())]) {
            Ok(leader) if rng.below(2) == 0 => leader,
            _ => rng.pick(&cluster.running()),
        };
        let lasts = rng.duration(MAX_FAULT_DURATION);
        eprintln!(
            "{:7.3} s: {fault:?} of node {victim} for {lasts:?}",
            since.elapsed().as_secs_f64()
        );
        inject(cluster, rng, fault, victim, lasts, spared);
        cluster.network.heal();
        std::thread::sleep(rng.duration(MAX_PAUSE));
    }
}

fn inject(
    cluster: &mut Cluster,
    rng: &mut SeededRng,
    fault: Fault,
    victim: usize,
    lasts: Duration,
    spared: &[usize],
) {
    let other = (victim + 1 + usize::try_from(rng.below(cluster.size() as u64 - 1)).unwrap())
        % cluster.size();
    match fault {
        Fault::Kill => kill(cluster, &[victim], lasts, spared),
        Fault::KillTwo => kill(cluster, &[victim, other], lasts, spared),
        Fault::Pause => {
            cluster.pause(victim);
            std::thread::sleep(lasts);
            cluster.resume(victim);
        }
        Fault::Isolate(way) => cluster.network.isolate(victim, way),
        Fault::CutPair(way) => cluster.network.set_both(victim, other, way),
        Fault::OneWay => one_way(cluster, rng, victim),
        Fault::Slow => cluster.network.isolate(
            victim,
            LinkState::Slow(Duration::from_millis(10 + rng.below(190))),
        ),
        Fault::SlowAcknowledgements => {
            let delay = Duration::from_millis(10 + rng.below(40));
            cluster.network.set_inbound(victim, LinkState::Slow(delay));
        }
        Fault::Lossy => cluster.network.isolate(victim, LinkState::Lossy),
    }
    if !matches!(fault, Fault::Kill | Fault::KillTwo | Fault::Pause) {
        std::thread::sleep(lasts);
    }
}

fn kill(cluster: &mut Cluster, nodes: &[usize], lasts: Duration, spared: &[usize]) {
    let nodes: Vec<_> = nodes
        .iter()
        .copied()
        .filter(|node| !spared.contains(node))
        .collect();
    nodes.iter().for_each(|node| cluster.kill(*node));
    std::thread::sleep(lasts);
    nodes.iter().for_each(|node| cluster.launch(*node));
    nodes
        .iter()
        .for_each(|node| cluster.wait_until_serving(*node));
}

/// Cuts a node off in one direction only.
fn one_way(cluster: &Cluster, rng: &mut SeededRng, victim: usize) {
    let is_outbound = rng.below(2) == 0;
    for other in (0..cluster.size()).filter(|other| *other != victim) {
        let (from, to) = if is_outbound {
            (victim, other)
        } else {
            (other, victim)
        };
        cluster.network.set(from, to, LinkState::Silent);
    }
}
