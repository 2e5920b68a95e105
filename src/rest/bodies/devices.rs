//! JSON bodies of `/hearth/v1/users/{username}/devices`.

use schemars::JsonSchema;
use serde::Serialize;

use super::DateTime;

/// The devices of a user.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Devices {
    pub devices: Vec<Device>,
}

/// A client installation that identified itself when it logged in.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Device {
    /// The UUID of the device.
    pub id: String,
    /// The name of the software, as the client reported it.
    pub software: Option<String>,
    /// The name of the device, as the client reported it.
    pub name: Option<String>,
    /// When it first logged in.
    pub first_login: DateTime,
    /// When it last logged in.
    pub last_login: DateTime,
    /// When its login token expires; null if it has none.
    pub token_until: Option<DateTime>,
    /// The full JID of its session, while it is connected.
    pub session: Option<String>,
}

/// What signing a user out has ended.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SignOutCounts {
    /// XMPP sessions, including disconnected ones that could have been resumed.
    pub sessions: usize,
    /// Devices, with their tokens.
    pub devices: usize,
    /// Login tokens and app passwords.
    pub login_tokens: usize,
    /// Logins at the admin console.
    pub console_logins: usize,
}
