//! Room configuration and destruction by owners (XEP-0045 §10).

use hearth_base::jid::{BareJid, Jid};
use hearth_service::rooms::affiliation;
use hearth_state::affiliations::Affiliation;
use hearth_state::rooms::{AllowPm, Password, Role, Room, Settings};
use hearth_xml::Element;
use hearth_xml::forms::{Submitted, field_with_options, parse_bool};
use hearth_xml::ns;

use super::{address, appointments};
use crate::sender::Sender;
use crate::stanza_error::{StanzaCondition, StanzaError};

/// A boolean setting: its form field, its label, and an accessor.
type BooleanField = (&'static str, &'static str, fn(&mut Settings) -> &mut bool);

const BOOLEAN_FIELDS: [BooleanField; 11] = [
    (
        "muc#roomconfig_persistentroom",
        "Make room persistent",
        |s| &mut s.persistent,
    ),
    (
        "muc#roomconfig_publicroom",
        "Make room publicly searchable",
        |s| &mut s.public,
    ),
    (
        "muc#roomconfig_membersonly",
        "Make room members-only",
        |s| &mut s.members_only,
    ),
    ("muc#roomconfig_moderatedroom", "Make room moderated", |s| {
        &mut s.moderated
    }),
    (
        "muc#roomconfig_changesubject",
        "Allow occupants to change the subject",
        |s| &mut s.can_occupants_change_subject,
    ),
    (
        "muc#roomconfig_allowinvites",
        "Allow occupants to invite others",
        |s| &mut s.can_occupants_invite,
    ),
    (ARCHIVING, "Enable message archiving", |s| {
        &mut s.log_enabled
    }),
    (
        "x-muc#roomconfig_canchangenick",
        "Allow occupants to change nicknames",
        |s| &mut s.can_change_nickname,
    ),
    (
        "x-muc#roomconfig_registration",
        "Allow users to register with the room",
        |s| &mut s.registration_enabled,
    ),
    (
        "x-muc#roomconfig_reservednick",
        "Require members to use their registered nickname",
        |s| &mut s.login_restricted_to_nickname,
    ),
    // This value is derived from the password; the accessor is unused.
    (
        "muc#roomconfig_passwordprotectedroom",
        "Make room password-protected",
        |s| &mut s.persistent,
    ),
];
const ARCHIVING: &str = "muc#roomconfig_enablearchiving";
/// Accepted in place of [`ARCHIVING`], but not offered: ejabberd's name, and COMPAT(openfire) the field
/// that XEP-0045 defines as public logging. Monal turns that one off in every form that has it.
const ARCHIVING_ALIASES: [&str; 2] = ["mam", "muc#roomconfig_enablelogging"];
const PROTECTED: &str = "muc#roomconfig_passwordprotectedroom";
const NAME: &str = "muc#roomconfig_roomname";
const DESCRIPTION: &str = "muc#roomconfig_roomdesc";
const MAX_USERS: &str = "muc#roomconfig_maxusers";
const SECRET: &str = "muc#roomconfig_roomsecret";
const WHOIS: &str = "muc#roomconfig_whois";
const BROADCAST: &str = "muc#roomconfig_presencebroadcast";
const ALLOW_PM: &str = "muc#roomconfig_allowpm";
const MAX_USERS_OFFERED: [&str; 6] = ["10", "20", "30", "50", "100", "none"];

/// The configuration form with the current settings.
pub(crate) fn form(room: &Room) -> Element {
    let settings = &room.settings;
    let password = settings.password.as_ref().map_or("", Password::expose);
    let mut current = Settings::clone(settings);
    let switches = BOOLEAN_FIELDS.iter().map(|(name, label, get)| {
        let is_on = match *name {
            PROTECTED => settings.required_password().is_some(),
            _ => *get(&mut current),
        };
        field_with_options(
            name,
            "boolean",
            label,
            &[if is_on { "1" } else { "0" }],
            &[],
        )
    });
    let switches: Vec<Element> = switches.collect();
    let text = |text: &Option<Box<str>>| text.as_deref().unwrap_or_default().to_owned();
    let max_users = match settings.max_users {
        0 => "none".to_owned(),
        max_users => max_users.to_string(),
    };
    let whois = if settings.can_anyone_discover_jid {
        "anyone"
    } else {
        "moderators"
    };
    let roles: Vec<&str> = settings
        .broadcast
        .iter()
        .map(|role| role.as_str())
        .collect();
    let all_roles = Role::ALL.map(Role::as_str);
    let pm = settings.allow_pm.as_str();
    let fields = [
        field_with_options("FORM_TYPE", "hidden", "", &[ns::MUC_CONFIG], &[]),
        field_with_options(
            NAME,
            "text-single",
            "Room name",
            &[&text(&settings.natural_name)],
            &[],
        ),
        field_with_options(
            DESCRIPTION,
            "text-single",
            "Room description",
            &[&text(&settings.description)],
            &[],
        ),
        field_with_options(
            MAX_USERS,
            "list-single",
            "Maximum number of occupants",
            &[&max_users],
            &MAX_USERS_OFFERED,
        ),
        field_with_options(SECRET, "text-private", "Password", &[password], &[]),
        field_with_options(
            WHOIS,
            "list-single",
            "Who may discover real JIDs",
            &[whois],
            &["moderators", "anyone"],
        ),
        field_with_options(
            BROADCAST,
            "list-multi",
            "Roles for which presence is broadcast",
            &roles,
            &all_roles,
        ),
        field_with_options(
            ALLOW_PM,
            "list-single",
            "Roles that may send private messages",
            &[pm],
            &["anyone", "participants", "moderators", "none"],
        ),
    ];
    let title = Element::new("title", ns::DATA).with_text("Room configuration");
    Element::new("x", ns::DATA)
        .with_attr("type", "form")
        .with_child(title)
        .with_children(fields)
        .with_children(switches)
        .with_children(appointments::fields(room))
}

/// Applies a submitted form to the settings. Omitted fields keep their values.
fn apply_form(old: &Settings, form: Submitted) -> Result<Settings, StanzaError> {
    let mut new = old.clone();
    if let Some(value) = ARCHIVING_ALIASES.iter().find_map(|name| form.first(name)) {
        new.log_enabled = parse_bool(&value)?;
    }
    for (name, _, get) in BOOLEAN_FIELDS
        .iter()
        .filter(|(name, ..)| *name != PROTECTED)
    {
        if let Some(value) = form.first(name) {
            *get(&mut new) = parse_bool(&value)?;
        }
    }
    let has = |name: &str| form.names().any(|one| one == name);
    let text = |name: &str| form.first(name).map(|text| text.into());
    if has(NAME) {
        new.natural_name = text(NAME);
    }
    if has(DESCRIPTION) {
        new.description = text(DESCRIPTION);
    }
    if let Some(max_users) = form.first(MAX_USERS) {
        new.max_users = match max_users.trim() {
            "none" => 0,
            max_users => max_users
                .parse()
                .map_err(|_| StanzaCondition::NotAcceptable)?,
        };
    }
    if has(SECRET) {
        new.password = form.first(SECRET).map(Password::new);
    }
    let is_protected = form
        .first(PROTECTED)
        .map(|value| parse_bool(&value))
        .transpose()?;
    match is_protected {
        Some(false) => new.password = None,
        Some(true) if new.required_password().is_none() => {
            return Err(StanzaCondition::NotAcceptable.into());
        }
        _ => {}
    }
    if let Some(whois) = form.first(WHOIS) {
        new.can_anyone_discover_jid = whois == "anyone";
    }
    if has(BROADCAST) {
        let roles = form.all(BROADCAST).into_iter();
        new.broadcast = roles.filter_map(|role| Role::from_name(&role)).collect();
    }
    if let Some(allowed) = form.first(ALLOW_PM) {
        new.allow_pm = AllowPm::from_name(&allowed);
    }
    Ok(new)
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
            .destroy_room_as_owner(address, by, reason, next)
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
                .destroy_room_as_owner(address, by, None, next)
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
