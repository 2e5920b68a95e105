//! Patches of the system properties.

use std::collections::BTreeMap;

use hearth_state::Command;
use hearth_state::properties::{Command as Properties, MAX_EDITS};

use super::PatchManager;
use crate::common::properties::displayed_stored_value;
use crate::common::property_manager::edit_text;
use crate::{Caller, Invalid, ServiceError};

impl PatchManager {
    /// Sets or deletes several properties at once. It leaves those below a deleted one.
    ///
    /// # Errors
    /// Those of `PATCH /hearth/v1/properties`.
    pub async fn patch_properties(
        &self,
        caller: &Caller,
        mut patch: BTreeMap<String, Option<String>>,
    ) -> Result<(), ServiceError> {
        // A value as it was read is no change. A secret is not compared, because success would confirm it.
        let state = self.backend.read_for(caller).await?;
        patch.retain(|key, value| {
            let is_stored = state.properties.get(key).is_some();
            !is_stored || *value != displayed_stored_value(&state, key, true)
        });
        if patch.is_empty() {
            return Ok(());
        }
        if patch.len() > MAX_EDITS {
            return Err(Invalid::Request(format!(
                "a patch can change at most {MAX_EDITS} properties"
            ))
            .into());
        }

        let mut values = Vec::new();
        for (key, value) in patch {
            let value = self.properties.validated_patch(&key, value)?;
            let value = match value.map(|value| self.properties.with_first_admin(&key, value)) {
                Some(value) => Some(self.properties.roles.checked(caller, &key, value).await?),
                None => None,
            };
            values.push((key, value));
        }
        self.set_properties(caller, values).await
    }

    /// Stores validated values.
    pub(crate) async fn set_properties(
        &self,
        caller: &Caller,
        values: Vec<(String, Option<String>)>,
    ) -> Result<(), ServiceError> {
        let keys = Vec::from_iter(values.iter().map(|(key, _)| key.as_str()));
        let text = edit_text(&keys);
        self.execute(caller, text, Command::Properties(Properties::Patch(values)))
            .await
    }
}
