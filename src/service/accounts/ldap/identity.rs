//! Ties accounts to directory entries by an id that survives renames and is never reused.

use std::collections::HashMap;

use hearth_base::jid::Localpart;
use hearth_state::users::{Command as User, EntryId, EntryRename};
use hearth_state::{Command, State};

use super::LdapManager;
use super::settings::Settings;
use super::user_entry::UserEntry;
use crate::chat::audit::rename_text;
use crate::common::backend::Request;
use crate::{Caller, ServiceError};

/// An index from directory entries to their accounts.
#[derive(Debug, Default)]
pub(crate) struct Bindings {
    by_id: HashMap<EntryId, Localpart>,
    /// Current accounts that have no id.
    by_dn: HashMap<Box<str>, Localpart>,
}

impl Bindings {
    pub(crate) fn of(state: &State) -> Self {
        let mut bindings = Self::default();
        for (name, user) in state.users.after(None) {
            let Some(entry) = &user.entry else {
                continue;
            };
            if let Some(id) = entry.id {
                bindings.by_id.insert(id, name.clone());
            } else if entry.missing_since.is_none() {
                bindings.by_dn.insert(entry.dn.clone(), name.clone());
            }
        }
        bindings
    }

    /// The account without an id that was last synced from this DN.
    pub(crate) fn unbound_at(&self, dn: &str) -> Option<&Localpart> {
        self.by_dn.get(dn)
    }

    /// Gives `found` the username that its account has now. Returns the rename that is due if the
    /// entry no longer has that name.
    pub(crate) fn resolve(&self, state: &State, found: &mut UserEntry) -> Option<EntryRename> {
        let user = &mut found.user;
        let unbound = self.unbound_at(&user.entry.dn);
        if let Some(name) = unbound.filter(|name| found.usernames.contains(name)) {
            user.username = name.clone();
        }

        let id = user.entry.id?;
        let same_name = state.users.get(&user.username);
        if same_name.and_then(|user| user.entry.as_ref()?.id) == Some(id) {
            return None;
        }

        let from = self.by_id.get(&id)?.clone();
        let to = std::mem::replace(&mut user.username, from.clone());
        (!found.usernames.contains(&from)).then_some(EntryRename { id, from, to })
    }
}

impl LdapManager {
    /// Whether a local account has this name, and keeps it in a sync.
    pub(super) fn is_shadowed(&self, settings: &Settings, state: &State, name: &Localpart) -> bool {
        let is_local = state.users.get(name).is_some_and(|user| user.is_local());
        is_local && (!settings.adopts || state.has_administrator_role(name, self.backend.domain()))
    }

    pub(super) async fn rename_entry(
        &self,
        caller: &Caller,
        rename: EntryRename,
    ) -> Result<(), ServiceError> {
        let text = rename_text(&rename.from, &rename.to, " in the directory");
        self.backend
            .execute(Request::audited(
                caller,
                text,
                Command::Users(User::RenameEntry(rename)),
            ))
            .await
    }
}
