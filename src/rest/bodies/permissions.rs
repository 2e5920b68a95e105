//! JSON bodies of `/hearth/v1/rights`.

use hearth_state::permissions::Permissions;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::DateTime;

/// Makes a user an administrator, or a delegated administrator with scopes.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "RightsRequest")]
pub(crate) struct PermissionsRequest {
    /// Whether the user becomes an administrator. It cannot be combined with `scopes`.
    #[serde(default)]
    pub administrator: bool,
    /// What the delegated administrator may do, such as `users:read`.
    #[serde(default)]
    pub scopes: Vec<String>,
    /// When the role expires.
    #[serde(default)]
    #[schemars(with = "Option<DateTime>")]
    pub expires: Value,
    /// The IP addresses and networks from which the user has the role; any if the list is empty.
    #[serde(default)]
    pub addresses: Vec<String>,
}

/// All administrators and delegated administrators.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "RightsList")]
pub(crate) struct PermissionsList {
    pub rights: Vec<UserPermissions>,
}

/// An administrator or a delegated administrator.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "UserRights")]
pub(crate) struct UserPermissions {
    /// The username, or the JID of an administrator of another domain.
    pub username: String,
    /// Whether the user is an administrator. Administrators have no scopes, but can have `expires` and `addresses`.
    pub administrator: bool,
    #[serde(flatten)]
    pub grant: Grant,
}

/// The caller of a request.
#[derive(Serialize, JsonSchema)]
pub(crate) struct CallerIdentity {
    /// The caller's name in the audit log.
    pub name: String,
    /// Whether the caller is limited to `scopes`, as API keys and delegated administrators are.
    pub restricted: bool,
    /// The XMPP domain of the cluster.
    pub domain: String,
    #[serde(flatten)]
    pub grant: Grant,
}

// The fields that API keys and delegated administrators share.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Grant {
    /// What is permitted, such as `users:read`.
    pub scopes: Vec<String>,
    /// When the permission expires; null if it never does.
    pub expires: Option<DateTime>,
    /// The IP addresses and networks that may call; any if the list is empty.
    pub addresses: Vec<String>,
}

impl From<&Permissions> for Grant {
    fn from(permissions: &Permissions) -> Self {
        let addresses = permissions
            .addresses
            .split(", ")
            .filter(|one| !one.is_empty());
        Self {
            scopes: permissions.scopes.iter().map(ToString::to_string).collect(),
            expires: permissions.expires.map(DateTime),
            addresses: addresses.map(str::to_owned).collect(),
        }
    }
}
