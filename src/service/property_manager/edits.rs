//! Saves several properties at once: all of them or none, and only if nobody else has changed them.

use std::collections::BTreeMap;

use hearth_state::properties::{Command as Change, Edit, MAX_EDITS, canonical_key};
use hearth_state::{Command, State};

use super::PropertyManager;
use crate::backend::Request;
use crate::properties::{API_SECRET, DOMAIN, Values};
use crate::{AuditText, Caller, Invalid, ServiceError};

impl PropertyManager {
    /// Stores values that were chosen on the basis of `seen`. Returns how many have changed.
    ///
    /// # Errors
    /// As [`Self::set_property`], and `PreconditionFailed` if one of the properties no longer has
    /// its value of `seen`.
    pub async fn set_properties(
        &self,
        caller: &Caller,
        seen: &State,
        values: Values,
    ) -> Result<usize, ServiceError> {
        let edits = self.validated_edits(seen, values)?;
        self.save_edits(caller, edits).await
    }

    /// Sets or deletes several properties at once. Unlike [`Self::delete_property`], it leaves those below a deleted one.
    ///
    /// # Errors
    /// As [`Self::set_property`], and `PreconditionFailed` if one of them is changed at the same time.
    pub async fn patch_properties(
        &self,
        caller: &Caller,
        patch: BTreeMap<String, Option<String>>,
    ) -> Result<(), ServiceError> {
        if patch.len() > MAX_EDITS {
            return Err(Invalid::Request(format!(
                "a patch can name at most {MAX_EDITS} properties"
            ))
            .into());
        }

        let state = self.backend.read_for(caller).await?;
        let mut edits = Vec::new();
        for (key, value) in patch {
            Invalid::check_xml_chars(&key, "The property key")?;
            if key != canonical_key(&key) {
                return Err(Invalid::field([key], "begins or ends with a space or a dot").into());
            }
            if value.is_none() && [DOMAIN.key, API_SECRET.key].contains(&key.as_str()) {
                return Err(Invalid::field([key], "cannot be deleted").into());
            }

            let new = value
                .map(|value| self.validated_property(&key, value))
                .transpose()?;
            edits.push(Edit {
                old: state.properties.value(&key).map(str::to_owned),
                new: new.map(|value| self.with_first_admin(&key, value)),
                key,
            });
        }

        // Also without a change, because only the log checks the caller's authority, and success would confirm a secret.
        let keys = Vec::from_iter(edits.iter().map(|edit| edit.key.as_str()));
        let text = audit_text(&keys);
        self.backend
            .execute(Request::audited(
                caller,
                text,
                Command::Properties(Change::Edit(edits)),
            ))
            .await
    }

    /// Validates the values that differ from those of `seen`.
    pub(crate) fn validated_edits(
        &self,
        seen: &State,
        values: Values,
    ) -> Result<Vec<Edit>, ServiceError> {
        let mut edits = Vec::with_capacity(values.len());
        for (key, value) in values {
            let old = seen.properties.value(key).map(str::to_owned);
            let new = match value {
                Some(value) if old.as_ref() != Some(&value) => {
                    Some(self.with_first_admin(key, self.validated_property(key, value)?))
                }
                value => value,
            };
            let key = key.to_owned();
            edits.push(Edit { key, old, new });
        }
        Ok(edits)
    }

    /// Proposes the edits unless they change nothing. Returns the number of changes.
    pub(crate) async fn save_edits(
        &self,
        caller: &Caller,
        edits: Vec<Edit>,
    ) -> Result<usize, ServiceError> {
        let changed = edits.iter().filter(|edit| edit.is_change());
        let keys: Vec<&str> = changed.map(|edit| edit.key.as_str()).collect();
        let count = keys.len();
        if count == 0 {
            return Ok(0);
        }

        let text = audit_text(&keys);
        let command = Command::Properties(Change::Edit(edits));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await?;
        Ok(count)
    }
}

fn audit_text(keys: &[&str]) -> AuditText {
    let noun = if keys.len() == 1 {
        "property"
    } else {
        "properties"
    };
    AuditText::new(format!("Updated server {noun} {}", keys.join(", ")))
}
