//! A simulated operator who permanently removes nodes while faults are injected. Their hosts rejoin
//! with empty disks.

use std::sync::Arc;

use hearth_raft::NodeId;
use openraft::AsyncRuntime;

use super::runtime::SimRuntime;
use super::server::Server;
use super::world::World;
use crate::membership::admin::AdminError;
use crate::raft_group::RaftClient;

/// The pause before the operator tries again, in milliseconds.
const RETRY_DELAY_MS: std::ops::Range<u64> = 100..1500;
/// How long a removed node may keep running before its disk is wiped.
const WIPE_DELAY_MS: std::ops::Range<u64> = 0..9_000;

/// Removes nodes one after another.
pub(crate) async fn run(world: World, times: u64) {
    for _ in 0..times {
        SimRuntime::sleep(world.rng.time(3_000..20_000)).await;
        let hosts: Vec<_> = world
            .hosts()
            .into_iter()
            .filter_map(|host| Some((host.number, host.uuid, host.node?)))
            .collect();
        let (host, uuid, node) = *world.rng.pick(&hosts);
        world.checker.removal_started(host, uuid);
        let removed = remove_node(&world, node).await;
        if removed {
            SimRuntime::sleep(world.rng.time(WIPE_DELAY_MS)).await;
            if world
                .net
                .at(host)
                .is_some_and(|server| server.process.stopped.borrow().is_some())
            {
                world.checker.count("removed processes that stopped");
            }
            world.wipe(host).await;
        }
        world.checker.removal_finished(uuid);
        if removed {
            world.join(host).await;
        }
    }
}

/// Sends the removal to leaders until the outcome is known. Returns whether the node was removed.
async fn remove_node(world: &World, node: NodeId) -> bool {
    while !world.checker.has_violations() {
        let leads = |server: &Arc<Server>| server.process.leader() == Some(server.process.id);
        // A node may believe that it is the leader although it has been deposed.
        let leaders: Vec<_> = world.net.all().into_iter().filter(leads).collect();
        if !leaders.is_empty() {
            let server = world.rng.pick(&leaders);
            world.checker.trace(format!("removing node {node}"));
            match server.remove_node(node).await {
                Some(Ok(())) => {
                    world.checker.count("removals");
                    return true;
                }
                // An earlier attempt has removed the node. Any other reason means that it stays.
                Some(Err(AdminError::Refused(reason))) => {
                    return reason.starts_with("there is no node");
                }
                Some(Err(AdminError::Temporary(_))) | None => {}
            }
        }
        SimRuntime::sleep(world.rng.time(RETRY_DELAY_MS)).await;
    }
    false
}
