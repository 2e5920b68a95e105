//! The cluster and its nodes.

use hearth_service::cluster::nodes::ClusterRole;
use hearth_state::nodes::Member;

use crate::entities::{ClusterNode, ClusterNodes, Clustering, Date};
use crate::handlers::prelude::*;

/// Read this node's clustering status.
///
/// The status is `Disabled` on a standalone node, and otherwise `SENIOR AND ONLY MEMBER`, `Senior member` or `Junior
/// member`.
#[endpoint(GET "/plugins/restapi/v1/clustering/status", CLUSTERING)]
async fn status(call: &Call) -> Result<Encoded<Clustering>> {
    let state = call.state().await?;
    let status = match call.service.cluster.role(&state) {
        ClusterRole::Disabled => "Disabled",
        ClusterRole::StartingUp => "Starting up",
        ClusterRole::SeniorAndOnly => "SENIOR AND ONLY MEMBER",
        ClusterRole::Senior => "Senior member",
        ClusterRole::Junior => "Junior member",
    };
    Ok(call.encode(&Clustering {
        status: Some(status.to_owned()),
    }))
}

/// List the nodes of the cluster.
///
/// The senior member, which has been in the cluster longest, comes first. A standalone node lists no nodes.
/// The IP address in `hostName` is the one that the node had when it started; restart a node after renumbering it.
#[endpoint(GET "/plugins/restapi/v1/clustering/nodes", CLUSTERING, key("nodeID"))]
async fn list(call: &Call) -> Result<Listing<ClusterNodes>> {
    Ok(listing::buffered(call.accept, members(call).await?))
}

text_segment! {
    /// The `nodeID` of a node
    NodeId = "nodeId", example "0b8e7b1e-2f5b-4c0e-9d8f-7a1c2d3e4f50"
}

/// Read a node of the cluster.
///
/// # Errors
/// - `ClusterNodeNotFound`, `Could not find a cluster node with this NodeID.`
#[endpoint(GET "/plugins/restapi/v1/clustering/nodes/{nodeId}", CLUSTERING)]
async fn get(call: &Call, Path(NodeId(id)): Path<NodeId>) -> Result<Encoded<ClusterNode>> {
    let nodes = members(call).await?;
    match nodes.iter().find(|node| node.node_id.as_ref() == Some(&id)) {
        Some(node) => Ok(call.encode(node)),
        None => {
            Err(ClusterNodeNotFound.with("Could not find a cluster node with this NodeID.", id))
        }
    }
}

async fn members(call: &Call) -> Result<Vec<ClusterNode>> {
    let state = call.state().await?;
    let members = call.service.cluster.members(&state);
    let ranked = members.iter().enumerate();
    Ok(ranked.map(|(rank, one)| entity(one, rank == 0)).collect())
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
