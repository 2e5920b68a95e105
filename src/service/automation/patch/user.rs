//! Patches of accounts.

use std::collections::BTreeMap;

use hearth_base::jid::Localpart;
use hearth_base::secrets::Secret;
use hearth_state::users::User;
use hearth_state::{Item, Refusal, State};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Document, Patch, PatchManager};
use crate::accounts::users::{Account, NAME_MAX};
use crate::{Caller, Invalid, ServiceError};

/// The settings of a user.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct UserDocument {
    /// The display name.
    #[schemars(length(max = NAME_MAX))]
    name: Option<String>,
    /// An email address.
    #[schemars(length(max = NAME_MAX))]
    email: Option<String>,
    /// A new password. The current one changes nothing.
    #[schemars(with = "String", extend("format" = "password"))]
    password: Option<Secret>,
    /// Custom values, by key.
    properties: BTreeMap<String, String>,
}

impl Document for UserDocument {
    const PATCH_NAME: &'static str = "UserPatch";
}

impl UserDocument {
    fn of(user: &User) -> Self {
        Self {
            name: user.name.as_deref().map(str::to_owned),
            email: user.email.as_deref().map(str::to_owned),
            password: None,
            properties: user.properties.iter().cloned().collect(),
        }
    }

    /// Only the fields that differ from `old`, so that the others stay out of the audit entry.
    fn into_changes(self, old: &Self) -> Account {
        let changed = |new: Option<String>, old: &Option<String>| {
            (new != *old).then(|| new.unwrap_or_default())
        };
        let properties = (self.properties != old.properties).then(|| {
            let pairs = self.properties.into_iter();
            pairs.map(|(key, value)| (Some(key), Some(value))).collect()
        });

        Account {
            username: None,
            password: self.password,
            name: changed(self.name, &old.name),
            email: changed(self.email, &old.email),
            properties,
        }
    }
}

impl PatchManager {
    /// # Errors
    /// Those of `PATCH /hearth/v1/users/{username}`.
    pub async fn patch_user(
        &self,
        caller: &Caller,
        name: &Localpart,
        patch: &Patch<UserDocument>,
    ) -> Result<(), ServiceError> {
        let attempt = async |caller: &Caller, state: &State| {
            let user = state
                .users
                .get(name)
                .ok_or_else(|| Refusal::UserNotFound(name.to_string()))?;
            let old = UserDocument::of(user);
            let changes = patch.apply(name, &old)?.into_changes(&old);

            let updated = self.users.update_user(caller, name.clone(), changes).await;
            updated.map_err(|error| match error {
                ServiceError::Invalid(Invalid::Password(_)) => {
                    Invalid::field(["password"], "cannot be blank").into()
                }
                ServiceError::Invalid(Invalid::Property(_)) => Invalid::field(
                    ["properties"],
                    "has a key that is empty or longer than 100 characters",
                )
                .into(),
                other => other,
            })
        };

        let item = Item::account(name, self.backend.domain());
        self.retrier.until_no_conflict(caller, item, attempt).await
    }
}
