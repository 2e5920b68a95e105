//! Diagnostics for bug reports.

use actix_web::http::StatusCode;

use crate::bodies::diagnostics::{ClusterDiagnostics, NodeDiagnostics};
use crate::request::error::Result;
use crate::request::{Call, Response};

/// `GET /hearth/v1/cluster/diagnostics`
pub(crate) async fn read(call: Call) -> Result<Response> {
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
    let body = ClusterDiagnostics {
        nodes: nodes.collect(),
        properties: diagnostics.properties,
    };
    Ok(Response::json(StatusCode::OK, &body))
}
