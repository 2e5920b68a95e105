//! Diagnostics for bug reports.

use crate::bodies::diagnostics::{ClusterDiagnostics, NodeDiagnostics};
use crate::handlers::prelude::*;

/// Collect diagnostics from all nodes for a bug report.
///
/// Used by `hearth cluster report`. Returns the system properties, and each node's effective configuration, metrics,
/// recent warnings and system facts. This endpoint works without a quorum. A node that is down or does not respond
/// within five seconds has only an `id` and an `error`.
///
/// Secrets are replaced by `***`, even if `rest.mask_secrets` is off. So are the values of properties that Hearth does
/// not know, and the credentials, paths and queries of URLs. The response can contain personal data, such as usernames
/// and IP addresses.
#[endpoint(GET "/hearth/v1/cluster/diagnostics", DIAGNOSTICS)]
async fn read(call: &Call) -> Result<Json<ClusterDiagnostics>> {
    let diagnostics = call.service.cluster.diagnostics().await?;
    let nodes = diagnostics.nodes.into_iter().map(|(id, node)| match node {
        Ok(node) => NodeDiagnostics {
            id,
            error: None,
            configuration: Some(node.configuration),
            metrics: Some(node.metrics),
            warnings: Some(node.warnings),
            system: Some(node.system),
        },
        Err(error) => NodeDiagnostics {
            id,
            error: Some(error.to_string()),
            ..NodeDiagnostics::default()
        },
    });
    Ok(Json(ClusterDiagnostics {
        nodes: nodes.collect(),
        properties: diagnostics.properties,
    }))
}
