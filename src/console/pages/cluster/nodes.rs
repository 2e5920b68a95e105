//! The cluster page: node status, leadership transfer and the consistency check.

use hearth_service::cluster::NodeId;
use hearth_service::cluster::checksums::{Comparison, compare};
use hearth_service::cluster::{MemberStatus, Overview, Upgrade};
use maud::{Markup, html};

use super::health::{health, next_to_restart};
use super::{capacity, topology};
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::state::overview::display_name;
use crate::ui::format::{count, number, time};

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let overview = call.console.overview().await;
    let main = html! {
        (health(call, &overview))
        (call.block("muted", super::silences::notice(call)))
        (call.block("zones", topology::zones(call, &overview)))
        (call.block("links", topology::links(&overview)))
        h2 { "Details" a href="history" { "Charts" } }
        (table(call, &overview))
        (call.block("facts", raft_summary(&overview)))
        h2 id="next" { "Next node to restart" }
        (call.block("restart", restart_advice(call, &overview)))
        h2 { "Consistency check" }
        p { "Each node computes a checksum of its state at the same log entry. With many accounts this takes a few seconds." }
        (call.action_button("cluster", "compare", &[], "Run the check"))
    };
    Ok(PageContent::new("Cluster", main))
}

fn raft_summary(overview: &Overview) -> Markup {
    let leader = overview
        .members
        .iter()
        .find(|member| Some(member.id) == overview.leader);
    html! {
        dl.facts {
            div { dt { "Leader" } dd { (leader.map_or_else(|| "unknown".into(), display_name)) } }
            div { dt { "Term" } dd { (number(overview.term)) } }
            div { dt { "Commit index" } dd { (number(overview.committed)) } }
            div { dt { "Store format" } dd { (overview.format) (next_format(overview)) } }
            div { dt { "Cluster ID" } dd.mono { (overview.cluster) } }
        }
    }
}

/// What blocks the upgrade to a newer storage format.
fn next_format(overview: &Overview) -> Markup {
    let Some(Upgrade { format, waits_for }) = overview.next_format() else {
        return html! {};
    };
    let named = |id: NodeId| overview.members.iter().find(|member| member.id == id);
    html! {
        @if waits_for.is_empty() { "; " (format) " will be enabled shortly" }
        @for (id, reason) in waits_for {
            br; (format) " waits for " @if let Some(member) = named(id) { (display_name(member)) } ": " (reason)
        }
    }
}

fn restart_advice(call: &Call, overview: &Overview) -> Markup {
    html! {
        @match next_to_restart(call, overview) {
            Ok(member) => p { b { a href={ "node?id=" (member.id) } { (display_name(member)) } } ". Drain it first, so that load balancers send new requests elsewhere." },
            Err(reason) => p { (reason) },
        }
    }
}

/// All nodes, in order of seniority.
pub(crate) fn table(call: &Call, overview: &Overview) -> Markup {
    html! {
        div.scroll { table {
            thead { tr {
                th { "Node" } th { "State" } th.n { "Replication lag" } th.n { "Sessions" } th.n.less { "Memory" }
                th.n.less { "Disk" } th.n.less { "Connections" } th.less { "Version" } th.less { "Up since" }
            } }
            tbody { @for member in &overview.members { (row(call, overview, member)) } }
        } }
    }
}

fn row(call: &Call, overview: &Overview, member: &MemberStatus) -> Markup {
    let id = |what: &str| format!("{what}-{}", member.id);
    let (report, nodes) = (member.report.as_ref(), &call.state.nodes);
    let unknown = || "–".to_owned();
    html! {
        tr id=(call.row(id("node"))) {
            (call.cell(&id("name"), "", html! {
                a.keep href={ "node?id=" (member.id) } { b { (display_name(member)) } }
                @if let Some(zone) = &member.zone { " " span.tag { "zone " (zone) } }
                @if member.seniority == Some(1) { " " span.tag { "senior member" } }
            }))
            (call.cell(&id("state"), "keep", state(overview, member)))
            (call.cell(&id("lag"), "n", topology::lag(member)))
            (call.cell(&id("sessions"), "n", number(call.state.sessions.len_on(member.uuid) as u64)))
            (call.cell(&id("memory"), "n less", capacity::memory(report)))
            (call.cell(&id("disk"), "n less", capacity::disk(report)))
            (call.cell(&id("connections"), "n less", capacity::fullest_connections(report)))
            (call.cell(&id("version"), "less", report.map_or_else(unknown, |own| own.version.clone())))
            (call.cell(&id("since"), "less", html! {
                @if let Some(up) = nodes.get(member.uuid) { (time(up.joined)) } @else { "–" }
            }))
        }
    }
}

/// A node's current state, such as leader, learner or down.
pub(crate) fn state(overview: &Overview, member: &MemberStatus) -> Markup {
    let (class, sign, text) = topology::condition(overview, member);
    html! { span class=(class) aria-hidden="true" { (sign) } " " (text) }
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    match call.form.get("do") {
        "compare" => compare_all(call).await,
        "retire" => super::backup::retire(call).await,
        "lead" => {
            let to = selected_node(call)?;
            let leader = call
                .service()
                .cluster
                .transfer_leadership(&call.caller(), to)
                .await?;
            call.console.refresh();
            Ok(FormOutcome::flash(
                "cluster",
                format!("Node {leader} is now the leader."),
            ))
        }
        _ => Err(PageError::unknown_form()),
    }
}

/// The node that the form names.
pub(crate) fn selected_node(call: &Call) -> Result<Option<NodeId>> {
    match call.form.get("node") {
        "" => Ok(None),
        id => id
            .parse()
            .map(Some)
            .map_err(|_| PageError::not_found("node", id)),
    }
}

async fn compare_all(call: &Call) -> Result<FormOutcome> {
    let overview = call.service().cluster.overview(true).await;
    let sum = |member: &MemberStatus| member.report.as_ref()?.checksum.clone();
    let sums: Vec<_> = overview.members.iter().map(sum).collect();
    let at = sums.iter().flatten().next();
    let at = number(at.map_or(0, |(index, _)| *index));
    let all = count(sums.len(), "node", "nodes");
    let text = match compare(sums.iter().map(Option::as_ref)) {
        Comparison::Unknown => {
            return Err(PageError::new(
                actix_web::http::StatusCode::SERVICE_UNAVAILABLE,
                "No node responded in time. Try again.",
            ));
        }
        Comparison::Different(_) => format!(
            "Inconsistent: the nodes do not have the same data at log index {at}. See the documentation on damaged data."
        ),
        Comparison::Equal(responded) if responded < sums.len() => format!(
            "{responded} of {all} have the same data at log index {at}. The others did not respond in time."
        ),
        Comparison::Equal(_) => {
            format!("Consistent: all {all} have the same data at log index {at}.")
        }
    };
    Ok(FormOutcome::flash("cluster", text))
}
