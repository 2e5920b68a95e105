//! The incidents page: the current findings of the health checks, past ones, and who is notified.

use actix_web::http::StatusCode;
use hearth_base::clock::Timestamp;
use hearth_service::cluster::health_report::Problem;
use hearth_service::cluster::history::{Period, Window};
use hearth_service::cluster::incident_log::{End, RecordedIncident, incidents};
use maud::{Markup, html};

use super::health::{details, severity_tag};
use crate::context::call::Call;
use crate::context::errors::{PageError, Result};
use crate::ui::content::{FormOutcome, PageContent};
use crate::ui::format::{count, prose, span, time};

const PAGE: &str = "incidents";

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let period = Period {
        range: Some("30d"),
        step: Some("24h"),
        ..Period::default()
    };
    let window = Window::of(period, Timestamp::now())
        .map_err(|error| PageError::invalid(format!("{error}.")))?;
    let cluster = &call.service().cluster;
    let (overview, histories) =
        futures_util::future::join(call.console.overview(), cluster.history(window, None)).await;
    let problems = cluster.verdict(&overview).problems;
    let (open, ended): (Vec<_>, Vec<_>) = incidents(&histories)
        .into_iter()
        .partition(|incident| problems.iter().any(|problem| incident.is_open_for(problem)));
    let main = html! {
        h1 { "Incidents" }
        p.lead { "What the health checks have found, and how long it lasted." }
        h2 { "Current" }
        (call.block("current", current(call, &problems, &open)))
        h2 { "Last 30 days" a href="history?range=30d" { "Charts and events" } }
        (call.block("past", html! {
            @for history in &histories {
                @if let Err(reason) = &history.recording { p.notice { span { "The list may be incomplete: " (history.name) " " (prose(reason)) } } }
            }
            (past(&ended))
        }))
        p.hint { "Each node keeps a fixed number of events, so frequent incidents displace older ones." }
        h2 { "Notifications" }
        (notifications(call))
    };
    Ok(PageContent::new("Incidents", main))
}

fn current(call: &Call, problems: &[Problem], open: &[RecordedIncident]) -> Markup {
    if problems.is_empty() {
        return html! { p.empty { "All health checks pass." } };
    }
    html! {
        div.scroll { table {
            thead { tr { th { "Finding" } th { "Severity" } th { "Check" } th { "Since" } } }
            tbody { @for problem in problems { tr {
                @let link = details(problem);
                td.rest { (prose(&problem.text())) @if call.may_open(&link) { ". " a href=(link) { "Details" } } }
                td { (severity_tag(problem.finding.severity)) }
                td.keep { code { (problem.finding.check) } }
                td.time { @if let Some(began) = open.iter().find(|one| one.is_open_for(problem)).and_then(|one| one.began) { (time(began)) } }
            } } }
        } }
    }
}

fn past(incidents: &[RecordedIncident]) -> Markup {
    if incidents.is_empty() {
        return html! { p.empty { "No past incident is recorded." } };
    }
    html! {
        div.scroll { table {
            thead { tr { th { "Finding" } th { "Severity" } th { "Check" } th { "Began" } th { "Lasted" } } }
            tbody { @for incident in incidents.iter().rev() { tr {
                td.rest { (prose(&incident.message)) }
                td { @if let Some(severity) = incident.severity { (severity_tag(severity)) } }
                td.keep { code { (incident.check) } }
                td.time { @if let Some(began) = incident.began { (time(began)) } }
                td.keep { @match (incident.began, incident.end) {
                    (Some(began), Some(End::Cleared(end))) => { (span(began, end)) },
                    (None, Some(End::Cleared(end))) => { "until " (time(end)) },
                    (_, Some(End::Restart(end))) => { "until a restart, " (time(end)) },
                    (_, None) => { "no end recorded" },
                } }
            } } }
        } }
    }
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
    if call.form.get("do") != "test" {
        return Err(PageError::unknown_form());
    }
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
