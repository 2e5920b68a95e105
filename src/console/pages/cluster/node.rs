//! The page of one node: status, charts, memory, background tasks, recent warnings and operator actions.

use std::time::Duration;

use futures_util::future::join3;
use hearth_service::cluster::maintenance::{Deadline, DrainOutcome};
use hearth_service::cluster::{Absence, MemberStatus, NodeId, Overview};
use maud::{Markup, html};
use tokio::time::timeout;

use super::nodes::{selected_node, state};
use super::{capacity, certificates, history, logs, memory, topology};
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::state::overview::display_name;
use crate::ui::format::{day, number, prose, time};

/// All nodes are asked for their certificates, and one that hangs must not hold up this page.
const CERTIFICATE_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let overview = call.console.overview().await;
    let id = call.query.find("node").unwrap_or(call.query.get("id"));
    let found = overview
        .members
        .iter()
        .find(|member| member.id.to_string() == id);
    let member = found.ok_or_else(|| PageError::not_found("node", id))?;
    if call.query.get("do") == "remove" && call.may_send("node", "remove") {
        return Ok(confirm_removal(call, &overview, member));
    }
    if call.query.get("do") == "drain" && call.may_send("node", "drain") {
        let blocker = call.service().cluster.restart_blocker(&overview, member.id);
        return Ok(confirm_drain(call, member.id, &member.name, blocker));
    }
    let (warnings, certificate, charts) = join3(
        logs::of_node(call, member),
        certificate(call, member),
        history::of_node(call, &overview, member.id),
    )
    .await;
    let charts = charts?;
    let report = member.report.as_ref();
    let memory_parts = report.map_or(&[][..], |own| &own.memory_parts);
    let main = html! {
        h1 { (display_name(member)) " " small { (call.value("state", state(&overview, member))) } }
        (call.block("figures", details(call, member)))
        (certificate)
        (actions(call, &overview, member))
        h2 { "Last hour" a href={ "history?node=" (member.id) } { "Full history" } }
        (charts)
        (call.block("memory-parts", memory::parts(memory_parts)))
        h2 { "Background tasks" }
        (call.block("workers", workers(member)))
        h2 { "Recent warnings" a href={ "logs?node=" (member.id) } { "All recent lines" } }
        (warnings)
    };
    Ok(PageContent::new(
        format!("{} · Cluster", display_name(member)),
        main,
    ))
}

fn details(call: &Call, member: &MemberStatus) -> Markup {
    let up = call.state.nodes.get(member.uuid);
    let report = member.report.as_ref();
    html! {
        (topology::absence(member))
        dl.facts {
            div { dt { "Address" } dd.mono { (member.address.as_deref().unwrap_or("none (standalone)")) } }
            div { dt { "Up since" } dd { @if let Some(up) = up { (time(up.joined)) } @else { "down" } } }
            @if let Some(maintenance) = member.maintenance {
                div { dt { "In maintenance since" } dd { (time(maintenance.since)) } }
                div { dt { "Due back" } dd { (time(maintenance.deadline)) } }
            }
            @if let Some(zone) = &member.zone { div { dt { "Zone" } dd { (zone) } } }
            div { dt { "Seniority" } dd { (member.seniority.map_or_else(|| "–".into(), |seniority| seniority.to_string())) } }
            div { dt { "Sessions" } dd { (number(call.state.sessions.len_on(member.uuid) as u64)) } }
            @if let Some(own) = report {
                div { dt { "Applied index" } dd { (number(own.applied)) } }
                div { dt { "Replication lag" } dd { (number(own.lag)) " entries" } }
                div { dt { "Memory" } dd { (capacity::memory(report)) } }
                div { dt { "Disk" } dd { (capacity::disk(report)) } }
                div { dt { "Connections" } dd { (capacity::all_connections(own)) } }
                div { dt { "Version" } dd { (own.version) } }
            }
            div { dt { "Node ID" } dd.mono { (member.id) } }
        }
    }
}

async fn certificate(call: &Call, member: &MemberStatus) -> Markup {
    if call.is_update || member.report.is_none() {
        return Markup::default();
    }
    let nodes = timeout(
        CERTIFICATE_TIMEOUT,
        call.service().cluster.served_certificates(),
    )
    .await;
    let served = nodes
        .ok()
        .and_then(|mut nodes| nodes.remove(&member.id)?.ok());
    html! {
        @if let Some(certificate) = served.and_then(|served| served.xmpp.or(served.https)) {
            p { a href="certificates" { "TLS certificate" } ": " (certificates::status(&certificate)) }
        } @else if let Some(end) = member.report.as_ref().and_then(|own| own.certificate_expiry) {
            p { a href="certificates" { "TLS certificate" } ": Expires " (day(end)) }
        }
    }
}

fn workers(member: &MemberStatus) -> Markup {
    let Some(report) = &member.report else {
        let reason = member
            .absence
            .as_ref()
            .and_then(Absence::state)
            .unwrap_or("unreachable");
        return html! { p.empty { "The node is " (reason) "." } };
    };
    html! {
        div.scroll { table {
            thead { tr { th { "Task" } th.less { "Runs on" } th { "Last run" } th { "Last error" } } }
            tbody { @for worker in &report.workers { tr {
                td { (worker.name) }
                td.quiet.less { @if worker.leader_only { "the leader" } @else { "every node" } }
                td { @if let Some(at) = worker.last_run { (time(at)) } @else { "–" } }
                td {
                    @if let Some(since) = worker.failing_since { b.warn { "Failing since " (time(since)) ". " } }
                    @if let Some((at, error)) = &worker.last_error { (time(*at)) " " (prose(error)) } @else { "–" }
                }
            } } }
        } }
    }
}

fn actions(call: &Call, overview: &Overview, member: &MemberStatus) -> Markup {
    let id = member.id.to_string();
    let node = [("node", id.as_str())];
    let is_leader = overview.leader == Some(member.id);
    let is_drained = member.is_draining() || member.maintenance.is_some();
    html! {
        div.tools {
            @if member.voter && !is_leader && member.report.is_some() { (call.action_button("node", "lead", &node, "Make leader")) }
            @if is_leader && overview.members.len() > 1 { (call.action_button("node", "hand-over", &node, "Transfer leadership")) }
            @if is_drained { (call.action_button("node", "undrain", &node, "Undrain")) } @else if member.report.is_some() && call.may_send("node", "drain") { a.button href={ "node?id=" (id) "&do=drain" } { "Drain for a restart…" } }
            @if overview.members.len() > 1 && call.may_send("node", "remove") { a.button.end href={ "node?id=" (id) "&do=remove" } { "Remove from the cluster…" } }
        }
    }
}

fn confirm_drain(call: &Call, id: NodeId, name: &str, blocker: Option<String>) -> PageContent {
    let main = html! {
        h1 { "Drain " (name) "?" }
        @if let Some(reason) = &blocker {
            p.notice.bad { span { b { "The cluster cannot spare " (name) " now:" } " " (prose(reason)) "." } }
        }
        p { "Load balancers send no new requests to the node until you restart or undrain it. If no other node is ready, that includes this console." }
        form.form method="post" action="node" {
            (call.hidden_fields("drain"))
            input type="hidden" name="node" value=(id);
            label for="deadline" { "Due back within, such as 45m or 2h" }
            input id="deadline" name="deadline" required value=(call.form.find("deadline").unwrap_or(Deadline::DEFAULT));
            @if blocker.is_some() {
                input type="hidden" name="anyway" value="yes";
                (call.button("danger", &format!("Drain {name} anyway")))
            } @else {
                (call.button("main", &format!("Drain {name}")))
            }
            " " a.button href={ "node?id=" (id) } { "Cancel" }
        }
    };
    PageContent::new(format!("Drain {name}"), main)
}

fn drain_message(outcome: &DrainOutcome, state: &str) -> String {
    let mut message = format!("{} is {state}.", outcome.name);
    for warning in &outcome.warnings {
        message += &format!(" Warning: {warning}.");
    }
    message
}

fn confirm_removal(call: &Call, overview: &Overview, member: &MemberStatus) -> PageContent {
    let (name, id) = (display_name(member), member.id.to_string());
    let warning = overview
        .next_format()
        .and_then(|upgrade| upgrade.removal_warning(&[member.id]));
    let main = html! {
        h1 { "Remove " (name) " from the cluster?" }
        (topology::absence(member))
        @if let Some(warning) = warning { p.notice { span { (warning) } } }
        p { "The node cannot rejoin with its data, only as a new node. Its sessions are closed, and it no longer counts towards the quorum." }
        form.form method="post" action="node" {
            (call.hidden_fields("remove"))
            input type="hidden" name="node" value=(id);
            label for="typed" { "Type " b { (name) } " to confirm" }
            input id="typed" name="typed" required autofocus autocomplete="off" spellcheck="false";
            (call.button("danger", &format!("Remove {name}"))) " "
            a.button href={ "node?id=" (id) } { "Cancel" }
        }
    };
    PageContent::new(format!("Remove {name}"), main)
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let node = selected_node(call)?;
    let id = node.ok_or_else(|| PageError::not_found("node", ""))?;
    let (page, service, caller) = (format!("node?id={id}"), call.service(), call.caller());
    let overview = call.console.overview().await;
    let node_name = overview
        .members
        .iter()
        .find(|member| member.id == id)
        .map(display_name);
    let node_name = node_name.ok_or_else(|| PageError::not_found("node", &id.to_string()))?;
    let done = match call.form.get("do") {
        "lead" => {
            service.cluster.transfer_leadership(&caller, node).await?;
            FormOutcome::flash(page, format!("{node_name} is now the leader."))
        }
        "hand-over" => {
            let leader = service.cluster.transfer_leadership(&caller, None).await?;
            FormOutcome::flash(page, format!("Node {leader} is now the leader."))
        }
        "drain" => {
            let deadline = Deadline::parse(call.form.find("deadline").map(str::trim))?;
            // The cluster may have changed since the question was asked.
            let current = service.cluster.overview(false).await;
            let blocker = service.cluster.restart_blocker(&current, id);
            if blocker.is_some() && call.form.find("anyway").is_none() {
                return Ok(FormOutcome::Render(confirm_drain(
                    call, id, &node_name, blocker,
                )));
            }
            let outcome = service.cluster.drain(&caller, node, deadline).await?;
            let state = "drained: load balancers send new requests elsewhere";
            FormOutcome::flash(page, drain_message(&outcome, state))
        }
        "undrain" => {
            let outcome = service.cluster.undrain(&caller, node).await?;
            FormOutcome::flash(page, drain_message(&outcome, "undrained"))
        }
        "remove" if call.form.get("typed").trim() != node_name => {
            return Err(PageError::invalid(format!(
                "The name you entered does not match {node_name}."
            )));
        }
        "remove" => {
            service.cluster.remove_node(&caller, id, false).await?;
            FormOutcome::flash(
                "cluster",
                format!("{node_name} was removed from the cluster."),
            )
        }
        _ => return Err(PageError::unknown_form()),
    };
    call.console.refresh();
    Ok(done)
}
