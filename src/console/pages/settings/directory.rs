//! The LDAP directory page: synced accounts and groups, settings check, and manual sync.

use hearth_base::secrets::Secret;
use hearth_service::ldap::{Check, Summary};
use hearth_state::State;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::content::{FormOutcome, PageContent};
use crate::ui::format::count;

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    Ok(page(call, &call.state, Markup::default()))
}

/// `outcome` is the result of the form that was just submitted.
fn page(call: &Call, state: &State, outcome: Markup) -> PageContent {
    let groups = state.groups.iter();
    let groups = groups.filter(|(_, group)| group.entry.is_some()).count();
    let main = html! {
        h1 { "Directory " small { "users and groups from LDAP or Active Directory" } }
        @if state.properties.has_directory() {
            p {
                (count(state.users.directory_count(), "user", "users")) " and "
                (count(groups, "group", "groups")) " are managed in the directory and synced every few minutes."
            }
        } @else {
            p { "No directory is configured. Set " (call.anchor(&link("setting", &[("key", "ldap.host")]), "ldap.host")) " last, because it starts the sync. The settings have the same names as in Openfire." }
        }
        p { (call.anchor(&link("settings", &[("find", "ldap.")]), "All directory settings")) }
        (outcome)
        h2 { "Connection test" }
        (call.form("form", "directory", "check", html! {
            label for="username" { "Username for a test login (optional)" }
            input id="username" name="username" value=(call.form.get("username")) autocomplete="off" autocapitalize="none" spellcheck="false";
            label for="password" { "Password for the test login" }
            input id="password" name="password" type="password" autocomplete="off";
            (call.button("main", "Test the settings"))
        }))
        @if state.properties.has_directory() {
            h2 { "Sync" }
            (call.action_button("directory", "renew", &[], "Sync users and groups now"))
        }
    };
    PageContent::new("Directory", main)
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let (service, caller) = (call.service(), call.caller());
    let outcome = match call.form.get("do") {
        "check" => {
            let username = call.form.get("username").trim().to_owned();
            let password = Secret::new(call.form.get("password"));
            let login = (!username.is_empty()).then_some((username, password));
            check_report(&service.ldap.check(&caller, login).await?)
        }
        "renew" => {
            let is_confirmed = call.form.has("confirmed");
            let summary = service.ldap.sync(Some(&caller), is_confirmed).await?;
            sync_report(call, &summary)
        }
        _ => return Err(PageError::unknown_form()),
    };
    // The request's state snapshot predates the sync.
    Ok(FormOutcome::Render(page(call, &service.local(), outcome)))
}

fn check_report(check: &Check) -> Markup {
    let is_good = check.steps.iter().all(|step| step.good);
    html! {
        h2 { @if is_good { "The test succeeded" } @else { "The test failed" } }
        div.scroll { table {
            thead { tr { th { "Step" } th { "Result" } } }
            tbody { @for step in &check.steps { tr {
                td.keep { @if step.good { span.good { "● " } } @else { span.bad { "■ " } } (step.step) }
                td.rest { (step.says) }
            } } }
        } }
    }
}

fn sync_report(call: &Call, summary: &Summary) -> Markup {
    html! {
        @for warning in &summary.warnings { p.notice { span { (warning) } } }
        @for held in &summary.held { p.notice { span { (held) } } }
        @if !summary.held.is_empty() {
            (call.action_button("directory", "renew", &[("confirmed", "yes")], "Confirm these changes"))
        }
        p {
            (count(summary.people, "user", "users")) " found: " (summary.came) " new, " (summary.changed) " changed, "
            (summary.renamed) " renamed, "
            (summary.left) " removed. " (count(summary.changed_groups, "group has", "groups have")) " changed, " (summary.renamed_groups) " renamed."
        }
        @if !summary.reasons.is_empty() {
            p { (count(summary.left_out, "entry was", "entries were")) " skipped:" }
            ul { @for reason in &summary.reasons { li { (reason) } } }
        }
    }
}
