//! The table in `hearth cluster status` that says how much room each node has left.

use hearth_rest::bodies::cluster::{ByteUsage, ClusterMember, ClusterMembers, NodeConnections};
use hearth_service::properties::units::rounded_size;

use crate::cli::output::{aligned_lines, sanitize};

const HEAD: [&str; 4] = ["NAME", "MEMORY", "DISK", "CONNECTIONS"];

pub(super) fn lines(nodes: &ClusterMembers) -> Vec<String> {
    let mut rows = vec![HEAD.map(str::to_owned).to_vec()];
    rows.extend(nodes.0.iter().map(row));
    aligned_lines(&rows)
}

fn row(node: &ClusterMember) -> Vec<String> {
    let fullest = node.connections.iter().flatten().next();
    let figures = [
        node.memory.map(bytes),
        node.disk.map(bytes),
        fullest.map(connections),
    ];

    let mut row = vec![sanitize(&node.name)];
    row.extend(figures.map(|figure| figure.unwrap_or_else(|| "unknown".to_owned())));
    row
}

fn bytes(ByteUsage { used, limit }: ByteUsage) -> String {
    format!("{} of {}", rounded_size(used), rounded_size(limit))
}

fn connections(NodeConnections { kind, used, limit }: &NodeConnections) -> String {
    format!("{used} of {limit} ({})", sanitize(kind))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_a_node_does_not_report_is_unknown() {
        let nodes = json!([
            {
                "name": "new",
                "memory": {"used": 200 << 20, "limit": 1 << 30},
                "disk": {"used": 0, "limit": 1 << 30},
                "connections": [
                    {"kind": "rest", "used": 9, "limit": 10},
                    {"kind": "xmpp", "used": 50, "limit": 100},
                ],
            },
            {"name": "down", "memory": null, "disk": null, "connections": null},
            {"name": "old"},
        ]);
        let nodes = serde_json::from_value(nodes).unwrap_or_default();

        let expected = [
            "NAME  MEMORY            DISK           CONNECTIONS",
            "new   200 MB of 1.0 GB  0 B of 1.0 GB  9 of 10 (rest)",
            "down  unknown           unknown        unknown",
            "old   unknown           unknown        unknown",
        ];
        assert_eq!(lines(&nodes), expected);
    }
}
