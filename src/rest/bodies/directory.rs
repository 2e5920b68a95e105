//! JSON bodies of `/hearth/v1/directory`.

use hearth_base::secrets::Secret;
use hearth_service::ldap::Check;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The credentials of a directory user whose login is tested.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct DirectoryLogin {
    pub username: String,
    #[schemars(with = "String", extend("format" = "password"))]
    pub password: Secret,
}

/// The result of testing the directory settings.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct DirectoryCheck {
    /// Whether every step succeeded.
    pub good: bool,
    #[serde(flatten)]
    pub check: Check,
}
