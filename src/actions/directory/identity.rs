//! Ties accounts and groups to directory entries by an id that survives renames and is never reused.

use std::collections::HashMap;

use sha2::{Digest, Sha256};

use super::person::Found;
use super::settings::Settings;
use crate::actions::{AuditText, Caller, Service, ServiceError};
use crate::base::jid::Localpart;
use crate::ldap;
use crate::state::users::{Command as User, EntryId, EntryRename};
use crate::state::{Command, State};

/// The id of an entry: a hash of the first id attribute that it has.
pub fn id_of(settings: &Settings, entry: &ldap::Entry) -> Option<EntryId> {
    let value = settings
        .id_attributes
        .iter()
        .find_map(|name| entry.values(name).first())?;
    let hash: [u8; 32] = Sha256::digest(value).into();
    hash.first_chunk().copied()
}

/// The warning about entries without an id.
pub fn missing_ids(settings: &Settings, count: usize) -> Option<String> {
    (count > 0 && !settings.id_attributes.is_empty()).then(|| {
        format!(
            "{count} entries have no {} and are identified by username, so a new user with a former user's name gets that account: let ldap.adminDN read the attribute, or set ldap.idField",
            settings.id_attributes.join(" or ")
        )
    })
}

/// The accounts that are bound to an entry.
#[derive(Debug)]
pub struct Bindings(HashMap<EntryId, Localpart>);

impl Bindings {
    pub fn of(state: &State) -> Self {
        let users = state.users.after(None);
        let bound = users.filter_map(|(name, user)| Some((user.entry.as_ref()?.id?, name.clone())));
        Self(bound.collect())
    }

    /// Gives `found` the username that its account has now. Returns the rename that is due if the
    /// entry no longer has that name.
    pub fn resolve(&self, state: &State, found: &mut Found) -> Option<EntryRename> {
        let person = &mut found.person;
        let id = person.entry.id?;
        let namesake = state.users.get(&person.username);
        if namesake.and_then(|user| user.entry.as_ref()?.id) == Some(id) {
            return None;
        }
        let from = self.0.get(&id)?.clone();
        let to = std::mem::replace(&mut person.username, from.clone());
        (!found.usernames.contains(&from)).then_some(EntryRename { id, from, to })
    }
}

impl Service {
    pub(super) async fn rename_entry(
        &self,
        caller: &Caller,
        rename: EntryRename,
    ) -> Result<(), ServiceError> {
        let text = AuditText::with(
            format!("edited user {}", rename.from),
            format!("renamed to {} in the directory", rename.to),
        );
        self.act(caller, text, Command::Users(User::RenameEntry(rename)))
            .await
    }
}
