//! Patches of API keys.

use hearth_base::scopes::{Area, Scope};
use hearth_state::permissions::{Permissions, Rate};
use hearth_state::{Item, Refusal, State};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

use super::schema::list_of;
use super::{Document, Patch, PatchManager};
use crate::{Caller, DateTime, ServiceError};

/// The permissions of an API key.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct KeyDocument {
    /// What the key may do. It replaces the whole list.
    #[schemars(schema_with = "scopes_schema")]
    scopes: Vec<String>,
    /// When the key expires; null if it never does.
    expires: Option<DateTime>,
    /// The IP addresses and networks that may use the key; any if the list is empty. It replaces the whole list.
    addresses: Vec<String>,
    /// The rate limit across all nodes; null for none.
    rate: Option<RateLimit>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
struct RateLimit {
    /// The number of requests in each window. A new limit needs it.
    #[serde(default)]
    requests: u32,
    /// The length of the window. The default for a new limit is 60.
    #[serde(default = "default_window")]
    seconds: u32,
}

/// The window of a new rate limit.
pub const DEFAULT_WINDOW_SECONDS: u32 = 60;

const fn default_window() -> u32 {
    DEFAULT_WINDOW_SECONDS
}

fn scopes_schema(_: &mut SchemaGenerator) -> Schema {
    let scopes = Area::ALL.into_iter().flat_map(|(area, _)| {
        let write = area.is_writable().then_some(Scope { area, writes: true });
        std::iter::once(area.read()).chain(write)
    });
    list_of(scopes.map(|scope| scope.to_string()))
}

impl Document for KeyDocument {
    const PATCH_NAME: &'static str = "ApiKeyPatch";
}

impl KeyDocument {
    fn of(permissions: &Permissions) -> Self {
        let addresses = permissions
            .addresses
            .split(", ")
            .filter(|one| !one.is_empty());

        Self {
            scopes: permissions.scopes.iter().map(ToString::to_string).collect(),
            expires: permissions.expires.map(DateTime),
            addresses: addresses.map(str::to_owned).collect(),
            rate: permissions
                .rate
                .map(|Rate { requests, seconds }| RateLimit { requests, seconds }),
        }
    }

    fn into_permissions(self, old: &Permissions) -> Permissions {
        Permissions {
            // The schema allows only valid scopes.
            scopes: self.scopes.iter().flat_map(|text| text.parse()).collect(),
            expires: self.expires.map(|DateTime(at)| at),
            addresses: self.addresses.join(", "),
            rate: self
                .rate
                .map(|RateLimit { requests, seconds }| Rate { requests, seconds }),
            ..old.clone()
        }
    }
}

impl PatchManager {
    /// # Errors
    /// Those of `PATCH /hearth/v1/keys/{name}`.
    pub async fn patch_key(
        &self,
        caller: &Caller,
        name: &str,
        patch: &Patch<KeyDocument>,
    ) -> Result<(), ServiceError> {
        let attempt = async |caller: &Caller, state: &State| {
            let key = state
                .keys
                .get(name)
                .ok_or_else(|| Refusal::KeyNotFound(name.to_owned()))?;
            let new = patch.apply(name, &KeyDocument::of(&key.permissions))?;

            self.api_keys
                .update_key(caller, name, new.into_permissions(&key.permissions))
                .await
        };

        self.retrier
            .until_no_conflict(caller, Item::Key(name.to_owned()), attempt)
            .await
    }
}
