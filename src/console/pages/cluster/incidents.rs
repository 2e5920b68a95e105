//! The incidents page: the current findings of the health checks, past ones, and who is notified.

use actix_web::http::StatusCode;
use hearth_base::clock::{DAY_MS, Timestamp};
use hearth_service::cluster::health_report::Problem;
use hearth_service::cluster::incidents::Incident;
use maud::{Markup, html};

use super::health::{causes, details, severity_tag};
use super::silences;
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::ui::format::{count, prose, span, time};
use crate::ui::period::Bounds;

const PAGE: &str = "incidents";
/// The longest period that the history covers.
pub(super) const MAX_PERIOD_MS: i64 = 30 * DAY_MS;
/// How much of the time before and after an incident its links include.
const CONTEXT_MS: i64 = 5 * 60_000;

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let now = Timestamp::now();
    let cluster = &call.service().cluster;
    let (overview, incidents) = futures_util::future::join(
        call.console.overview(),
        cluster.incidents(Timestamp(now.0 - MAX_PERIOD_MS), now),
    )
    .await;
    let verdict = cluster.verdict(&overview);
    let problems = causes(&verdict);
    let (open, ended): (Vec<_>, Vec<_>) = incidents
        .into_iter()
        .partition(|incident| problems.iter().any(|problem| incident.is_open_for(problem)));
    let main = html! {
        h1 { "Incidents" }
        p.lead { "What the health checks have found, and how long it lasted." }
        h2 { "Current" }
        (call.block("current", current(call, &problems, &open)))
        h2 { "Last 30 days" a href="history?range=30d" { "Charts and events" } }
        (call.block("past", html! {
            @if ended.is_empty() { p.empty { "No past incident is recorded." } } @else { (table(&ended)) }
        }))
        p.hint { "Each node keeps a fixed number of incidents, so frequent ones displace older ones." }
        h2 { "Notifications" }
        (notifications(call))
        (silences::section(call, &overview))
    };
    Ok(PageContent::new("Incidents", main))
}

fn current(call: &Call, problems: &[&Problem], open: &[Incident]) -> Markup {
    if problems.is_empty() {
        return html! { p.empty { "All health checks pass." } };
    }
    html! {
        div.scroll { table {
            thead { tr { th { "Finding" } th { "Severity" } th { "Check" } th { "Since" } th { span.unseen { "Links" } } } }
            tbody { @for problem in problems { tr {
                @let link = details(problem);
                td.rest { (prose(&problem.text())) @if call.may_open(&link) { ". " a href=(link) { "Details" } } }
                td { (severity_tag(problem.finding.severity)) }
                td.keep { code { (problem.finding.check) } }
                @let incident = open.iter().find(|one| one.is_open_for(problem));
                td.time { @if let Some(incident) = incident { (time(incident.start)) } }
                td.keep { (links(incident)) }
            } } }
        } }
    }
}

/// Lists incidents, newest first.
pub(super) fn table(incidents: &[Incident]) -> Markup {
    html! {
        div.scroll { table {
            thead { tr { th { "Incident" } th { "Severity" } th { "Check" } th { "Began" } th { "Lasted" } th { span.unseen { "Links" } } } }
            tbody { @for incident in incidents.iter().rev() { tr {
                td.rest title=[incident.observer.as_ref().map(|name| format!("Observed by {name}"))] { (prose(&incident.message)) }
                td { @if incident.is_maintenance() { span.tag { "Maintenance" } } @else { (severity_tag(incident.severity)) } }
                td.keep { code { (incident.check) } }
                td.time { (time(incident.start)) }
                td.keep { @if let Some(end) = incident.end { (span(incident.start, end)) } @else { "ongoing" } }
                td.keep { (links(Some(incident))) }
            } } }
        } }
    }
}

/// Links to the charts and logs around an incident, or to the latest ones if it is not recorded yet.
fn links(incident: Option<&Incident>) -> Markup {
    let period = incident.map_or_else(Bounds::default, |incident| {
        let to = incident.end.map(|end| Timestamp(end.0 + CONTEXT_MS));
        let earliest = to.unwrap_or_else(Timestamp::now).0 - MAX_PERIOD_MS + CONTEXT_MS;
        let from = Some(Timestamp((incident.start.0 - CONTEXT_MS).max(earliest)));
        Bounds { from, to }
    });
    html! { a href=(period.link("history", &[])) { "Charts" } " · " a href=(period.link("logs", &[])) { "Logs" } }
}

fn notifications(call: &Call) -> Markup {
    let config = &call.service().config().notifications;
    // A webhook's URL may be a secret.
    let webhook = config.webhook_url.as_ref().map(|_| "a webhook");
    let recipients: Vec<&str> = config
        .xmpp
        .iter()
        .map(String::as_str)
        .chain(webhook)
        .collect();
    html! {
        @if recipients.is_empty() {
            p { "This node notifies nobody. To hear of incidents by chat message or webhook, set " code { "xmpp" } " or " code { "webhook_url" } " under " code { "[notifications]" } " in the configuration of every node." }
        } @else {
            p { "When an incident begins or ends, this node notifies " (recipients.join(", ")) "." }
            (call.action_button(PAGE, "test", &[], "Send a test notification"))
        }
    }
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    match call.form.get("do") {
        "test" => send_test(call).await,
        "silence" => silences::add(call).await,
        "unsilence" => silences::end(call).await,
        _ => Err(PageError::unknown_form()),
    }
}

async fn send_test(call: &Call) -> Result<FormOutcome> {
    let deliveries = call.service().cluster.test_notifications().await?;
    let failures = deliveries.iter().filter_map(|one| {
        Some(format!(
            "Cannot notify {}: {}.",
            one.recipient,
            one.error.as_ref()?
        ))
    });
    let failures: Vec<String> = failures.collect();
    if !failures.is_empty() {
        return Err(PageError::new(StatusCode::CONFLICT, failures.join(" ")));
    }
    let recipients = count(deliveries.len(), "recipient", "recipients");
    Ok(FormOutcome::flash(
        PAGE,
        format!("The test notification was sent to {recipients}."),
    ))
}
