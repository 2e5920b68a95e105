//! Checks that the properties which grant a role name only accounts and groups that exist.
//!
//! A role is stored under a name, so one that nobody has would go to whoever gets that name later.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use hearth_base::groupjid;
use hearth_base::jid::{BareJid, Domain};
use hearth_base::userref::{Reference, reference};
use hearth_state::properties::{ADMINS, JID_LISTS};
use hearth_state::{State, is_guarded_property};

use crate::common::group_names;
use crate::common::names::Named;
use crate::common::properties::ADMIN_GROUP;
use crate::{Backend, Caller, Invalid, ServiceError};

/// Knows the accounts and groups that a later sync will create.
pub(crate) trait ExternalDirectory: Send + Sync {
    /// For each of `names`, the account or group as the directory spells it, if it has one.
    fn find<'a>(
        &'a self,
        names: &'a [Named],
    ) -> BoxFuture<'a, Result<Vec<Option<Named>>, ServiceError>>;
}

pub(crate) struct RoleChecker {
    backend: Arc<Backend>,
    directory: Option<Arc<dyn ExternalDirectory>>,
}

impl RoleChecker {
    pub(crate) fn new(
        backend: &Arc<Backend>,
        directory: Option<Arc<dyn ExternalDirectory>>,
    ) -> Self {
        Self {
            backend: Arc::clone(backend),
            directory,
        }
    }

    /// The value to store for a property, which has each new group under its [stored name](group_names). Entries that
    /// the property has already are not checked.
    ///
    /// # Errors
    /// A new entry names nobody, or the cluster or the directory is unavailable.
    pub(crate) async fn checked(
        &self,
        caller: &Caller,
        key: &str,
        value: String,
    ) -> Result<String, ServiceError> {
        let is_list = key == ADMINS || JID_LISTS.contains(&key);
        let grants_role = (is_list || key == ADMIN_GROUP.key) && !value.trim().is_empty();

        // The state machine refuses such a caller, who must not learn from the error which names exist.
        let is_forbidden = || is_guarded_property(key) && !caller.authority.is_administrator();
        if !grants_role || is_forbidden() {
            return Ok(value);
        }

        // Boxed, so that the future of every other property's write stays small.
        let state = self.backend.read_for(caller).await?;
        match is_list {
            true => Box::pin(self.checked_list(&state, key, value)).await,
            false => Box::pin(self.checked_admin_group(&state, value)).await,
        }
    }

    async fn checked_admin_group(
        &self,
        state: &State,
        name: String,
    ) -> Result<String, ServiceError> {
        let key = ADMIN_GROUP.key;
        if state.properties.value(key) == Some(name.as_str()) {
            return Ok(name);
        }

        match self.find(state, &[Named::Group(name.clone())]).await?.pop() {
            Some(Some(Named::Group(found))) => Ok(found),
            // COMPAT(openfire): the unset property is listed with Openfire's default, which names no group here.
            // Writing that back must not make it name one.
            _ if ADMIN_GROUP.get(state) == Some(name.as_str()) => Ok(String::new()),
            _ => Err(missing(state, self.backend.domain(), key, &Named::Group(name)).into()),
        }
    }

    async fn checked_list(
        &self,
        state: &State,
        key: &str,
        list: String,
    ) -> Result<String, ServiceError> {
        let own = self.backend.domain();
        let stored = state.properties.value(key).unwrap_or_default();
        let stored = BTreeSet::from_iter(
            stored
                .split(',')
                .filter_map(|entry| holder(key, entry, own)),
        );

        let mut entries = Vec::from_iter(list.split(',').map(str::to_owned));
        let mut positions = Vec::new();
        let mut new = Vec::new();
        for (position, entry) in entries.iter().enumerate() {
            if let Some(named) = holder(key, entry, own).filter(|named| !stored.contains(named)) {
                positions.push(position);
                new.push(named);
            }
        }

        let found = self.find(state, &new).await?;
        for ((position, typed), found) in positions.into_iter().zip(new).zip(found) {
            match &found {
                None => return Err(missing(state, own, key, &typed).into()),
                // A user of another server can administer a service, but not this server. It is a misspelt domain.
                Some(Named::Remote(_)) if key == ADMINS => {
                    return Err(missing(state, own, key, &typed).into());
                }
                Some(group @ Named::Group(name)) if *group != typed => {
                    entries[position] = groupjid::encode(name, own).to_string();
                }
                Some(_) => {}
            }
        }
        Ok(entries.join(","))
    }

    /// What each name refers to. An exact match wins, here or else in the directory.
    async fn find(
        &self,
        state: &State,
        names: &[Named],
    ) -> Result<Vec<Option<Named>>, ServiceError> {
        let is_here = |named: &Named| match named {
            Named::Account(name) => state.users.contains(name),
            Named::Group(name) => state.groups.contains(name),
            // Only their own server knows them.
            Named::Domain(_) | Named::Remote(_) => true,
        };

        let mut absent = names.to_vec();
        absent.retain(|named| !is_here(named));
        let mut in_directory = match &self.directory {
            Some(directory) if !absent.is_empty() => directory.find(&absent).await?.into_iter(),
            _ => Vec::new().into_iter(),
        };

        let mut found = Vec::with_capacity(names.len());
        for named in names {
            let other = match is_here(named) {
                true => Some(named.clone()),
                false => in_directory.next().flatten(),
            };
            found.push(match named {
                Named::Group(typed) if other.as_ref() != Some(named) => {
                    group_names::resolve(state, typed)?
                        .map(Named::Group)
                        .or(other)
                }
                _ => other,
            });
        }
        Ok(found)
    }
}

/// Who an entry of the list `key` gives the role to.
fn holder(key: &str, entry: &str, own: &Domain) -> Option<Named> {
    if key == ADMINS {
        return Some(Named::of_jid(&BareJid::parse(entry.trim()).ok()?, own));
    }

    match reference(entry.trim()).ok()? {
        Reference::Jid(jid) => Some(Named::of_jid(&jid, own)),
        Reference::Group(name) => Some(Named::Group(name)),
        Reference::GroupOrName(_) => None,
    }
}

fn missing(state: &State, own: &Domain, key: &str, named: &Named) -> Invalid {
    let what = match named {
        Named::Group(name) => format!("group {name:?}"),
        account => format!("account for {}", account.exact(own)),
    };
    let places = match state.properties.has_directory() {
        true => " here or in the directory",
        false => "",
    };
    Invalid::Request(format!(
        "cannot set {key}: there is no {what}{places}; check the spelling, or create it first"
    ))
}
