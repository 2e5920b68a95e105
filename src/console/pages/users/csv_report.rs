//! Renders the report of a CSV user import.

use hearth_service::csv_import::CsvImportSummary;
use maud::{Markup, html};

use crate::ui::format::{count, number};
use crate::ui::names::shown;

/// The maximum number of users listed per outcome.
const MAX_ROWS: usize = 100;

/// One user's row: CSS class, outcome label, username and details.
type Line<'t> = (&'static str, &'static str, &'t str, String);

/// Renders the result or the preview of an import. Rejections and removals come first.
pub(crate) fn outcome(report: &CsvImportSummary) -> Markup {
    let refused = report.refused.iter().map(|one| {
        let reason = match one.line {
            0 => one.why.clone(),
            line => format!("line {line}: {}", one.why),
        };
        ("bad", "■ rejected", one.username.as_str(), reason)
    });
    let left = report.left.iter();
    let left = left.map(|name| ("warn", "◐ removed", name.as_str(), String::new()));
    let created = report.created.iter();
    let created = created.map(|name| ("good", "● new", name.as_str(), String::new()));
    let changed = report.changed.iter();
    let changed = changed.map(|one| ("quiet", "○ changed", &*one.username, one.changes.join(", ")));
    let lines = refused.take(MAX_ROWS).chain(left.take(MAX_ROWS));
    let lines = lines.chain(created.take(MAX_ROWS));
    let lines: Vec<Line> = lines.chain(changed.take(MAX_ROWS)).collect();
    let all = [
        report.refused.len(),
        report.left.len(),
        report.created.len(),
        report.changed.len(),
    ];
    let more = all.into_iter().sum::<usize>() - lines.len();
    html! {
        dl.facts {
            div { dt { "New" } dd { (number(report.created.len() as u64)) } }
            div { dt { "Changed" } dd { (number(report.changed.len() as u64)) } }
            div { dt { "Removed" } dd { (number(report.left.len() as u64)) } }
            div { dt { "Rejected" } dd { (number(report.refused.len() as u64)) } }
            div { dt { "Unchanged" } dd { (number(report.same as u64)) } }
            @if report.absent > 0 { div { dt { "Not in the file, kept" } dd { (number(report.absent as u64)) } } }
        }
        @for (label, names) in report.notices.lists() {
            p {
                b { (number(names.len() as u64)) " " (label) ": " }
                (shown(&names.get(..MAX_ROWS).unwrap_or(names).join(", ")))
                @if names.len() > MAX_ROWS { ", …" }
            }
        }
        @if !lines.is_empty() {
            div.scroll { table {
                thead { tr { th { "User" } th { "Outcome" } th { "Details" } } }
                tbody { @for (class, sign, name, what) in &lines { tr {
                    td { b { (shown(name)) } }
                    td.keep { span class=(class) { (sign) } }
                    td { (what) }
                } } }
            } }
        }
        @if more > 0 { p.quiet { "And " (count(more, "more user", "more users")) "." } }
    }
}
