//! Imports system properties. Those that grant permissions keep only the users and groups that
//! exist here.

use std::collections::BTreeSet;

use hearth_base::userref::{Reference, reference};
use hearth_state::Command;
use hearth_state::properties::{ADMIN_GROUP, ADMINS, Command as Properties, JID_LISTS};

use super::holders::{REASSIGNED, skipped};
use super::line::Property;
use super::{Done, Fate, Fates, Plan, Run, ServiceError};
use crate::Invalid;

/// The report key for skipped entries of permission lists.
const RIGHTS: &str = "rights";
const PROPERTIES: &str = "properties";

fn entries(list: &str) -> impl Iterator<Item = &str> {
    let entries = list.split(',').map(str::trim);
    entries.filter(|entry| !entry.is_empty())
}

impl Run<'_> {
    pub(super) async fn properties(
        &mut self,
        all: impl Iterator<Item = Property>,
        done: &mut Done,
    ) -> Result<Fates, ServiceError> {
        let mut plans = Vec::new();
        for property in all {
            let key = property.key.clone();
            plans.push(match self.plan_property(property, done) {
                Ok(plan) => plan,
                Err(why) => (key, Fate::Refused(why.to_string()), Vec::new()),
            });
        }
        self.carry_out(plans).await
    }

    fn plan_property(&self, property: Property, done: &mut Done) -> Result<Plan, Invalid> {
        let Property {
            key,
            value,
            replaces,
        } = property;
        let value = self.service.checked(&key, value);
        let value = value.map_err(|why| Invalid::Import(why.to_string()))?;
        let (fate, value) = if key == ADMINS || JID_LISTS.contains(&key.as_str()) {
            self.plan_rights(&key, value, done)
        } else if key == ADMIN_GROUP && self.history.is_released_group(&value) {
            (Fate::Skipped(Some(REASSIGNED.into())), value)
        } else {
            let old = self.state.properties.value(&key);
            (self.fate(old.map(|old| old == value)), value)
        };
        let fate = match fate {
            Fate::Different if replaces => Fate::Replaced,
            fate => fate,
        };
        let name = key.clone();
        let set = Command::Properties(Properties::Set { key, value });
        let command = matches!(fate, Fate::New | Fate::Replaced).then_some(set);
        Ok((name, fate, Vec::from_iter(command)))
    }

    /// The outcome for a list of users and groups, and the value to store.
    fn plan_rights(&self, key: &str, value: String, done: &mut Done) -> (Fate, String) {
        let (mut kept, mut left_out) = (Vec::new(), Vec::new());
        for entry in entries(&value) {
            let (name, why) = match reference(entry) {
                Ok(Reference::Jid(jid)) => (jid.to_string(), self.why_skip_jid(&jid)),
                Ok(Reference::Group(name)) => (name.clone(), self.why_skip_group(&name)),
                _ => (entry.to_owned(), None),
            };
            match why {
                Some(why) => left_out.push(skipped(format!("{name} in {key}"), why)),
                None => kept.push(entry),
            }
        }
        let is_whole = left_out.is_empty();
        done.add(RIGHTS, left_out);
        // In particular, the current administrators are kept if none of those in the dump exists
        // here.
        if kept.is_empty() && !is_whole {
            return (Fate::Skipped(None), String::new());
        }
        let old = self.state.properties.value(key);
        let stored: BTreeSet<&str> = entries(old.unwrap_or_default()).collect();
        let is_same = stored == kept.iter().copied().collect::<BTreeSet<_>>();
        let fate = self.fate(old.map(|_| is_same));
        if fate == Fate::Different {
            kept.retain(|entry| !stored.contains(entry) && self.was_skipped(entry));
            if !kept.is_empty() {
                let all: Vec<&str> = stored.into_iter().chain(kept).collect();
                return (Fate::New, all.join(","));
            }
        }
        let kept = kept.join(",");
        (fate, if is_whole { value } else { kept })
    }

    /// Whether the last import of properties skipped this entry. Groups have no creation time, so
    /// for them it is enough that it skipped any.
    fn was_skipped(&self, entry: &str) -> bool {
        match reference(entry) {
            Ok(Reference::Jid(jid)) => self.is_newer_than_import(&jid, PROPERTIES),
            Ok(Reference::Group(_)) => {
                let skipped = self.history.last_report(RIGHTS);
                skipped.is_some() && skipped == self.history.last_report(PROPERTIES)
            }
            _ => false,
        }
    }
}
