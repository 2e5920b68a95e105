//! The system properties pages: each property's meaning, its default, and whether it needs a
//! restart.

use std::borrow::Cow;
use std::collections::BTreeSet;

use hearth_base::scopes::Area;
use hearth_service::properties::property::Kind;
use hearth_service::properties::registry::{REGISTRY, Registered};
use hearth_service::properties::{
    displayed_stored_value, displayed_value, invalid_values, is_masked, keys,
};
use hearth_state::{Item, is_guarded_property};
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::pages::audit;
use crate::ui::content::{FormOutcome, PageContent};
use crate::ui::edit_conflict;
use crate::ui::format::{count, id};

/// The maximum number of settings listed.
const MAX_ROWS: usize = 400;

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let find = call.query.get("find").trim().to_lowercase();
    let state = &call.state;
    let is_set = |key: &str| state.properties.get(key).is_some();
    let only_set = find.is_empty() && call.query.get("all").is_empty();
    let is_match = |key: &str| {
        let meaning = REGISTRY.get(key).map_or("", |known| known.meaning);
        key.to_lowercase().contains(&find) || meaning.to_lowercase().contains(&find)
    };
    let known = REGISTRY.keys().copied().map(Cow::Borrowed);
    let all: BTreeSet<Cow<str>> = keys(state).into_iter().chain(known).collect();
    let matching = all
        .iter()
        .filter(|key| is_match(key) && (is_set(key) || !only_set));
    let matching: Vec<&str> = matching.map(AsRef::as_ref).take(MAX_ROWS).collect();
    let main = html! {
        h1 { "Settings " small { "system properties, shared by all nodes" } }
        div.tools {
            form action="settings" role="search" {
                input type="search" name="find" value=(call.query.get("find")) aria-label="Name or description" placeholder="Name or description" autocomplete="off";
                button { "Search" }
            }
            @if only_set { a href="settings?all=yes" { "Show all " (count(all.len(), "setting", "settings")) } }
            @else { a href="settings" { "Show only configured settings" } }
            @if call.may_open("directory") { a href="directory" { "Directory" } }
            @if call.may_send("setting", "set") { a.button.end href="setting" { "New setting" } }
        }
        @if matching.is_empty() { p.empty { "No setting matches. You can create one with any name." } } @else {
            div.scroll { table {
                thead { tr { th { "Setting" } th { "Value" } th.less { "Default" } } }
                tbody { @for key in &matching { (row(call, key)) } }
            } }
        }
        @let services: Vec<_> = state.services.iter().collect();
        h2 { "Group chat services" }
        div.scroll { table {
            thead { tr { th { "Address" } th { "Description" } } }
            tbody { @for (domain, service) in &services { tr {
                td { (call.anchor(&link("rooms", &[("service", domain)]), domain.as_str())) }
                td { (service.description.as_deref().unwrap_or_default()) }
            } } }
        } }
    };
    Ok(PageContent::new("Settings", main))
}

fn row(call: &Call, key: &str) -> Markup {
    let known = REGISTRY.get(key);
    let value = displayed_value(&call.state, key, true).unwrap_or_default();
    let is_set = call.state.properties.get(key).is_some();
    html! {
        tr {
            td {
                a.mono href=(link("setting", &[("key", key)])) { (key) }
                @if let Some(known) = known { br; span.quiet { (known.meaning) } }
                (invalid_notice(call, key))
            }
            (call.cell(&id("value", key), "mono", html! {
                @if is_set { b { (value) } } @else { span.quiet { (value) } }
            }))
            td.mono.quiet.less { (known.and_then(|known| known.default.as_deref()).unwrap_or_default()) }
        }
    }
}

/// Points out an invalid value that an earlier release stored.
fn invalid_notice(call: &Call, key: &str) -> Markup {
    let is_stored = call.state.properties.get(key).is_some();
    let invalid =
        is_stored.then(|| invalid_values(&call.state).find(|(invalid, _)| *invalid == key));
    html! { @if let Some((_, error)) = invalid.flatten() { p.bad { "Invalid: " (error.to_string()) "." } } }
}

/// The page of one setting, or the form for a new one.
pub(crate) async fn show_one(call: &Call) -> Result<PageContent> {
    let key = call.query.get("key");
    let (known, stored) = (REGISTRY.get(key), call.state.properties.get(key));
    let is_new = known.is_none() && stored.is_none();
    if is_new && !key.is_empty() && !call.form.has("key") {
        return Err(PageError::not_found("setting", key));
    }
    let may_change = call.may_send("setting", "set")
        && (call.viewer.operator.permissions.is_none() || !is_guarded_property(key));
    let is_hidden = is_masked(&call.state, key);
    let value = displayed_stored_value(&call.state, key, true).unwrap_or_default();
    let value = if is_hidden { "" } else { &value };
    let main = html! {
        h1 { @if is_new { "New setting" } @else { (key) } }
        @if let Some(known) = known { (meaning(known)) }
        (invalid_notice(call, key))
        @if !may_change {
            p { @if is_hidden { "Its value is secret." } @else { "Its value is “" (value) "”." } }
        } @else { form.form method="post" action="setting" {
            (call.hidden_fields("set"))
            (edit_conflict::version_field(call, &Item::Property(key.to_owned()), value))
            @if is_new {
                label for="key" { "Name" }
                input id="key" name="key" value=(call.field_value("key", "")) required autofocus maxlength="255" autocomplete="off" autocapitalize="none" spellcheck="false";
            } @else { input type="hidden" name="key" value=(key); }
            label for="value" { "Value" }
            @if known.is_some_and(|known| known.kind == Kind::Bool) {
                select id="value" name="value" { @for choice in ["true", "false"] {
                    option value=(choice) selected[call.field_value("value", value).eq_ignore_ascii_case(choice)] { (choice) }
                } }
            } @else {
                textarea.mono id="value" name="value" rows="2" maxlength="16384" spellcheck="false" aria-describedby="value-hint" { (call.field_value("value", value)) }
            }
            @if is_hidden { p.hint id="value-hint" { "This value is secret and cannot be displayed. A new value replaces it." } }
            (call.button("main", "Save"))
        } }
        @if stored.is_some() && may_change {
            p { (call.action_button("setting", "reset", &[("key", key)], if known.is_some() { "Reset to the default" } else { "Delete" })) }
        }
        @if !is_new && call.may_read(Area::Audit) { h2 { "History" } (audit::history_of(call, key).await?) }
    };
    Ok(PageContent::new(
        format!("{} · Settings", if is_new { "New" } else { key }),
        main,
    ))
}

fn meaning(known: &Registered) -> Markup {
    html! {
        p { (known.meaning) "." }
        dl.facts {
            div { dt { "Default" } dd.mono { (known.default.as_deref().unwrap_or("none")) } }
            div { dt { "Takes effect" } dd { @if known.dynamic { "immediately" } @else { "after a restart" } } }
        }
    }
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let (key, value) = (call.form.get("key").trim(), call.form.get("value"));
    let page = link("setting", &[("key", key)]);
    let old = call.state.properties.value(key).map(str::to_owned);
    let is_hidden = is_masked(&call.state, key);
    match call.form.get("do") {
        "set" => {
            let caller = edit_conflict::unless_changed(call, Item::Property(key.to_owned()));
            call.service()
                .properties
                .set_property(&caller, key, value.to_owned())
                .await?;
            let done = FormOutcome::flash(page, format!("{key} was saved."));
            Ok(match old {
                Some(old) if !is_hidden => {
                    done.with_undo("Undo", "setting", "set", &[("key", key), ("value", &old)])
                }
                None if !is_hidden => done.with_undo("Undo", "setting", "reset", &[("key", key)]),
                _ => done,
            })
        }
        "reset" => {
            call.service()
                .properties
                .delete_property(&call.caller(), key, true)
                .await?;
            let done = FormOutcome::flash("settings", format!("{key} is no longer set."));
            Ok(match old {
                Some(old) if !is_hidden => {
                    done.with_undo("Undo", "setting", "set", &[("key", key), ("value", &old)])
                }
                _ => done,
            })
        }
        _ => Err(PageError::unknown_form()),
    }
}
