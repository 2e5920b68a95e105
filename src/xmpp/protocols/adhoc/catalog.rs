//! All commands with their names and forms (XEP-0133 §4).

use hearth_service::sessions::greetings::Greeting;
use hearth_xml::forms::Field;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    AddUser,
    DeleteUsers,
    DisableUsers,
    EnableUsers,
    EndSessions,
    ChangePassword,
    Roster,
    LastLogin,
    Statistics,
    List(UserCategory),
    Count(UserCategory),
    Announce,
    EditAdmins,
    /// Sets a greeting.
    SetGreeting(Greeting),
    /// Sets the message of the day, and sends it to all online users.
    SetAndSendMotd,
    DeleteGreeting(Greeting),
}

/// A category of users that can be listed and counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UserCategory {
    Registered,
    Disabled,
    /// Has a session.
    Online,
    /// Has a session that is available and not away.
    Active,
    /// Online, but not active.
    Idle,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Command {
    pub action: Action,
    pub node: &'static str,
    pub title: &'static str,
    /// The fields of the command's form. If empty, the command has no form.
    pub fields: &'static [Field],
}

macro_rules! command {
    ($action:expr, $node:literal, $title:literal, $fields:expr) => {
        Command {
            action: $action,
            node: concat!("http://jabber.org/protocol/admin#", $node),
            title: $title,
            fields: $fields,
        }
    };
}

const fn field(name: &'static str, kind: &'static str, label: &'static str) -> Field {
    Field {
        name,
        kind,
        label,
        is_required: true,
    }
}

const fn optional(name: &'static str, kind: &'static str, label: &'static str) -> Field {
    Field {
        is_required: false,
        ..field(name, kind, label)
    }
}

const ACCOUNT: Field = field("accountjid", "jid-single", "User JID");
const PASSWORD: Field = field("password", "text-private", "Password");
const ACCOUNTS: &[Field] = &[field("accountjids", "jid-multi", "User JIDs")];
const MESSAGE_OF_DAY: &[Field] = &[field("motd", "text-multi", "Message of the day")];
const LIST_FIELDS: &[Field] = &[optional(
    "max_items",
    "text-single",
    "Maximum number of users",
)];

pub(crate) const ALL: &[Command] = &[
    command!(
        Action::AddUser,
        "add-user",
        "Add User",
        &[
            ACCOUNT,
            PASSWORD,
            field("password-verify", "text-private", "Retype password"),
            optional("email", "text-single", "Email address"),
            optional("given_name", "text-single", "Given name"),
            optional("surname", "text-single", "Family name"),
        ]
    ),
    command!(Action::DeleteUsers, "delete-user", "Delete User", ACCOUNTS),
    command!(
        Action::DisableUsers,
        "disable-user",
        "Disable User",
        ACCOUNTS
    ),
    command!(
        Action::EnableUsers,
        "reenable-user",
        "Re-Enable User",
        ACCOUNTS
    ),
    command!(
        Action::EndSessions,
        "end-user-session",
        "End User Session",
        ACCOUNTS
    ),
    command!(
        Action::ChangePassword,
        "change-user-password",
        "Change User Password",
        &[ACCOUNT, PASSWORD]
    ),
    command!(
        Action::Roster,
        "get-user-roster",
        "Get User Roster",
        ACCOUNTS
    ),
    command!(
        Action::LastLogin,
        "get-user-lastlogin",
        "Get User Last Login Time",
        ACCOUNTS
    ),
    command!(
        Action::Statistics,
        "user-stats",
        "Get User Statistics",
        ACCOUNTS
    ),
    command!(
        Action::List(UserCategory::Registered),
        "get-registered-users-list",
        "Get List of Registered Users",
        LIST_FIELDS
    ),
    command!(
        Action::List(UserCategory::Disabled),
        "get-disabled-users-list",
        "Get List of Disabled Users",
        LIST_FIELDS
    ),
    command!(
        Action::List(UserCategory::Online),
        "get-online-users-list",
        "Get List of Online Users",
        LIST_FIELDS
    ),
    command!(
        Action::List(UserCategory::Active),
        "get-active-users",
        "Get List of Active Users",
        LIST_FIELDS
    ),
    command!(
        Action::List(UserCategory::Idle),
        "get-idle-users",
        "Get List of Idle Users",
        LIST_FIELDS
    ),
    command!(
        Action::Count(UserCategory::Registered),
        "get-registered-users-num",
        "Get Number of Registered Users",
        &[]
    ),
    command!(
        Action::Count(UserCategory::Disabled),
        "get-disabled-users-num",
        "Get Number of Disabled Users",
        &[]
    ),
    command!(
        Action::Count(UserCategory::Online),
        "get-online-users-num",
        "Get Number of Online Users",
        &[]
    ),
    command!(
        Action::Count(UserCategory::Active),
        "get-active-users-num",
        "Get Number of Active Users",
        &[]
    ),
    command!(
        Action::Count(UserCategory::Idle),
        "get-idle-users-num",
        "Get Number of Idle Users",
        &[]
    ),
    command!(
        Action::Announce,
        "announce",
        "Send Announcement to Online Users",
        &[
            optional("subject", "text-single", "Subject"),
            field("announcement", "text-multi", "Announcement"),
        ]
    ),
    command!(
        Action::SetAndSendMotd,
        "set-motd",
        "Set Message of the Day",
        MESSAGE_OF_DAY
    ),
    command!(
        Action::SetGreeting(Greeting::Motd),
        "edit-motd",
        "Edit Message of the Day",
        MESSAGE_OF_DAY
    ),
    command!(
        Action::DeleteGreeting(Greeting::Motd),
        "delete-motd",
        "Delete Message of the Day",
        &[]
    ),
    command!(
        Action::SetGreeting(Greeting::Welcome),
        "set-welcome",
        "Set Welcome Message",
        &[field("welcome", "text-multi", "Welcome message")]
    ),
    command!(
        Action::DeleteGreeting(Greeting::Welcome),
        "delete-welcome",
        "Delete Welcome Message",
        &[]
    ),
    command!(
        Action::EditAdmins,
        "edit-admin",
        "Edit Admin List",
        &[field("adminjids", "jid-multi", "Administrator JIDs")]
    ),
];
