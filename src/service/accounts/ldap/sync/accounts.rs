//! The part of a sync that concerns accounts: it plans the changes, holds back a mass change, and applies the rest.

use std::collections::HashSet;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_ldap::{Connection, LdapError};
use hearth_state::users::{DirectoryUser, EntryRename};
use hearth_state::{State, encoding};

use super::writes::{is_up_to_date, lock_users, update_users};
use super::{Phase, SyncRun, present_users};
use crate::ServiceError;
use crate::accounts::dependent_keys::deletion_obstacle;
use crate::accounts::ldap::identity::Bindings;
use crate::accounts::ldap::removal_guard::{baseline, is_mass_removal, is_mass_rename};
use crate::accounts::ldap::warnings::Warnings;
use crate::accounts::ldap::{DirectoryError, dn, user_entry};

/// The maximum number of users in one command, and their approximate maximum size in bytes.
const BATCH_SIZE: usize = 256;
const BATCH_BYTES: usize = 256 << 10;
/// How many bytes of changes a sync keeps while it plans. With more, it reads the users a second time.
const PLAN_BYTES: usize = 8 << 20;
/// The maximum number of accounts deleted in one sync.
const DELETIONS_MAX: usize = 1000;

impl SyncRun<'_> {
    /// Plans and applies the changes to accounts. Returns whether the removal of users is held.
    pub(super) async fn users(
        &mut self,
        connection: &mut Connection,
        failed: &impl Fn(LdapError) -> DirectoryError,
    ) -> Result<bool, ServiceError> {
        self.read_users(connection, failed).await?;
        self.hold_mass_rename();
        let is_held = self.hold_mass_removal(&Arc::clone(&self.state));

        let next = match is_held {
            true => Phase::Holding { new_users: 0 },
            false => Phase::Applying,
        };
        let planned = std::mem::replace(&mut self.phase, next);

        // Renames may have freed names for new users, and replacements are still to be created.
        let is_outdated = self.rename().await? || self.replacements > 0;
        match planned {
            Phase::Planning { batches, bytes } if bytes <= PLAN_BYTES && !is_outdated => {
                for batch in batches {
                    self.write_users(batch).await?;
                }
            }
            _ => {
                self.restart().await?;
                self.read_users(connection, failed).await?;
            }
        }
        self.report_identities();

        if let Phase::Holding { new_users } = self.phase {
            self.summary.hold_too(new_users, "new users");
            return Ok(true);
        }
        Ok(!self.handle_missing_users().await?)
    }

    async fn read_users(
        &mut self,
        connection: &mut Connection,
        failed: &impl Fn(LdapError) -> DirectoryError,
    ) -> Result<(), ServiceError> {
        let (settings, filter) = (self.settings, self.settings.all_users_filter());
        let bindings = Bindings::of(&self.state);
        for base in &settings.bases {
            let search = settings.search_users(base, &filter);
            let mut results = connection.search(search).await.map_err(failed)?;
            while let Some(entry) = results.next().await.map_err(failed)? {
                if let Some(mut found) = self.process_entry(&bindings, &entry) {
                    self.manager
                        .profiles
                        .map_vcard(&mut found.user, found.vcard)
                        .await?;
                    self.bytes += encoding::record(&found.user).len();
                    self.batch.push(found.user);
                }
                if self.batch.len() >= BATCH_SIZE || self.bytes >= BATCH_BYTES {
                    self.flush().await?;
                }
            }
            self.warnings.add_referrals(results.references);
        }
        self.summary.people = self.names.len();
        self.flush().await
    }

    /// Leaves all usernames as they are if too many have changed, which usually means a wrong setting.
    fn hold_mass_rename(&mut self) {
        let count = self.renames.len() + self.replacements;
        let known = baseline(
            self.state.users.directory_count(),
            self.last_completed(),
            count,
        );
        if self.is_confirmed || !is_mass_rename(known, count, self.threshold_percent()) {
            self.accepts_replacements = true;
            return;
        }
        let action = match self.replacements {
            0 => "rename their accounts",
            _ => "replace the accounts that have no id with empty ones",
        };
        self.summary.held.push(format!(
            "{count} of {known} users have a new username: check ldap.usernameField and ldap.usernameSuffix, or {action} with hearth directory sync --confirm"
        ));
        self.renames.clear();
        self.replacements = 0;
    }

    /// Returns whether too many users are missing, which usually means a wrong setting or a fault of the directory.
    fn hold_mass_removal(&mut self, state: &State) -> bool {
        let missing = self.missing_users(state).count();
        let known = baseline(self.known, self.last_completed(), missing);

        let is_held =
            !self.is_confirmed && is_mass_removal(known, missing, self.threshold_percent());
        if is_held {
            self.summary.hold(known, missing, "users");
        }
        is_held
    }

    fn missing_users<'s>(&'s self, state: &'s State) -> impl Iterator<Item = &'s Localpart> {
        present_users(state).filter(|name| !self.names.contains(*name))
    }

    /// How many users the last completed sync has left.
    fn last_completed(&self) -> Option<usize> {
        let users = self.state.nodes.synced_users()?;
        usize::try_from(users).ok()
    }

    /// Renames the accounts whose entries have a new username. Returns whether there were any.
    async fn rename(&mut self) -> Result<bool, ServiceError> {
        // One rename can free the name that another one needs.
        loop {
            let state = self.manager.backend.read_for(&self.caller).await?;
            let (mut claimed, before) = (HashSet::new(), self.summary.renamed);
            for rename in std::mem::take(&mut self.renames) {
                if state.users.contains(&rename.to) || !claimed.insert(rename.to.clone()) {
                    self.renames.push(rename);
                    continue;
                }
                match self
                    .manager
                    .rename_entry(&self.caller, rename.clone())
                    .await
                {
                    Ok(()) => self.summary.renamed += 1,
                    Err(ServiceError::Refused(_) | ServiceError::OverBudget(_)) => {
                        self.renames.push(rename)
                    }
                    Err(error) => return Err(error),
                }
            }
            if self.summary.renamed == before {
                return Ok(before > 0);
            }
        }
    }

    /// Prepares a second pass over the users.
    async fn restart(&mut self) -> Result<(), ServiceError> {
        self.state = self.manager.backend.read_for(&self.caller).await?;
        self.usernames_by_dn.clear();
        self.names.clear();
        self.primary_groups.clear();
        self.renames.clear();
        self.summary.reasons.clear();
        self.summary.left_out = 0;
        self.warnings = Warnings::default();
        Ok(())
    }

    fn report_identities(&mut self) {
        for EntryRename { from, to, .. } in std::mem::take(&mut self.renames) {
            self.summary.record_skipped(format!(
                "{from} is now {to} in the directory, but keeps the old username while another account has the new one"
            ));
        }
        self.summary.warnings = self.warnings.messages(self.settings);
    }

    /// Records a user. Returns the user if the account has to be created or updated.
    fn process_entry(
        &mut self,
        bindings: &Bindings,
        entry: &hearth_ldap::Entry,
    ) -> Option<user_entry::UserEntry> {
        let read = user_entry::read(self.settings, entry, Timestamp::now());
        let taken = read.and_then(|found| self.admit(bindings, found));
        taken.unwrap_or_else(|reason| {
            self.summary.record_skipped(reason);
            None
        })
    }

    /// Like [`SyncRun::process_entry`]. The error says why the entry gets no account.
    fn admit(
        &mut self,
        bindings: &Bindings,
        mut found: user_entry::UserEntry,
    ) -> Result<Option<user_entry::UserEntry>, String> {
        let rename = bindings.resolve(&self.state, &mut found);
        let (name, new) = (&found.user.username, &found.user.entry);
        let old = self.state.users.get(name);
        let former = old.and_then(|old| old.entry.as_ref());
        if former.is_some_and(|former| former.is_different_user(new)) {
            return Err(format!(
                "{} is a different person than the owner of the account {name}, and gets no account until that one is deleted",
                new.dn
            ));
        }
        if self.manager.is_shadowed(self.settings, &self.state, name) {
            return Err(format!(
                "{name} is the name of a local account, which is left unchanged"
            ));
        }
        let replaced = bindings.unbound_at(&new.dn);
        let replaced = replaced.filter(|_| old.is_none() && !self.accepts_replacements);
        let name = replaced.unwrap_or(name);
        self.replacements += usize::from(replaced.is_some());
        if !self.names.insert(name.clone()) {
            return Err(format!(
                "{} has the same username as another entry: {name}",
                new.dn
            ));
        }
        self.usernames_by_dn.insert(dn::key(&new.dn), name.clone());
        self.renames.extend(rename);
        self.warnings.add_user(&found);
        if let Some(sid) = &found.primary_group {
            let members = self.primary_groups.entry(sid.clone()).or_default();
            members.push(name.clone());
        }
        let needs_update = replaced.is_none() && !is_up_to_date(&self.state, &found.user);
        Ok(needs_update.then_some(found))
    }

    async fn flush(&mut self) -> Result<(), ServiceError> {
        let batch = std::mem::take(&mut self.batch);
        let batch_bytes = std::mem::take(&mut self.bytes);
        let Phase::Planning { batches, bytes } = &mut self.phase else {
            return self.write_users(batch).await;
        };

        *bytes += batch_bytes;
        batches.push(batch);
        if *bytes > PLAN_BYTES {
            batches.clear();
        }
        Ok(())
    }

    async fn write_users(
        &mut self,
        mut sync_users: Vec<DirectoryUser>,
    ) -> Result<(), ServiceError> {
        let is_new = |user: &DirectoryUser| !self.state.users.contains(&user.username);
        if let Phase::Holding { new_users } = &mut self.phase {
            *new_users += sync_users.extract_if(.., |user| is_new(user)).count();
        }

        let new = sync_users.iter().filter(|user| is_new(user)).count();
        self.summary.came += new;
        self.summary.changed += sync_users.len() - new;
        let adopts_local = self.settings.adopts;
        self.manager
            .write_remaining(&self.caller, |state| {
                update_users(state, &sync_users, adopts_local)
            })
            .await
    }

    /// Locks users who are missing from the directory, and deletes those missing for longer than
    /// the retention period. Returns `false` if the change is held for confirmation.
    async fn handle_missing_users(&mut self) -> Result<bool, ServiceError> {
        let state = self.manager.backend.read_for(&self.caller).await?;
        // A second reading can differ from the plan.
        if self.hold_mass_removal(&state) {
            return Ok(false);
        }

        let before = self.deletion_cutoff(&state);
        let long_gone = Vec::from_iter(state.users.after(None).filter_map(|(name, user)| {
            let since = user.entry.as_ref()?.missing_since?;
            (since < before?).then(|| name.clone())
        }));

        let missing = Vec::from_iter(self.missing_users(&state).cloned());
        self.summary.left = missing.len();
        for sync_users in missing.chunks(BATCH_SIZE) {
            self.manager
                .write_remaining(&self.caller, |state| lock_users(state, sync_users))
                .await?;
        }

        let mut deletions = 0;
        for name in long_gone {
            if deletions == DELETIONS_MAX {
                break;
            }
            if let Some(reason) = deletion_obstacle(&state, &name) {
                self.summary.warnings.push(reason);
                continue;
            }

            deletions += 1;
            let deleted = self
                .manager
                .users
                .delete_user(&self.caller, name.clone())
                .await;
            // Another node's sync may have deleted the account.
            if self
                .manager
                .backend
                .local_for(&self.caller)
                .users
                .contains(&name)
            {
                deleted?;
            }
            self.summary.removed += 1;
        }
        Ok(true)
    }
}
