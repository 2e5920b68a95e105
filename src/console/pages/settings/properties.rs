//! The list of topics, the search over all system properties, and the page of one property.

use std::borrow::Cow;
use std::collections::BTreeSet;

use hearth_base::scopes::Area;
use hearth_service::ldap::change_exposes_password;
use hearth_service::properties::property::Kind;
use hearth_service::properties::registry::{REGISTRY, Registered};
use hearth_service::properties::topics::{self, TOPICS};
use hearth_service::properties::{displayed_stored_value, displayed_value, is_masked, keys};
use hearth_state::Item;
use hearth_state::properties::canonical_key;
use maud::{Markup, html};

use super::controls::{self, invalid_notice};
use super::{directory_form, lockout, notation, retention, topic};
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::pages::audit;
use crate::ui::edit_conflict;
use crate::ui::format::{count, id};

/// The maximum number of settings listed.
const MAX_ROWS: usize = 1000;

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let find = call.query.get("find").trim().to_lowercase();
    let state = &call.state;
    let shows_all = !call.query.get("all").is_empty();
    let only_set = find.is_empty() && !shows_all;
    let is_match = |key: &str| {
        let meaning = REGISTRY.get(key).map_or("", |known| known.meaning);
        let label = topics::find(key).map_or("", |(_, setting)| setting.label);
        let mut texts = [key, label, meaning].into_iter();
        texts.any(|text| text.to_lowercase().contains(&find))
    };
    let is_shown = |key: &str| {
        let is_set = state.properties.get(key).is_some();
        is_set || shows_all || (!only_set && topics::find(key).is_some())
    };
    let known = REGISTRY.keys().copied().map(Cow::Borrowed);
    let all: BTreeSet<Cow<str>> = keys(state).into_iter().chain(known).collect();
    let names = all.iter().map(|key| &**key);
    let (matching, hidden): (Vec<&str>, Vec<&str>) = names
        .filter(|key| is_match(key))
        .partition(|key| is_shown(key));
    let main = html! {
        h1 { "Settings " small { "system properties, shared by all nodes" } }
        div.tools {
            form action="settings" role="search" aria-label="Settings" {
                input type="search" name="find" value=(call.query.get("find")) aria-label="Name or description" placeholder="Name or description" autocomplete="off";
                button { "Search" }
            }
            @if only_set { a href="settings?all=yes" { "Show all " (count(all.len(), "property", "properties")) } }
            @else { a href="settings" { "Show the topics" } }
            @if call.may_send("setting", "set") { a.button.end href="setting" { "New setting" } }
        }
        @if only_set { (topic_list(call)) h2 { "Configured properties" } }
        @if matching.is_empty() { p.empty { "No setting matches. You can create one with any name." } } @else {
            div.scroll { table {
                thead { tr { th { "Setting" } th { "Value" } th.less { "Default" } } }
                tbody { @for key in matching.iter().take(MAX_ROWS) { (row(call, key)) } }
            } }
        }
        @if matching.len() > MAX_ROWS {
            p.quiet { "Showing the first " (count(MAX_ROWS, "property", "properties")) ". Search to find the others." }
        }
        @if !only_set && !hidden.is_empty() {
            p { a href=(link("settings", &[("find", call.query.get("find")), ("all", "yes")])) {
                "Show " (count(hidden.len(), "Openfire property", "Openfire properties")) " without effect in Hearth"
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

fn topic_list(call: &Call) -> Markup {
    html! {
        dl.facts.topics {
            @for entry in TOPICS {
                div { dt { a href=(topic::href(entry)) { (entry.title) } } dd { (entry.first_sentence()) } }
            }
            @if call.may_open("directory") {
                div { dt { a href="directory" { "Directory" } } dd { "Users and groups from LDAP or Active Directory." } }
            }
        }
    }
}

fn row(call: &Call, key: &str) -> Markup {
    let known = REGISTRY.get(key);
    let value = displayed_value(&call.state, key, true).unwrap_or_default();
    let value = notation::shown(key, &value);
    let is_set = call.state.properties.get(key).is_some();
    html! {
        tr {
            td {
                a.mono href=(link("setting", &[("key", key)])) { (key) }
                @if let Some((_, setting)) = topics::find(key) { " " (setting.label) }
                @else { " " span.tag { "no effect" } }
                @if let Some(known) = known { br; span.quiet { (known.meaning) } }
                (invalid_notice(call, key))
            }
            (call.cell(&id("value", key), "mono lines", html! {
                @if is_set { b { (value) } } @else { span.quiet { (value) } }
            }))
            td.mono.quiet.less { (notation::shown(key, known.and_then(|known| known.default.as_deref()).unwrap_or_default())) }
        }
    }
}

/// The page of one setting, or the form for a new one.
pub(crate) async fn show_one(call: &Call) -> Result<PageContent> {
    let key = call.query.get("key");
    let (known, stored) = (REGISTRY.get(key), call.state.properties.get(key));
    let is_new = known.is_none() && stored.is_none();
    if is_new && !key.is_empty() && !call.form.has("key") {
        return Err(PageError::not_found("setting", key));
    }
    let may_change = match topics::find(key) {
        Some((_, setting)) => controls::is_editable(call, setting),
        None => controls::may_change(call, key),
    };
    let is_hidden = is_masked(&call.state, key);
    let value = displayed_stored_value(&call.state, key, true).unwrap_or_default();
    let value = notation::shown(key, &value);
    let value = if is_hidden { "" } else { &value };
    let main = html! {
        h1 { @if is_new { "New setting" } @else { (key) } }
        @if let Some(known) = known { (meaning(call, key, known)) }
        @else if !is_new { p.notice { span { "Hearth does not know this property. It is stored, but has no effect." } } }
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
            } @else if is_hidden {
                input type="password" id="value" name="value" maxlength="16384" autocomplete="new-password" aria-describedby="value-hint";
            } @else {
                textarea.mono id="value" name="value" rows="2" maxlength="16384" spellcheck="false" { (call.field_value("value", value)) }
            }
            (retention::hint(call, key))
            @if let Some(hint) = notation::hint(key) { p.hint { (hint) } }
            @if is_hidden { p.hint id="value-hint" { "This value is secret and cannot be displayed. A new value replaces it." } }
            (call.button("main", "Save"))
        } }
        @if stored.is_some() && may_change {
            p { (call.action_button("setting", "reset", &[("key", key)], if known.is_some() { "Reset to the default" } else { "Delete" })) }
        }
        @if !is_new && call.may_read(Area::Audit) { h2 { "Audit log" } (audit::history_of(call, key).await?) }
    };
    Ok(PageContent::new(
        format!("{} · Settings", if is_new { "New" } else { key }),
        main,
    ))
}

fn meaning(call: &Call, key: &str, known: &Registered) -> Markup {
    let Some((section, setting)) = topics::find(key) else {
        return html! {
            p.notice { span { "This Openfire property has no effect in Hearth. It is stored only for tools that read it." } }
            p { "In Openfire: " (known.meaning) "." }
        };
    };
    let (href, title) = match TOPICS.iter().any(|other| other.id == section.id) {
        true => (topic::href(section), section.title),
        false => (directory_form::PAGE.to_owned(), "Directory"),
    };
    html! {
        p { (known.meaning) "." }
        dl.facts {
            div { dt { "Default" } dd.mono { (notation::shown(key, setting.default_value().as_deref().unwrap_or("none"))) } }
            div { dt { "Takes effect" } dd { (setting.takes_effect.as_str()) } }
            div { dt { "Topic" } dd { (call.anchor(&href, title)) } }
        }
    }
}

/// The directory form asks for the bind password again in this case, so this page must not be a way
/// around it.
fn check_bind_password(call: &Call, key: &str, value: Option<&str>) -> Result<()> {
    let key = canonical_key(key);
    match controls::may_change(call, key) && change_exposes_password(&call.state, key, value) {
        true => Err(PageError::invalid(
            "Nothing was changed: the stored bind password would be sent to another server, or with less encryption. Use the form under Settings → Directory, and enter the password again.",
        )),
        false => Ok(()),
    }
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let (key, value) = (call.form.get("key").trim(), call.form.get("value"));
    let page = link("setting", &[("key", key)]);
    let old = call.state.properties.value(key).map(str::to_owned);
    let is_hidden = is_masked(&call.state, key);
    let (properties, dry_run) = (&call.service().properties, lockout::dry_run(call));
    match call.form.get("do") {
        "set" => {
            let value = notation::stored(call, canonical_key(key), value)?;
            let value = value.as_str();
            check_bind_password(call, key, Some(value))?;
            properties
                .set_property(&dry_run, key, value.to_owned())
                .await?;
            lockout::check(call, &dry_run).await?;
            lockout::check_admin_list(call, key, value)?;
            let review = retention::Review::of(call, &dry_run).await?;
            if let Some(question) = review.question(call, "setting", &page) {
                return Ok(question);
            }
            let caller = edit_conflict::unless_changed(call, Item::Property(key.to_owned()))?;
            properties
                .set_property(&caller, key, value.to_owned())
                .await?;
            review.confirm(call).await?;
            let warning =
                hearth_service::properties::warning(key).map(|text| format!(" Note: {text}"));
            let done = FormOutcome::flash(
                page,
                format!("{key} was saved.{}", warning.unwrap_or_default()),
            );
            Ok(match old {
                Some(old) if !is_hidden => {
                    done.with_undo("Undo", "setting", "set", &[("key", key), ("value", &old)])
                }
                None if !is_hidden => done.with_undo("Undo", "setting", "reset", &[("key", key)]),
                _ => done,
            })
        }
        "reset" => {
            check_bind_password(call, key, None)?;
            properties.delete_property(&dry_run, key, true).await?;
            lockout::check(call, &dry_run).await?;
            let review = retention::Review::of(call, &dry_run).await?;
            if let Some(question) = review.question(call, "setting", &page) {
                return Ok(question);
            }
            properties
                .delete_property(&call.caller(), key, true)
                .await?;
            review.confirm(call).await?;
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
