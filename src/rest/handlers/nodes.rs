//! The cluster and its nodes.

use hearth_service::cluster::nodes::ClusterRole;
use hearth_state::nodes::Member;

use crate::entities::{ClusterNode, ClusterNodes, Clustering, Date};
use crate::request::error::{ApiError, Result};
use crate::request::{Call, Response, listing};

/// `GET /clustering/status`
pub(crate) async fn status(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let status = match call.service.cluster.role(&state) {
        ClusterRole::Disabled => "Disabled",
        ClusterRole::StartingUp => "Starting up",
        ClusterRole::SeniorAndOnly => "SENIOR AND ONLY MEMBER",
        ClusterRole::Senior => "Senior member",
        ClusterRole::Junior => "Junior member",
    };
    Ok(call.entity(&Clustering {
        status: Some(status.to_owned()),
    }))
}

/// `GET /clustering/nodes`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let members = call.service.cluster.members(&state);
    let cluster_nodes = members
        .iter()
        .enumerate()
        .map(|(index, member)| entity(member, index == 0))
        .collect();
    Ok(listing::buffered::<ClusterNodes>(
        call.accept,
        cluster_nodes,
    ))
}

/// `GET /clustering/nodes/{nodeId}`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let (state, id) = (call.state().await?, call.param(0));
    let members = call.service.cluster.members(&state);
    let found = members
        .iter()
        .enumerate()
        .find(|(_, member)| member.node.to_string() == id);
    let unknown = || {
        ApiError::not_found(
            "ClusterNodeNotFoundException",
            "Could not find a cluster node with this NodeID.",
            id,
        )
    };
    let (index, member) = found.ok_or_else(unknown)?;
    Ok(call.entity(&entity(member, index == 0)))
}

fn entity(member: &Member, senior_member: bool) -> ClusterNode {
    let host_name = match member.address {
        Some(address) => format!("{} ({address})", member.host),
        None => member.host.clone(),
    };
    ClusterNode {
        host_name: Some(host_name),
        joined_time: Some(Date(member.joined.millis())),
        node_id: Some(member.node.to_string()),
        senior_member,
    }
}
