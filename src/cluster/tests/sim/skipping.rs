//! Kills three nodes whose format is not served, and upgrades only two of them.
//!
//! They must reach the oldest served format without the third, but not while it runs its old release. The newest format
//! waits for its upgrade.

use std::time::Duration;

use hearth_base::formats::{NEWEST, OLDEST, OLDEST_SERVED};
use openraft::AsyncRuntime;

use super::checker::Checker;
use super::clients::Client;
use super::promises::{SETTLING_TIME, SETUP};
use super::rng::Rng;
use super::run::{recover, settle};
use super::runtime::SimRuntime;
use super::types::now;
use super::world::World;

pub(crate) async fn run(rng: Rng, checker: Checker) {
    let world = World::new(rng, checker, SETUP);
    let hosts = [(); 3].map(|()| world.add(OLDEST, None));
    world.bootstrap(hosts[0]).await;
    world.join(hosts[1]).await;
    world.join(hosts[2]).await;
    SimRuntime::sleep(SETTLING_TIME).await;

    // The first to crash falls behind, and the others may keep entries that are not committed.
    let client = Client {
        net: world.net.clone(),
        checker: world.checker.clone(),
        rng: world.rng.fork(),
        stop: now() + Duration::from_secs(2),
    };
    drop(SimRuntime::spawn(client.clone().run(0..20)));
    SimRuntime::sleep(world.rng.time(0..1000)).await;
    world.crash(*world.rng.pick(&hosts));
    SimRuntime::sleep(world.rng.time(0..1000)).await;
    for host in hosts {
        world.crash(host);
    }

    let last = *world.rng.pick(&hosts);
    let runs_old_release = world.rng.one_in(2);
    if runs_old_release {
        world.start(last).await;
    }
    for host in hosts.into_iter().filter(|host| *host != last) {
        world.upgrade(host, NEWEST).await;
    }

    if runs_old_release {
        expect_format(&world, OLDEST).await;
        world.checker.count("raises held back");
        world.crash(last);
    }
    expect_format(&world, OLDEST_SERVED).await;

    world.upgrade(last, NEWEST).await;
    expect_format(&world, NEWEST).await;
    recover(&world, hosts.len()).await;
    settle(&world, &client).await;
}

/// Lets the cluster settle, and checks that every running node has this format.
async fn expect_format(world: &World, expected: u8) {
    SimRuntime::sleep(SETTLING_TIME).await;

    for server in world.net.all() {
        let host = server.process.host;
        let format = server.process.views.load().nodes.format();
        if format != expected {
            let fault = format!("{host} has format {format} instead of {expected}");
            world.checker.report(fault);
        }
    }
}
