//! Imports system properties. Those that grant permissions keep only the users and groups that
//! exist here.

use std::collections::BTreeSet;

use hearth_base::userref::{Reference, reference};
use hearth_state::Command;
use hearth_state::properties::{ADMIN_GROUP, ADMINS, Command as Properties, JID_LISTS};

use super::holders::{REASSIGNED, skipped};
use super::item::Kind;
use super::line::Property;
use super::{ImportOutcome, ImportResult, ImportRun, Outcomes, Plan, ServiceError, check};
use crate::Invalid;
use crate::common::properties::{CORS_ORIGINS, is_origin};

/// The report key for skipped entries of permission lists.
const PERMISSIONS_KIND: &str = "rights";

/// Whether the property lists users and groups that get a permission.
pub(super) fn is_permission_list(key: &str) -> bool {
    key == ADMINS || JID_LISTS.contains(&key)
}

pub(super) fn entries(list: &str) -> impl Iterator<Item = &str> {
    let entries = list.split(',').map(str::trim);
    entries.filter(|entry| !entry.is_empty())
}

impl ImportRun<'_> {
    pub(super) async fn properties(
        &mut self,
        all: impl Iterator<Item = Property>,
        done: &mut ImportResult,
    ) -> Result<Outcomes, ServiceError> {
        let mut plans = Vec::new();
        for property in all {
            let key = property.key.clone();
            plans.push(match self.plan_property(property, done) {
                Ok(plan) => plan,
                Err(reason) => Plan::refused(key, reason),
            });
        }
        self.execute(plans).await
    }

    fn plan_property(&self, property: Property, done: &mut ImportResult) -> Result<Plan, Invalid> {
        let Property {
            key,
            value,
            replaces,
        } = property;
        if let Some(reason) = check::withheld_property(&key, &value) {
            let outcome = match self.state.properties.value(&key) == Some(value.trim()) {
                true => ImportOutcome::Same,
                false => ImportOutcome::Skipped(Some(reason)),
            };
            return Ok(Plan::without_commands(key, outcome));
        }

        // Refusing the whole list would leave the default, which allows every origin.
        let value = match key == CORS_ORIGINS.key && !entries(&value).all(is_origin) {
            true => Vec::from_iter(entries(&value).filter(|one| is_origin(one))).join(","),
            false => value,
        };
        let value = self.importer.properties.validated_property(&key, value);
        let value = value.map_err(|reason| Invalid::Import(reason.to_string()))?;

        let (outcome, value) = if is_permission_list(&key) {
            self.plan_permissions(&key, value, done)
        } else if key == ADMIN_GROUP && self.history.is_released_group(&value) {
            (ImportOutcome::Skipped(Some(REASSIGNED.into())), value)
        } else if key == ADMIN_GROUP
            && !value.trim().is_empty()
            && let Some(reason) = self.group_skip_reason(&value)
        {
            (ImportOutcome::Skipped(Some(reason.into())), value)
        } else {
            let old = self.state.properties.value(&key);
            (self.planned_outcome(old.map(|old| old == value)), value)
        };
        let outcome = match outcome {
            ImportOutcome::Different if replaces => ImportOutcome::Replaced,
            outcome => outcome,
        };

        let name = key.clone();
        let set = Command::Properties(Properties::Set { key, value });
        Ok(Plan::write_if_needed(name, outcome, set))
    }

    /// The outcome for a list of users and groups, and the value to store.
    fn plan_permissions(
        &self,
        key: &str,
        value: String,
        done: &mut ImportResult,
    ) -> (ImportOutcome, String) {
        let mut kept = Vec::new();
        let mut skipped_entries = Vec::new();
        for entry in entries(&value) {
            let (name, reason) = match reference(entry) {
                Ok(Reference::Jid(jid)) => (jid.to_string(), self.jid_skip_reason(&jid)),
                Ok(Reference::Group(name)) => (name.clone(), self.group_skip_reason(&name)),
                _ => (entry.to_owned(), None),
            };
            match reason {
                Some(reason) => skipped_entries.push(skipped(format!("{name} in {key}"), reason)),
                None => kept.push(entry),
            }
        }
        let keeps_all = skipped_entries.is_empty();
        done.add(PERMISSIONS_KIND, skipped_entries);

        // If all entries are missing, the property stays as it is, so that the cluster keeps its
        // administrators.
        if kept.is_empty() && !keeps_all {
            return (ImportOutcome::Skipped(None), String::new());
        }

        // The list that the server started with counts as unset.
        let properties = &self.state.properties;
        let is_initial = key == ADMINS && properties.has_initial_admins();
        let old = properties.value(key).filter(|_| !is_initial);
        let stored: BTreeSet<&str> = entries(old.unwrap_or_default()).collect();
        let is_same = stored == kept.iter().copied().collect::<BTreeSet<_>>();
        let outcome = self.planned_outcome(old.map(|_| is_same));

        // A list that differs is kept, but gets the entries that an earlier run had to skip.
        if outcome == ImportOutcome::Different {
            kept.retain(|entry| {
                self.findings
                    .was_skipped(Kind::Permission.within(key, entry).key())
            });
            if !kept.is_empty() {
                let all: Vec<&str> = stored.into_iter().chain(kept).collect();
                return (ImportOutcome::New, all.join(","));
            }
        }

        let kept = kept.join(",");
        (outcome, if keeps_all { value } else { kept })
    }
}
