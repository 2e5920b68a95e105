//! One simulation: a plan from a seed, a cluster under faults, and the final checks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::formats;
use hearth_state::{Command, properties};
use openraft::AsyncRuntime;

use super::checker::Checker;
use super::clients::Client;
use super::rng::Rng;
use super::runtime::SimRuntime;
use super::server::{Server, Setup};
use super::types::now;
use super::world::World;
use super::{clocks, failover, maintenance, nemesis, operator, placement, promises, skipping};
use crate::membership::plan::Timeouts;
use crate::raft_group::{RaftClient, RaftMember};

/// How long the cluster may take to recover after the last fault.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(90);
/// How long leadership may take to move to the senior member. Failed transfers are retried with
/// exponential backoff.
const SENIOR_LEADER_TIMEOUT: Duration = Duration::from_secs(1200);

/// Which nodes run the previous release, or an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Formats {
    New,
    /// One of the first three, until it is upgraded.
    OneOld,
    /// The first three, until they are upgraded one after another.
    AllOld,
    /// One of the first three, until it is upgraded, and one that joins later.
    OldJoins,
    /// Like `AllOld`, but with the first release, whose format is not served.
    AllUnserved,
}

/// Everything that a seed decides.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    setup: Setup,
    late_joiners: u64,
    /// Whether each host is in one of three zones. Then there are learners too.
    has_zones: bool,
    /// Whether all hosts are restarted in turn.
    has_maintenance: bool,
    formats: Formats,
    /// How many nodes the operator removes.
    removals: u64,
    clients: u64,
    fault_duration: Duration,
}

impl Plan {
    fn of(rng: &Rng) -> Self {
        let down = rng.within(1500..6000);
        let (lease, down) = if rng.one_in(2) {
            (3000, 5000)
        } else {
            (rng.within(down / 2..down), down)
        };
        let (ms, transfer) = (Duration::from_millis, Duration::from_secs(10));
        let setup = Setup {
            fence_after: ms(lease),
            timeouts: Timeouts {
                fence: ms(lease),
                down: ms(down),
                transfer,
                swap: rng.time(2000..8000),
                remove: None,
            },
            snapshot_after: rng.within(40..600),
            retained_entries: rng.within(0..100),
        };
        let formats = *rng.pick(&[
            Formats::New,
            Formats::New,
            Formats::OneOld,
            Formats::AllOld,
            Formats::OldJoins,
            Formats::AllUnserved,
        ]);
        // An old node that joins is never upgraded, so zones would have no effect.
        let has_zones = formats != Formats::OldJoins && rng.one_in(3);
        Self {
            setup,
            late_joiners: match has_zones {
                true => rng.within(3..5),
                false if rng.one_in(2) => 0,
                false => rng.within(1..4),
            },
            has_zones,
            has_maintenance: formats == Formats::New && rng.one_in(2),
            formats,
            removals: rng.within(0..3),
            clients: rng.within(2..5),
            fault_duration: rng.time(20_000..45_000),
        }
    }

    fn newest(&self, host: usize) -> u8 {
        match self.formats {
            Formats::AllOld if host < 3 => formats::OLDEST_SERVED,
            Formats::OneOld if host == 0 => formats::OLDEST_SERVED,
            Formats::OldJoins if host == 0 || host == 3 => formats::OLDEST_SERVED,
            Formats::AllUnserved if host < 3 => formats::OLDEST,
            _ => formats::NEWEST,
        }
    }
}

/// The result of a simulation.
pub(crate) struct SimulationResult {
    /// Invariants that were broken.
    pub violations: Vec<String>,
    /// The events, if they were traced.
    pub trace: Vec<String>,
    /// How often each event happened.
    pub counts: BTreeMap<&'static str, u64>,
}

#[derive(Clone, Copy)]
pub(crate) enum Scenario {
    Faults,
    /// See [`promises`].
    Promises,
    /// See [`failover`].
    Failover,
    /// See [`skipping`].
    Skipping,
}

/// Runs the simulation of this seed.
pub(crate) fn simulate(scenario: Scenario, seed: u64, traced: bool) -> SimulationResult {
    let rng = Rng::new(seed);
    let checker = Checker::new(traced);
    let mut runtime = SimRuntime(rng.draw());
    match scenario {
        Scenario::Faults => runtime.block_on(run(rng, checker.clone())),
        Scenario::Promises => runtime.block_on(promises::run(rng, checker.clone())),
        Scenario::Failover => runtime.block_on(failover::run(rng, checker.clone())),
        Scenario::Skipping => runtime.block_on(skipping::run(rng, checker.clone())),
    }
    let (violations, trace, counts) = checker.verdict();
    SimulationResult {
        violations,
        trace,
        counts,
    }
}

async fn run(rng: Rng, checker: Checker) {
    let plan = Plan::of(&rng);
    checker.trace(format!("{plan:?}"));
    let world = World::new(rng, checker, plan.setup.clone());
    let hosts = form(&world, &plan).await;
    let client = Client {
        net: world.net.clone(),
        checker: world.checker.clone(),
        rng: world.rng.fork(),
        stop: now() + plan.fault_duration,
    };
    for _ in 0..plan.clients {
        let client = Client {
            rng: world.rng.fork(),
            ..client.clone()
        };
        drop(SimRuntime::spawn(
            client.run(5..world.rng.within(100..1500)),
        ));
    }
    let replaced = SimRuntime::spawn(upgrade_old_nodes(world.clone(), plan.clone()));
    let removals = SimRuntime::spawn(operator::run(world.clone(), plan.removals));
    let playbook = plan
        .has_maintenance
        .then(|| SimRuntime::spawn(maintenance::run(world.clone(), client.clone())));
    let clock_steps = clocks::start(&world, now() + plan.fault_duration);
    nemesis::run(world.clone(), now() + plan.fault_duration).await;
    clock_steps.await;
    if SimRuntime::timeout(RECOVERY_TIMEOUT, removals)
        .await
        .is_err()
    {
        world.checker.report("the operator gets no answer");
    }
    if SimRuntime::timeout(RECOVERY_TIMEOUT, replaced)
        .await
        .is_err()
    {
        world.checker.report("old releases are not replaced");
    }
    if let Some(playbook) = playbook
        && SimRuntime::timeout(RECOVERY_TIMEOUT, playbook)
            .await
            .is_err()
    {
        world.checker.report("the maintenance does not end");
    }
    recover(&world, hosts).await;
    // A turn may have been granted after its client had given up.
    maintenance::end(&world, &client, None).await;
    settle(&world, &client).await;
    clocks::check_convergence(&world).await;
    if plan.has_zones && !world.checker.has_violations() {
        placement::check(&world, &client, plan.setup.timeouts).await;
        recover(&world, hosts).await;
        compare(&world).await;
    }
}

/// Starts three nodes that form the cluster, and others that join later. Returns the total number
/// of hosts.
async fn form(world: &World, plan: &Plan) -> usize {
    let later = if plan.formats == Formats::OldJoins {
        plan.late_joiners.max(1)
    } else {
        plan.late_joiners
    };
    let count = 3 + usize::try_from(later).unwrap();
    for host in 0..count {
        let zone = plan
            .has_zones
            .then(|| format!("z{}", world.rng.within(0..3)));
        world.add(plan.newest(host), zone);
    }
    world.bootstrap(0).await;
    for host in 1..count {
        let is_early = host < 3 || (plan.has_zones && host < 6);
        let (world, after) = (world.clone(), if is_early { 0..1500 } else { 0..40_000 });
        drop(SimRuntime::spawn(async move {
            SimRuntime::sleep(world.rng.time(after)).await;
            world.join(host).await;
        }));
    }
    SimRuntime::sleep(world.rng.time(0..8000)).await;
    count
}

/// Upgrades the old nodes one after another.
async fn upgrade_old_nodes(world: World, plan: Plan) {
    let old = (0..3).filter(|host| plan.newest(*host) < formats::NEWEST);
    for host in old {
        SimRuntime::sleep(world.rng.time(3_000..15_000)).await;
        world.upgrade(host, formats::NEWEST).await;
    }
}

/// Waits until every node is healthy again.
pub(super) async fn recover(world: &World, hosts: usize) {
    let until = now() + RECOVERY_TIMEOUT;
    loop {
        let Err(reason) = check_healthy(world, hosts) else {
            return;
        };
        if world.checker.has_violations() {
            return;
        }
        if now() > until {
            return world
                .checker
                .report(format!("the cluster did not recover: {reason}"));
        }
        SimRuntime::sleep(Duration::from_millis(200)).await;
    }
}

fn check_healthy(world: &World, hosts: usize) -> Result<(), String> {
    let all = world.net.all();
    let refused = world.hosts().iter().filter(|host| host.refused).count();
    let expected = hosts - refused;
    if all.len() != expected {
        return Err(format!("{} of {expected} nodes are running", all.len()));
    }
    let leader = all[0].process.leader();
    for server in &all {
        let process = &server.process;
        let announced = process.incarnation.borrow().is_some_and(|incarnation| {
            process
                .views
                .load()
                .nodes
                .is_up(process.own.uuid, incarnation)
        });
        let voters = process
            .members()
            .iter()
            .filter(|member| member.voter)
            .count();
        if let Some(reason) = &*process.stopped.borrow() {
            world
                .checker
                .report(format!("{} was stopped: {reason}", process.host));
        }
        let faults = [
            (
                leader.is_none() || process.leader() != leader,
                "does not agree on the leader",
            ),
            (!process.serves(), "does not serve"),
            (!announced, "is not announced"),
            (
                process.members().len() != expected,
                "does not know all members",
            ),
            (
                voters != placement::seats(world, expected),
                "does not see all voters",
            ),
            (
                process.views.load().nodes.len() != expected,
                "does not see all nodes as up",
            ),
            (
                process.views.load().sessions.orphaned().is_some(),
                "has sessions of a node that is gone",
            ),
            (
                process.applied() != all[0].process.applied(),
                "has not applied all entries",
            ),
        ];
        if let Some((_, what)) = faults.iter().find(|(fault, _)| *fault) {
            return Err(format!("{} {what}", process.host));
        }
    }
    Ok(())
}

/// Checks that every node serves reads, that all states are equal and, for some seeds, that the
/// senior member becomes the leader.
pub(super) async fn settle(world: &World, client: &Client) {
    if world.checker.has_violations() {
        return;
    }
    for server in world.net.all() {
        // A node may lose its lease once more: its last heartbeat was lost before the network
        // recovered.
        let until = now() + RECOVERY_TIMEOUT;
        while !client.read(&server).await {
            if now() > until {
                return world
                    .checker
                    .report(format!("{} does not serve reads", server.process.host));
            }
            SimRuntime::sleep(Duration::from_millis(100)).await;
        }
    }
    let last = Command::Properties(properties::Command::Set {
        key: "last".into(),
        value: "1".into(),
    });
    if client.write(last).await.is_none() {
        world.checker.report("a write is not answered");
    }
    if world.rng.one_in(8) {
        wait_for_senior_leader(world).await;
    }
    compare(world).await;
}

/// Checks that all nodes have the same state, once they have applied the same entries.
async fn compare(world: &World) {
    let (all, until) = (world.net.all(), now() + RECOVERY_TIMEOUT);
    let applied = |server: &Arc<Server>| server.process.applied();
    while all.iter().any(|server| applied(server) != applied(&all[0])) {
        if now() > until {
            return world.checker.report("the applied indexes did not converge");
        }
        SimRuntime::sleep(Duration::from_millis(50)).await;
    }
    for server in &all {
        world
            .checker
            .read(world.checker.min_index(), &server.process.views.load());
    }
    let sums: Vec<_> = all
        .iter()
        .map(|server| server.process.views.load().checksum())
        .collect();
    if sums.iter().any(|sum| *sum != sums[0]) {
        world
            .checker
            .report(format!("the states differ at {}", applied(&all[0])));
    }
}

/// Waits until the senior member is the leader.
async fn wait_for_senior_leader(world: &World) {
    let until = now() + SENIOR_LEADER_TIMEOUT;
    let follows = |server: &Arc<Server>| {
        let senior = server
            .process
            .views
            .load()
            .nodes
            .senior()
            .map(|member| member.node);
        let voter = server
            .process
            .members()
            .into_iter()
            .find(|member| member.address.as_ref().map(|address| address.uuid) == senior);
        voter.is_some_and(|voter| !voter.voter || server.process.leader() == Some(voter.id))
    };
    while !world.net.all().iter().all(follows) {
        if now() > until {
            return world.checker.report("the senior does not lead");
        }
        SimRuntime::sleep(Duration::from_secs(1)).await;
    }
    world.checker.count("the senior leads");
}
