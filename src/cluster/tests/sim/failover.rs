//! Crashes the leader of three nodes shortly after a follower has restarted, and checks that the failover is still fast.
//!
//! The restarted follower may not be up in the replicated state yet, and its own copy of the state may be stale.

use std::time::Duration;

use hearth_base::formats;
use openraft::AsyncRuntime;

use super::checker::Checker;
use super::clients::Client;
use super::net::Faults;
use super::promises::{SETTLING_TIME, SETUP};
use super::rng::Rng;
use super::runtime::SimRuntime;
use super::types::now;
use super::world::World;
use crate::raft_group::RaftClient;

/// Raft's shortest election timeout, so only fast failover can meet it.
const DEADLINE: Duration = Duration::from_secs(1);

pub(crate) async fn run(rng: Rng, checker: Checker) {
    let world = World::new(rng, checker, SETUP);
    let [leader, first, second] = [(); 3].map(|()| world.add(formats::NEWEST, None));
    let (restarted, bystander) = *world.rng.pick(&[(first, second), (second, first)]);

    world.bootstrap(leader).await;
    world.join(first).await;
    world.join(second).await;
    SimRuntime::sleep(SETTLING_TIME).await;

    // Otherwise seniority would always be in the order of the ids, which decide between two votes of one term.
    if world.rng.one_in(2) {
        world.stop_gracefully(bystander).await;
        world.start(bystander).await;
        SimRuntime::sleep(Duration::from_secs(3)).await;
    }

    // If the follower misses the entry for its own stop, it restarts with its old seniority.
    let no_entries = Faults {
        drops_calls: true,
        ..Faults::default()
    };
    if world.rng.one_in(2) {
        world.net.set(leader, restarted, no_entries);
    }
    world.stop_gracefully(restarted).await;
    SimRuntime::sleep(world.rng.time(0..1000)).await;
    world.start(restarted).await;

    let client = Client {
        net: world.net.clone(),
        checker: world.checker.clone(),
        rng: world.rng.fork(),
        stop: now() + SETTLING_TIME,
    };
    drop(SimRuntime::spawn(client.run(0..20)));
    SimRuntime::sleep(world.rng.time(0..1000)).await;

    // If the bystander misses the last entries, only the restarted follower can be elected.
    world.net.set(leader, bystander, no_entries);
    SimRuntime::sleep(world.rng.time(0..100)).await;
    world.crash(leader);

    // If both followers campaign at once, one of them learns of the other only later.
    let delayed = Faults {
        delay: world.rng.time(0..120),
        ..Faults::default()
    };
    world.net.set(restarted, bystander, delayed);

    SimRuntime::sleep(DEADLINE).await;
    let mut survivors = world.net.all().into_iter();
    if !survivors.any(|server| server.process.leader() == Some(server.process.id)) {
        world
            .checker
            .report(format!("no leader {DEADLINE:?} after the crash"));
    }
}
