//! JSON bodies of `/hearth/v1/users/{username}/logins`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::DateTime;

/// A login token to issue.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LoginTokenRequest {
    /// Its lifetime. The default is 600 and the maximum a day; for an app password, a year and ten
    /// years.
    pub seconds: Option<u64>,
    /// Makes it an app password with this name, such as `phone`.
    pub name: Option<String>,
}

/// What an XMPP client logs in with. The password is shown only once.
#[derive(Serialize, JsonSchema)]
pub(crate) struct LoginTokenSecret {
    /// The id of the token, for revoking it.
    pub id: u64,
    /// The bare JID of the user.
    pub jid: String,
    /// The token, which the client uses as its password.
    pub password: String,
    /// Until when clients can log in with it.
    pub expires: DateTime,
}

/// The valid login tokens and app passwords of a user.
#[derive(Serialize, JsonSchema)]
pub(crate) struct LoginTokens {
    pub logins: Vec<LoginToken>,
}

/// A login token or an app password.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct LoginToken {
    /// The id of the token.
    pub id: u64,
    /// The name of an app password; null for other tokens.
    pub name: Option<String>,
    /// When it was issued.
    pub created: DateTime,
    /// Who issued it, by their name at that time; null if that was not recorded.
    pub issued_by: Option<String>,
    /// Until when clients can log in with it.
    pub expires: DateTime,
    /// The full JIDs of the sessions that have logged in with it.
    pub sessions: Vec<String>,
    /// Whether it opens no new session, because the API key that has issued it is suspended.
    pub suspended: bool,
}
