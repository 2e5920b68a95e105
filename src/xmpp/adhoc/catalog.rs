//! All commands with their names and forms (XEP-0133 §4).

use hearth_service::sessions::greetings::Greeting;
use hearth_xml::forms::Field;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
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
pub enum UserCategory {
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
pub struct Command {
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

const ACCOUNT: Field = field("accountjid", "jid-single", "Address of the user");
const PASSWORD: Field = field("password", "text-private", "Password");
const ACCOUNTS: &[Field] = &[field("accountjids", "jid-multi", "Addresses of the users")];
const MESSAGE_OF_DAY: &[Field] = &[field("motd", "text-multi", "Message of the day")];
const LIST_FIELDS: &[Field] = &[optional("max_items", "text-single", "How many at most")];

pub const ALL: &[Command] = &[
    command!(
        Action::AddUser,
        "add-user",
        "Add a user",
        &[
            ACCOUNT,
            PASSWORD,
            field("password-verify", "text-private", "Password again"),
            optional("email", "text-single", "Mail address"),
            optional("given_name", "text-single", "Given name"),
            optional("surname", "text-single", "Family name"),
        ]
    ),
    command!(Action::DeleteUsers, "delete-user", "Delete users", ACCOUNTS),
    command!(
        Action::DisableUsers,
        "disable-user",
        "Lock users out",
        ACCOUNTS
    ),
    command!(
        Action::EnableUsers,
        "reenable-user",
        "Let users in again",
        ACCOUNTS
    ),
    command!(
        Action::EndSessions,
        "end-user-session",
        "End the sessions of users",
        ACCOUNTS
    ),
    command!(
        Action::ChangePassword,
        "change-user-password",
        "Change the password of a user",
        &[ACCOUNT, PASSWORD]
    ),
    command!(
        Action::Roster,
        "get-user-roster",
        "Show the contacts of a user",
        ACCOUNTS
    ),
    command!(
        Action::LastLogin,
        "get-user-lastlogin",
        "Show when a user was last online",
        ACCOUNTS
    ),
    command!(
        Action::Statistics,
        "user-stats",
        "Show figures about a user",
        ACCOUNTS
    ),
    command!(
        Action::List(UserCategory::Registered),
        "get-registered-users-list",
        "List registered users",
        LIST_FIELDS
    ),
    command!(
        Action::List(UserCategory::Disabled),
        "get-disabled-users-list",
        "List users who are locked out",
        LIST_FIELDS
    ),
    command!(
        Action::List(UserCategory::Online),
        "get-online-users-list",
        "List users who are online",
        LIST_FIELDS
    ),
    command!(
        Action::List(UserCategory::Active),
        "get-active-users",
        "List active users",
        LIST_FIELDS
    ),
    command!(
        Action::List(UserCategory::Idle),
        "get-idle-users",
        "List idle users",
        LIST_FIELDS
    ),
    command!(
        Action::Count(UserCategory::Registered),
        "get-registered-users-num",
        "Count registered users",
        &[]
    ),
    command!(
        Action::Count(UserCategory::Disabled),
        "get-disabled-users-num",
        "Count users who are locked out",
        &[]
    ),
    command!(
        Action::Count(UserCategory::Online),
        "get-online-users-num",
        "Count users who are online",
        &[]
    ),
    command!(
        Action::Count(UserCategory::Active),
        "get-active-users-num",
        "Count active users",
        &[]
    ),
    command!(
        Action::Count(UserCategory::Idle),
        "get-idle-users-num",
        "Count idle users",
        &[]
    ),
    command!(
        Action::Announce,
        "announce",
        "Send an announcement to online users",
        &[
            optional("subject", "text-single", "Subject"),
            field("announcement", "text-multi", "Announcement"),
        ]
    ),
    command!(
        Action::SetAndSendMotd,
        "set-motd",
        "Set the message of the day",
        MESSAGE_OF_DAY
    ),
    command!(
        Action::SetGreeting(Greeting::Motd),
        "edit-motd",
        "Edit the message of the day",
        MESSAGE_OF_DAY
    ),
    command!(
        Action::DeleteGreeting(Greeting::Motd),
        "delete-motd",
        "Delete the message of the day",
        &[]
    ),
    command!(
        Action::SetGreeting(Greeting::Welcome),
        "set-welcome",
        "Set the welcome message",
        &[field("welcome", "text-multi", "Message to new users")]
    ),
    command!(
        Action::DeleteGreeting(Greeting::Welcome),
        "delete-welcome",
        "Delete the welcome message",
        &[]
    ),
    command!(
        Action::EditAdmins,
        "edit-admin",
        "Edit the list of administrators",
        &[field(
            "adminjids",
            "jid-multi",
            "Addresses of the administrators"
        )]
    ),
];
