//! The vCard tab of a user's page: the profile that other users see, field by field.

use hearth_base::jid::Localpart;
use hearth_service::profiles::fields::{Profile, ProfileField, SECTIONS};
use hearth_state::Item;
use hearth_state::users::User;
use maud::{Markup, html};

use super::permissions;
use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::Result;
use crate::http::fields::link;
use crate::ui::names::shown;
use crate::ui::{edit_conflict, ldap_managed};

pub(super) const TAB: &str = "vcard";

/// The photo is shown beside the name instead.
pub(super) async fn of_user(call: &Call, name: &Localpart, user: &User) -> Result<Markup> {
    if call.is_update {
        return Ok(Markup::default());
    }
    let source = call
        .service()
        .profiles
        .vcard(&call.state, name, false)
        .await?;
    let is_mapped = ldap_managed::user(call, name).is_some_and(|entry| entry.has_vcard);
    let may_edit = !is_mapped
        && permissions::may_change(call, name, user)
        && call.may_send("user", "edit-vcard");
    Ok(html! {
        @if is_mapped { p.quiet { "This vCard comes from the directory (ldap.vcard-mapping). Change it there." } }
        @if source.is_none() { p.quiet { (shown(name)) " has no vCard yet." } }
        @match Profile::of(&call.state, name) {
            Ok(profile) => { @if may_edit { (form(call, name, &profile)) } @else { (facts(&profile)) } }
            Err(error) => { p.notice { span { "The fields cannot be shown: " (error.to_string()) "." } } }
        }
        @if let Some(source) = source {
            h2 { "Complete vCard" }
            details { summary { "Show the XML" } pre { (source) } }
            @if may_edit { div.more { (call.action_button("user", "delete-vcard", &[("name", name), ("tab", TAB)], "Delete the vCard")) } }
        }
    })
}

fn facts(profile: &Profile) -> Markup {
    html! {
        @for (title, fields) in SECTIONS {
            @let values: Vec<_> = fields.iter().map(|field| (field.label, profile.get(field))).filter(|(_, value)| !value.is_empty()).collect();
            @if !values.is_empty() {
                h2 { (title) }
                dl.facts { @for (label, value) in values { div { dt { (label) } dd.lines { (value) } } } }
            }
        }
    }
}

fn form(call: &Call, name: &Localpart, profile: &Profile) -> Markup {
    let content = html! {
        (edit_conflict::version_field(call, &Item::Vcard(name.clone()), changed_meanwhile(call, profile)))
        input type="hidden" name="name" value=(name);
        input type="hidden" name="tab" value=(TAB);
        p.hint { "Other users see this profile in their clients. Saving keeps the photo and everything else that the form does not show." }
        @for (title, fields) in SECTIONS {
            h2 { (title) }
            div.pair role="group" aria-label=(title) { @for field in fields.iter() { (control(call, field, &profile.get(field))) } }
        }
        (call.button("main", "Save"))
    };
    call.form("form", "user", "edit-vcard", content)
}

/// After a conflict, a field that the viewer has not edited takes the new stored value.
fn control(call: &Call, field: &ProfileField, stored: &str) -> Markup {
    let value = edited(call, field).unwrap_or_else(|| stored.to_owned());
    html! {
        div {
            label for=(field.id) { (field.label) }
            @if field.id == "about" || value.contains(['\n', '\r']) {
                textarea id=(field.id) name=(field.id) rows="3" { (value) }
            } @else {
                input id=(field.id) name=(field.id) value=(value) placeholder=[(field.id == "birthday").then_some("YYYY-MM-DD")] autocomplete="off";
            }
            input type="hidden" name=(seen_name(field)) value=(stored);
        }
    }
}

fn all_fields() -> impl Iterator<Item = &'static ProfileField> {
    SECTIONS.iter().flat_map(|(_, fields)| fields.iter())
}

/// The hidden field with the value that the viewer has seen.
fn seen_name(field: &ProfileField) -> String {
    format!("seen:{}", field.id)
}

fn submitted(call: &Call, name: &str) -> Option<String> {
    Some(call.form.find(name)?.trim().replace("\r\n", "\n"))
}

/// The submitted value, if the viewer has changed it.
fn edited(call: &Call, field: &ProfileField) -> Option<String> {
    let seen = submitted(call, &seen_name(field));
    submitted(call, field.id).filter(|sent| Some(sent) != seen.as_ref())
}

fn changed_meanwhile(call: &Call, profile: &Profile) -> String {
    let lines: Vec<String> = all_fields()
        .filter_map(|field| {
            let (seen, stored) = (submitted(call, &seen_name(field))?, profile.get(field));
            (seen != stored).then(|| format!("{}: “{stored}”", field.label))
        })
        .collect();
    match lines.is_empty() {
        true => "unchanged in all fields of this form".to_owned(),
        false => lines.join("\n"),
    }
}

pub(super) async fn save(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    let page = link("user", &[("name", name), ("tab", TAB)]);
    let changes: Vec<_> = all_fields()
        .filter_map(|field| Some((field, edited(call, field)?)))
        .collect();
    if changes.is_empty() {
        return Ok(FormOutcome::flash(page, "No field was changed."));
    }
    let caller = edit_conflict::unless_changed(call, Item::Vcard(name.clone()))?;
    call.service()
        .profiles
        .edit_vcard(&caller, name.clone(), changes)
        .await?;
    Ok(FormOutcome::flash(
        page,
        format!("The vCard of {} was saved.", shown(name)),
    ))
}
