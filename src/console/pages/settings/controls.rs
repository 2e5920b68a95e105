//! The form fields for settings, and the values that they submit. A field is named after its
//! property.

use hearth_service::properties::property::Control;
use hearth_service::properties::topics::{Setting, TakesEffect, Topic};
use hearth_service::properties::{ADMIN_GROUP, invalid_values, is_masked};
use hearth_state::{Item, is_guarded_property};
use maud::{Markup, html};

use super::{notation, retention};
use crate::context::call::Call;
use crate::context::errors::Result;
use crate::http::fields::link;
use crate::pages::groups::by_name;

/// Whether the viewer may change a property.
pub(super) fn may_change(call: &Call, key: &str) -> bool {
    call.may_send("setting", "set")
        && (call.viewer.operator.permissions.is_none() || !is_guarded_property(key))
}

pub(super) fn is_editable(call: &Call, setting: &Setting) -> bool {
    setting.takes_effect != TakesEffect::ReadOnly && may_change(call, setting.key())
}

/// The versioned item for all settings of these topics.
pub(super) fn item(topics: &[Topic]) -> Item {
    let settings = topics.iter().flat_map(|topic| topic.settings);
    Item::Properties(settings.map(|setting| setting.key().to_owned()).collect())
}

/// What the field of a setting shows at first. A secret is never shown.
fn current(call: &Call, setting: &Setting) -> String {
    if is_masked(&call.state, setting.key()) {
        return String::new();
    }
    let stored = call.state.properties.value(setting.key());
    let value = match (setting.property.control(), stored) {
        (Control::Checkbox | Control::Select(_), _) => setting.property.effective(stored),
        (_, Some(stored)) => Some(stored.replace("\r\n", "\n")),
        (_, None) => setting.default_value(),
    };
    notation::shown(setting.key(), &value.unwrap_or_default())
}

/// The value to store for a submitted field, in which `None` is the default. There is no entry for
/// a missing field, or for a secret that was left empty.
pub(super) fn submitted(
    call: &Call,
    setting: &Setting,
) -> Option<Result<(&'static str, Option<String>)>> {
    let key = setting.key();
    let sent = call.form.find(key)?;
    if is_masked(&call.state, key) {
        return (!sent.is_empty()).then(|| Ok((key, Some(sent.to_owned()))));
    }
    let sent = sent.trim().replace("\r\n", "\n");
    Some(value_to_store(call, setting, &sent).map(|value| (key, value)))
}

fn value_to_store(call: &Call, setting: &Setting, typed: &str) -> Result<Option<String>> {
    let (key, current) = (setting.key(), current(call, setting));
    let unchanged = call.state.properties.value(key).map(str::to_owned);
    if typed == current.trim() {
        return Ok(unchanged);
    }
    let sent = notation::stored(call, key, typed)?;
    if notation::shown(key, &sent) == current {
        return Ok(unchanged);
    }
    // An empty text can differ from the default: it disables the group sync, for example.
    let can_be_empty =
        setting.property.control() == Control::Text && setting.default_value().is_some();
    Ok((can_be_empty || !sent.is_empty()).then_some(sent))
}

/// The value of a field, merged with a change that someone else has made since the form was shown.
pub(super) struct MergedField {
    pub value: String,
    /// Someone else has changed the setting, and it now differs from the submitted value.
    pub is_conflict: bool,
    /// Tells the next request which stored value the viewer has seen.
    pub seen_field: Markup,
}

/// The hidden field with the stored value that the viewer has seen.
fn seen_name(name: &str) -> String {
    format!("seen:{name}")
}

/// After a conflict, a field that the viewer has not edited takes the new stored value, so that
/// saving again does not revert it.
pub(super) fn merge(
    call: &Call,
    name: &str,
    stored: &str,
    sent: &str,
    options: FieldOptions,
) -> MergedField {
    let seen_name = seen_name(name);
    let seen = call.form.find(&seen_name);
    let is_same = |a: &str, b: &str| a.trim().lines().eq(b.trim().lines());
    let was_seen = |value: &str| seen.is_some_and(|seen| is_same(seen, value));
    let is_conflict = options.has_conflict && !was_seen(stored) && !is_same(sent, stored);
    let kept = seen.filter(|_| options.keeps_version);
    let value = if is_conflict && was_seen(sent) && kept.is_none() {
        stored
    } else {
        sent
    };
    MergedField {
        value: value.to_owned(),
        is_conflict,
        seen_field: html! { input type="hidden" name=(seen_name) value=(kept.unwrap_or(stored)); },
    }
}

/// How to render a field.
#[derive(Clone, Copy, Default)]
pub(super) struct FieldOptions {
    /// A value to show instead of the stored one.
    pub suggestion: Option<&'static str>,
    pub is_required: bool,
    /// Whether a setting has changed since the submitted form was shown.
    pub has_conflict: bool,
    /// Whether the page repeats the submitted version, which leaves a conflict to the next save.
    pub keeps_version: bool,
    /// Whether the page says elsewhere when a change takes effect.
    pub omits_effect: bool,
}

/// A labelled control with its description and default.
pub(super) fn field(call: &Call, setting: &Setting, options: FieldOptions) -> Markup {
    let (key, stored) = (setting.key(), current(call, setting));
    let sent = call.field_value(key, options.suggestion.unwrap_or(stored.as_str()));
    let merged = merge(call, key, &stored, sent, options);
    let value = merged.value.as_str();
    let hint = format!("{key}-hint");
    let is_secret = is_masked(&call.state, key);
    let is_disabled = !is_editable(call, setting);
    let control = setting.property.control();
    let suggestions = (key == ADMIN_GROUP.key).then_some(by_name::SUGGESTIONS);
    html! {
        @if control == Control::Checkbox {
            label.tick {
                input type="checkbox" id=(key) name=(key) value="true" checked[value == "true"] disabled[is_disabled] aria-describedby=(hint);
                (setting.label)
            }
            // A browser submits nothing for an unchecked box.
            input type="hidden" name=(key) value="false";
        } @else {
            label for=(key) { (setting.label) }
            @if is_secret {
                input type="password" id=(key) name=(key) autocomplete="new-password" required[options.is_required] disabled[is_disabled] aria-describedby=(hint);
            } @else if let Control::Select(choices) = &control {
                select id=(key) name=(key) disabled[is_disabled] aria-describedby=(hint) {
                    @if setting.default_value().is_none() { option value="" { "Not set" } }
                    @for choice in choices { option value=(choice) selected[value == *choice] { (choice) } }
                }
            } @else if !setting.named_values.is_empty() {
                select id=(key) name=(key) disabled[is_disabled] aria-describedby=(hint) {
                    @for (choice, title) in setting.named_values { option value=(choice) selected[value == *choice] { (title) " (" (choice) ")" } }
                    @if setting.named_values.iter().all(|(choice, _)| value != *choice) { option value=(value) selected { (value) } }
                }
            } @else if let (Control::Number { min, max }, None) = (&control, setting.unit) {
                input type="number" id=(key) name=(key) value=(value) min=(min.to_string()) max=(max.to_string()) disabled[is_disabled] aria-describedby=(hint);
            } @else if setting.is_multiline || notation::is_jid_list(key) || value.contains('\n') {
                textarea id=(key) name=(key) rows="4" disabled[is_disabled] aria-describedby=(hint) { (value) }
            } @else {
                input id=(key) name=(key) value=(value) list=[suggestions] required[options.is_required] disabled[is_disabled] autocomplete="off" autocapitalize="none" spellcheck="false" aria-describedby=(hint);
            }
        }
        @if suggestions.is_some() { (by_name::suggestions(call)) }
        (retention::hint(call, key))
        p.hint id=(hint) { (description(call, setting, options)) }
        (merged.seen_field)
        @if merged.is_conflict && !is_secret {
            p.warn { "Current value: " @if stored.is_empty() { "empty" } @else { (stored) } }
        }
        (invalid_notice(call, key))
    }
}

fn description(call: &Call, setting: &Setting, options: FieldOptions) -> Markup {
    let key = setting.key();
    let is_stored = call.state.properties.value(key).is_some();
    let default = setting.default_value();
    let default = match (setting.property.control(), default.as_deref()) {
        (Control::Checkbox, Some("true")) => Some("on"),
        (Control::Checkbox, _) => Some("off"),
        (_, default) => default,
    };
    let is_obvious = matches!(
        setting.takes_effect,
        TakesEffect::Immediately | TakesEffect::ReadOnly
    );
    html! {
        (setting.property.description()) ". "
        @if let Some(hint) = notation::hint(key) { (hint) " " }
        @if let Some(default) = default { "Default: " (notation::shown(key, default)) ". " }
        @if is_stored && is_masked(&call.state, key) && !options.is_required {
            "A value is stored but never shown; leave the field empty to keep it. "
        }
        @if !is_obvious && !options.omits_effect { "Takes effect " (setting.takes_effect.as_str()) ". " }
        @if call.may_send("setting", "set") && !may_change(call, key) { "Only a full administrator can change it. " }
        a.mono href=(link("setting", &[("key", key)])) { (key) }
    }
}

/// Points out an invalid value that an earlier release stored.
pub(super) fn invalid_notice(call: &Call, key: &str) -> Markup {
    let is_stored = call.state.properties.get(key).is_some();
    let invalid =
        is_stored.then(|| invalid_values(&call.state).find(|(invalid, _)| *invalid == key));
    html! { @if let Some((_, error)) = invalid.flatten() { p.bad { "Invalid: " (error.to_string()) "." } } }
}
