//! Accounts by username, with counters and an index of delegated administrators.

use std::ops::Deref;
use std::sync::Arc;

use hearth_base::jid::Localpart;
use imbl::OrdSet;

use super::User;
use crate::changes::{PreviousValues, TrackedMap};

#[derive(Clone, Debug, Default)]
pub(crate) struct Accounts {
    by_name: TrackedMap<Localpart, Arc<User>>,
    without_sha256: usize,
    /// The accounts that have delegated permissions.
    delegated_admins: OrdSet<Localpart>,
    directory_count: usize,
    names_revision: Arc<NamesRevision>,
}

/// A cache key, compared by address. Two states that share one have the same usernames and display names.
#[derive(Debug, Default)]
pub(crate) struct NamesRevision;

impl Accounts {
    pub(crate) fn names_revision(&self) -> &Arc<NamesRevision> {
        &self.names_revision
    }

    /// See [`TrackedMap::track`].
    pub(crate) fn track(&mut self) {
        self.by_name.track();
    }

    /// See [`TrackedMap::finish_tracking`].
    pub(crate) fn tracked(&mut self) -> PreviousValues<Localpart, Arc<User>> {
        self.by_name.finish_tracking()
    }

    /// How many accounts [lack](User::lacks_sha256) SCRAM-SHA-256 credentials.
    pub(crate) fn without_sha256(&self) -> usize {
        self.without_sha256
    }

    /// How many accounts come from the directory.
    pub(crate) fn directory_count(&self) -> usize {
        self.directory_count
    }

    /// The usernames of all delegated administrators, in order.
    pub(crate) fn delegated_admins(&self) -> impl Iterator<Item = &Localpart> {
        self.delegated_admins.iter()
    }

    /// Faster than reading the account, because few have permissions.
    pub(crate) fn has_permissions(&self, name: &Localpart) -> bool {
        self.delegated_admins.contains(name)
    }

    /// Adds an account, or replaces it.
    pub(crate) fn insert(&mut self, name: Localpart, user: Arc<User>) {
        self.without_sha256 += usize::from(user.lacks_sha256());
        self.directory_count += usize::from(user.entry.is_some());
        match user.permissions {
            Some(_) => drop(self.delegated_admins.insert(name.clone())),
            None => drop(self.delegated_admins.remove(&name)),
        }
        let old = self.by_name.insert(name, Arc::clone(&user));
        if old.as_ref().is_none_or(|old| old.name != user.name) {
            self.names_revision = Arc::default();
        }
        self.decrement_counts(old.as_deref());
    }

    pub(crate) fn remove(&mut self, name: &Localpart) -> Option<Arc<User>> {
        self.delegated_admins.remove(name);
        let old = self.by_name.remove(name);
        if old.is_some() {
            self.names_revision = Arc::default();
        }
        self.decrement_counts(old.as_deref());
        old
    }

    fn decrement_counts(&mut self, old: Option<&User>) {
        self.without_sha256 -= usize::from(old.is_some_and(User::lacks_sha256));
        self.directory_count -= usize::from(old.is_some_and(|old| old.entry.is_some()));
    }
}

/// Read-only access, so that no change can bypass the counters.
impl Deref for Accounts {
    type Target = TrackedMap<Localpart, Arc<User>>;

    fn deref(&self) -> &Self::Target {
        &self.by_name
    }
}
