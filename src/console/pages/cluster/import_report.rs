//! The report page of an import, and the tables that the import page shares with it.

use std::collections::BTreeMap;

use data_encoding::BASE64;
use hearth_migrate::{Lines, Report, Section, kind_label};
use hearth_service::import::report::{ImportReport, NoteKind, ReportNote};
use hearth_service::import::{ImportResult, Tally};
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::PageContent;
use crate::context::errors::{PageError, Result};
use crate::state::import_notes::outcome_notes;
use crate::ui::format::{count, number, time};
use crate::ui::names::shown;

const TITLE: &str = "Import report";
/// The titles of [`Tally::counts`].
const COLUMNS: [&str; 8] = [
    "New",
    "Unchanged",
    "Replaced",
    "Different",
    "Refused",
    "Skipped",
    "Left out",
    "Expired",
];

/// The report with the requested id. Without one, redirects to the latest.
pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let reports = call.service().import.reports(&call.state).await?;
    let Some(id) = call.query.find("id") else {
        let main = html! {
            h1 { (TITLE) }
            p.empty { "The audit log records no import. " a href="import" { "Import from Openfire" } }
        };
        return Ok(match reports.first() {
            Some(latest) => PageContent::redirect(url(latest)),
            None => PageContent::new(TITLE, main),
        });
    };
    let report = reports.iter().find(|report| report.id.to_string() == id);
    let report = report.ok_or_else(|| PageError::not_found("import report", id))?;
    let main = html! {
        h1 { (TITLE) " " small { (report.source) } }
        (call.block("report", content(report)))
    };
    Ok(PageContent::new(TITLE, main))
}

fn url(report: &ImportReport) -> String {
    format!("import-report?id={}", report.id)
}

fn failure(report: &ImportReport) -> Option<&ReportNote> {
    let mut notes = report.notes.iter().flatten();
    notes.find(|note| note.kind == NoteKind::Failure)
}

fn content(report: &ImportReport) -> Markup {
    let total = |of: fn(&Tally) -> u64| number(report.kinds.values().map(of).sum());
    let totals = [
        ("imported", total(|tally| tally.new + tally.replaced)),
        ("already present", total(|tally| tally.same)),
        (
            "skipped or expired",
            total(|tally| tally.skipped + tally.removed + tally.expired),
        ),
        (
            "different or refused",
            total(|tally| tally.different + tally.refused),
        ),
    ];
    // The report is small, so the link itself carries the file.
    let json = serde_json::to_vec_pretty(report).unwrap_or_default();
    let file = format!("data:application/json;base64,{}", BASE64.encode(&json));
    html! {
        @if let Some(failure) = failure(report) {
            p.notice.failed { "The import has failed: " (failure.reason) ". Import the same file again to continue." }
        } @else if report.ended.is_none() {
            p.notice { "The import is still running, or it was interrupted. If it was, import the same file again to continue." }
        } @else {
            p.notice.done { "The import has finished." }
            div.figures { @for (label, total) in &totals { div.figure { b { (total) } " " span.label { (label) } } } }
        }
        dl.facts {
            div { dt { "Started" } dd { (time(report.started)) } }
            @if let Some(at) = report.ended { div { dt { "Finished" } dd { (time(at)) } } }
            div { dt { "Started by" } dd { (shown(&report.by)) } }
            div { dt { "Node" } dd { (report.node) } }
        }
        div.tools {
            a.button href=(file) download=(format!("import-report-{}.json", report.id)) { "Download the report" }
            a.button href="users" { "View users" }
            a.button href="import?again=yes" { "All imports" }
        }
        (details(&report.kinds, report.notes.as_deref().unwrap_or_default()))
        @if report.notes.is_none() {
            p.quiet { "Names and reasons are recorded at the end of an import in the console. " code { "hearth import" } " prints them instead." }
        }
    }
}

/// The list of the latest imports, through any node or interface.
pub(crate) async fn list(call: &Call) -> Result<Markup> {
    let reports = call.service().import.reports(&call.state).await?;
    let list = html! {
        @if !reports.is_empty() {
            h2 { "Import reports" }
            div.scroll { table {
                thead { tr { th { "Dump" } th { "Started" } th { "Started by" } th { "State" } } }
                tbody { @for report in &reports { tr {
                    td { a href=(url(report)) { (report.source) } }
                    td.time { (time(report.started)) }
                    td { (shown(&report.by)) }
                    td {
                        @if failure(report).is_some() { span.bad { "failed" } }
                        @else if report.ended.is_some() { span.good { "finished" } }
                        @else { span.warn { "running or interrupted" } }
                    }
                } } }
            } }
        }
    };
    Ok(call.block("imports", list))
}

/// The preview of a dump. Decisions and warnings come first.
pub(crate) fn preview(report: &Report) -> Markup {
    html! {
        @if let Some(section) = report.to_decide() { (table(&section)) }
        @if let Some(section) = report.warnings() { (table(&section)) }
        p { (report.server) ", " (report.domain) }
        @for section in report.sections() { (table(&section)) }
        p.quiet { "A message that the dump has twice, such as an offline message that was also archived, is imported once." }
    }
}

fn table(section: &Section) -> Markup {
    html! {
        h2 { (section.title) }
        @match &section.lines {
            Lines::Counts(counts) => div.scroll { table {
                thead { tr { th.n { "Count" } th.rest { "Item" } } }
                tbody { @for (count, what) in counts { tr { td.n { (number(*count)) } td { (shown(what)) } } } }
            } },
            Lines::Notes { shown: lines, more } => {
                (reasons(lines.iter().map(|(what, reason)| (what, reason))))
                @if *more > 0 { p.quiet { "And " (count(*more, "more reason", "more reasons")) ", which " code { "hearth import --check --json" } " shows." } }
            },
        }
    }
}

fn reasons<'r>(rows: impl Iterator<Item = (&'r String, &'r String)>) -> Markup {
    html! {
        div.scroll { table {
            thead { tr { th { "Item" } th { "Reason" } } }
            tbody { @for (what, reason) in rows { tr { td { b { (shown(what)) } } td { (reason) } } } }
        } }
    }
}

/// What the import on this node has done so far.
pub(crate) fn outcome(done: &ImportResult) -> Markup {
    details(&done.kinds, &outcome_notes(done))
}

fn counts(kinds: &BTreeMap<String, Tally>) -> Markup {
    let mut rows: Vec<_> = kinds
        .iter()
        .map(|(kind, tally)| (kind_label(kind), tally))
        .collect();
    rows.sort_by_key(|(label, _)| label.to_lowercase());
    html! {
        div.scroll { table {
            thead { tr { th { "Type" } @for title in COLUMNS { th.n { (title) } } } }
            tbody { @for (kind, tally) in rows { tr {
                td { b { (kind) } }
                @for (count, _) in tally.counts() { td.n.quiet[count == 0] { (number(count)) } }
            } } }
        } }
        p.quiet { "Different: it exists here with other data, and was left unchanged. Refused: it is invalid. Skipped: it is not applicable, or its account, group or room does not exist. Left out: it was removed here after an earlier import. Expired: it is older than the archive keeps." }
    }
}

/// The counts and the notes. What needs attention comes first.
fn details(kinds: &BTreeMap<String, Tally>, all: &[ReportNote]) -> Markup {
    let section = |kind: NoteKind, title: &str| {
        let found: Vec<&ReportNote> = all.iter().filter(|note| note.kind == kind).collect();
        html! {
            @if !found.is_empty() {
                h2 { (title) }
                (reasons(found.iter().map(|note| (&note.subject, &note.reason))))
            }
        }
    };
    html! {
        (section(NoteKind::Attention, "Needs attention"))
        @if !kinds.is_empty() { h2 { "Results by type" } (counts(kinds)) }
        (section(NoteKind::Skipped, "Skipped, or imported with changes"))
    }
}
