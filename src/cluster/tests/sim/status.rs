//! Collects the status of a simulated cluster, as `status::collect` does for a real one.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use hearth_raft::NodeId;

use super::process::{CLUSTER, Process};
use super::server::Server;
use super::world::World;
use crate::raft_group::{GroupMember, RaftClient, RaftMember};
use crate::status::{MemberStatus, NodeReport, Overview};

const PING_TIMEOUT: Duration = Duration::from_secs(2);

/// Whether a call from one host to another would be answered.
pub(crate) fn can_call(world: &World, from: usize, to: usize) -> bool {
    let ends = world.net.at(from).zip(world.net.at(to));
    from == to
        || ends.is_some_and(|(caller, callee)| {
            caller.process.host_of(callee.process.id).is_some() && world.net.carries_calls(from, to)
        })
}

pub(crate) async fn overview(world: &World, observer: &Arc<Server>) -> Overview {
    let process = &observer.process;
    let state = process.views.load_full();
    let members = process
        .members()
        .into_iter()
        .map(|member| member_status(world, process, member));

    Overview {
        cluster: CLUSTER,
        queried_node: process.id,
        role: String::new(),
        term: 0,
        leader: process.leader(),
        committed: 0,
        applied: 0,
        format: state.nodes.format(),
        retention: None,
        leader_zone: None,
        members: join_all(members).await,
    }
}

async fn member_status(world: &World, observer: &Process, member: GroupMember) -> MemberStatus {
    let hosts = world.hosts();
    let host = hosts
        .iter()
        .find(|host| host.node == Some(member.id))
        .unwrap();

    // A status arrives directly, through another node, or with the member's own request.
    let is_relayed =
        |via: usize| can_call(world, observer.host, via) && can_call(world, via, host.number);
    let answers = (0..hosts.len()).any(is_relayed) || can_call(world, host.number, observer.host);
    let report = match world.net.at(host.number).filter(|_| answers) {
        Some(server) => Some(report(&server.process, observer).await),
        None => None,
    };

    let incarnation = observer
        .views
        .load()
        .nodes
        .get(host.uuid)
        .map(|up| up.incarnation);
    MemberStatus {
        id: member.id,
        name: format!("h{}", host.number),
        uuid: host.uuid,
        address: None,
        host: None,
        seniority: incarnation.map(|index| index.try_into().unwrap()),
        incarnation,
        joined: None,
        voter: member.voter,
        zone: host.zone.clone(),
        report,
        absence: None,
        maintenance: None,
        console_url: None,
    }
}

async fn report(process: &Process, observer: &Process) -> NodeReport {
    let others = process
        .members()
        .into_iter()
        .map(|member| member.id)
        .filter(|id| *id != process.id);
    let pings = others.map(|id: NodeId| async move {
        let answer = process.within(PING_TIMEOUT, process.ping(id)).await;
        (answer != Some(Ok(()))).then_some(id)
    });

    NodeReport {
        unreachable: join_all(pings).await.into_iter().flatten().collect(),
        lag: observer.applied().saturating_sub(process.applied()),
        in_contact: Some(process.serves()),
        ..NodeReport::default()
    }
}
