//! Renders the report of a CSV user import.

use hearth_service::csv_import::Taken;
use maud::{Markup, html};

use crate::ui::format::{count, number};

/// The maximum number of users listed per outcome.
const SHOWN_MAX: usize = 100;

/// One user's row: CSS class, outcome label, username and details.
type Line<'t> = (&'static str, &'static str, &'t str, String);

/// Renders the result or the preview of an import. Rejections and removals come first.
pub fn outcome(taken: &Taken) -> Markup {
    let refused = taken.refused.iter().map(|one| {
        let why = match one.line {
            0 => one.why.clone(),
            line => format!("line {line}: {}", one.why),
        };
        ("bad", "■ rejected", one.username.as_str(), why)
    });
    let left = taken.left.iter();
    let left = left.map(|name| ("warn", "◐ removed", name.as_str(), String::new()));
    let created = taken.created.iter();
    let created = created.map(|name| ("good", "● new", name.as_str(), String::new()));
    let changed = taken.changed.iter();
    let changed = changed.map(|one| ("quiet", "○ changed", &*one.username, one.changes.join(", ")));
    let lines = refused.take(SHOWN_MAX).chain(left.take(SHOWN_MAX));
    let lines = lines.chain(created.take(SHOWN_MAX));
    let lines: Vec<Line> = lines.chain(changed.take(SHOWN_MAX)).collect();
    let all = [
        taken.refused.len(),
        taken.left.len(),
        taken.created.len(),
        taken.changed.len(),
    ];
    let more = all.into_iter().sum::<usize>() - lines.len();
    html! {
        dl.facts {
            div { dt { "New" } dd { (number(taken.created.len() as u64)) } }
            div { dt { "Changed" } dd { (number(taken.changed.len() as u64)) } }
            div { dt { "Removed" } dd { (number(taken.left.len() as u64)) } }
            div { dt { "Rejected" } dd { (number(taken.refused.len() as u64)) } }
            div { dt { "Unchanged" } dd { (number(taken.same as u64)) } }
            @if taken.absent > 0 { div { dt { "Not in the file, kept" } dd { (number(taken.absent as u64)) } } }
        }
        @for (label, names) in taken.notices.lists() {
            p {
                b { (number(names.len() as u64)) " " (label) ": " }
                (names.get(..SHOWN_MAX).unwrap_or(names).join(", "))
                @if names.len() > SHOWN_MAX { ", …" }
            }
        }
        @if !lines.is_empty() {
            div.scroll { table {
                thead { tr { th { "User" } th { "Outcome" } th { "Details" } } }
                tbody { @for (class, sign, name, what) in &lines { tr {
                    td { b { (name) } }
                    td.keep { span class=(class) { (sign) } }
                    td { (what) }
                } } }
            } }
        }
        @if more > 0 { p.quiet { "And " (count(more, "more user", "more users")) "." } }
    }
}
