//! The audit log page, and the history tab of users, rooms, groups and settings.

use actix_web::http::StatusCode;
use hearth_service::audit::Search;
use hearth_state::audit::Entry;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::format::{count, number, time};
use crate::ui::names::{self, shown};
use crate::ui::period::Bounds;

/// Entries per page.
const PAGE_SIZE: usize = 50;
/// Entries in the history of a single object.
const HISTORY_SIZE: usize = 20;
/// The lines of an entry that are visible without a click.
const UNFOLDED_LINES: usize = 8;
/// What precedes `set password` in the entry of a password reset.
const UNCHANGED_PROFILE: &str = "set name = (unchanged), email = (unchanged), ";

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let text = |name: &str| {
        let typed = call.query.get(name).trim();
        let is_group = name == "about" && call.state.groups.get(typed).is_some();
        let user = names::stored_user(call, typed).filter(|user| user.contains('\\') && !is_group);
        user.unwrap_or_else(|| typed.to_owned())
    };
    let period = Bounds::read(&call.query)?;
    let wanted = Search {
        from: period.from.map(|from| from.0),
        to: period.to.map(|to| to.0),
        by: text("by"),
        about: text("about"),
        before: call.query.get("before").parse().unwrap_or(0),
        ..Search::default()
    };
    let (is_first, count) = (wanted.before == 0, call.state.audit.count());
    let (entries, end) = call
        .service()
        .audit
        .search(&call.state, wanted, PAGE_SIZE)
        .await?;
    let next = end.to_string();
    let filters = [
        ("by", call.query.get("by")),
        ("about", call.query.get("about")),
    ];
    let main = html! {
        h1 { "Audit log " small { (call.value("last", format!("{} entries", number(count)))) } }
        form.filters action="audit" role="search" aria-label="This list" {
            div { label for="by" { "Actor" } input id="by" type="text" name="by" value=(call.query.get("by")) autocomplete="off" autocapitalize="none"; }
            div { label for="about" { "User, room, group or setting" } input id="about" type="text" name="about" value=(call.query.get("about")) autocomplete="off" autocapitalize="none"; }
            (period.date_fields())
            button { "Search" }
        }
        div.tools {
            @if is_first { button type="button" id="news" hidden data-spare="0" {} }
            span.end { (call.action_button("audit", "verify", &[], "Verify integrity")) }
        }
        @if entries.is_empty() { p.empty { "No matches among the entries searched." } } @else { (table(call, &entries)) }
        nav.more aria-label="More" {
            @if !is_first { a href=(period.link("audit", &filters)) { "Newest" } }
            @if end > call.state.audit.first() { a href=(period.link("audit", &[filters.as_slice(), &[("before", &next)]].concat())) rel="next" { "Older than entry " (number(end)) } }
        }
    };
    Ok(PageContent::new("Audit log", main))
}

/// Renders entries with all their details.
fn table(call: &Call, entries: &[Entry]) -> Markup {
    html! {
        div.scroll { table {
            thead { tr { th { "Time" } th { "Actor" } th { "Action" } th.less { "Origin" } th.n.less { "Entry" } } }
            tbody { @for entry in entries {
                tr id=(call.row(format!("e{}", entry.id))) {
                    td.time { (time(entry.at)) }
                    td.keep { b { (shown(&entry.text.username)) } }
                    td.rest { (summary(entry)) (changes(entry)) }
                    td.quiet.less.keep { (origin(entry)) }
                    td.n.less { a href={ "audit?before=" (entry.id + 1) "#e" (entry.id) } { (number(entry.id)) } }
                }
            } }
        } }
    }
}

/// The entry's old and new values, or its details if it has none.
fn changes(entry: &Entry) -> Markup {
    let details = entry.text.details.as_deref().unwrap_or_default();
    let text = entry.text.changes.as_deref().unwrap_or(details);
    let lines = text
        .lines()
        .map(|line| line.strip_prefix(UNCHANGED_PROFILE).unwrap_or(line))
        .filter(|line| !line.starts_with("via ") && !line.ends_with(" = "));
    let lines: Vec<&str> = lines.collect();
    let (first, rest) = lines.split_at(lines.len().min(UNFOLDED_LINES));
    html! {
        @for line in first { br; span.quiet { (line) } }
        @if !rest.is_empty() {
            details {
                summary { (count(rest.len(), "more line", "more lines")) }
                @for line in rest { div.quiet { (line) } }
            }
        }
    }
}

/// The recent audit entries about a user, room, group or setting.
pub(crate) async fn history_of(call: &Call, name: &str) -> Result<Markup> {
    let wanted = Search {
        about: name.to_owned(),
        ..Search::default()
    };
    let (entries, _) = call
        .service()
        .audit
        .search(&call.state, wanted, HISTORY_SIZE)
        .await?;
    Ok(html! {
        @if entries.is_empty() {
            p.empty { "No recent changes by administrators." }
        } @else {
            (table(call, &entries))
            p.more { a href=(link("audit", &[("about", name)])) { "Show all in the audit log" } }
        }
    })
}

/// The entry's summary in the console's terms. The stored wording cannot change between releases.
pub(crate) fn summary(entry: &Entry) -> String {
    let text = shown(&entry.text.summary);
    let granted = text.strip_suffix(" an assistant");
    if let Some(start) = granted.filter(|start| start.starts_with("made ")) {
        return format!("{start} a delegated administrator");
    }
    match text.strip_prefix("took the rights of an assistant from ") {
        Some(jid) => format!("revoked the delegated permissions of {jid}"),
        None => text,
    }
}

/// The node that took the request, and its interface and client if the entry records them:
/// `via admin console from 10.0.3.17`.
pub(crate) fn origin(entry: &Entry) -> Markup {
    let details = entry.text.details.as_deref().unwrap_or_default();
    let last = details.lines().last().unwrap_or_default();
    html! {
        span.keep { "on " (entry.text.node) }
        @if last.starts_with("via ") { br; (last) }
    }
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    if call.form.get("do") != "verify" {
        return Err(PageError::unknown_form());
    }
    let checked = call.service().audit.verify().await?;
    let count =
        checked.map_err(|error| PageError::new(StatusCode::CONFLICT, format!("{error}.")))?;
    let text = format!(
        "The audit log is intact: the hash chain of its {} entries is valid.",
        number(count)
    );
    Ok(FormOutcome::flash("audit", text))
}
