//! Documents, which are the settings of an item in JSON, and their patches.

use std::borrow::Cow;
use std::marker::PhantomData;

use hearth_base::jid::{BadJid, BareJid, Domain};
use hearth_base::userref::user_reference;
use hearth_state::State;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use super::merge::merge;
use super::schema::{self, patch_schema};
use crate::Invalid;
use crate::chat::groups::truncated_list;
use crate::common::group_names;

/// The settings of an item. Its default is the document of a new item.
pub trait Document: Default + Serialize + DeserializeOwned + JsonSchema {
    /// The name of the schema of its patches.
    const PATCH_NAME: &'static str;
    /// The field whose keys are [users](user_key).
    const USERS: Option<&'static str> = None;
    /// The field whose keys are the names of groups.
    const GROUPS: Option<&'static str> = None;

    /// Gives the document of the item `name` the form in which it is read back once it is stored.
    ///
    /// # Errors
    /// It cannot be stored, whatever the state.
    fn normalize(&mut self, _name: &str) -> Result<(), Invalid> {
        Ok(())
    }
}

/// A JSON Merge Patch that fits the schema of `D`. It can contain a password, so it has no `Debug`.
pub struct Patch<D>(Value, PhantomData<fn() -> D>);

impl<D> Clone for Patch<D> {
    fn clone(&self) -> Self {
        Self(self.0.clone(), PhantomData)
    }
}

impl<D: Document> Patch<D> {
    /// # Errors
    /// [`Invalid::Field`]
    pub fn parse(mut json: Value, own: &Domain) -> Result<Self, Invalid> {
        schema::check(&patch_schema::<D>(), &json)?;

        if let Some(field) = D::USERS
            && let Some(Value::Object(entries)) = json.get_mut(field)
        {
            let typed = std::mem::take(entries);
            *entries = with_canonical_keys(typed, own).map_err(|invalid| invalid.within(field))?;
        }
        Ok(Self(json, PhantomData))
    }

    /// A patch that names each group as it is [stored](group_names). A key that the item has already stays as it is.
    ///
    /// # Errors
    /// A name is ambiguous, or two names of one group have different values.
    pub(crate) fn with_group_names(
        mut self,
        state: &State,
        is_in_item: impl Fn(&str) -> bool,
    ) -> Result<Self, Invalid> {
        let Some(field) = D::GROUPS else {
            return Ok(self);
        };
        let Some(Value::Object(entries)) = self.0.get_mut(field) else {
            return Ok(self);
        };

        for (typed, value) in std::mem::take(entries) {
            let name = match is_in_item(&typed) {
                true => typed.clone(),
                false => group_names::respell(state, &typed)?,
            };

            // Replacing a list removes the stored spelling and adds the typed one, so an addition beats a removal.
            let merged = entries.entry(name).or_insert(Value::Null);
            if merged.is_null() {
                *merged = value;
            } else if !value.is_null() && *merged != value {
                let problem = "names the same group as another entry, which has a different value";
                return Err(Invalid::field([field, typed.as_str()], problem));
            }
        }
        Ok(self)
    }

    /// A patch that also removes each entry of `old` that this one omits from an object that it has.
    #[must_use]
    pub fn replacing_entries(mut self, old: &D) -> Self {
        let old = json!(old);

        for field in [D::USERS, D::GROUPS].into_iter().flatten() {
            if let (Some(Value::Object(entries)), Value::Object(old)) =
                (self.0.get_mut(field), &old[field])
            {
                for key in old.keys() {
                    entries.entry(key).or_insert(Value::Null);
                }
            }
        }
        self
    }

    /// The document of the item `name` after this patch.
    ///
    /// # Errors
    /// The result is invalid.
    pub fn apply(&self, name: &str, old: &D) -> Result<D, Invalid> {
        let mut json = json!(old);
        merge(&mut json, &self.0);

        let parsed =
            serde_json::from_value(json).map_err(|error| Invalid::Request(error.to_string()));
        let mut new: D = parsed?;
        new.normalize(name)?;
        Ok(new)
    }

    /// The keys of the object `field`.
    pub fn entries(&self, field: Option<&str>) -> impl Iterator<Item = &str> {
        let entries = field.and_then(|field| self.0[field].as_object());
        entries.into_iter().flat_map(Map::keys).map(String::as_str)
    }

    /// The entries of the object `field` with their new values, which are `null` for a removal.
    pub(crate) fn entry_values(&self, field: Option<&str>) -> impl Iterator<Item = (&str, &Value)> {
        let entries = field.and_then(|field| self.0[field].as_object());
        entries
            .into_iter()
            .flatten()
            .map(|(key, value)| (key.as_str(), value))
    }

    /// `value`, if the patch has this field.
    pub(super) fn if_set<T>(&self, field: &str, value: T) -> Option<T> {
        self.0.get(field).map(|_| value)
    }

    /// Whether it sets an object of users or groups to `null`.
    pub(super) fn clears_entries(&self) -> bool {
        [D::USERS, D::GROUPS]
            .into_iter()
            .flatten()
            .any(|field| self.removes(field))
    }

    /// Replaces such a `null` with a removal for each entry of `old`.
    pub(super) fn with_cleared_entries(mut self, old: &D) -> Self {
        let old = json!(old);

        for field in [D::USERS, D::GROUPS].into_iter().flatten() {
            if self.removes(field) {
                let keys = old[field].as_object().into_iter().flat_map(Map::keys);
                self.0[field] = keys.map(|key| (key.as_str(), Value::Null)).collect();
            }
        }
        self
    }

    /// A line for each field, for the audit log. It omits a password, and the end of a long list.
    pub(super) fn audit_lines(&self) -> Vec<String> {
        let text = |value: &Value| match value {
            Value::Null => "none".to_owned(),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        let line = |(field, value): (&String, &Value)| match value {
            Value::Object(entries) => {
                let entries = entries
                    .iter()
                    .map(|(key, value)| format!("{key} = {}", text(value)));
                format!(
                    "changed {field}: {}",
                    truncated_list(&Vec::from_iter(entries))
                )
            }
            value => format!("{field} = {}", text(value)),
        };

        let fields = self.0.as_object().into_iter().flatten();
        fields
            .filter(|(field, _)| *field != "password")
            .map(line)
            .collect()
    }

    /// Whether the patch sets this field to `null`.
    pub(super) fn removes(&self, field: &str) -> bool {
        self.0.get(field).is_some_and(Value::is_null)
    }
}

impl<D: Document> JsonSchema for Patch<D> {
    fn schema_name() -> Cow<'static, str> {
        D::PATCH_NAME.into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        schema::derive::<D>(generator)
    }
}

fn with_canonical_keys(
    typed: Map<String, Value>,
    own: &Domain,
) -> Result<Map<String, Value>, Invalid> {
    let mut canonical = Map::new();
    for (key, value) in typed {
        let Ok(jid) = parse_user_key(&key, own) else {
            return Err(Invalid::field(
                [key],
                "is not a username, a bare JID, or @ and a domain",
            ));
        };

        let earlier = canonical.insert(user_key(&jid, own), value.clone());
        if earlier.is_some_and(|earlier| earlier != value) {
            return Err(Invalid::field(
                [key],
                "names the same user as another entry, which has a different value",
            ));
        }
    }
    Ok(canonical)
}

/// The key for a JID in a document: `mira` for a local user, `ann@partner.example`, or `@partner.example` for a whole
/// domain. Usernames can contain dots, so a domain needs the `@`.
pub fn user_key(jid: &BareJid, own: &Domain) -> String {
    match (jid.local_name(own), jid.has_node()) {
        (Some(name), _) => name.to_owned(),
        (None, true) => jid.to_string(),
        (None, false) => format!("@{jid}"),
    }
}

/// The inverse of [`user_key`], which also accepts the JID of a local user.
///
/// # Errors
/// The key has none of these forms.
pub fn parse_user_key(key: &str, own: &Domain) -> Result<BareJid, BadJid> {
    match key.strip_prefix('@') {
        // A resource would be dropped, and with it the meaning of a group's JID.
        _ if key.contains('/') => Err(BadJid::Empty),
        Some(domain) => Ok(BareJid::new(None, &Domain::parse(domain)?)),
        None => user_reference(key, own),
    }
}
