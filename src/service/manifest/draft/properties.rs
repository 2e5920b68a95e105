//! Drafts system properties.

use std::collections::BTreeSet;

use hearth_state::properties::{
    ADMIN_GROUP, ADMINS, CLUSTER_KEY, MAX_EDITS, SHARED_SECRET, UPLOAD_DAYS,
};
use hearth_state::{State, is_guarded_property};

use super::{Declared, Drafter, Secrecy};
use crate::ServiceError;
use crate::manifest::{ItemError, ItemRef, Kind, is_secret_property};
use crate::properties::{API_AUTH, AUDIT_DAYS, DOMAIN, FEED_DAYS, is_masked, warning};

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
    let is_secret = (is_masked(state, key) || is_secret_property(key)) && !value.is_empty();
    let is_protected = NEVER_PRUNED.iter().any(|prefix| key.starts_with(prefix));
    !is_secret && !is_protected && ![DOMAIN.key, CLUSTER_KEY].contains(&key)
}

impl Drafter<'_> {
    pub(super) async fn write_properties(&mut self, declared: &[Declared<'_>]) {
        let state = self.state();
        let mut writes = self.prune_properties(&state, declared);

        for item in declared {
            match self.new_value(&state, item) {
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
            self.warn_of_access(&state, write);
        }
    }

    /// Warns of a value that gives access to somebody who does not exist yet, or takes it from the API's clients.
    fn warn_of_access(&mut self, before: &State, write: &Write) {
        let (after, own) = (self.state(), self.manager.backend.domain());
        let (key, value) = (
            write.key.as_str(),
            write.value.as_deref().unwrap_or_default(),
        );

        if key == ADMINS {
            let known = BTreeSet::from_iter(before.properties.admins(own));
            let added = after
                .properties
                .admins(own)
                .filter(|jid| !known.contains(jid));
            self.warn_of_missing_accounts(
                &write.source,
                &after,
                added.filter_map(|jid| jid.local_user(own)),
            );
        } else if key == ADMIN_GROUP {
            if !value.is_empty()
                && !after.groups.contains(value)
                && self.caller.has_scope(Kind::Groups.scope())
            {
                self.warn(&write.source, format!("there is no group {value:?}"));
            }
        } else if [API_AUTH.key, SHARED_SECRET].contains(&key) {
            self.warn(
                &write.source,
                "clients of the API, including this one, may need other credentials afterwards"
                    .into(),
            );
        }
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
        let is_secret = is_masked(state, key) || is_secret_property(key);

        let declared = match self.parse(item.text)? {
            serde_json::Value::String(text) if !is_secret => {
                self.translation.property(key, text).into()
            }
            other => other,
        };

        // An empty value is no secret.
        let secrecy = match is_secret && stored != Some("") {
            true if is_masked(state, key) => Secrecy::Masked,
            true => Secrecy::Omitted,
            false => Secrecy::None,
        };
        let Some(value) = self.secret(item, declared, stored, secrecy)? else {
            return Ok(None);
        };

        if let (None, Some(text)) = (stored, warning(key)) {
            self.warn(&item.source, text);
        }
        self.manager
            .properties
            .validated_patch(key, value)
            .map(Some)
    }
}
