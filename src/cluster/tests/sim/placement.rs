//! Checks where the voters and the leader end up in a cluster with zones, once the faults are over.

use std::sync::Arc;
use std::time::Duration;

use hearth_raft::NodeId;
use hearth_state::{Command, properties};
use openraft::AsyncRuntime;

use super::clients::Client;
use super::maintenance;
use super::runtime::SimRuntime;
use super::server::Server;
use super::types::now;
use super::world::{Host, World};
use crate::membership::plan::{MAX_VOTERS, Timeouts};
use crate::raft_group::{MembershipChange, RaftClient, RaftMember};

/// Allows for the backoff after a failed transfer.
const TIMEOUT: Duration = Duration::from_secs(300);

pub(crate) async fn check(world: &World, client: &Client, timeouts: Timeouts) {
    let checked = async {
        wait_for(world, "voters spread", || is_spread(world)).await?;
        match world.rng.one_in(2) {
            true => lose_a_voter(world, client, timeouts).await,
            false => move_the_leader(world, client, timeouts).await,
        }
    };
    if let Err(what) = checked.await {
        world
            .checker
            .report(format!("placement has failed: {what}"));
    }
}

type Checked = Result<(), &'static str>;

async fn lose_a_voter(world: &World, client: &Client, timeouts: Timeouts) -> Checked {
    let mut hosts = world.hosts();
    hosts.retain(|host| votes(world, host) == Some(true));
    let lost = world.rng.pick(&hosts);
    world.crash(lost.number);
    // An election may take as long as the swap does.
    if maintenance::begin(client, lost.uuid).await {
        SimRuntime::sleep(Duration::from_secs(1)).await;
        let has_seat = votes(world, lost) == Some(true);
        SimRuntime::sleep(timeouts.down + timeouts.swap).await;
        if has_seat && votes(world, lost) == Some(false) {
            return Err("a voter lost its seat during maintenance");
        }
    }
    maintenance::end(world, client, None).await;
    wait_for(world, "lost voters swapped", || {
        votes(world, lost) == Some(false)
    })
    .await?;
    world.start(lost.number).await;
    wait_for(world, "voters spread", || is_spread(world)).await
}

async fn move_the_leader(world: &World, client: &Client, timeouts: Timeouts) -> Checked {
    let old = leader(world).ok_or("there is no leader")?;
    if let Ok(chosen) = old.admin.transfer_leadership(None).await {
        SimRuntime::sleep(timeouts.transfer + Duration::from_secs(2)).await;
        wait_for(world, "lasting transfers", || {
            leader_id(world) == Some(chosen)
        })
        .await?;
    }
    let zone = world.rng.pick(&admitted(world)).zone.clone();
    let (key, value) = (properties::LEADER_ZONE.into(), zone.clone().unwrap());
    client
        .write(Command::Properties(properties::Command::Set { key, value }))
        .await;
    let is_there = || leader(world).is_some_and(|server| server.process.own.zone == zone);
    wait_for(world, "leaders in their zone", is_there).await
}

async fn wait_for(world: &World, what: &'static str, holds: impl Fn() -> bool) -> Checked {
    let until = now() + TIMEOUT;
    while !holds() {
        if now() > until {
            return Err(what);
        }
        SimRuntime::sleep(Duration::from_millis(200)).await;
    }
    world.checker.count(what);
    Ok(())
}

/// The leader, unless it is changing the membership.
fn leader(world: &World) -> Option<Arc<Server>> {
    world.net.all().into_iter().find(|server| {
        let process = &server.process;
        process.leader() == Some(process.id)
            && process.raft_status().change == MembershipChange::None
    })
}

fn leader_id(world: &World) -> Option<NodeId> {
    Some(leader(world)?.process.id)
}

/// `None` if the host is no member, or no leader can tell.
fn votes(world: &World, host: &Host) -> Option<bool> {
    let mut members = leader(world)?.process.members().into_iter();
    Some(members.find(|member| Some(member.id) == host.node)?.voter)
}

/// All hosts except those of an old release that the cluster has refused.
fn admitted(world: &World) -> Vec<Host> {
    let mut hosts = world.hosts();
    hosts.retain(|host| !host.refused);
    hosts
}

/// How many of these members should vote. Plans with zones have three of them.
pub(crate) fn seats(world: &World, members: usize) -> usize {
    let hosts = admitted(world);
    let in_zone = |zone: &Option<String>| hosts.iter().filter(|host| host.zone == *zone).count();
    let in_zones_of = |size| {
        hosts
            .iter()
            .filter(|host| in_zone(&host.zone) == size)
            .count()
    };

    // More seats would make one more zone critical.
    if in_zones_of(1) == 2 || (members == 4 && in_zones_of(2) == 4) {
        3
    } else {
        members.min(MAX_VOTERS)
    }
}

/// Whether no learner's zone has two voters fewer than another zone.
fn is_spread(world: &World) -> bool {
    let hosts = admitted(world);
    let seats = |of: &Host| {
        let is_seat = |host: &&Host| host.zone == of.zone && votes(world, host) == Some(true);
        hosts.iter().filter(is_seat).count()
    };
    let most = hosts.iter().map(seats).max().unwrap();
    hosts
        .iter()
        .all(|host| votes(world, host).is_some_and(|voter| voter || seats(host) + 1 >= most))
}
