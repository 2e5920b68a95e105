//! Draws a layout with dead nodes and broken links, and checks each promise of the status by carrying it out.
//!
//! What the status promises must also be all that a brute-force search over the voters finds.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use hearth_base::clock::Timestamp;
use hearth_base::formats;
use hearth_state::{Command, properties};
use openraft::AsyncRuntime;

use super::checker::Checker;
use super::clients::Client;
use super::net::Faults;
use super::rng::Rng;
use super::runtime::SimRuntime;
use super::server::Setup;
use super::status::{can_call, overview};
use super::types::now;
use super::world::World;
use crate::Overview;
use crate::health_report::Verdict;
use crate::membership::plan::{MAX_VOTERS, Timeouts};
use crate::quorum::Voters;
use crate::restart::{Candidate, can_spare};

const MAX_NODES: u64 = 9;
const MAX_ZONES: u64 = 4;
/// Long enough for failures to be detected, and for seats to change.
pub(super) const SETTLING_TIME: Duration = Duration::from_secs(12);
/// How many promises one simulation carries out.
const TRIALS: usize = 3;

pub(super) const SETUP: Setup = Setup {
    fence_after: Duration::from_secs(3),
    timeouts: Timeouts {
        fence: Duration::from_secs(3),
        down: Duration::from_secs(5),
        transfer: Duration::from_secs(2),
        // A promise must hold without waiting for a swap.
        swap: Duration::from_secs(3600),
        remove: None,
    },
    snapshot_after: 1000,
    retained_entries: 100,
};

/// That the cluster keeps serving without these hosts.
struct Promise {
    kind: &'static str,
    hosts: Vec<usize>,
}

pub(crate) async fn run(rng: Rng, checker: Checker) {
    let world = World::new(rng, checker, SETUP);
    let client = Client {
        net: world.net.clone(),
        checker: world.checker.clone(),
        rng: world.rng.fork(),
        stop: now(),
    };

    grow(&world).await;
    break_things(&world);

    for _ in 0..TRIALS {
        SimRuntime::sleep(SETTLING_TIME).await;
        let serving = Vec::from_iter(
            world
                .net
                .all()
                .into_iter()
                .filter(|server| server.process.serves()),
        );
        if serving.is_empty() || world.checker.has_violations() {
            return;
        }

        let status = overview(&world, world.rng.pick(&serving)).await;
        let verdict = Verdict::of(&status, true, Timestamp(0));
        world.checker.trace(format!(
            "{} {:?}",
            verdict.headline(),
            verdict.zones.as_ref().map(|zones| zones.summary())
        ));
        compare_with_search(&world, &status, &verdict);

        let promises = promises(&world, &status, &verdict);
        if !promises.is_empty() {
            carry_out(&world, &client, world.rng.pick(&promises)).await;
        }
    }
}

/// Adds the nodes one after another, and checks that they end up in the best seats.
async fn grow(world: &World) {
    let zones = world.rng.within(0..MAX_ZONES + 1);
    for _ in 0..world.rng.within(3..MAX_NODES + 1) {
        let zone = (zones > 0).then(|| format!("z{}", world.rng.within(0..zones)));
        world.add(formats::NEWEST, zone);
    }
    let hosts = world.hosts();
    world.checker.trace(format!(
        "zones {:?}",
        Vec::from_iter(hosts.iter().map(|host| &host.zone))
    ));

    world.bootstrap(0).await;
    for host in 1..hosts.len() {
        world.join(host).await;
    }
    SimRuntime::sleep(SETTLING_TIME).await;

    let status = overview(world, &world.net.all()[0]).await;
    let seated = Voters::seated(&status.members).tolerance();
    let everybody = Vec::from_iter(0..hosts.len());
    let choices = subsets(&everybody).filter(|seats| (1..=MAX_VOTERS).contains(&seats.len()));
    let tolerances = choices.map(|seats| search(world, &seats, &seats, &|_, _| true));
    let best = tolerances
        .map(|(failures, critical)| (zones > 0 && critical.is_empty(), failures))
        .max();
    if Some((seated.any_zone, seated.failures)) < best {
        world.checker.report(format!(
            "the voters tolerate {seated}, but {best:?} is possible"
        ));
    }
}

fn break_things(world: &World) {
    let hosts = world.hosts();
    for _ in 0..world.rng.within(0..3) {
        world.crash(world.rng.pick(&hosts).number);
    }

    for _ in 0..world.rng.within(0..4) {
        let one = world.rng.pick(&hosts);
        let other = world.rng.pick(&hosts);
        let is_between_zones = one.zone != other.zone && world.rng.one_in(3);
        let (kind, faults) = match world.rng.one_in(2) {
            true => (
                "links cut",
                Faults {
                    cut: true,
                    ..Faults::default()
                },
            ),
            false => (
                "one-way links",
                Faults {
                    drops_calls: true,
                    ..Faults::default()
                },
            ),
        };

        for from in hosts
            .iter()
            .filter(|from| from.number == one.number || is_between_zones && from.zone == one.zone)
        {
            for to in hosts
                .iter()
                .filter(|to| to.number == other.number || is_between_zones && to.zone == other.zone)
            {
                if from.number != to.number {
                    world.checker.count(kind);
                    world
                        .checker
                        .trace(format!("{kind}: {} to {}", from.number, to.number));
                    world.net.set(from.number, to.number, faults);
                }
            }
        }
    }
}

fn subsets(all: &[usize]) -> impl Iterator<Item = Vec<usize>> {
    (0..1_u32 << all.len()).map(|bits| {
        let chosen = all.iter().enumerate().filter(|(at, _)| bits >> at & 1 == 1);
        chosen.map(|(_, host)| *host).collect()
    })
}

/// How many failures these voters tolerate, and the zones that they cannot lose. It shares no code with `quorum`.
fn search(
    world: &World,
    voters: &[usize],
    running: &[usize],
    reaches: &dyn Fn(usize, usize) -> bool,
) -> (u8, BTreeSet<String>) {
    let is_connected = |group: &Vec<usize>| {
        group
            .iter()
            .all(|from| group.iter().all(|to| reaches(*from, *to)))
    };
    let quorums = Vec::from_iter(
        subsets(running)
            .filter(|group| group.len() * 2 > voters.len())
            .filter(is_connected),
    );
    let survives = |lost: &[usize]| {
        quorums
            .iter()
            .any(|quorum| quorum.iter().all(|host| !lost.contains(host)))
    };

    let fatal = subsets(voters)
        .filter(|lost| !survives(lost))
        .map(|lost| lost.len())
        .min();
    let failures = fatal.unwrap().saturating_sub(1);

    let hosts = world.hosts();
    let zones = BTreeSet::from_iter(hosts.iter().filter_map(|host| host.zone.clone()));
    let critical = zones
        .into_iter()
        .filter(|zone| !survives(&hosts_in(world, zone)));
    (failures.try_into().unwrap(), critical.collect())
}

fn hosts_in(world: &World, zone: &str) -> Vec<usize> {
    let inside = world
        .hosts()
        .into_iter()
        .filter(|host| host.zone.as_deref() == Some(zone));
    inside.map(|host| host.number).collect()
}

/// The hosts of the members that match.
fn hosts_of(
    world: &World,
    status: &Overview,
    matches: impl Fn(&crate::MemberStatus) -> bool,
) -> Vec<usize> {
    let hosts = world.hosts();
    let members = status.members.iter().filter(|member| matches(member));
    members
        .map(|member| {
            hosts
                .iter()
                .position(|host| host.uuid == member.uuid)
                .unwrap()
        })
        .collect()
}

fn compare_with_search(world: &World, status: &Overview, verdict: &Verdict) {
    let voters = hosts_of(world, status, |member| member.voter);
    let answering = hosts_of(world, status, |member| {
        member.voter && member.report.is_some()
    });
    let found = search(world, &voters, &answering, &|from, to| {
        can_call(world, from, to)
    });

    let zones = verdict.zones.iter().flat_map(|report| &report.zones);
    let critical = zones
        .filter(|zone| zone.is_critical)
        .map(|zone| zone.name.clone());
    let promised = (verdict.tolerated_failures, critical.collect());
    if promised != found {
        world.checker.report(format!("the status has the failures and critical zones {promised:?}, but a search finds {found:?}"));
    }
}

fn promises(world: &World, status: &Overview, verdict: &Verdict) -> Vec<Promise> {
    let mut promises = Vec::new();

    let voters = hosts_of(world, status, |member| {
        member.voter && member.report.is_some()
    });
    let failures = subsets(&voters)
        .filter(|lost| !lost.is_empty() && lost.len() == usize::from(verdict.tolerated_failures));
    promises.extend(failures.map(|hosts| Promise {
        kind: "failures survived",
        hosts,
    }));

    let zones = verdict
        .zones
        .iter()
        .flat_map(|report| &report.zones)
        .filter(|zone| !zone.is_critical);
    promises.extend(zones.map(|zone| Promise {
        kind: "zones survived",
        hosts: hosts_in(world, &zone.name),
    }));

    let candidates = Candidate::all(status, verdict);
    for (at, candidate) in candidates.iter().enumerate() {
        if can_spare(&candidates, at, status.leader.is_some()).is_ok() {
            let hosts = hosts_of(world, status, |member| member.id == candidate.id);
            promises.push(Promise {
                kind: "drains survived",
                hosts,
            });
        }
    }
    promises
}

async fn carry_out(world: &World, client: &Client, promise: &Promise) {
    let mut stopped = promise.hosts.clone();
    stopped.retain(|host| world.net.at(*host).is_some());
    world
        .checker
        .trace(format!("trying {}: {stopped:?}", promise.kind));
    stopped.iter().for_each(|host| world.crash(*host));

    let key = "promise".into();
    let value = world.rng.uuid().to_string();
    match client
        .write(Command::Properties(properties::Command::Set { key, value }))
        .await
    {
        Some(_) => world.checker.count(promise.kind),
        None => world.checker.report(format!(
            "no write commits without {stopped:?}, against a promise of {}",
            promise.kind
        )),
    }

    join_all(stopped.iter().map(|host| world.start(*host))).await;
}
