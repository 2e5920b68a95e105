//! JSON bodies of `/hearth/v1/oidc`.

use hearth_base::secrets::Secret;
use hearth_service::oidc::Check;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::DateTime;

/// A token to test in addition to the settings.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OidcCheckRequest {
    /// A JWT, as an API client would send it after `Bearer`.
    #[schemars(with = "String", extend("format" = "password"))]
    pub token: Secret,
}

/// The result of testing the OpenID Connect settings.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct OidcCheck {
    /// Whether every step succeeded.
    pub good: bool,
    #[serde(flatten)]
    pub check: Check,
}

/// The user at the provider in `oidc.issuer` whom an account belongs to.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OidcBindingRequest {
    /// The claim `sub`. The console shows it to a user whose binding needs a confirmation.
    pub subject: String,
}

/// The accounts that are bound to an identity.
#[derive(Serialize, JsonSchema)]
pub(crate) struct OidcBindings {
    pub bindings: Vec<OidcBinding>,
}

/// An account, and its identity at the OpenID Connect provider.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct OidcBinding {
    /// The name of the account.
    pub username: String,
    /// The claim `iss`.
    pub issuer: String,
    /// The claim `sub`.
    pub subject: String,
    /// When the account was bound.
    pub since: DateTime,
    /// When it last used single sign-on. Until it has, this equals `since`.
    pub last_login: DateTime,
    /// Whether single sign-on takes the account even if it has a role.
    pub confirmed: bool,
}
