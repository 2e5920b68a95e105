//! The settings tab of a room's page, which is made from the [table of settings](SETTINGS), and its password form.

use hearth_service::Transition;
use hearth_service::patch::Patch;
use hearth_state::Item;
use hearth_state::rooms::{AllowPm, Role, Room, SETTINGS, Setting, SettingKind, Settings};
use maud::{Markup, html};
use serde_json::{Map, Value, json};

use super::target::Target;
use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::{PageError, Result};
use crate::http::fields::Fields;
use crate::ui::confirm::Confirmation;
use crate::ui::edit_conflict;
use crate::ui::format::count;

pub(super) const TAB: &str = "settings";

pub(super) fn tab(target: &Target, room: &Room) -> Markup {
    let call = target.call;
    let current = &room.settings;
    if !call.may_send("room", "settings") {
        return html! { pre { (describe(current)) } };
    }

    let subject = html! {
        input type="hidden" name="name" value=(target.jid);
        input type="hidden" name="tab" value=(TAB);
    };
    let has_password = current.required_password().is_some();
    html! {
        form.form method="post" action="room" {
            (call.hidden_fields("settings"))
            (edit_conflict::version_field(call, &Item::Room(target.address.clone()), describe(current)))
            (subject)
            @for setting in SETTINGS { (control(call, setting, current)) }
            (call.button("main", "Save"))
        }

        h2 { "Password" }
        p { @if has_password { "The room has a password." } @else { "The room has no password." } }
        @if has_password { div.tools { (call.action_button("room", "remove-password", &[("name", &target.jid), ("tab", TAB)], "Remove the password")) } }
        (call.form("form", "room", "password", html! {
            (subject)
            label for="password" { "New password" }
            input id="password" name="password" type="password" required autocomplete="new-password";
            (call.button("", "Set the password"))
        }))
    }
}

fn control(call: &Call, setting: &Setting, current: &Settings) -> Markup {
    let Setting { name, label, .. } = *setting;
    let stored = setting.describe(current);
    let value = call.field_value(name, &stored);

    // Browsers do not submit unchecked checkboxes.
    let was_sent = call.form.has("maxUsers");
    let is_checked = |option: &str, is_stored: bool| match was_sent {
        true => call.form.all(name).any(|sent| sent == option),
        false => is_stored,
    };

    html! {
        @match &setting.kind {
            SettingKind::Title => {
                label for=(name) { (label) }
                input id=(name) name=(name) value=(value) maxlength="1000" autocomplete="off";
            }
            SettingKind::Description => {
                label for=(name) { (label) }
                textarea id=(name) name=(name) rows="3" maxlength="4000" { (value) }
            }
            // It has a form of its own.
            SettingKind::Password => {}
            SettingKind::MaxUsers => {
                label for=(name) { (label) }
                input id=(name) name=(name) type="number" min="0" value=(value) aria-describedby="limit-hint";
                p.hint id="limit-hint" { "Enter 0 for no limit." }
            }
            SettingKind::Switch(switch) => {
                label.tick { input type="checkbox" name=(name) value="on" checked[is_checked("on", (switch.get)(current))]; (label) }
            }
            SettingKind::Broadcast => {
                fieldset.options {
                    legend { (label) }
                    @for role in Role::ALL {
                        label.tick { input type="checkbox" name=(name) value=(role.as_str()) checked[is_checked(role.as_str(), current.broadcast.contains(&role))]; (role.as_str()) }
                    }
                }
            }
            SettingKind::AllowPm => {
                label for=(name) { (label) }
                select id=(name) name=(name) { @for option in AllowPm::ALL.map(AllowPm::as_str) { option value=(option) selected[option == value] { (option) } } }
            }
        }
    }
}

/// The settings in readable form, one per line.
fn describe(settings: &Settings) -> String {
    let lines = settings
        .audit_values()
        .into_iter()
        .map(|(name, value)| format!("{name}: {value}"));
    Vec::from_iter(lines).join("\n")
}

/// The value of a setting in a patch. `None` if the form does not have the setting.
fn submitted(form: &Fields, setting: &Setting, stored: &Settings) -> Result<Option<Value>> {
    let name = setting.name;
    let text = form.get(name);

    Ok(Some(match &setting.kind {
        SettingKind::Title => json!(form.edited_line(name, stored.natural_name.as_deref())),
        SettingKind::Description => json!(form.edited_text(name, stored.description.as_deref())),
        SettingKind::Password => return Ok(None),
        SettingKind::MaxUsers => {
            let invalid =
                |_| PageError::invalid(format!("“{text}” is not a valid number of occupants."));
            text.parse::<u32>().map_err(invalid)?.into()
        }
        SettingKind::Switch(_) => form.has(name).into(),
        SettingKind::AllowPm => text.into(),
        SettingKind::Broadcast => {
            // Checkboxes have no order, so the stored one is kept.
            let mut roles = Vec::from_iter(form.all(name));
            roles.sort_by_key(|role| {
                stored
                    .broadcast
                    .iter()
                    .position(|one| one.as_str() == *role)
            });
            roles.into()
        }
    }))
}

pub(super) async fn save(target: &Target<'_>) -> Result<FormOutcome> {
    let call = target.call;
    let stored = target.find(&call.state)?;
    let caller = edit_conflict::unless_changed(call, Item::Room(target.address.clone()))?;

    let mut fields = Map::new();
    for setting in SETTINGS {
        fields.extend(
            submitted(&call.form, setting, &stored.settings)?
                .map(|value| (setting.name.to_owned(), value)),
        );
    }
    let patch = Patch::parse(fields.into(), call.service().domain())?;
    let apply = async |caller: &_| {
        call.service()
            .patches
            .patch_room(caller, &target.address, &patch, false)
            .await
    };

    if !call.is_confirmed()
        && let Some(question) = confirm_temporary(target, &call.preview(apply).await?)?
    {
        return Ok(question);
    }

    let states = call.change_as(caller, apply).await?;
    let [before, after] = [target.find(&states.before)?, target.find(&states.after)?];
    if describe(&before.settings) == describe(&after.settings) {
        return Ok(call.unchanged(target.page(), "the room already has these settings"));
    }

    let removed = before
        .occupant_count()
        .saturating_sub(after.occupant_count());
    let removed = (removed > 0).then(|| {
        format!(
            "This has removed {} from the room.",
            count(removed, "occupant", "occupants")
        )
    });
    Ok(FormOutcome::flash(target.page(), "The settings were saved.").with_note(removed))
}

/// The question before a persistent room becomes a temporary one.
fn confirm_temporary(target: &Target, states: &Transition) -> Result<Option<FormOutcome>> {
    let [before, after] = [target.find(&states.before)?, target.find(&states.after)?];
    if !before.settings.persistent || after.settings.persistent {
        return Ok(None);
    }

    let moment = match after.occupant_count() {
        0 => "its next visitor",
        _ => "its last occupant",
    };
    let question = Confirmation {
        title: format!("Make {} temporary", target.name),
        consequences: html! {
            p { "The room is destroyed when " (moment) " leaves, with its settings, its history and " (count(after.affiliations.len(), "affiliation", "affiliations")) "." }
        },
        form: ("room", "settings"),
        fields: target.call.submitted_fields().collect(),
        button: "Save, and make it temporary",
        cancel_url: target.page(),
    };
    Ok(Some(question.render(target.call)))
}

/// Its form has no version, so another edit of the room cannot make it fail. `None` removes the password.
pub(super) async fn set_password(
    target: &Target<'_>,
    password: Option<&str>,
) -> Result<FormOutcome> {
    let call = target.call;
    if password.is_some_and(|password| password.trim().is_empty()) {
        return Err(PageError::invalid(
            "Nothing was changed: enter the new password.",
        ));
    }

    let patch = Patch::parse(json!({ "password": password }), call.service().domain())?;
    let states = call
        .change(async |caller| {
            call.service()
                .patches
                .patch_room(caller, &target.address, &patch, false)
                .await
        })
        .await?;

    let [before, after] = [target.find(&states.before)?, target.find(&states.after)?];
    Ok(
        match (
            before.settings.required_password(),
            after.settings.required_password(),
        ) {
            (None, None) => call.unchanged(target.page(), "the room has no password"),
            (_, None) => FormOutcome::flash(target.page(), "The password was removed."),
            (_, Some(_)) => FormOutcome::flash(
                target.page(),
                "The password was set. Those who are in the room stay in it.",
            ),
        },
    )
}
