//! The company's directory: how much comes from it, and whether its settings work.

use maud::{Markup, html};

use crate::actions::directory::{Check, Summary};
use crate::base::secrets::Secret;
use crate::state::State;

use super::fault::{Fault, Result};
use super::fields::link;
use super::pages::{Done, Shown};
use super::request::Call;
use super::words::count;

pub async fn show(call: &Call) -> Result<Shown> {
    Ok(page(call, &call.state, Markup::default()))
}

/// `outcome` is what came of the form before.
fn page(call: &Call, state: &State, outcome: Markup) -> Shown {
    let groups = state.groups.iter();
    let groups = groups.filter(|(_, group)| group.entry.is_some()).count();
    let main = html! {
        h1 { "Directory " small { "people and groups from LDAP or Active Directory" } }
        @if state.properties.has_directory() {
            p {
                (count(state.users.of_directory(), "account comes", "accounts come")) " from there, and "
                (count(groups, "group", "groups")) ". They are changed there, and renewed every few minutes."
            }
        } @else {
            p { "None is set. Set " (call.anchor(&link("setting", &[("key", "ldap.host")]), "ldap.host")) " last, because it starts the sync. The settings have the names that Openfire has for them." }
        }
        p { (call.anchor(&link("settings", &[("find", "ldap.")]), "All settings of the directory")) }
        (outcome)
        h2 { "Check" }
        (call.form("form", "directory", "check", html! {
            label for="username" { "User who should be able to log in, if you like" }
            input id="username" name="username" value=(call.form.get("username")) autocomplete="off" autocapitalize="none" spellcheck="false";
            label for="password" { "Password of that user" }
            input id="password" name="password" type="password" autocomplete="off";
            (call.button("main", "Check the settings"))
        }))
        @if state.properties.has_directory() {
            h2 { "Renew" }
            (call.act("directory", "renew", &[], "Renew people and groups now"))
        }
    };
    Shown::new("Directory", main)
}

pub async fn act(call: &Call) -> Result<Done> {
    let (service, caller) = (call.service(), call.caller());
    let outcome = match call.form.get("do") {
        "check" => {
            let username = call.form.get("username").trim().to_owned();
            let password = Secret::new(call.form.get("password"));
            let login = (!username.is_empty()).then_some((username, password));
            checked(&service.check_directory(&caller, login).await?)
        }
        "renew" => {
            let is_confirmed = call.form.has("confirmed");
            let summary = service.renew_directory(Some(&caller), is_confirmed).await?;
            renewed(call, &summary)
        }
        _ => return Err(Fault::unknown_form()),
    };
    // The state of the request is from before the sync.
    Ok(Done::Asks(page(call, &service.local(), outcome)))
}

fn checked(check: &Check) -> Markup {
    let is_good = check.steps.iter().all(|step| step.good);
    html! {
        h2 { @if is_good { "The settings work" } @else { "Something has to be changed" } }
        div.scroll { table {
            thead { tr { th { "Step" } th { "What came of it" } } }
            tbody { @for step in &check.steps { tr {
                td.keep { @if step.good { span.good { "● " } } @else { span.bad { "■ " } } (step.step) }
                td.rest { (step.says) }
            } } }
        } }
    }
}

fn renewed(call: &Call, summary: &Summary) -> Markup {
    html! {
        @for warning in &summary.warnings { p.notice { span { (warning) } } }
        @for held in &summary.held { p.notice { span { (held) } } }
        @if !summary.held.is_empty() {
            (call.act("directory", "renew", &[("confirmed", "yes")], "Confirm these changes"))
        }
        p {
            (count(summary.people, "person", "people")) " found: " (summary.came) " new, " (summary.changed) " changed, "
            (summary.renamed) " renamed, "
            (summary.left) " left. " (count(summary.changed_groups, "group has", "groups have")) " changed, " (summary.renamed_groups) " renamed."
        }
        @if !summary.reasons.is_empty() {
            p { (count(summary.left_out, "entry was", "entries were")) " left out:" }
            ul { @for why in &summary.reasons { li { (why) } } }
        }
    }
}
