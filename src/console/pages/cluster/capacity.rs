//! How much room a node has left: its use of memory, disk space and connections, with the limit of each.

use hearth_base::telemetry::Usage;
use hearth_base::telemetry::health::Check;
use hearth_service::cluster::health_report::disk_space;
use hearth_service::cluster::{ConnectionUsage, NodeReport};
use maud::{Markup, html};

use crate::ui::format::{number, size};

pub(super) fn memory(report: Option<&NodeReport>) -> Markup {
    let mut findings = report.iter().flat_map(|own| &own.findings);
    let is_low = findings.any(|finding| finding.is(Check::Memory));
    bytes(report.and_then(NodeReport::memory_usage), is_low)
}

pub(super) fn disk(report: Option<&NodeReport>) -> Markup {
    let is_low = report.and_then(disk_space).is_some();
    bytes(report.and_then(NodeReport::disk_usage), is_low)
}

pub(super) fn fullest_connections(report: Option<&NodeReport>) -> Markup {
    let fullest = report.and_then(|own| own.connections.first());
    fullest.map_or_else(unknown, connections)
}

/// Each limit on a line of its own.
pub(super) fn all_connections(report: &NodeReport) -> Markup {
    html! {
        @for one in &report.connections { div { (connections(one)) } }
        @if report.connections.is_empty() { (unknown()) }
    }
}

fn bytes(usage: Option<Usage>, is_low: bool) -> Markup {
    usage.map_or_else(unknown, |Usage { used, limit }| {
        figure(&size(used), &size(limit), is_low)
    })
}

fn connections(ConnectionUsage { kind, usage }: &ConnectionUsage) -> Markup {
    let limit = format!("{} ({kind})", number(usage.limit));
    figure(&number(usage.used), &limit, usage.is_full())
}

fn figure(used: &str, limit: &str, is_low: bool) -> Markup {
    html! {
        span class=[is_low.then_some("warn")] { (used) } " "
        span.quiet.limit { "of " (limit) }
    }
}

fn unknown() -> Markup {
    html! { span.quiet { "unknown" } }
}
