//! The compliance search across all users and rooms.
//!
//! Each form submission searches for a moment and renders a form that continues. `compliance.js` submits that form
//! automatically. A link only fills in the criteria, so opening one neither searches nor writes an audit entry.

use std::sync::Arc;
use std::time::{Duration, Instant};

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use hearth_service::ServiceError;
use hearth_service::archive::compliance::{
    FoundMessage, FoundType, ReportFormat, SearchCriteria, SearchStep,
};
use maud::{Markup, html};

use crate::assets::COMPLIANCE_SCRIPT;
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::Fields;
use crate::pages::cluster::backup::download_response;
use crate::ui::format::count;
use crate::ui::layout::error_page;
use crate::ui::names;

pub(crate) const PAGE: &str = "compliance";
/// The path that the download form is posted to.
pub(crate) const DOWNLOAD: &str = "compliance-download";
const TITLE: &str = "Compliance search";
const PAGE_SIZE: usize = 100;
/// For how long one request continues a search that finds nothing.
const REQUEST_TIME: Duration = Duration::from_secs(1);

/// The name, input type, label and hint of each criterion.
const FIELDS: [[&str; 4]; 6] = [
    ["start", "date", "First day", "In UTC."],
    ["end", "date", "Last day", "In UTC, inclusive."],
    [
        "participants",
        "text",
        "Participants",
        "Usernames or JIDs, comma-separated.",
    ],
    ["with", "text", "With", "Only their chats with these users."],
    ["rooms", "text", "Rooms", "Names or JIDs, comma-separated."],
    [
        "text",
        "text",
        "Words",
        "All must occur. You can use \"a phrase\", OR and a trailing *.",
    ],
];

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    Ok(page(call, &call.query, Markup::default()))
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    if call.form.get("do") != "search" {
        return Err(PageError::unknown_form());
    }
    let step = search(call).await.map_err(|error| match error {
        ServiceError::Invalid(invalid) => PageError::invalid(format!("Cannot search: {invalid}.")),
        other => other.into(),
    })?;
    if !call.may_read_now() {
        return Err(PageError::new(
            StatusCode::FORBIDDEN,
            "Your permissions have just changed.",
        ));
    }
    Ok(FormOutcome::Render(page(
        call,
        &call.form,
        results(call, &step),
    )))
}

/// Streams all results in the format that the form names.
pub(crate) async fn download(call: Call) -> HttpResponse {
    let format = call.form.get("format").parse::<ReportFormat>();
    let format = match call
        .check_form(PAGE, "search")
        .and(format.map_err(PageError::from))
    {
        Ok(format) => format,
        Err(fault) => return error_page(fault.status, &fault.text),
    };
    let (archive, caller, criteria) = (
        Arc::clone(&call.service().archive),
        call.caller(),
        criteria(&call),
    );
    let download = archive.download_search(caller, criteria, format, move || call.may_read_now());
    download_response(download.await)
}

async fn search(call: &Call) -> std::result::Result<SearchStep, ServiceError> {
    let (archive, caller, criteria) = (&call.service().archive, call.caller(), criteria(call));
    let (mut after, started) = (call.form.find("cursor").map(str::to_owned), Instant::now());
    loop {
        let step = archive
            .search(&caller, &criteria, after.as_deref(), PAGE_SIZE)
            .await?;
        if step.next.is_none() || !step.messages.is_empty() || started.elapsed() >= REQUEST_TIME {
            return Ok(step);
        }
        after = step.next;
    }
}

fn criteria(call: &Call) -> SearchCriteria {
    let text =
        |field: &str| Some(call.form.get(field).trim().to_owned()).filter(|text| !text.is_empty());
    let list = |field: &str| -> Vec<String> {
        let typed = call.form.get(field).split(',').map(str::trim);
        typed
            .filter(|name| !name.is_empty())
            .map(|name| call.search_term(name))
            .collect()
    };
    SearchCriteria {
        start: text("start"),
        end: text("end"),
        participants: list("participants"),
        with: list("with"),
        rooms: list("rooms"),
        text: text("text"),
    }
}

fn page(call: &Call, values: &Fields, results: Markup) -> PageContent {
    let fields = html! {
        div.pair {
            @for [name, kind, label, hint] in FIELDS {
                div {
                    label for=(name) { (label) }
                    input type=(kind) id=(name) name=(name) value=(values.get(name)) aria-describedby={ (name) "-hint" } autocomplete="off" autocapitalize="none";
                    p.hint id={ (name) "-hint" } { (hint) }
                }
            }
        }
        (call.button("main", "Search"))
    };
    let main = html! {
        h1 { (TITLE) }
        p.lead { "Search the archived messages of all users and rooms. All fields are optional. Each search and each download is recorded in the audit log." }
        (call.form("form", PAGE, "search", fields))
        (results)
    };
    PageContent::new(TITLE, main)
}

fn results(call: &Call, step: &SearchStep) -> Markup {
    let earlier = call.form.get("found").parse::<usize>().unwrap_or(0);
    let found = earlier.saturating_add(step.messages.len());
    let hidden = html! {
        (call.hidden_fields("search"))
        @for [name, ..] in FIELDS { input type="hidden" name=(name) value=(call.form.get(name)); }
    };
    html! {
        h2 { "Results" }
        @for line in step.scope() { p.hint { (line) } }
        @for warning in &step.warnings { p.notice { span { (warning) } } }
        form.tools method="post" action=(DOWNLOAD) {
            (hidden)
            button name="format" value="csv" { "Download all as CSV" }
            button name="format" value="transcript" { "Download all as transcript" }
        }
        div.scroll id="results" hidden[step.messages.is_empty()] { table {
            thead { tr { th { "Time (UTC)" } th { "From" } th { "To" } th { "Message" } } }
            tbody { @for message in &step.messages { (row(message)) } }
        } }
        p id="search-status" role="status" tabindex="-1" {
            @if step.next.is_some() { "Searched " (step.progress) "%: " (count(found, "message", "messages")) " so far." }
            @else { "Search complete: " (count(found, "message", "messages")) "." }
        }
        @if let Some(cursor) = &step.next {
            form.tools id="search-next" method="post" action=(PAGE) data-page-size=(PAGE_SIZE) {
                (hidden)
                input type="hidden" name="cursor" value=(cursor);
                input type="hidden" name="found" value=(found);
                progress max="100" value=(step.progress) aria-label="Search progress" {}
                button { "Continue search" }
            }
            script src=(COMPLIANCE_SCRIPT.name) defer {}
        }
    }
}

fn row(message: &FoundMessage) -> Markup {
    let second = message.time.split('.').next().unwrap_or_default();
    html! {
        tr {
            td.time { time datetime=(message.time) { (second.replace('T', " ")) } }
            td {
                (names::wrapping(&message.from))
                @if let Some(nick) = &message.nick { br; small.quiet { "as " bdi { (nick) } } }
                @if let Some(caller) = &message.sent_by { br; small.quiet { "via " (caller) } }
            }
            td {
                (names::wrapping(&message.to))
                @if let (FoundType::Private, Some(room)) = (message.kind, &message.room) { br; small.quiet { "privately in " (names::wrapping(room)) } }
            }
            td.message {
                @for flag in message.flags() { span.tag { (flag) } " " }
                @if let Some(subject) = &message.subject { div { span.tag { "subject" } " " bdi { (subject) } } }
                @if let Some(body) = &message.body { div dir="auto" { (body) } }
                @for attachment in message.attachment_lines() { div { span.tag { "attachment" } " " bdi { (attachment) } } }
                @for line in message.data_lines() { div.quiet { bdi { (line) } } }
            }
        }
    }
}
