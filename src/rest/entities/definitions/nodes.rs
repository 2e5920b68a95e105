//! The cluster and its nodes.

use crate::entities::codec::date::Date;
use crate::entities::codec::describe::{entity, list};

entity! {
    /// A node of the cluster.
    pub struct ClusterNode("clusterNode") {
        /// The host name and IP address.
        host_name: Option<String> => element("hostName"),
        /// When it joined.
        joined_time: Option<Date> => element("joinedTime"),
        /// The UUID of the node.
        node_id: Option<String> => element("nodeID"),
        /// Whether it is the senior member, which runs the cluster's singleton tasks.
        senior_member: bool => element("seniorMember"),
    }
    json { host_name, node_id, joined_time, senior_member }
}

list! {
    /// The nodes of the cluster; none while not clustered.
    pub struct ClusterNodes("clusterNodes") {
        /// The nodes.
        cluster_nodes: Vec<ClusterNode> => bare("clusterNodes", "clusterNode")
    } of ClusterNode
}

entity! {
    /// The clustering status of the responding node.
    pub struct Clustering("clustering") {
        /// Disabled, Starting up, SENIOR AND ONLY MEMBER, Senior member or Junior member.
        status: Option<String> => element("status"),
    }
}
