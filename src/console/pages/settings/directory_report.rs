//! The results of a directory test and of a sync.

use hearth_service::ldap::{Check, DraftTest, Preview, Summary};
use maud::{Markup, html};

use super::wording::for_form;
use crate::context::call::Call;
use crate::ui::format::{count, number};

pub(super) fn warning_count(check: &Check) -> usize {
    check.steps.iter().map(|step| step.warnings.len()).sum()
}

pub(super) fn check(check: &Check) -> Markup {
    let warnings = warning_count(check);
    html! {
        h2 {
            @if !check.passed() { "The test failed" }
            @else if warnings > 0 { "The test succeeded with " (count(warnings, "warning", "warnings")) }
            @else { "The test succeeded" }
        }
        div.scroll { table {
            thead { tr { th { "Step" } th { "Result" } } }
            tbody { @for step in &check.steps {
                tr {
                    td.keep {
                        @if step.good { span.good role="img" aria-label="Passed" { "● " } }
                        @else { span.bad role="img" aria-label="Failed" { "■ " } }
                        (step_title(&step.step))
                    }
                    td.rest data-failed[!step.good] data-step=(step.step) { (for_form(&step.finding)) }
                }
                @for warning in &step.warnings { tr {
                    td.keep { span.warn role="img" aria-label="Warning" { "▲ " } (step_title(&step.step)) }
                    td.rest { (for_form(warning)) }
                } }
            } }
        } }
    }
}

/// The step names of the API, in the words of the form.
fn step_title(step: &str) -> &str {
    match step {
        "reader" => "bind",
        "people" => "users",
        step => step,
    }
}

pub(super) fn draft_test(test: &DraftTest) -> Markup {
    html! {
        (check(&test.check))
        @if let Some(found) = &test.preview { (preview(found)) }
        p.quiet { "Nothing was saved or synced." }
    }
}

fn preview(preview: &Preview) -> Markup {
    html! {
        h2 { "What a sync with these settings would change" }
        (changes(&preview.summary))
        @if !preview.users.is_empty() {
            h2 { "Sample users" }
            div.scroll { table {
                thead { tr { th { "Username" } th { "Name" } th { "Email" } } }
                tbody { @for user in &preview.users { tr { @for text in user { td.sample { (text) } } } } }
            } }
        }
        @if !preview.groups.is_empty() {
            h2 { "Sample groups" }
            div.scroll { table {
                thead { tr { th { "Group" } th.n { "Members" } } }
                tbody { @for (name, members) in &preview.groups {
                    tr { td.rest { (name) } td.n { (number(*members as u64)) } }
                } }
            } }
        }
    }
}

pub(super) fn sync(call: &Call, summary: &Summary) -> Markup {
    html! {
        h2 { "Result of the sync" }
        (changes(summary))
        @if !summary.held.is_empty() {
            (call.action_button("directory", "renew", &[("confirmed", "yes")], "Confirm these changes"))
        }
    }
}

fn changes(summary: &Summary) -> Markup {
    let figure = |value: usize| number(value as u64);
    html! {
        @for notice in summary.warnings.iter().chain(&summary.held) { p.notice { span { (for_form(notice)) } } }
        p {
            (count(summary.people, "user", "users")) " found: " (figure(summary.came)) " new, "
            (figure(summary.changed)) " changed, " (figure(summary.renamed)) " renamed. "
            "Missing from the directory: " (figure(summary.left)) " newly locked, " (figure(summary.removed)) " deleted."
        }
        // A held sync may end before it has read the groups.
        @if summary.held.is_empty() || summary.groups > 0 { p {
            (count(summary.groups, "group", "groups")) " found: " (figure(summary.changed_groups)) " new or changed, "
            (figure(summary.renamed_groups)) " renamed."
        } }
        @if summary.left_out > 0 {
            p {
                (count(summary.left_out, "entry", "entries")) " skipped"
                @if summary.reasons.len() < summary.left_out { ", among them" } ":"
            }
            ul { @for reason in &summary.reasons { li { (for_form(reason)) } } }
        }
    }
}
