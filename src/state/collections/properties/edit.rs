//! Changes several properties in one log entry, as a compare-and-swap.
//!
//! Some properties only make sense together, such as an LDAP server and its password. No node may
//! act on a mix of their old and new values.

use serde::{Deserialize, Serialize};

use super::{MAX_PROPERTIES, Properties, quoted};
use crate::{Context, Event, Output, Refusal};

/// The maximum number of edits in one command, which bounds its audit entry.
pub const MAX_EDITS: usize = 64;

/// The expected and the new value of one property. `None` means that it is not stored. With equal
/// values, the edit is only a precondition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edit {
    /// The canonical key.
    pub key: String,
    pub old: Option<String>,
    pub new: Option<String>,
}

impl Edit {
    pub fn is_change(&self) -> bool {
        self.old != self.new
    }
}

impl Properties {
    /// A copy with the new values, for checking them before they are proposed.
    #[must_use]
    pub fn edited(&self, edits: &[Edit]) -> Self {
        let mut copy = self.clone();
        for edit in edits {
            copy.replace(&edit.key, edit.new.clone());
        }
        copy
    }

    /// The edits that give the properties these values.
    pub(super) fn edits_for(&self, values: Vec<(String, Option<String>)>) -> Vec<Edit> {
        let edit = |(key, new): (String, _)| Edit {
            old: self.value(&key).map(str::to_owned),
            key,
            new,
        };
        values.into_iter().map(edit).collect()
    }

    fn replace(&mut self, key: &str, value: Option<String>) -> Event {
        match value {
            Some(value) => self.set(key.to_owned(), value),
            None => {
                self.stored.remove(key);
                Event::PropertyChanged(key.to_owned())
            }
        }
    }

    /// Applies all edits or none.
    pub(super) fn edit(&mut self, cx: &Context, mut edits: Vec<Edit>) -> Result<Output, Refusal> {
        if edits.len() > MAX_EDITS {
            return Err(Refusal::TooManyProperties);
        }
        let is_current = |edit: &Edit| self.value(&edit.key) == edit.old.as_deref();
        if !edits.iter().all(is_current) {
            return Err(Refusal::PreconditionFailed);
        }
        edits.retain(Edit::is_change);
        let added = edits.iter().filter(|edit| edit.old.is_none()).count();
        if added > 0 && self.stored.len() + added > MAX_PROPERTIES {
            return Err(Refusal::TooManyProperties);
        }
        let (mut events, mut lines) = (Vec::new(), Vec::new());
        for Edit { key, old, new } in edits {
            let masked = self.is_hidden(&key, cx.rules());
            let shown = |value: Option<&str>| {
                value.map_or_else(|| "not set".to_owned(), |value| quoted(value, masked))
            };
            let (was, is) = (shown(old.as_deref()), shown(new.as_deref()));
            lines.push(format!("{key}: {was} → {is}"));
            events.push(self.replace(&key, new));
        }
        let text = (!lines.is_empty()).then(|| lines.join("\n"));
        Ok(Output {
            events,
            note: text.clone(),
            changes: text,
            ..Output::default()
        })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::properties::tests::cx;

    fn edit(key: &str, old: Option<&str>, new: Option<&str>) -> Edit {
        Edit {
            key: key.to_owned(),
            old: old.map(str::to_owned),
            new: new.map(str::to_owned),
        }
    }

    #[test]
    fn one_outdated_value_refuses_all_edits() {
        let mut properties = Properties::default().edited(&[edit("b", None, Some("2"))]);
        let edits = vec![edit("a", None, Some("1")), edit("b", Some("1"), Some("1"))];
        let refusal = properties.edit(&cx(), edits).unwrap_err();
        assert_eq!(refusal, Refusal::PreconditionFailed);
        assert_eq!(properties.value("a"), None);
    }

    #[test]
    fn the_audit_note_lists_the_changes_and_hides_secrets() {
        let stored = ["a", "a.b"].map(|key| edit(key, None, Some("1")));
        let mut properties = Properties::default().edited(&stored);
        let edits = vec![
            edit("a", Some("1"), None),
            edit("a.b", Some("1"), Some("1")),
            edit("password", None, Some("hunter2")),
        ];
        let note = properties.edit(&cx(), edits).unwrap().note.unwrap();
        assert_eq!(note, "a: '1' → not set\npassword: not set → (hidden)");
        assert_eq!(properties.value("a"), None);
        assert_eq!(properties.value("a.b"), Some("1"));
    }
}
