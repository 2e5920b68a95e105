//! Injects random faults, like Jepsen's nemesis, and heals all of them at the end.

use std::time::Duration;

use openraft::AsyncRuntime;

use super::net::Faults;
use super::runtime::SimRuntime;
use super::types::now;
use super::world::World;
use crate::raft_group::{MembershipChange, RaftClient, RaftMember};

/// How long a fault lasts, in milliseconds.
const FAULT_MS: std::ops::Range<u64> = 300..13_000;
/// The pause between two faults.
const QUIET_MS: std::ops::Range<u64> = 0..9_000;
/// How long a node is down after a graceful stop.
const DOWNTIME_MS: std::ops::Range<u64> = 0..5_000;
/// A pause that is long enough for leadership to move to the senior member.
const LONG_QUIET_MS: std::ops::Range<u64> = 12_000..25_000;

/// Injects faults until this time, then heals all of them.
pub(crate) async fn run(world: World, until: Duration) {
    while now() < until && !world.checker.has_violations() {
        inject_fault(&world).await;
        SimRuntime::sleep(world.rng.time(FAULT_MS)).await;
        if !world.rng.one_in(4) {
            heal(&world).await;
            let quiet = if world.rng.one_in(5) {
                LONG_QUIET_MS
            } else {
                QUIET_MS
            };
            SimRuntime::sleep(world.rng.time(quiet)).await;
        }
    }
    heal(&world).await;
}

/// Repairs the network and the disks, and starts every process.
async fn heal(world: &World) {
    world.checker.trace("mended");
    world.net.heal();
    for host in world.hosts() {
        host.disk.set_slow(false);
    }
    for server in world.net.all() {
        server.process.running.set(true);
    }
    world.start_all().await;
}

async fn inject_fault(world: &World) {
    let hosts: Vec<usize> = world.hosts().iter().map(|host| host.number).collect();
    let target = *world.rng.pick(&hosts);
    let zone = world.hosts()[target].zone.clone();
    match world.rng.within(0..if zone.is_some() { 18 } else { 13 }) {
        0 => isolate(
            world,
            "the leader is isolated",
            leader_host(world).unwrap_or(target),
            &hosts,
            (true, true),
        ),
        1 => isolate(world, "isolated", target, &hosts, (true, true)),
        2 => isolate(world, "cannot receive", target, &hosts, (false, true)),
        3 => isolate(world, "cannot send", target, &hosts, (true, false)),
        4 => split(world, &hosts, None),
        5 => split(world, &hosts, Some(target)),
        6 => crash(
            world,
            &[if world.rng.one_in(2) {
                leader_host(world).unwrap_or(target)
            } else {
                target
            }],
        ),
        7 => power_cut(world, &hosts).await,
        8 => pause(
            world,
            if world.rng.one_in(2) {
                leader_host(world).unwrap_or(target)
            } else {
                target
            },
        ),
        9 => slow_disk(world, target),
        10 => restart_gracefully(
            world,
            if world.rng.one_in(2) {
                leader_host(world).unwrap_or(target)
            } else {
                target
            },
        ),
        11 => flaky(world, &hosts),
        12 => delay_acknowledgements(world, &hosts),
        13 | 14 => {
            let lost = world.hosts().into_iter().filter(|host| host.zone == zone);
            world.checker.count("zones lost");
            crash(world, &Vec::from_iter(lost.map(|host| host.number)));
        }
        _ => interrupt_swap(world, target).await,
    }
}

/// Crashes a host, and then the leader as soon as it has begun to change the membership.
async fn interrupt_swap(world: &World, target: usize) {
    crash(world, &[target]);
    let until = now() + Duration::from_millis(FAULT_MS.end);
    while now() < until {
        if let Some(leader) = leader_host(world).and_then(|host| world.net.at(host))
            && leader.process.raft_status().change != MembershipChange::None
        {
            return crash(world, &[leader.process.host]);
        }
        SimRuntime::sleep(Duration::from_millis(5)).await;
    }
}

fn leader_host(world: &World) -> Option<usize> {
    let leads = |server: &&std::sync::Arc<super::server::Server>| {
        server.process.leader() == Some(server.process.id)
    };
    world
        .net
        .all()
        .iter()
        .find(leads)
        .map(|server| server.process.host)
}

const CUT: Faults = Faults {
    cut: true,
    drops_calls: false,
    delays_acknowledgements: false,
    delay: Duration::ZERO,
    lost: 0,
    late: 0,
    duplicated: 0,
};

/// Drops the packets that leave a host, that reach it, or both.
fn isolate(
    world: &World,
    what: &'static str,
    target: usize,
    hosts: &[usize],
    (out, into): (bool, bool),
) {
    world.checker.trace(format!("{target} is {what}"));
    world.checker.count(what);
    for other in hosts.iter().filter(|other| **other != target) {
        if out {
            world.net.set(target, *other, CUT);
        }
        if into {
            world.net.set(*other, target, CUT);
        }
    }
}

/// Splits the network into two halves. A bridge is a host that still reaches both.
fn split(world: &World, hosts: &[usize], bridge: Option<usize>) {
    let left: Vec<usize> = hosts
        .iter()
        .copied()
        .filter(|_| world.rng.one_in(2))
        .collect();
    world
        .checker
        .trace(format!("{left:?} are partitioned, bridge: {bridge:?}"));
    world.checker.count(if bridge.is_some() {
        "bridges"
    } else {
        "partitions"
    });
    for (from, to) in hosts
        .iter()
        .flat_map(|from| hosts.iter().map(move |to| (*from, *to)))
    {
        if left.contains(&from) != left.contains(&to) && bridge != Some(from) && bridge != Some(to)
        {
            world.net.set(from, to, CUT);
        }
    }
}

fn crash(world: &World, hosts: &[usize]) {
    world.checker.trace(format!("{hosts:?} crash"));
    for host in hosts {
        world.crash(*host);
    }
}

/// Crashes most hosts at once, while many writes are not synced.
async fn power_cut(world: &World, hosts: &[usize]) {
    for host in world.hosts() {
        host.disk.set_slow(true);
    }
    SimRuntime::sleep(world.rng.time(500..3000)).await;
    crash(
        world,
        &hosts
            .iter()
            .copied()
            .filter(|_| !world.rng.one_in(6))
            .collect::<Vec<_>>(),
    );
    world.checker.count("power cuts");
}

fn pause(world: &World, host: usize) {
    if let Some(server) = world.net.at(host) {
        world.checker.trace(format!("{host} is stopped"));
        world.checker.count("pauses");
        server.process.running.set(false);
    }
}

/// Stops a node gracefully and starts it again, whatever else happens.
fn restart_gracefully(world: &World, host: usize) {
    let world = world.clone();
    drop(SimRuntime::spawn(async move {
        world.stop_gracefully(host).await;
        SimRuntime::sleep(world.rng.time(DOWNTIME_MS)).await;
        world.start(host).await;
    }));
}

fn slow_disk(world: &World, target: usize) {
    world.checker.trace(format!("the disk of {target} is slow"));
    world.checker.count("slow disks");
    for host in world.hosts().iter().filter(|host| host.number == target) {
        host.disk.set_slow(true);
    }
}

fn flaky(world: &World, hosts: &[usize]) {
    world.checker.trace("the network is flaky");
    world.checker.count("flaky networks");
    let faults = Faults {
        lost: world.rng.within(5..60),
        late: world.rng.within(1..12),
        duplicated: world.rng.within(2..20),
        ..Faults::default()
    };
    set_all_links(world, hosts, faults);
}

fn delay_acknowledgements(world: &World, hosts: &[usize]) {
    world.checker.trace("acknowledgements are delayed");
    world.checker.count("delayed acknowledgements");
    let faults = Faults {
        delays_acknowledgements: true,
        ..Faults::default()
    };
    set_all_links(world, hosts, faults);
}

fn set_all_links(world: &World, hosts: &[usize], faults: Faults) {
    for from in hosts {
        for to in hosts {
            world.net.set(*from, *to, faults);
        }
    }
}
