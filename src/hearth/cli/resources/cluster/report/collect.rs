//! Collects the parts of a report from the API, and lists those that are missing.

use std::collections::BTreeMap;

use hearth_rest::bodies::cluster::ClusterStatus;
use hearth_rest::bodies::diagnostics::{ClusterDiagnostics, NodeDiagnostics};
use hearth_rest::handlers as api;
use hearth_rest::routes::Endpoint;
use hearth_service::cluster::diagnostics::reported_value;
use hearth_state::properties::is_secret;
use serde::Deserialize;
use serde_json::Value;

use super::archive::Report;
use crate::cli::client::{ApiResponse, Client};
use crate::cli::output::sanitize;
use crate::cli::{Failure, Status, refusal, request};

const HISTORY_RANGES: [&str; 2] = ["24h", "30d"];
const NODE_PARTS: &str = "configuration, metrics, warnings and system facts";

/// The response of `GET /system/properties`.
#[derive(Deserialize)]
struct PropertyList {
    property: Vec<Property>,
}

#[derive(Deserialize)]
struct Property {
    key: String,
    value: Option<String>,
}

/// # Errors
/// No node can be reached, the credentials are wrong, or no part could be collected.
pub(super) fn collect(client: &Client) -> Result<Report, Failure> {
    let mut report = Report::default();
    let status = send(client, &api::cluster::OVERVIEW, "")?;
    // More requests with wrong credentials would only get the caller throttled.
    let status = match status.status() {
        401 => status.success()?,
        _ => status,
    };
    let is_unavailable = Status::of_http(status.status()) == Status::Unavailable;
    let status = add_status(&mut report, status).unwrap_or_else(|error| {
        report.add_missing("the cluster status", &error.to_string());
        ClusterStatus::default()
    });
    if let Err(error) = add_diagnostics(&mut report, client, &status) {
        let part = format!("each node's {NODE_PARTS}");
        report.add_missing(&part, &error.to_string());
        if let Err(error) = add_listed_properties(&mut report, client) {
            report.add_missing("the system properties", &error.to_string());
        }
        if let Err(error) = add_scraped_metrics(&mut report, client) {
            report.add_missing("the metrics of the responding node", &error.to_string());
        }
    }
    for range in HISTORY_RANGES {
        if let Err(error) = add_history(&mut report, client, range) {
            report.add_missing(&format!("the history of {range}"), &error.to_string());
        }
    }
    if report.is_empty() {
        // The other parts only repeat the reason.
        if is_unavailable && let Some(first) = report.missing().first() {
            let text = format!("nothing was collected: {first}");
            return Err(refusal(Status::Unavailable, text));
        }
        let text = format!("nothing was collected: {}", report.missing().join("; "));
        return Err(refusal(Status::Failed, text));
    }
    Ok(report)
}

fn send(client: &Client, endpoint: &Endpoint, query: &str) -> Result<ApiResponse, Failure> {
    let mut request = request::to(endpoint);
    request.path += query;
    client.send(&request)
}

/// The body of a successful response.
fn body(response: ApiResponse) -> Result<String, Failure> {
    response.success()?.text()
}

fn add_status(report: &mut Report, response: ApiResponse) -> Result<ClusterStatus, Failure> {
    let status: Value = serde_json::from_str(&body(response)?)?;
    let about = "Leader, nodes, versions, health findings and workers";
    report.add("status.json", about, format!("{status:#}\n"));
    let status = serde_json::from_value(status)?;
    report.summary = summary(&status);
    Ok(status)
}

/// The folders of the archive are named after the ids.
fn label(status: &ClusterStatus, id: u64) -> String {
    match status.node(id) {
        Some(node) => format!("node {id} ({})", node.name),
        None => format!("node {id}"),
    }
}

fn summary(status: &ClusterStatus) -> Vec<String> {
    let (cluster, node) = (sanitize(&status.cluster_id), label(status, status.node_id));
    let title = format!("Cluster {cluster}, as seen by {node}");
    let mut lines = vec![title, status.health.summary.clone()];
    for node in &status.nodes.0 {
        let version = node.version.as_deref().unwrap_or("no response");
        lines.push(format!("  {}: {version}", label(status, node.id)));
    }
    lines
}

fn add_diagnostics(
    report: &mut Report,
    client: &Client,
    status: &ClusterStatus,
) -> Result<(), Failure> {
    let response = body(send(client, &api::diagnostics::READ, "")?)?;
    let ClusterDiagnostics { nodes, properties } = serde_json::from_str(&response)?;
    add_properties(report, &properties)?;
    for node in nodes {
        add_node(report, &label(status, node.id), node);
    }
    Ok(())
}

fn add_node(report: &mut Report, label: &str, node: NodeDiagnostics) {
    let id = node.id;
    if let Some(error) = &node.error {
        report.add_missing(&format!("the {NODE_PARTS} of {label}"), error);
    }
    let warnings: Option<String> = node
        .warnings
        .map(|lines| lines.into_iter().map(|line| line + "\n").collect());
    let fact = |(name, value): (String, String)| format!("{name}: {value}\n");
    let system: Option<String> = node
        .system
        .map(|facts| facts.into_iter().map(fact).collect());
    for (name, about, content) in [
        ("hearth.toml", "Effective configuration", node.configuration),
        ("metrics.txt", "Prometheus metrics", node.metrics),
        ("warnings.log", "Recent warnings and errors", warnings),
        ("system.txt", "Machine and process", system),
    ] {
        if let Some(content) = content {
            report.add(&format!("nodes/{id}/{name}"), about, content);
        }
    }
}

fn add_properties(report: &mut Report, values: &BTreeMap<String, String>) -> Result<(), Failure> {
    let content = serde_json::to_string_pretty(values)? + "\n";
    report.add("properties.json", "System properties", content);
    Ok(())
}

/// Takes the properties from Openfire's API. It hides every text, because that list lacks the API's secret, which a text could quote.
fn add_listed_properties(report: &mut Report, client: &Client) -> Result<(), Failure> {
    let response = body(send(client, &api::properties::LIST, "?consistency=local")?)?;
    // The parser's error could quote a value.
    let list: PropertyList =
        serde_json::from_str(&response).map_err(|_| "the response is not a list of properties")?;
    let listed = list.property.into_iter();
    let mut values: BTreeMap<String, String> = listed
        .filter_map(|Property { key, value }| Some((key, value?)))
        .collect();
    for (key, value) in &mut values {
        if is_secret(key) {
            report.redactor.add_secret(value);
        }
        *value = reported_value(key, value, false).to_owned();
    }
    add_properties(report, &values)
}

fn add_scraped_metrics(report: &mut Report, client: &Client) -> Result<(), Failure> {
    let metrics = client.get("/metrics")?.text()?;
    report.add("metrics.txt", "Metrics of the responding node", metrics);
    Ok(())
}

fn add_history(report: &mut Report, client: &Client, range: &str) -> Result<(), Failure> {
    let history = body(send(
        client,
        &api::history::GET,
        &format!("?range={range}"),
    )?)?;
    let about = format!("Each node's metrics history of the last {range}");
    report.add(&format!("history-{range}.json"), &about, history);
    Ok(())
}
