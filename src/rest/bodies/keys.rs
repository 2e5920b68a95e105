//! JSON bodies of `/hearth/v1/keys`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::DateTime;
use super::permissions::Grant;

/// The settings of an API key.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("required" = ["scopes", "expires"]))]
pub(crate) struct ApiKeyRequest {
    /// The name of the key. It is required for a new key, and cannot be changed.
    pub name: Option<String>,
    /// What the key may do, such as `users:read`.
    pub scopes: Vec<String>,
    /// When the key expires. A key that never expires needs an explicit null.
    #[schemars(with = "Option<DateTime>")]
    pub expires: Value,
    /// The IP addresses and networks that may use the key; any if the list is empty.
    #[serde(default)]
    pub addresses: Vec<String>,
    /// The rate limit across all nodes.
    pub rate: Option<RateLimit>,
    /// Limits a new key to the messages of this user. It cannot be changed.
    pub account: Option<String>,
    /// Binds a new key to JWTs instead of a secret. It cannot be changed.
    pub jwt: Option<JwtClaims>,
}

/// The claims of the JSON Web Tokens that stand for a key.
#[derive(PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
pub(crate) struct JwtClaims {
    /// The claim `iss`: an https:// URL with an OpenID Connect discovery document.
    pub issuer: String,
    /// The claim `sub`.
    pub subject: String,
    /// A value of the claim `aud`.
    pub audience: String,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
pub(crate) struct RateLimit {
    /// The number of requests in each window.
    pub requests: u32,
    /// The length of the window.
    pub seconds: u32,
}

/// How the secret of an API key or a webhook is replaced.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SecretRotation {
    /// For how many seconds the old secret stays in use, at most 30 days.
    pub overlap: u64,
}

/// All API keys.
#[derive(Serialize, JsonSchema)]
pub(crate) struct ApiKeys {
    pub keys: Vec<ApiKey>,
}

/// An API key, without its secret.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ApiKey {
    /// The name of the key.
    pub name: String,
    #[serde(flatten)]
    pub grant: Grant,
    /// The rate limit across all nodes.
    pub rate: Option<RateLimit>,
    /// When the key was created.
    pub created: DateTime,
    /// Who created the key, or last rotated it or gave it further scopes; null if that was not recorded.
    pub issued_by: Option<String>,
    /// When it was last used, to within five minutes.
    pub used: Option<DateTime>,
    /// The delegated administrator who owns the key; null if an administrator does.
    pub assistant: Option<String>,
    /// Whether the key is suspended because its maker was deleted, or a delegated administrator who holds it is locked out
    /// or has lost their role.
    pub paused: bool,
    /// Why the key is suspended, and how to resume it. Absent if it is not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// Until when the secret from before the last rotation is still accepted.
    pub old_secret_until: Option<DateTime>,
    /// The user to whose messages the key is limited; absent if it has no such limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// The JWTs that stand for the key; absent if it has a secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub jwt: Option<JwtClaims>,
}

/// The secret of an API key. It is shown only once.
#[derive(Serialize, JsonSchema)]
pub(crate) struct ApiKeySecret {
    /// The name of the key.
    pub name: String,
    /// The token for `Authorization: Bearer`. It is empty for a key that is bound to JWTs.
    pub key: String,
    /// Why the key is suspended, and how to resume it. Absent if it is not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}
