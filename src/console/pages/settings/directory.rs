//! The LDAP directory page: synced accounts and groups, a test of the stored settings, and the
//! manual sync.

use hearth_service::properties::{LDAP_HOST, LDAP_SYNC_MINUTES, displayed_value};
use hearth_state::State;
use maud::{Markup, html};

use super::{directory_form, directory_report, last_sync};
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::format::count;

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    Ok(page(call, &call.state, Markup::default()).await)
}

/// `outcome` is the result of the form that was just submitted.
async fn page(call: &Call, state: &State, outcome: Markup) -> PageContent {
    let has_directory = state.properties.has_directory();
    let last_sync = match has_directory && !call.is_update {
        true => last_sync::status(call).await,
        false => Markup::default(),
    };
    let main = html! {
        h1 { "Directory " small { "users and groups from LDAP or Active Directory" } }
        @if has_directory {
            // The status has no live values, and counting reads every account.
            @if !call.is_update { (status(state)) (last_sync) }
            div.tools {
                a.button href=(directory_form::PAGE) { "Edit the settings" }
                (call.action_button("directory", "renew", &[], "Sync users and groups now"))
            }
        } @else {
            p { "No directory is configured. With one, users log in with their directory password, and accounts and groups are kept in sync." }
            p { a.button href=(directory_form::PAGE) { "Connect a directory" } }
        }
        (outcome)
        @if has_directory {
            h2 { "Administrators" }
            p {
                "To choose an administrator from the directory, open a synced account under " a href="users" { "Users" }
                " and grant the role, or name an administrator group in the " a href=(link("topic", &[("name", "server")])) { "server settings" }
                ". Keep one local administrator for directory outages."
            }
            h2 { "Connection test" }
            (call.form("form", "directory", "check", html! {
                label for="username" { "Username for a test login (optional)" }
                input id="username" name="username" value=(call.form.get("username")) autocomplete="off" autocapitalize="none" spellcheck="false";
                label for="password" { "Password for the test login" }
                input id="password" name="password" type="password" autocomplete="off";
                (call.button("main", "Test the settings"))
            }))
            p.quiet { "To disconnect the directory, reset " a href=(link("setting", &[("key", LDAP_HOST.key)])) { (LDAP_HOST.key) } ". All accounts remain, and each needs a new password." }
        }
    };
    PageContent::new("Directory", main)
}

fn status(state: &State) -> Markup {
    let accounts = state.users.after(None);
    let entries = accounts.filter_map(|(_, user)| user.entry.as_ref());
    let departed = entries
        .filter(|entry| entry.missing_since.is_some())
        .count();
    let users = state.users.directory_count().saturating_sub(departed);
    let groups = state.groups.iter();
    let entries = groups.filter_map(|(_, group)| group.entry.as_ref());
    let groups = entries
        .filter(|entry| entry.missing_since.is_none())
        .count();
    html! {
        p {
            (count(users, "user", "users")) " and " (count(groups, "group", "groups")) " are managed in the directory."
            @if departed > 0 { " " (count(departed, "more account is", "more accounts are")) " locked after leaving it." }
        }
        dl.facts {
            div { dt { "Servers" } dd.mono { (displayed_value(state, LDAP_HOST.key, true).unwrap_or_default()) } }
            div { dt { "Sync interval" } dd { (LDAP_SYNC_MINUTES.get(state)) " min" } }
        }
    }
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let caller = call.caller();
    let service = call.service();
    let outcome = match call.form.get("do") {
        "check" => {
            let login = directory_form::test_login(call);
            directory_report::check(&service.ldap.check(&caller, login).await?)
        }
        "renew" => {
            let is_confirmed = call.form.has("confirmed");
            let summary = service.ldap.sync(Some(&caller), is_confirmed).await?;
            directory_report::sync(call, &summary)
        }
        _ => return Err(PageError::unknown_form()),
    };
    // The request's state snapshot predates the sync.
    let state = service.local();
    Ok(FormOutcome::Render(page(call, &state, outcome).await))
}
