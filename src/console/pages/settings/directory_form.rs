//! The guided form for the directory settings, with presets and a test of the unsaved values.
//!
//! Every request carries all values, so any node can answer it. Passwords are never sent back:
//! `directory.js` submits the form in place, and without it they have to be typed again.

use std::collections::BTreeMap;

use hearth_base::secrets::Secret;
use hearth_service::ServiceError;
use hearth_service::ldap::{Check, DraftError, PRESETS, Preset, Security, security};
use hearth_service::properties::topics::{DIRECTORY_TOPICS, Topic};
use hearth_service::properties::{
    LDAP_ADMIN_DN, LDAP_ADMIN_PASSWORD, LDAP_ALLOW_PLAINTEXT, LDAP_BASE_DN, LDAP_HOST,
    LDAP_START_TLS, LDAP_TLS, Values, is_masked,
};
use maud::{Markup, html};

use super::controls::{self, FieldOptions};
use super::wording::for_form;
use super::{directory_report, lockout, topic};
use crate::assets::DIRECTORY_SCRIPT;
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::edit_conflict::{self, VERSION_FIELD};
use crate::ui::format::count;

pub(super) const PAGE: &str = "directory-settings";
/// Marks a form whose bind password was typed and then cleared by a page load.
const RETYPE_FIELD: &str = "retype";
/// The step that saves without a test, for a directory that is down on purpose.
const SAVE_ANYWAY: &str = "save-anyway";
/// One field stands for the two properties that select the encryption.
const SECURITY_FIELD: &str = "security";
const SECURITY_CHOICES: [(&str, Security, &str); 3] = [
    ("ldaps", Security::Tls, "LDAPS (usually port 636)"),
    (
        "starttls",
        Security::StartTls,
        "StartTLS (usually port 389)",
    ),
    (
        "none",
        Security::Plain,
        "None (needs “Allow LDAP without TLS”)",
    ),
];

impl From<DraftError> for PageError {
    fn from(error: DraftError) -> Self {
        match error {
            DraftError::Service(ServiceError::Invalid(invalid)) => {
                Self::invalid(for_form(&format!("Nothing was changed: {invalid}.")))
            }
            DraftError::Service(error) => error.into(),
            error => Self::invalid(for_form(&format!("Nothing was changed: {error}."))),
        }
    }
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let preset = match call.query.get("preset") {
        "" => None,
        id => {
            let found = PRESETS.iter().find(|preset| preset.id == id);
            Some(found.ok_or_else(|| PageError::not_found("preset", id))?)
        }
    };
    let offers_override = call.form.get("step") == SAVE_ANYWAY;
    Ok(page(call, preset, Markup::default(), offers_override))
}

fn is_test(call: &Call) -> bool {
    call.form.get("step") == "test"
}

/// Whether an empty password field would silently discard a password that was typed earlier.
fn needs_retype(call: &Call) -> bool {
    let was_typed =
        call.form.has(RETYPE_FIELD) || !call.form.get(LDAP_ADMIN_PASSWORD.key).is_empty();
    let has_bind_dn = !call.form.get(LDAP_ADMIN_DN.key).trim().is_empty();
    was_typed && (has_bind_dn || is_masked(&call.state, LDAP_ADMIN_DN.key))
}

fn page(
    call: &Call,
    preset: Option<&Preset>,
    result: Markup,
    offers_override: bool,
) -> PageContent {
    // Only a save reports a conflict, so a test must not renew the version.
    let version = match call.form.find(VERSION_FIELD).filter(|_| is_test(call)) {
        Some(sent) => sent.to_owned(),
        None => edit_conflict::version(call, &controls::item(DIRECTORY_TOPICS)),
    };
    let is_read_only = call.viewer.read_only_reason.is_some();
    let test_button = html! {
        button name="step" value="test" disabled[is_read_only] { "Test these settings" }
    };
    let main = html! {
        h1 { "Directory settings " small { a href="directory" { "Status and sync" } } }
        p { "Start from a preset, then fill in each step and test it. Nothing is stored until you save." }
        div.tools {
            span { "Presets:" }
            @for choice in &PRESETS { a.button href=(link(PAGE, &[("preset", choice.id)])) data-preset=(preset_json(choice)) { (choice.title) } }
        }
        div id="result" tabindex="-1" {
            @if let Some(preset) = preset {
                p.notice { span { "The user and group fields show the values for " (preset.title) ". They are not saved yet." } }
            }
            (result)
        }
        form.form id="directory-form" method="post" action=(PAGE) {
            (call.hidden_fields("submit"))
            (edit_conflict::hidden_field(&version))
            @for (position, topic) in DIRECTORY_TOPICS.iter().enumerate() {
                @if topic.id == "advanced" {
                    details { summary { (topic.title) } (section(call, topic, preset)) }
                } @else {
                    h2 { (position + 1) ". " (topic.title) }
                    (section(call, topic, preset))
                    div.step { (test_button) }
                }
            }
            h2 { "4. Test and save" }
            label for="username" { "Username for a test login (optional)" }
            input id="username" name="username" value=(call.form.get("username")) autocomplete="off" autocapitalize="none" spellcheck="false";
            label for="password" { "Password for the test login" }
            input id="password" name="password" type="password" autocomplete="new-password";
            p.hint { "Save tests the settings first, without the test login. Saved settings apply to logins immediately, on all nodes. A sync starts shortly afterwards." }
            // The first button is the one that the Enter key presses, so a test must precede Save.
            (test_button)
            " "
            button.main name="step" value="save" disabled[is_read_only] { "Save" }
            @if offers_override {
                " "
                button id=(SAVE_ANYWAY) name="step" value=(SAVE_ANYWAY) disabled[is_read_only] { "Save anyway" }
            }
        }
        script src=(DIRECTORY_SCRIPT.name) defer {}
    };
    PageContent::new("Directory settings", main)
}

/// The values of a preset by field, for `directory.js`.
fn preset_json(preset: &Preset) -> String {
    let settings = DIRECTORY_TOPICS.iter().flat_map(|topic| topic.settings);
    let values: BTreeMap<&str, &str> = settings
        .filter_map(|setting| Some((setting.key(), preset.value(setting.key())?)))
        .collect();
    serde_json::to_string(&values).unwrap_or_default()
}

fn section(call: &Call, topic: &Topic, preset: Option<&Preset>) -> Markup {
    let has_conflict = edit_conflict::is_outdated(call, &controls::item(DIRECTORY_TOPICS));
    let asks_again = |key: &str| key == LDAP_ADMIN_PASSWORD.key && needs_retype(call);
    let options = |key: &str| {
        let is_essential = key == LDAP_HOST.key || key == LDAP_BASE_DN.key;
        FieldOptions {
            suggestion: preset.and_then(|preset| preset.value(key)),
            is_required: is_essential && !is_masked(&call.state, key),
            has_conflict,
            keeps_version: is_test(call),
            omits_effect: true,
        }
    };
    html! {
        p.quiet { (topic.summary) }
        @for setting in topic.settings {
            @if setting.key() == LDAP_TLS.key {
                (security_field(call, options(SECURITY_FIELD)))
            } @else if asks_again(setting.key()) {
                (controls::field(call, setting, FieldOptions { is_required: true, ..options(setting.key()) }))
                input type="hidden" name=(RETYPE_FIELD) value="yes";
                p.warn id="retype-hint" { "Enter the bind password again: it is never sent back to the browser." }
            } @else if setting.key() != LDAP_START_TLS.key {
                (controls::field(call, setting, options(setting.key())))
            }
        }
    }
}

fn security_field(call: &Call, options: FieldOptions) -> Markup {
    let stored = security(&call.state);
    let found = SECURITY_CHOICES
        .into_iter()
        .find(|(_, choice, _)| *choice == stored);
    let (stored, _, stored_title) = found.unwrap_or(SECURITY_CHOICES[0]);
    let sent = call.field_value(SECURITY_FIELD, stored);
    let merged = controls::merge(call, SECURITY_FIELD, stored, sent, options);
    html! {
        label for=(SECURITY_FIELD) { "Encryption" }
        select id=(SECURITY_FIELD) name=(SECURITY_FIELD) aria-describedby="security-hint" {
            @for (value, _, title) in SECURITY_CHOICES { option value=(value) selected[value == merged.value] { (title) } }
        }
        p.hint id="security-hint" {
            "The server's certificate must be trusted by the system, or by directory.ca in the configuration file of every node. "
            "Without TLS, anyone on the network path can read the bind password and each user's password. "
            "Unless the server is on the same host, you must allow that below, and the cluster shows a health warning for as long as it lasts."
        }
        (merged.seen_field)
        @if merged.is_conflict { p.warn { "Current value: " (stored_title) } }
    }
}

fn submitted_security(call: &Call) -> Option<Security> {
    let sent = call.form.get(SECURITY_FIELD);
    let found = SECURITY_CHOICES
        .into_iter()
        .find(|(value, ..)| *value == sent);
    found.map(|(_, security, _)| security)
}

fn submitted_values(call: &Call) -> Result<Values> {
    if needs_retype(call) && call.form.get(LDAP_ADMIN_PASSWORD.key).is_empty() {
        return Err(PageError::invalid(
            "Nothing was changed: enter the bind password again.",
        ));
    }
    let chosen = submitted_security(call);
    let chosen = chosen.ok_or_else(|| PageError::invalid("Choose an encryption."))?;
    let transport = [
        (LDAP_TLS.key, Security::Tls),
        (LDAP_START_TLS.key, Security::StartTls),
    ];
    let settings = DIRECTORY_TOPICS.iter().flat_map(|topic| topic.settings);
    let mut values: Values = settings
        .filter(|setting| transport.iter().all(|(key, _)| *key != setting.key()))
        .filter_map(|setting| controls::submitted(call, setting))
        .collect::<Result<_>>()?;
    // Allowing plaintext also changes the default encryption, which must not override the choice.
    let changes_default = values.iter().any(|(key, value)| {
        *key == LDAP_ALLOW_PLAINTEXT.key && value.as_deref() != call.state.properties.value(key)
    });
    if changes_default || chosen != security(&call.state) {
        values.extend(transport.map(|(key, own)| (key, Some((own == chosen).to_string()))));
    }
    Ok(values)
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let (ldap, caller) = (&call.service().ldap, call.caller());
    match (call.form.get("do"), call.form.get("step")) {
        ("submit", "test") => {
            let values = submitted_values(call)?;
            let test = ldap.test_draft(&caller, &call.state, values, test_login(call));
            let result = directory_report::draft_test(&test.await?);
            Ok(FormOutcome::Render(page(call, None, result, false)))
        }
        ("submit", "save" | SAVE_ANYWAY) if call.was_applied() => {
            Ok(FormOutcome::flash("directory", "The settings were saved."))
        }
        ("submit", step @ ("save" | SAVE_ANYWAY)) => {
            let caller = edit_conflict::unless_changed(call, controls::item(DIRECTORY_TOPICS))?;
            let values = submitted_values(call)?;
            let dry_run = lockout::dry_run(call);
            ldap.save_draft(&dry_run, &call.state, values.clone())
                .await?;
            lockout::check(call, &dry_run).await?;
            let mut warnings = 0;
            if step != SAVE_ANYWAY {
                // Boxed, so that the future of this form stays small.
                let test =
                    Box::pin(ldap.test_draft(&caller, &call.state, values.clone(), None)).await?;
                if !test.check.passed() {
                    let result = not_saved(&test.check);
                    return Ok(FormOutcome::Render(page(call, None, result, true)));
                }
                warnings = directory_report::warning_count(&test.check);
            }
            let changed = ldap.save_draft(&caller, &call.state, values).await?;
            let mut message = topic::saved_message(changed);
            if warnings > 0 {
                let found = count(warnings, "warning", "warnings");
                message += &format!(" The test gave {found}; run the connection test for details.");
            }
            Ok(FormOutcome::flash("directory", message))
        }
        _ => Err(PageError::unknown_form()),
    }
}

fn not_saved(check: &Check) -> Markup {
    html! {
        p.notice.bad role="alert" { span {
            "Nothing was saved, because the test failed. Correct the settings and save again. "
            "If the directory is down on purpose, press "
            a href=(format!("#{SAVE_ANYWAY}")) { "Save anyway" }
            " at the end of the form."
        } }
        (directory_report::check(check))
    }
}

/// The optional credentials for a test login.
pub(super) fn test_login(call: &Call) -> Option<(String, Secret)> {
    let username = call.form.get("username").trim().to_owned();
    let password = Secret::new(call.form.get("password"));
    (!username.is_empty()).then_some((username, password))
}
