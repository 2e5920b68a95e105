//! The declaration of all room settings. Their order is that of the stored encoding.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::RoomOrigin::{Administrator, Client};
use super::{AllowPm, Choice, Password, Role, Setting, SettingKind, Strict, Switch};

macro_rules! kind {
    ($field:ident, Switch { $($rest:tt)* }) => {
        SettingKind::Switch(Switch {
            get: |all| all.$field,
            set: |all, is_on| all.$field = is_on,
            $($rest)*
        })
    };
    ($field:ident, $Kind:ident) => {
        SettingKind::$Kind
    };
}

macro_rules! settings {
    ($($(#[$meta:meta])* $field:ident: $Type:ty { $($names:tt)* } = $Kind:ident $({ $($switch:tt)* })?;)*) => {
        /// The settings of a room. Each change replaces all of them.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        #[allow(clippy::struct_excessive_bools, reason = "each is a setting of its own")]
        pub struct Settings {
            $($(#[$meta])* pub $field: $Type,)*
        }

        /// The description of each field of [`Settings`].
        pub const SETTINGS: &[Setting] = &[
            $(Setting { $($names)* kind: kind!($field, $Kind $({ $($switch)* })?) },)*
        ];

        /// New values for some [`Settings`].
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
        pub struct SettingsPatch {
            $(pub $field: Option<$Type>,)*
        }

        impl SettingsPatch {
            /// The values of the settings that `is_included` selects.
            pub fn of(all: Settings, is_included: impl Fn(&Setting) -> bool) -> Self {
                let mut settings = SETTINGS.iter();
                Self { $($field: settings.next().is_some_and(&is_included).then_some(all.$field),)* }
            }

            /// The positions in [`SETTINGS`] of those that it has no value for.
            pub fn omitted_positions(&self) -> Vec<usize> {
                let is_omitted = [$(self.$field.is_none(),)*];
                (0..is_omitted.len()).filter(|at| is_omitted[*at]).collect()
            }

            pub fn applied_to(&self, old: &Settings) -> Settings {
                Settings { $($field: self.$field.as_ref().unwrap_or(&old.$field).clone(),)* }
            }
        }
    };
}

impl From<Settings> for SettingsPatch {
    fn from(all: Settings) -> Self {
        Self::of(all, |_| true)
    }
}

settings! {
    /// The human-readable name.
    natural_name: Option<Box<str>> {
        name: "naturalName",
        audit_name: "title",
        form_field: "muc#roomconfig_roomname",
        label: "Title",
    } = Title;

    description: Option<Box<str>> {
        name: "description",
        audit_name: "description",
        form_field: "muc#roomconfig_roomdesc",
        label: "Description",
    } = Description;

    #[schemars(with = "Option<String>")]
    password: Option<Password> {
        name: "password",
        audit_name: "password",
        form_field: "muc#roomconfig_roomsecret",
        label: "Password",
    } = Password;

    /// The maximum number of occupants, or 0 for no limit.
    max_users: u32 {
        name: "maxUsers",
        audit_name: "most occupants",
        form_field: "muc#roomconfig_maxusers",
        label: "Maximum occupants",
    } = MaxUsers;

    /// Whether the room stays when its last occupant leaves.
    persistent: bool {
        name: "persistent",
        audit_name: "persistent",
        form_field: "muc#roomconfig_persistentroom",
        label: "Persistent: kept when the last occupant leaves",
    } = Switch {
        on_for: &[Administrator],
        strict: None,
        is_safeguard: true,
        choice: None,
    };

    /// Whether service discovery lists the room.
    public: bool {
        name: "publicRoom",
        audit_name: "public",
        form_field: "muc#roomconfig_publicroom",
        label: "Listed in the room directory",
    } = Switch {
        on_for: &[Client, Administrator],
        strict: Some(Strict { is_on: false, name: "unlisted", position: 3 }),
        is_safeguard: false,
        choice: None,
    };

    /// Whether users may register with the room.
    registration_enabled: bool {
        name: "registrationEnabled",
        audit_name: "registration",
        form_field: "x-muc#roomconfig_registration",
        label: "Users may register with the room",
    } = Switch {
        on_for: &[Client, Administrator],
        strict: Some(Strict { is_on: false, name: "without registration", position: 5 }),
        is_safeguard: false,
        choice: None,
    };

    /// Whether all occupants see the real JIDs of the others.
    can_anyone_discover_jid: bool {
        name: "canAnyoneDiscoverJID",
        audit_name: "addresses seen by all",
        form_field: "muc#roomconfig_whois",
        label: "Real JIDs are visible to all occupants",
    } = Switch {
        on_for: &[Client, Administrator],
        strict: Some(Strict { is_on: false, name: "semi-anonymous", position: 4 }),
        is_safeguard: false,
        choice: Some(Choice { label: "Who may discover real JIDs", off: "moderators", on: "anyone" }),
    };

    can_occupants_change_subject: bool {
        name: "canOccupantsChangeSubject",
        audit_name: "subject by all",
        form_field: "muc#roomconfig_changesubject",
        label: "Occupants may change the subject",
    } = Switch {
        on_for: &[],
        strict: None,
        is_safeguard: false,
        choice: None,
    };

    can_occupants_invite: bool {
        name: "canOccupantsInvite",
        audit_name: "invitations by all",
        form_field: "muc#roomconfig_allowinvites",
        label: "Occupants may invite others",
    } = Switch {
        on_for: &[],
        strict: Some(Strict { is_on: false, name: "without invitations by occupants", position: 6 }),
        is_safeguard: false,
        choice: None,
    };

    can_change_nickname: bool {
        name: "canChangeNickname",
        audit_name: "change of nickname",
        form_field: "x-muc#roomconfig_canchangenick",
        label: "Occupants may change their nicknames",
    } = Switch {
        on_for: &[Client, Administrator],
        strict: None,
        is_safeguard: false,
        choice: None,
    };

    /// Whether messages are archived.
    log_enabled: bool {
        name: "logEnabled",
        audit_name: "archive",
        form_field: "muc#roomconfig_enablearchiving",
        label: "Archive messages",
    } = Switch {
        on_for: &[Client, Administrator],
        strict: None,
        is_safeguard: true,
        choice: None,
    };

    /// Whether members must use the nickname that they have registered.
    login_restricted_to_nickname: bool {
        name: "loginRestrictedToNickname",
        audit_name: "registered nicknames only",
        form_field: "x-muc#roomconfig_reservednick",
        label: "Members must use their registered nickname",
    } = Switch {
        on_for: &[],
        strict: None,
        is_safeguard: true,
        choice: None,
    };

    /// Whether only members may enter.
    members_only: bool {
        name: "membersOnly",
        audit_name: "members only",
        form_field: "muc#roomconfig_membersonly",
        label: "Members-only",
    } = Switch {
        on_for: &[],
        strict: Some(Strict { is_on: true, name: "members-only", position: 1 }),
        is_safeguard: true,
        choice: None,
    };

    /// Whether only occupants with voice may speak.
    moderated: bool {
        name: "moderated",
        audit_name: "moderated",
        form_field: "muc#roomconfig_moderatedroom",
        label: "Moderated: only occupants with voice may send messages",
    } = Switch {
        on_for: &[],
        strict: Some(Strict { is_on: true, name: "moderated", position: 2 }),
        is_safeguard: true,
        choice: None,
    };

    /// The roles whose presence is broadcast to all occupants, in the order in which they were
    /// given.
    broadcast: Vec<Role> {
        name: "broadcastPresenceRoles",
        audit_name: "presence of",
        form_field: "muc#roomconfig_presencebroadcast",
        label: "Roles whose presence is broadcast",
    } = Broadcast;

    allow_pm: AllowPm {
        name: "allowPM",
        audit_name: "private messages",
        form_field: "muc#roomconfig_allowpm",
        label: "Who may send private messages",
    } = AllowPm;
}
