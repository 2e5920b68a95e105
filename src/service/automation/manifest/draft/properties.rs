//! Drafts system properties.

use std::collections::BTreeSet;

use hearth_state::properties::{
    ADMIN_GROUP, ADMINS, CLUSTER_KEY, MAX_EDITS, SHARED_SECRET, UPLOAD_DAYS,
};
use hearth_state::{State, is_guarded_property};

use super::{Declared, Drafter, Secrecy};
use crate::automation::manifest::{ItemError, ItemRef, Kind};
use crate::common::properties::{API_AUTH, AUDIT_DAYS, DOMAIN, FEED_DAYS, is_masked, warning};
use crate::{Caller, ServiceError};

/// Without these, a cluster would lose its directory, open up, or delete data that it is meant to keep.
const NEVER_PRUNED: [&str; 10] = [
    "admin.",
    "ldap.",
    "oidc.",
    "plugin.restapi.",
    "plugin.userservice.",
    "provider.",
    "conversation.",
    AUDIT_DAYS.key,
    FEED_DAYS.key,
    UPLOAD_DAYS,
];

/// A property to set or delete.
struct Write {
    source: ItemRef,
    key: String,
    value: Option<String>,
}

fn is_prunable(state: &State, key: &str, value: &str) -> bool {
    let is_secret = is_masked(state, key) && !value.is_empty();
    let is_protected = NEVER_PRUNED.iter().any(|prefix| key.starts_with(prefix));
    !is_secret && !is_protected && ![DOMAIN.key, CLUSTER_KEY].contains(&key)
}

impl Drafter<'_> {
    pub(super) async fn write_properties(&mut self, declared: &[Declared<'_>]) {
        let state = self.state();
        let mut writes = self.prune_properties(&state, declared);

        for item in declared {
            let value = match self.new_value(&state, item) {
                Ok(Some(Some(value))) => {
                    let checked = self.checked_roles(&state, &item.name, value).await;
                    checked.map(|value| value.map(Some))
                }
                other => other,
            };
            match value {
                Ok(None) => {}
                Ok(Some(value)) => writes.push(Write {
                    source: item.source.clone(),
                    key: item.name.clone(),
                    value,
                }),
                Err(error) => self.fail(ItemError::new(&item.source, error)),
            }
            self.take_translation_warnings(&item.source);
        }

        // Some properties only make sense together, so they share commands. Those of the caller's role come last.
        writes.sort_by_key(|write| {
            [ADMINS, ADMIN_GROUP, SHARED_SECRET].contains(&write.key.as_str())
        });
        for writes in writes.rchunks(MAX_EDITS).rev() {
            let values = writes
                .iter()
                .map(|write| (write.key.clone(), write.value.clone()));
            let written = self
                .manager
                .patches
                .set_properties(&self.drafting, values.collect())
                .await;

            // If the caller lacks a permission, it is for such a property.
            let named = writes
                .iter()
                .find(|write| is_guarded_property(&write.key))
                .unwrap_or(&writes[0]);
            self.finish(&named.source, &named.key, written);

            let keys = writes
                .iter()
                .map(|write| ItemRef::new(Kind::Properties, &write.key));
            self.draft.written.extend(keys);
        }

        for write in writes.iter().filter(|write| write.value.is_some()) {
            if [API_AUTH.key, SHARED_SECRET].contains(&write.key.as_str()) {
                self.warn(
                    &write.source,
                    "clients of the API, including this one, may need other credentials afterwards"
                        .into(),
                );
            }
        }
    }

    /// The value to store. `None` if the stored one differs only in how it spells its groups.
    async fn checked_roles(
        &self,
        state: &State,
        key: &str,
        declared: String,
    ) -> Result<Option<String>, ServiceError> {
        // The groups of the draft count as existing, but the permissions are those of the real caller.
        let caller = Caller {
            destination: self.drafting.destination.clone(),
            ..self.caller.clone()
        };
        let roles = &self.manager.properties.roles;
        let value = roles.checked(&caller, key, declared.clone()).await?;

        let is_stored = value != declared && state.properties.value(key) == Some(value.as_str());
        Ok((!is_stored).then_some(value))
    }

    fn prune_properties(&mut self, state: &State, declared: &[Declared]) -> Vec<Write> {
        let declared = BTreeSet::from_iter(declared.iter().map(|item| &item.name));
        let stored = state.properties.iter();
        let omitted = stored.filter(|(key, stored)| {
            !declared.contains(key) && is_prunable(state, key, &stored.value)
        });

        if !self.options.prune {
            self.draft.kept += omitted.count();
            return Vec::new();
        }

        let deletion = |(key, _): (&String, _)| Write {
            source: ItemRef::new(Kind::Properties, key),
            key: key.clone(),
            value: None,
        };
        omitted.map(deletion).collect()
    }

    /// `None` if the property stays as it is, and `Some(None)` if it is deleted.
    fn new_value(
        &mut self,
        state: &State,
        item: &Declared,
    ) -> Result<Option<Option<String>>, ServiceError> {
        let key = item.name.as_str();
        let stored = state.properties.value(key);
        let is_secret = is_masked(state, key);

        let declared = match self.parse(item.text)? {
            serde_json::Value::String(text) if !is_secret => {
                self.translation.property(key, text).into()
            }
            other => other,
        };

        // An empty value is no secret.
        let secrecy = match is_secret && stored != Some("") {
            true => Secrecy::Masked,
            false => Secrecy::None,
        };
        let Some(value) = self.secret(item, declared, stored, secrecy)? else {
            return Ok(None);
        };

        if let (None, Some(text)) = (stored, warning(key)) {
            self.warn(&item.source, text);
        }
        let value = self.manager.properties.validated_patch(key, value)?;

        // Only now can the API's secret be compared, as a hash.
        let source = ItemRef::new(Kind::Properties, key);
        let can_compare = !self.draft.unknown_secrets.contains(&source);
        let is_stored = can_compare && value.as_deref() == stored;
        Ok((!is_stored).then_some(value))
    }
}
