//! Saves several properties at once: all of them or none, and only if nobody else has changed them.

use hearth_state::properties::{Command as Change, Edit};
use hearth_state::{Command, State};

use super::PropertyManager;
use crate::backend::Request;
use crate::properties::Values;
use crate::{AuditText, Caller, ServiceError};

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
        let noun = match count {
            0 => return Ok(0),
            1 => "property",
            _ => "properties",
        };
        let text = AuditText::new(format!("Updated server {noun} {}", keys.join(", ")));
        let command = Command::Properties(Change::Edit(edits));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await?;
        Ok(count)
    }
}
