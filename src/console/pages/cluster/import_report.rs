//! Renders the preview and the outcome of an import.

use hearth_migrate::{Lines, Report, Section};
use hearth_service::import::{ImportResult, Tally};
use maud::{Markup, html};

use crate::ui::format::{count, number};

/// The preview of a dump. Items that need a decision come first.
pub(crate) fn report(report: &Report) -> Markup {
    html! {
        @if let Some(section) = report.to_decide() { (table(&section)) }
        p { (report.server) ", " (report.domain) }
        @for section in report.sections() { (table(&section)) }
    }
}

fn table(section: &Section) -> Markup {
    html! {
        h2 { (section.title) }
        @match &section.lines {
            Lines::Counts(counts) => div.scroll { table {
                thead { tr { th.n { "Count" } th.rest { "Item" } } }
                tbody { @for (count, what) in counts { tr { td.n { (number(*count)) } td { (what) } } } }
            } },
            Lines::Notes { shown, more } => {
                div.scroll { table {
                    thead { tr { th { "Item" } th { "Reason" } } }
                    tbody { @for (what, reason) in shown { tr { td { b { (what) } } td { (reason) } } } }
                } }
                @if *more > 0 { p.quiet { "And " (count(*more, "more reason", "more reasons")) ", which " code { "hearth import --check --json" } " shows." } }
            },
        }
    }
}

/// What was imported.
pub(crate) fn outcome(done: &ImportResult) -> Markup {
    let kinds = &done.kinds;
    let differing = kinds.iter().flat_map(|(kind, tally)| {
        let names = tally.differing.iter();
        names.map(move |name| {
            (
                kind,
                name,
                "already exists with different data, and was left unchanged",
            )
        })
    });
    let refused = kinds.iter().flat_map(|(kind, tally)| {
        let reasons = tally.reasons.iter();
        reasons.map(move |(name, reason)| (kind, name, reason.as_str()))
    });
    let problems: Vec<_> = refused.chain(differing).collect();
    html! {
        div.scroll { table {
            thead { tr { th { "Type" } @for (_, label) in Tally::default().counts() { th.n { (label) } } } }
            tbody { @for (kind, tally) in kinds { tr {
                td { b { (kind) } }
                @for (count, _) in tally.counts() { td.n { (number(count)) } }
            } } }
        } }
        @if !problems.is_empty() {
            h2 { "Needs review" }
            div.scroll { table {
                thead { tr { th { "Type" } th { "Name" } th { "Reason" } } }
                tbody { @for (kind, name, reason) in problems { tr { td { (kind) } td { b { (name) } } td { (reason) } } } }
            } }
        }
    }
}
