//! What a list of users changes, for people to read.

use maud::{Markup, html};

use crate::actions::staff::Taken;

use super::words::{count, number};

/// How many users of each kind are shown.
const SHOWN_MAX: usize = 100;

/// What becomes of somebody: a class, a sign, the name, and the rest.
type Line<'t> = (&'static str, &'static str, &'t str, String);

/// What was done, or would be. What somebody has to look at comes first.
pub fn outcome(taken: &Taken) -> Markup {
    let refused = taken.refused.iter().map(|one| {
        let why = match one.line {
            0 => one.why.clone(),
            line => format!("line {line}: {}", one.why),
        };
        ("bad", "■ refused", one.username.as_str(), why)
    });
    let left = taken.left.iter();
    let left = left.map(|name| ("warn", "◐ leaves", name.as_str(), String::new()));
    let created = taken.created.iter();
    let created = created.map(|name| ("good", "● comes", name.as_str(), String::new()));
    let changed = taken.changed.iter();
    let changed = changed.map(|one| ("quiet", "○ changes", &*one.username, one.changes.join(", ")));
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
            div { dt { "Come" } dd { (number(taken.created.len() as u64)) } }
            div { dt { "Change" } dd { (number(taken.changed.len() as u64)) } }
            div { dt { "Leave" } dd { (number(taken.left.len() as u64)) } }
            div { dt { "Are refused" } dd { (number(taken.refused.len() as u64)) } }
            div { dt { "Are as the list says" } dd { (number(taken.same as u64)) } }
            @if taken.absent > 0 { div { dt { "Are not in the list, and stay" } dd { (number(taken.absent as u64)) } } }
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
                thead { tr { th { "User" } th { "What happens" } th { "Details" } } }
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
