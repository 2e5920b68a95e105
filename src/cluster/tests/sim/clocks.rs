//! Steps the wall clocks of hosts beside the other faults, and checks cluster time.
//!
//! While a majority of the voters has the right time, nothing expires early and no right clock is blamed. Whatever the
//! clocks do, the time by which data is deleted never jumps by more than a day.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use hearth_base::clock::{Basis, DAY, DAY_MS, Timestamp, is_skewed};
use openraft::AsyncRuntime;

use super::process::Process;
use super::rng::Rng;
use super::runtime::SimRuntime;
use super::types::now;
use super::world::World;
use crate::raft_group::RaftMember;
use crate::time::TimeRecorder;

/// The right time when a simulation begins: the year 2100. The nodes' own entries are dated by the real clock, and so are
/// in the past of every simulated one.
const START: Timestamp = Timestamp(4_102_444_800_000);
/// A step is one to two times one of these, in milliseconds.
const STEPS_MS: [i64; 5] = [3_000, 60_000, 3 * 3_600_000, 25 * DAY_MS, 1000 * DAY_MS];
/// The pause between two steps.
const PAUSE_MS: std::ops::Range<u64> = 500..8_000;
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
const RECORD_INTERVAL: Duration = Duration::from_secs(1);
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(30);

fn right_time() -> Timestamp {
    START.later(now())
}

/// The wall clock of a host, which keeps its error across restarts. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct WallClock {
    ahead_ms: Arc<AtomicI64>,
}

impl WallClock {
    pub(crate) fn read(&self) -> Timestamp {
        Timestamp(right_time().0 + self.ahead_ms.load(Ordering::Relaxed))
    }

    fn set(&self, ahead_ms: i64) {
        self.ahead_ms.store(ahead_ms, Ordering::Relaxed);
    }

    fn is_right(&self) -> bool {
        self.read() == right_time()
    }
}

/// Records cluster time, as the worker `cluster-time` does.
pub(crate) async fn record(process: Process) {
    let recorder = TimeRecorder::default();
    loop {
        let _ = recorder.record_if_due(&process, &process.views).await; // the next round retries
        process.sleep_until(now() + RECORD_INTERVAL).await;
    }
}

/// Steps clocks until this time, and checks the invariants until the simulation ends. The result waits for the last step.
pub(crate) fn start(world: &World, until: Duration) -> impl Future<Output = ()> + use<> {
    let steps = SimRuntime::spawn(step_clocks(world.clone(), world.rng.fork(), until));
    drop(SimRuntime::spawn(watch(world.clone())));
    async { steps.await.unwrap() }
}

/// Leaves the last step of a minority in place, so that [`check_convergence`] sees a wrong clock.
async fn step_clocks(world: World, rng: Rng, until: Duration) {
    let hosts = world.hosts();
    let minority = if hosts.len() >= 5 { 2 } else { 1 };
    let unreliable = Vec::from_iter((0..minority).map(|_| rng.pick(&hosts).clone()));
    let steps_majority = rng.one_in(4);

    while now() < until {
        SimRuntime::sleep(rng.time(PAUSE_MS)).await;
        let ahead = draw_offset(&rng);

        // The first nodes of a new cluster are its majority.
        let has_three_voters = |process: &Process| voters(&world, process).len() >= 3;
        if !world
            .net
            .all()
            .iter()
            .all(|server| has_three_voters(&server.process))
        {
            continue;
        }

        if steps_majority && rng.one_in(2) {
            world
                .checker
                .trace(format!("all clocks are {ahead} ms ahead"));
            world.checker.count("majorities stepped");
            hosts.iter().for_each(|host| host.wall_clock.set(ahead));
            continue;
        }

        let host = rng.pick(&unreliable);
        world
            .checker
            .trace(format!("the clock of {} is {ahead} ms ahead", host.number));
        world.checker.count(
            match host.wall_clock.read() < Timestamp(right_time().0 + ahead) {
                true => "clocks stepped forward",
                false => "clocks stepped back",
            },
        );
        host.wall_clock.set(ahead);

        if rng.one_in(4) && now() < until {
            cold_start(&world, &rng, host.number).await;
        }
    }

    let others = hosts
        .iter()
        .filter(|host| host.number != unreliable[0].number);
    others.for_each(|host| host.wall_clock.set(0));
}

/// Restarts all hosts, so that none knows cluster time. One whose clock would settle a dispute comes up late.
async fn cold_start(world: &World, rng: &Rng, stepped: usize) {
    let hosts = Vec::from_iter(0..world.hosts().len());
    let others = Vec::from_iter(hosts.iter().copied().filter(|host| *host != stepped));
    let late = *rng.pick(&others);

    world.checker.trace(format!("all restart, {late} late"));
    hosts.iter().for_each(|host| world.crash(*host));
    for host in hosts.into_iter().filter(|host| *host != late) {
        world.start(host).await;
    }

    SimRuntime::sleep(rng.time(PAUSE_MS)).await;
    world.start(late).await;
}

fn draw_offset(rng: &Rng) -> i64 {
    let step = *rng.pick(&STEPS_MS);
    let size = step + i64::try_from(rng.within(0..step.unsigned_abs())).unwrap();
    size * rng.pick(&[-1, -1, 0, 1, 1, 1])
}

/// The clocks of those that this process takes for voters.
fn voters(world: &World, process: &Process) -> Vec<WallClock> {
    let hosts = world.hosts();
    let voters = process.members().into_iter().filter(|member| member.voter);

    // A host that was wiped has another id, and no longer votes.
    let clocks = voters.filter_map(|voter| hosts.iter().find(|host| host.node == Some(voter.id)));
    clocks.map(|host| host.wall_clock.clone()).collect()
}

fn has_right_majority(world: &World, process: &Process) -> bool {
    let voters = voters(world, process);
    let right = voters.iter().filter(|clock| clock.is_right()).count();
    voters.is_empty() || 2 * right > voters.len()
}

async fn watch(world: World) {
    let mut was_always_right = true;
    let mut max_deletion_time = None;

    while !world.checker.has_violations() {
        let all = world.net.all();
        was_always_right &= all
            .iter()
            .all(|server| has_right_majority(&world, &server.process));

        for process in all.iter().map(|server| &server.process) {
            if was_always_right {
                check_time(process);
            }
            if process.serves() {
                check_deletion_time(process, &mut max_deletion_time);
            }
        }
        SimRuntime::sleep(CHECK_INTERVAL).await;
    }
}

fn check_time(process: &Process) {
    let host = process.host;
    let local = process.local_clocks();
    let clock = process.cluster_clock();

    let blamed = clock.ahead(local);
    if process.wall_clock.is_right() && is_skewed(blamed) {
        let report = format!("the clock of {host} is right, but is blamed for {blamed} ms");
        process.checker.report(report);
    }

    let is_provisional = clock
        .get(local)
        .is_some_and(|known| known.basis == Basis::Provisional);
    if is_provisional {
        process.checker.count("provisional times");
    }

    // A provisional time may be behind, because nothing shows how long the nodes were down.
    let error = clock.now(local).millis_since(right_time());
    if process.serves() && is_skewed(error) && (error > 0 || !is_provisional) {
        let report = format!("{host} serves with a time that is {error} ms ahead");
        process.checker.report(report);
    }
}

fn check_deletion_time(process: &Process, max: &mut Option<Timestamp>) {
    let state = process.views.load();
    let Some(checkpoint) = state.nodes.time_checkpoint() else {
        return;
    };
    if checkpoint.hold.is_some() {
        process.checker.count("deletions held");
    }

    let now = process.cluster_clock().now(process.local_clocks());
    let time = state.nodes.deletion_time(now);

    // The first checkpoint is taken on trust, and the time that really passes is no jump.
    let before = max.unwrap_or(checkpoint.at).max(right_time());
    if time > before.later(DAY + CHECK_INTERVAL) {
        let jump = time.millis_since(before);
        let report = format!("{} deletes by a time that jumped {jump} ms", process.host);
        process.checker.report(report);
    }
    *max = Some(before.max(time));
}

/// Once the faults are over, every node has the right time, and only a wrong clock is blamed. Corrects that clock.
pub(crate) async fn check_convergence(world: &World) {
    let is_settled = |process: &Process| {
        let local = process.local_clocks();
        let clock = process.cluster_clock();
        let is_right = !is_skewed(clock.now(local).millis_since(right_time()));
        is_right && is_skewed(clock.ahead(local)) != process.wall_clock.is_right()
    };

    // A removal can leave two voters, and nothing tells which of their clocks is wrong.
    let all = world.net.all();
    if !all
        .iter()
        .all(|server| has_right_majority(world, &server.process))
    {
        correct_all(world);
    }

    let until = now() + CONVERGENCE_TIMEOUT;
    while !world
        .net
        .all()
        .iter()
        .all(|server| is_settled(&server.process))
    {
        if now() > until {
            return world.checker.report("cluster time did not converge");
        }
        SimRuntime::sleep(CHECK_INTERVAL).await;
    }
    correct_all(world);
}

fn correct_all(world: &World) {
    world.hosts().iter().for_each(|host| host.wall_clock.set(0));
}
