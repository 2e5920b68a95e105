//! The audit log page, and the history tab of users, rooms, groups and settings.

use actix_web::http::StatusCode;
use hearth_base::jid::Localpart;
use hearth_service::audit::{Search, Topic};
use hearth_service::shared_bookmarks::parse_room;
use hearth_state::audit::Entry;
use hearth_state::rooms::Address;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::format::{count, number, time};
use crate::ui::names::shown;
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
    let period = Bounds::read(&call.query)?;
    let wanted = Search {
        from: period.from.map(|from| from.0),
        to: period.to.map(|to| to.0),
        by: call.search_term(call.query.get("by")),
        about: requested_topics(call)?,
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
    let filters = ["by", "about", "user", "room"].map(|name| (name, call.query.get(name)));
    let subject = ["user", "room"]
        .into_iter()
        .find_map(|kind| Some((kind, call.query.optional(kind)?)));
    let main = html! {
        h1 { "Audit log " small { (call.value("last", format!("{} entries", number(count)))) } }
        @if let Some((kind, name)) = subject { p { "Only entries about the " (kind) " " b { (shown(name)) } ". " a href="audit" { "Show all entries" } } }
        form.filters action="audit" role="search" aria-label="This list" {
            @if let Some((kind, name)) = subject { input type="hidden" name=(kind) value=(name); }
            div { label for="by" { "Actor" } input id="by" type="text" name="by" value=(call.query.get("by")) autocomplete="off" autocapitalize="none"; }
            @if subject.is_none() { div { label for="about" { "User, room, group or setting" } input id="about" type="text" name="about" value=(call.query.get("about")) autocomplete="off" autocapitalize="none"; } }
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

/// `user` and `room` select the history of exactly that one. `about` finds whatever its text can mean.
fn requested_topics(call: &Call) -> Result<Vec<Topic>> {
    let own = call.service().domain();
    let account = |typed: &str| Topic::account(&call.state, &call.existing_account(typed).ok()?);
    let room = |typed: &str| {
        parse_room(typed, own)
            .ok()
            .map(|address| Topic::room(&call.state, address))
    };

    if let Some(name) = call.query.optional("user") {
        return Ok(vec![
            account(name).ok_or_else(|| PageError::not_found("user", name))?,
        ]);
    }
    if let Some(name) = call.query.optional("room") {
        return Ok(vec![
            room(name).ok_or_else(|| PageError::not_found("room", name))?,
        ]);
    }

    let Some(typed) = call.query.optional("about").map(str::trim) else {
        return Ok(Vec::new());
    };
    let words = [typed.to_owned(), call.search_term(typed)].map(Topic::Text);
    Ok(words
        .into_iter()
        .chain(account(typed))
        .chain(room(typed))
        .collect())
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
pub(crate) fn changes(entry: &Entry) -> Markup {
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

/// The recent audit entries whose text has the name of a group or a setting.
pub(crate) async fn history_of(call: &Call, name: &str) -> Result<Markup> {
    history(call, Topic::Text(name.to_owned()), ("about", name)).await
}

pub(crate) async fn history_of_user(call: &Call, name: &Localpart) -> Result<Markup> {
    let topic =
        Topic::account(&call.state, name).ok_or_else(|| PageError::not_found("user", name))?;
    history(call, topic, ("user", name)).await
}

pub(crate) async fn history_of_room(call: &Call, address: &Address) -> Result<Markup> {
    history(
        call,
        Topic::room(&call.state, address.clone()),
        ("room", &address.jid()),
    )
    .await
}

async fn history(call: &Call, topic: Topic, filter: (&str, &str)) -> Result<Markup> {
    let wanted = Search {
        about: vec![topic],
        ..Search::default()
    };
    let (entries, end) = call
        .service()
        .audit
        .search(&call.state, wanted, HISTORY_SIZE)
        .await?;

    let has_older = end > call.state.audit.first();
    Ok(html! {
        @if entries.is_empty() { p.empty { "No recent changes by administrators." } } @else { (table(call, &entries)) }
        @if has_older || !entries.is_empty() { p.more { a href=(link("audit", &[filter])) { "Show all in the audit log" } } }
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
