//! Accounts by username, with counters and an index of delegated administrators.

use std::ops::Deref;
use std::sync::Arc;

use hearth_base::jid::Localpart;
use imbl::OrdSet;

use super::User;
use crate::changes::{Before, TrackedMap};

#[derive(Clone, Debug, Default)]
pub struct Accounts {
    by_name: TrackedMap<Localpart, Arc<User>>,
    without_sha256: usize,
    /// The accounts that have delegated permissions.
    assistants: OrdSet<Localpart>,
    of_directory: usize,
}

impl Accounts {
    /// See [`TrackedMap::track`].
    pub fn track(&mut self) {
        self.by_name.track();
    }

    /// See [`TrackedMap::tracked`].
    pub fn tracked(&mut self) -> Before<Localpart, Arc<User>> {
        self.by_name.tracked()
    }

    /// How many accounts [lack](User::lacks_sha256) SCRAM-SHA-256 credentials.
    pub fn without_sha256(&self) -> usize {
        self.without_sha256
    }

    /// How many accounts come from the directory.
    pub fn of_directory(&self) -> usize {
        self.of_directory
    }

    /// The usernames of all delegated administrators, in order.
    pub fn assistants(&self) -> impl Iterator<Item = &Localpart> {
        self.assistants.iter()
    }

    /// Adds an account, or replaces it.
    pub fn insert(&mut self, name: Localpart, user: Arc<User>) {
        self.without_sha256 += usize::from(user.lacks_sha256());
        self.of_directory += usize::from(user.entry.is_some());
        match user.rights {
            Some(_) => drop(self.assistants.insert(name.clone())),
            None => drop(self.assistants.remove(&name)),
        }
        let old = self.by_name.insert(name, user);
        self.forget(old.as_deref());
    }

    pub fn remove(&mut self, name: &Localpart) -> Option<Arc<User>> {
        self.assistants.remove(name);
        let old = self.by_name.remove(name);
        self.forget(old.as_deref());
        old
    }

    fn forget(&mut self, old: Option<&User>) {
        self.without_sha256 -= usize::from(old.is_some_and(User::lacks_sha256));
        self.of_directory -= usize::from(old.is_some_and(|old| old.entry.is_some()));
    }
}

/// Read-only access, so that no change can bypass the counters.
impl Deref for Accounts {
    type Target = TrackedMap<Localpart, Arc<User>>;

    fn deref(&self) -> &Self::Target {
        &self.by_name
    }
}
