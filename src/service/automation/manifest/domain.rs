//! Translates the addresses in a manifest that was written for a cluster with another domain.
//!
//! A subdomain is local only if this cluster has, or gets, the same one. Any other may be that of another server, so it
//! stays as it is, with a warning.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::groupjid;
use hearth_base::jid::Domain;
use hearth_base::userref::{Reference, reference};
use hearth_state::State;
use hearth_state::properties::{ADMINS, JID_LISTS};
use hearth_state::services::domain_of;
use serde_json::Value;

use super::{Kind, Manifest};
use crate::Invalid;
use crate::common::domains::{DomainOwner, owner};
use crate::common::properties::DOMAIN;

pub(super) struct Translation {
    /// `None` if the manifest is for this cluster's domain.
    from: Option<Domain>,
    own: Domain,
    state: Arc<State>,
    declared_services: BTreeSet<Domain>,
    warnings: RefCell<BTreeSet<String>>,
}

impl Translation {
    pub(super) fn new(
        manifest: &Manifest,
        state: &Arc<State>,
        own: &Domain,
    ) -> Result<Self, Invalid> {
        let from = manifest.domain.as_deref().map(Domain::parse).transpose();
        let from = from.map_err(|_| Invalid::field(["domain"], "is not a domain"))?;
        let from = from.filter(|from| from != own);

        let services = manifest
            .section(Kind::Services)
            .unwrap_or_default()
            .into_iter();
        let label = |name: &str| {
            hearth_state::services::label(name, from.as_ref().unwrap_or(own)).to_owned()
        };
        Ok(Self {
            declared_services: services
                .filter_map(|(item, _)| domain_of(&label(&item.name), own))
                .collect(),
            from,
            own: own.clone(),
            state: Arc::clone(state),
            warnings: RefCell::default(),
        })
    }

    /// A domain, a JID, `@` and a domain, or a party of a rule. Other texts stay as they are.
    pub(super) fn address(&self, text: &str) -> String {
        let Some(from) = &self.from else {
            return text.to_owned();
        };

        let start = text.rfind(['@', ':']).map_or(0, |at| at + 1);
        let (prefix, domain) = text.split_at(start);
        let Ok(domain) = Domain::parse(domain) else {
            return text.to_owned();
        };
        if domain == *from {
            return format!("{prefix}{}", self.own);
        }
        if domain == self.own {
            self.warn(format!(
                "{domain} is another server for {from}, but is this cluster"
            ));
            return text.to_owned();
        }

        // This cluster's domain can be below the other one.
        let label = domain
            .strip_suffix(from.as_str())
            .and_then(|rest| rest.strip_suffix('.'));
        let Some(label) = label.filter(|_| !self.is_local(&domain)) else {
            return text.to_owned();
        };
        match domain_of(label, &self.own).filter(|local| self.is_local(local)) {
            Some(local) => format!("{prefix}{local}"),
            None => {
                self.warn(format!("{domain} is not translated to {}", self.own));
                text.to_owned()
            }
        }
    }

    fn is_local(&self, domain: &Domain) -> bool {
        self.declared_services.contains(domain)
            || owner(&self.state, &self.own, domain) != DomainOwner::Remote
    }

    /// A username or the name of a room is no address, even if it looks like a domain.
    pub(super) fn name_or_address(&self, text: &str) -> String {
        match text.contains('@') {
            true => self.address(text),
            false => text.to_owned(),
        }
    }

    pub(super) fn party(&self, text: &str) -> String {
        match text.split_once(':') {
            Some(("user", _)) => self.name_or_address(text),
            Some(("domain", _)) => self.address(text),
            _ => text.to_owned(),
        }
    }

    /// Translates the keys of the field that is an object of users.
    pub(super) fn users(&self, field: &str, fields: &mut Value) -> Result<(), Invalid> {
        let (Some(Value::Object(entries)), Some(_)) = (fields.get_mut(field), &self.from) else {
            return Ok(());
        };

        for (key, value) in std::mem::take(entries) {
            let translated = self.name_or_address(&key);
            if entries
                .get(&translated)
                .is_some_and(|other| *other != value)
            {
                let problem = format!(
                    "becomes {translated} in this cluster, like another entry with a different value"
                );
                return Err(Invalid::field([field, &key], problem));
            }
            entries.insert(translated, value);
        }
        Ok(())
    }

    pub(super) fn property(&self, key: &str, value: String) -> String {
        let Some(from) = self
            .from
            .as_ref()
            .filter(|from| value.to_lowercase().contains(from.as_str()))
        else {
            return value;
        };

        if key == DOMAIN.key {
            return self.address(&value);
        }
        if key != ADMINS && !JID_LISTS.contains(&key) {
            self.warn(format!(
                "{from} in the value is not translated to {}",
                self.own
            ));
            return value;
        }

        let entry = |entry: &str| match reference(entry.trim()) {
            Ok(Reference::Group(name)) => groupjid::encode(&name, &self.own).to_string(),
            _ => self.name_or_address(entry.trim()),
        };
        Vec::from_iter(value.split(',').map(entry)).join(",")
    }

    fn warn(&self, finding: String) {
        let warning = finding + "; check that it is right for this cluster";
        self.warnings.borrow_mut().insert(warning);
    }

    /// The warnings since the last call, about what was left as it is.
    pub(super) fn take_warnings(&self) -> impl Iterator<Item = String> {
        self.warnings.take().into_iter()
    }
}
