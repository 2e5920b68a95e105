//! The silences on the incidents page, and the reminder of them on the cluster page.

use actix_web::http::StatusCode;
use hearth_base::telemetry::health::Check;
use hearth_service::cluster::Overview;
use hearth_service::cluster::silences::{DEFAULT_PERIOD, SilenceRequest};
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::{PageError, Result};
use crate::ui::format::exact_time;

const PAGE: &str = "incidents";

pub(super) fn notice(call: &Call) -> Markup {
    let silences = call.service().cluster.silences(&call.state);
    let muted: Vec<&str> = silences.iter().map(|one| one.summary.as_str()).collect();
    html! {
        @if !muted.is_empty() {
            p.notice { span { "Notifications are muted for " (muted.join(", ")) ". " a href="incidents#silences" { "Show the silences" } } }
        }
    }
}

pub(super) fn section(call: &Call, overview: &Overview) -> Markup {
    html! {
        h2 id="silences" { "Silences" }
        (table(call))
        (call.form("form", PAGE, "silence", fields(call, overview)))
    }
}

fn table(call: &Call) -> Markup {
    let silences = call.service().cluster.silences(&call.state);
    if silences.is_empty() {
        return html! { p.empty { "No notifications are muted." } };
    }
    html! {
        div.scroll { table {
            thead { tr { th { "Silenced" } th { "Comment" } th { "Until" } td {} } }
            tbody { @for one in &silences { tr {
                td.keep { (one.summary) }
                td.rest { (one.silence.comment.as_deref().unwrap_or_default()) }
                td.time { (exact_time(one.silence.end)) }
                td { (call.action_button(PAGE, "unsilence", &[("silence", &one.silence.id.to_string())], "End")) }
            } } }
        } }
    }
}

fn fields(call: &Call, overview: &Overview) -> Markup {
    let select = |field: &str, label: &str, all: &str, mut names: Vec<&str>| {
        names.sort_unstable();
        html! { div {
            label for={ "silence-" (field) } { (label) }
            select id={ "silence-" (field) } name=(field) {
                option value="" { (all) }
                @for name in names { option selected[call.form.get(field) == name] { (name) } }
            }
        } }
    };
    let checks = Check::ALL.iter().map(|check| check.name());
    let nodes = overview.members.iter().map(|member| member.name.as_str());
    html! {
        div.pair {
            (select("check", "Check", "All checks", checks.collect()))
            (select("node", "Node", "All nodes", nodes.collect()))
            div {
                label for="silence-period" { "Period, such as 45m or 2d" }
                input id="silence-period" name="period" required value=(call.field_value("period", DEFAULT_PERIOD));
            }
            div {
                label for="silence-comment" { "Comment" }
                input id="silence-comment" name="comment" value=(call.form.get("comment"));
            }
        }
        p.hint { "Choose a check, a node or both. An incident that outlasts its silence is announced then." }
        (call.button("", "Add a silence"))
    }
}

pub(super) async fn add(call: &Call) -> Result<FormOutcome> {
    let field = |name| Some(call.form.get(name).trim()).filter(|text| !text.is_empty());
    let request = SilenceRequest {
        check: field("check"),
        node: field("node"),
        period: field("period"),
        comment: field("comment"),
    };
    let cluster = &call.service().cluster;
    let added = cluster.add_silence(&call.caller(), request).await?;
    let message = format!("Silenced {}.", added.summary);
    Ok(FormOutcome::flash(PAGE, message))
}

pub(super) async fn end(call: &Call) -> Result<FormOutcome> {
    let id = call.form.get("silence").parse();
    let id = id.map_err(|_| PageError::unknown_form())?;
    match call
        .service()
        .cluster
        .end_silence(&call.caller(), id)
        .await?
    {
        true => Ok(FormOutcome::flash(PAGE, "The silence has ended.")),
        false => Err(PageError::new(
            StatusCode::CONFLICT,
            "This silence has already ended.",
        )),
    }
}
