//! Saves several properties at once: all of them or none, and only if nobody else has changed them.

use hearth_state::properties::{Command as Change, Edit, canonical_key};
use hearth_state::{Command, State};

use super::PropertyManager;
use crate::common::backend::Request;
use crate::common::properties::{API_SECRET, DOMAIN, Values};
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
        let mut edits = self.validated_edits(seen, values)?;
        for edit in &mut edits {
            if let Some(value) = edit.new.take() {
                edit.new = Some(self.roles.checked(caller, &edit.key, value).await?);
            }
        }
        self.save_edits(caller, edits).await
    }

    /// Validates an entry of a patch, and returns the value to store. `None` deletes the property.
    pub(crate) fn validated_patch(
        &self,
        key: &str,
        value: Option<String>,
    ) -> Result<Option<String>, ServiceError> {
        Invalid::check_xml_chars(key, "The property key")?;
        if key != canonical_key(key) {
            return Err(Invalid::field([key], "begins or ends with a space or a dot").into());
        }
        if value.is_none() && [DOMAIN.key, API_SECRET.key].contains(&key) {
            return Err(Invalid::field([key], "cannot be deleted").into());
        }

        value
            .map(|value| self.validated_property(key, value))
            .transpose()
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

        let text = edit_text(&keys);
        let command = Command::Properties(Change::Edit(edits));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await?;
        Ok(count)
    }
}

pub(crate) fn edit_text(keys: &[&str]) -> AuditText {
    let noun = if keys.len() == 1 {
        "property"
    } else {
        "properties"
    };
    AuditText::new(format!("Updated server {noun} {}", keys.join(", ")))
}
