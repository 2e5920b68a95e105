//! A playbook that restarts all hosts at once while faults are injected. Each waits for its turn.

use futures_util::future::join_all;
use hearth_state::Command;
use hearth_state::maintenance::Begin;
use hearth_state::nodes::Command as Nodes;
use openraft::AsyncRuntime;
use uuid::Uuid;

use super::clients::Client;
use super::process::CLUSTER;
use super::runtime::SimRuntime;
use super::types::now;
use super::world::World;

pub(crate) async fn run(world: World, client: Client) {
    let hosts = world.hosts().into_iter();
    join_all(hosts.map(|host| restart_in_turn(&world, &client, host.number, host.uuid))).await;
}

async fn restart_in_turn(world: &World, client: &Client, host: usize, node: Uuid) {
    while now() < client.stop {
        SimRuntime::sleep(world.rng.time(500..4000)).await;
        if begin(client, node).await {
            world.checker.turn_started(node);
            world.stop_gracefully(host).await;
            SimRuntime::sleep(world.rng.time(0..5000)).await;
            world.start(host).await;
            world.checker.turn_finished();
            return end(world, client, Some(node)).await;
        }
    }
}

/// Returns whether the node has got its turn. The deadline never passes, since it follows the wall clock.
pub(crate) async fn begin(client: &Client, node: Uuid) -> bool {
    let begin = Begin {
        node,
        cluster: CLUSTER,
        seconds: u32::MAX,
        exclusive: true,
    };
    let outcome = client.write(Command::Nodes(Nodes::BeginMaintenance(begin)));
    matches!(outcome.await, Some(Ok(_)))
}

/// Ends the maintenance of this node, or of all.
pub(crate) async fn end(world: &World, client: &Client, node: Option<Uuid>) {
    let states = world
        .net
        .all()
        .into_iter()
        .map(|server| server.process.views.load_full());
    let Some(state) = states.max_by_key(|state| state.index) else {
        return;
    };
    for planned in Vec::from_iter(state.nodes.all_maintenance().copied()) {
        if node.is_none_or(|node| node == planned.node) {
            client
                .write(Command::Nodes(Nodes::EndMaintenance(planned.end())))
                .await;
        }
    }
}
