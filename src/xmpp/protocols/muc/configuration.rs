//! Room configuration and destruction by owners (XEP-0045 §10).

use hearth_base::jid::{BareJid, Jid};
use hearth_service::rooms::affiliation;
use hearth_state::affiliations::Affiliation;
use hearth_state::rooms::{
    AllowPm, Choice, Password, Role, Room, SETTINGS, Setting, SettingKind, Settings,
};
use hearth_xml::Element;
use hearth_xml::forms::{Submitted, field_with_options, parse_bool};
use hearth_xml::ns;

use super::{address, appointments};
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// Accepted in place of `muc#roomconfig_enablearchiving`, but not offered: ejabberd's name, and COMPAT(openfire) the field
/// that XEP-0045 defines as public logging. Monal turns that one off in every form that has it.
const ARCHIVING_ALIASES: [&str; 2] = ["mam", "muc#roomconfig_enablelogging"];
/// It is no setting of its own, but says whether there is a password.
const PROTECTED: &str = "muc#roomconfig_passwordprotectedroom";
const NO_LIMIT: &str = "none";
const MAX_USERS_OFFERED: [&str; 6] = ["10", "20", "30", "50", "100", NO_LIMIT];

/// The configuration form with the current settings.
pub(crate) fn form(room: &Room) -> Element {
    let settings = &room.settings;
    let is_protected = settings.required_password().is_some();

    Element::new("x", ns::DATA)
        .with_attr("type", "form")
        .with_child(Element::new("title", ns::DATA).with_text("Room configuration"))
        .with_child(field_with_options(
            "FORM_TYPE",
            "hidden",
            "",
            &[ns::MUC_CONFIG],
            &[],
        ))
        .with_children(SETTINGS.iter().map(|setting| field(setting, settings)))
        .with_child(boolean(PROTECTED, "Require the password", is_protected))
        .with_children(appointments::fields(room))
}

fn boolean(name: &str, label: &str, is_on: bool) -> Element {
    field_with_options(
        name,
        "boolean",
        label,
        &[if is_on { "1" } else { "0" }],
        &[],
    )
}

fn field(setting: &Setting, settings: &Settings) -> Element {
    let name = setting.form_field;
    let field = |kind, values: &[&str], options: &[&str]| {
        field_with_options(name, kind, setting.label, values, options)
    };
    let text = setting.describe(settings);

    match &setting.kind {
        SettingKind::Title | SettingKind::Description => field("text-single", &[&text], &[]),
        SettingKind::Password => field(
            "text-private",
            &[settings.password.as_ref().map_or("", Password::expose)],
            &[],
        ),
        SettingKind::MaxUsers if settings.max_users == 0 => {
            field("list-single", &[NO_LIMIT], &MAX_USERS_OFFERED)
        }
        SettingKind::MaxUsers => field("list-single", &[&text], &MAX_USERS_OFFERED),
        SettingKind::Broadcast => {
            let roles = Vec::from_iter(settings.broadcast.iter().map(|role| role.as_str()));
            field("list-multi", &roles, &Role::ALL.map(Role::as_str))
        }
        SettingKind::AllowPm => field("list-single", &[&text], &AllowPm::ALL.map(AllowPm::as_str)),
        SettingKind::Switch(switch) => match (switch.choice, (switch.get)(settings)) {
            (Some(Choice { label, off, on }), is_on) => field_with_options(
                name,
                "list-single",
                label,
                &[if is_on { on } else { off }],
                &[off, on],
            ),
            (None, is_on) => boolean(name, setting.label, is_on),
        },
    }
}

/// Applies a submitted form to the settings. Omitted fields keep their values.
fn apply_form(old: &Settings, form: Submitted) -> Result<Settings, StanzaError> {
    let mut new = old.clone();
    if let Some(value) = ARCHIVING_ALIASES.iter().find_map(|name| form.first(name)) {
        new.log_enabled = parse_bool(&value)?;
    }

    for setting in SETTINGS {
        if form.names().any(|name| name == setting.form_field) {
            apply_field(setting, form, &mut new)?;
        }
    }

    let is_protected = form.first(PROTECTED).map(|value| parse_bool(&value));
    match is_protected.transpose()? {
        Some(false) => new.password = None,
        Some(true) if new.required_password().is_none() => {
            return Err(StanzaCondition::NotAcceptable.into());
        }
        _ => {}
    }
    Ok(new)
}

fn apply_field(setting: &Setting, form: Submitted, new: &mut Settings) -> Result<(), StanzaError> {
    match (&setting.kind, form.first(setting.form_field)) {
        (SettingKind::Title, text) => new.natural_name = text.map(Into::into),
        (SettingKind::Description, text) => new.description = text.map(Into::into),
        (SettingKind::Password, text) => new.password = text.map(Password::new),
        (SettingKind::Broadcast, _) => {
            let roles = form.all(setting.form_field).into_iter();
            new.broadcast = roles.filter_map(|role| Role::from_name(&role)).collect();
        }

        // The others cannot be cleared.
        (_, None) => {}
        (SettingKind::MaxUsers, Some(text)) => {
            new.max_users = match text.trim() {
                NO_LIMIT => 0,
                number => number.parse().map_err(|_| StanzaCondition::NotAcceptable)?,
            };
        }
        (SettingKind::AllowPm, Some(text)) => {
            new.allow_pm = AllowPm::from_name(&text).ok_or(StanzaCondition::NotAcceptable)?;
        }
        (SettingKind::Switch(switch), Some(text)) => {
            let is_on = match switch.choice {
                Some(choice) => text == choice.on,
                None => parse_bool(&text)?,
            };
            (switch.set)(new, is_on);
        }
    }
    Ok(())
}

/// Handles a request for the configuration form.
pub(crate) fn get(sender: &Sender, to: &Jid) -> Result<Element, StanzaError> {
    let (state, address) = (sender.service().local(), address(to)?);
    let room = state.rooms.get(&address.service, &address.room);
    let room = room.ok_or(StanzaCondition::ItemNotFound)?;
    if affiliation(&state, room, &sender.jid.bare) != Some(Affiliation::Owner) {
        return Err(StanzaCondition::Forbidden.into());
    }
    Ok(Element::new("query", ns::MUC_OWNER).with_child(form(room)))
}

/// Handles an owner's request to configure the room, destroy it, or cancel configuration.
pub(crate) async fn set(sender: &Sender, to: &Jid, query: &Element) -> Result<(), StanzaError> {
    let (service, address, by) = (sender.service(), address(to)?, sender.jid.bare.clone());
    if let Some(destroy) = query.child("destroy", ns::MUC_OWNER) {
        let reason = destroy.child("reason", ns::MUC_OWNER);
        let reason = reason.map(|reason| reason.text().into());
        let alternative = destroy.attr("jid").and_then(|jid| BareJid::parse(jid).ok());
        let password = destroy.child("password", ns::MUC_OWNER);
        let next = (alternative, password.map(|one| Password::new(one.text())));
        return Ok(service
            .rooms
            .destroy_room_as_owner(&sender.caller(), address, by, reason, next)
            .await?);
    }
    let state = service.local();
    let room = state.rooms.get(&address.service, &address.room);
    let room = room.ok_or(StanzaCondition::ItemNotFound)?;
    let form = query
        .child("x", ns::DATA)
        .ok_or(StanzaCondition::BadRequest)?;
    match (form.attr("type"), Submitted::within(query)) {
        // Cancelling the initial configuration destroys the room (§10.1.3).
        (Some("cancel"), _) if room.is_locked => {
            let next = (None, None);
            Ok(service
                .rooms
                .destroy_room_as_owner(&sender.caller(), address, by, None, next)
                .await?)
        }
        (Some("cancel"), _) => Ok(()),
        (_, Some(form)) => {
            let settings = apply_form(&room.settings, form)?;
            let changes = appointments::changes(room, form)?;
            // Apply the settings first: the affiliation changes may remove the caller's ownership.
            service
                .rooms
                .configure_room(&sender.caller(), address.clone(), by, settings)
                .await?;
            if changes.is_empty() {
                return Ok(());
            }
            let (jid, serial) = (sender.jid.clone(), sender.serial);
            Ok(service
                .rooms
                .moderate_room(address, jid, serial, changes)
                .await?)
        }
        _ => Err(StanzaCondition::BadRequest.into()),
    }
}
