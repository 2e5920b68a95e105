//! Room configuration (XEP-0045 §10.1).
//!
//! Each setting is declared once, in [`table`]. Forms, audit values, defaults and restrictions are made from
//! [`SETTINGS`]. They match on [`SettingKind`], so a new switch needs no other change there, and a new kind does not
//! compile until each of them handles it.

mod table;
mod values;

pub use self::table::{SETTINGS, Settings, SettingsPatch};
pub use self::values::{AllowPm, Password, Role};
use crate::diff::Values;

/// The description of one field of [`Settings`].
#[derive(Debug)]
pub struct Setting {
    /// Its name in the APIs and in manifests.
    pub name: &'static str,
    /// Its name in the audit log, which is part of the store format.
    pub audit_name: &'static str,
    /// Its field in the XMPP configuration form.
    pub form_field: &'static str,
    pub label: &'static str,
    pub kind: SettingKind,
}

#[derive(Debug)]
pub enum SettingKind {
    Title,
    Description,
    Password,
    MaxUsers,
    Broadcast,
    AllowPm,
    Switch(Switch),
}

/// A setting that is on or off.
#[derive(Debug)]
pub struct Switch {
    pub get: fn(&Settings) -> bool,
    pub set: fn(&mut Settings, bool),
    /// The interfaces whose new rooms have it on.
    pub on_for: &'static [RoomOrigin],
    pub strict: Option<Strict>,
    /// Whether turning it off admits more, or ends the room's persistence or its archive.
    pub is_safeguard: bool,
    /// Set if the XMPP form has a list for it, rather than a boolean.
    pub choice: Option<Choice>,
}

/// The value of a switch that restricts the room.
#[derive(Clone, Copy, Debug)]
pub struct Strict {
    pub is_on: bool,
    /// Completes "the room is". Tombstones store its digest.
    pub name: &'static str,
    /// A tombstone stores a room's restrictions in this order.
    pub position: u8,
}

/// The two options of a switch in the XMPP form.
#[derive(Clone, Copy, Debug)]
pub struct Choice {
    pub label: &'static str,
    pub off: &'static str,
    pub on: &'static str,
}

/// Where a room is created. Openfire's API is not among them: there, every omitted switch is off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoomOrigin {
    Client,
    /// The console, the command line, a manifest or a `PATCH`.
    Administrator,
}

impl Setting {
    pub fn switch(&self) -> Option<&Switch> {
        match &self.kind {
            SettingKind::Switch(switch) => Some(switch),
            _ => None,
        }
    }

    /// Whether a write that omits it leaves its value in these settings, because a reset would weaken the room. This is a
    /// rule of the store format.
    pub(super) fn is_kept_if_omitted(&self, settings: &Settings) -> bool {
        match &self.kind {
            SettingKind::Title | SettingKind::Description => false,
            SettingKind::Password => settings.required_password().is_some(),
            SettingKind::MaxUsers => settings.max_users > 0,
            // An empty list stands for all roles.
            SettingKind::Broadcast => {
                let roles = &settings.broadcast;
                !roles.is_empty() && !Role::ALL.iter().all(|role| roles.contains(role))
            }
            SettingKind::AllowPm => settings.allow_pm != AllowPm::Anyone,
            SettingKind::Switch(switch) => switch.is_safeguard && (switch.get)(settings),
        }
    }

    /// The value as text. For the password, only whether one is set.
    pub fn describe(&self, settings: &Settings) -> String {
        let text = |text: &Option<Box<str>>| text.as_deref().unwrap_or_default().to_owned();
        let yes = |is_on: bool| if is_on { "yes" } else { "no" }.to_owned();

        match &self.kind {
            SettingKind::Title => text(&settings.natural_name),
            SettingKind::Description => text(&settings.description),
            SettingKind::Password => yes(settings.password.is_some()),
            SettingKind::MaxUsers => settings.max_users.to_string(),
            SettingKind::Broadcast => {
                Vec::from_iter(settings.broadcast.iter().map(|role| role.as_str())).join(", ")
            }
            SettingKind::AllowPm => settings.allow_pm.as_str().to_owned(),
            SettingKind::Switch(switch) => yes((switch.get)(settings)),
        }
    }
}

impl Settings {
    /// The settings of a new room, without a title or a limit on occupants.
    pub fn initial(origin: RoomOrigin) -> Self {
        let mut settings = Self {
            broadcast: Role::ALL.to_vec(),
            ..Self::default()
        };

        for switch in SETTINGS.iter().filter_map(Setting::switch) {
            (switch.set)(&mut settings, switch.on_for.contains(&origin));
        }
        settings
    }

    /// The password that is required to join, if any.
    pub fn required_password(&self) -> Option<&Password> {
        let is_blank = |password: &&Password| password.expose().trim().is_empty();
        self.password
            .as_ref()
            .filter(|password| !is_blank(password))
    }

    /// The values for the audit log.
    pub fn audit_values(&self) -> Values {
        // Entries are hashed, so the order of their lines stays as it was released.
        let mut ordered = Vec::from_iter(SETTINGS);
        ordered.sort_by_key(|setting| match setting.kind {
            SettingKind::Switch(_) => 1,
            SettingKind::Password => 2,
            _ => 0,
        });

        let value = |setting: &Setting| (setting.audit_name, setting.describe(self));
        ordered.into_iter().map(value).collect()
    }
}
