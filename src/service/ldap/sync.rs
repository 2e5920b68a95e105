//! LDAP sync: reads all users and groups from the directory and proposes the differences.
//!
//! It reads all users before it writes anything, so that it can hold back a mass change. Nothing is written if
//! nothing has changed.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::jid::Localpart;
use hearth_ldap::{Connection, LdapError, Server};
use hearth_state::users::{Command as User, DirectoryUser, EntryRename, SyncBatch};
use hearth_state::{Authority, Command, Item, State, encoding, nodes};

use super::LdapManager;
use super::conditional::ConditionalWrite;
use super::identity::Bindings;
use super::removal_guard::{baseline, is_mass_removal, is_mass_rename};
use super::settings::Settings;
use super::summary::Summary;
use super::warnings::Warnings;
use super::{DirectoryError, dn, no_servers, user_entry};
use crate::backend::Request;
use crate::properties::{LDAP_LEAVERS_PERCENT, LDAP_REMOVAL_DAYS};
use crate::{AuditText, Caller, ServiceError, communication_rules};

/// The maximum number of users in one command, and their approximate maximum size in bytes.
const BATCH_SIZE: usize = 256;
const BATCH_BYTES: usize = 256 << 10;
/// How many bytes of changes a sync keeps while it plans. With more, it reads the users a second time.
const PLAN_BYTES: usize = 8 << 20;
/// The maximum number of accounts deleted in one sync.
const DELETIONS_MAX: usize = 1000;

/// The state of a sync in progress.
pub(super) struct SyncRun<'r> {
    pub(super) manager: &'r LdapManager,
    pub(super) settings: &'r Settings,
    pub(super) caller: Caller,
    pub(super) state: Arc<State>,
    pub(super) summary: Summary,
    /// Whether an operator has confirmed mass changes.
    pub(super) is_confirmed: bool,
    /// The usernames of all users found, by DN.
    pub(super) usernames_by_dn: HashMap<dn::DnKey, Localpart>,
    pub(super) names: HashSet<Localpart>,
    /// The users of each primary group, by its SID.
    pub(super) primary_groups: HashMap<Vec<u8>, Vec<Localpart>>,
    renames: Vec<EntryRename>,
    /// How many accounts without an id have a new username at their DN. They cannot be renamed, so
    /// their entries get new accounts, once it is known that there are few.
    replacements: usize,
    accepts_replacements: bool,
    /// How many accounts had an entry before this sync.
    known: usize,
    phase: Phase,
    warnings: Warnings,
    batch: Vec<DirectoryUser>,
    bytes: usize,
}

/// What happens to the accounts that have to be created or updated.
enum Phase {
    /// They are collected in batches, while they fit.
    Planning {
        batches: Vec<Vec<DirectoryUser>>,
        bytes: usize,
    },
    Applying,
    /// Existing accounts are updated, because that revokes access. New ones wait for the confirmation, and are counted.
    Holding {
        new_users: usize,
    },
}

impl LdapManager {
    /// Syncs from the first server that works.
    pub(super) async fn sync_with_failover(
        &self,
        caller: Option<&Caller>,
        is_confirmed: bool,
    ) -> Result<Summary, ServiceError> {
        let mut last = self.directory.last_sync.lock().await;
        let state = match caller {
            Some(caller) => self.backend.read_for(caller).await?,
            None => self.backend.read().await?,
        };
        let settings = Settings::read(&state)?;
        let settings = settings.ok_or_else(super::not_configured)?;
        let mut outcome = Err(no_servers().into());
        for server in self.directory.failover_order(&settings) {
            let connection = match self.open_directory(&settings, server).await {
                Ok(connection) => connection,
                Err(error) if error.is_server_failure() => {
                    tracing::warn!(%error, "an LDAP server failed during a sync");
                    outcome = Err(error.into());
                    continue;
                }
                Err(error) => return Err(error.into()),
            };
            let has_failed = AtomicBool::new(false);
            let source = (server, connection, &has_failed);
            outcome = self
                .sync_from(source, &settings, caller, is_confirmed, &mut last)
                .await;
            if outcome.is_ok() && !caller.is_some_and(Caller::is_dry_run) {
                self.directory.prefer(server);
            }
            if !has_failed.into_inner() {
                break;
            }
        }
        outcome
    }

    /// Syncs from one server. Sets `has_failed` if the next server should be tried.
    pub(super) async fn sync_from(
        &self,
        (server, mut connection, has_failed): (&Server, Connection, &AtomicBool),
        settings: &Settings,
        caller: Option<&Caller>,
        is_confirmed: bool,
        last: &mut Summary,
    ) -> Result<Summary, ServiceError> {
        let state = match caller {
            Some(caller) => self.backend.read_for(caller).await?,
            None => self.backend.read().await?,
        };
        let mut run = SyncRun {
            manager: self,
            settings,
            caller: match caller {
                None => Caller::new("directory", connection.peer, "LDAP"),
                // The caller only triggers the sync. The changes come from the directory, so they
                // have full authority.
                Some(caller) => Caller {
                    authority: Authority::Full,
                    idempotency_key: None,
                    condition: None,
                    ..caller.clone()
                },
            },
            known: present_users(&state).count(),
            phase: Phase::Planning {
                batches: Vec::new(),
                bytes: 0,
            },
            state,
            summary: Summary::default(),
            is_confirmed,
            usernames_by_dn: HashMap::new(),
            names: HashSet::new(),
            primary_groups: HashMap::new(),
            renames: Vec::new(),
            replacements: 0,
            accepts_replacements: is_confirmed,
            warnings: Warnings::default(),
            batch: Vec::new(),
            bytes: 0,
        };
        let failed = |error: LdapError| {
            has_failed.store(error.is_server_failure(), Ordering::Relaxed);
            DirectoryError::at(server, error)
        };
        let is_held = run.users(&mut connection, &failed).await?;
        // Users who are missing by mistake must not be removed from their groups.
        run.groups(&mut connection, &failed, is_held).await?;
        run.record_completion().await?;
        let lost = communication_rules::lost_group_warning(&self.backend.local_for(&run.caller));
        run.summary.warnings.extend(lost);
        let SyncRun {
            caller, summary, ..
        } = run;
        if summary.warnings != last.warnings && !caller.is_dry_run() {
            for warning in &summary.warnings {
                tracing::warn!("LDAP sync: {warning}");
            }
        }
        if !summary.held.is_empty() && summary.held != last.held {
            let text = AuditText::with_details(
                "LDAP sync is waiting for confirmation",
                summary.held.clone(),
            );
            let note = Command::Audit(hearth_state::audit::Command::WriteEntry);
            self.backend
                .execute(Request::audited(&caller, text, note))
                .await?;
        }
        if !caller.is_dry_run() {
            last.clone_from(&summary);
        }
        Ok(summary)
    }

    /// Creates or updates one account without waiting for the next sync.
    pub(super) async fn sync_user(
        &self,
        caller: &Caller,
        text: AuditText,
        found: user_entry::UserEntry,
    ) -> Result<(), ServiceError> {
        let mut user = found.user;
        self.profiles.map_vcard(&mut user, found.vcard).await?;
        let command = User::SyncFromDirectory(SyncBatch {
            users: vec![user],
            adopts_local: false,
        });
        self.backend
            .execute(Request::audited(caller, text, Command::Users(command)))
            .await
    }
}

impl SyncRun<'_> {
    /// Plans and applies the changes to accounts. Returns whether the removal of users is held.
    async fn users(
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

    async fn record_completion(&self) -> Result<(), ServiceError> {
        let state = self.manager.backend.local();
        let users = present_users(&state).count() as u64;

        let is_completed = self.summary.held.is_empty() && !self.caller.is_dry_run();
        if !is_completed
            || !state.rules().records_completed_syncs()
            || state.nodes.synced_users() == Some(users)
        {
            return Ok(());
        }
        let record = Command::Nodes(nodes::Command::RecordSync(users));
        self.manager
            .backend
            .execute(Request::untracked(record))
            .await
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
        for name in long_gone.into_iter().take(DELETIONS_MAX) {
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

    /// Users missing since before this time are deleted. `None` if deletion is disabled.
    pub(super) fn deletion_cutoff(&self, state: &State) -> Option<Timestamp> {
        let days = Some(LDAP_REMOVAL_DAYS.get(state)).filter(|days| *days > 0)?;
        Some(Timestamp::now().earlier(DAY * days))
    }

    /// The percentage of users that may go missing in one sync without confirmation.
    pub(super) fn threshold_percent(&self) -> usize {
        LDAP_LEAVERS_PERCENT.get(&self.state).into()
    }
}

/// The directory accounts that no sync has locked as missing.
fn present_users(state: &State) -> impl Iterator<Item = &Localpart> {
    state.users.after(None).filter_map(|(name, user)| {
        let entry = user.entry.as_ref()?;
        entry.missing_since.is_none().then_some(name)
    })
}

/// Whether the account already matches the user's directory entry.
fn is_up_to_date(state: &State, user: &DirectoryUser) -> bool {
    let (name, new) = (&user.username, &user.entry);
    let former = state.users.get(name).and_then(|old| old.entry.as_ref());
    former.is_some_and(|former| {
        // A different photo was set while no directory was configured.
        let shows_photo =
            former.photo.is_none() || former.photo.as_ref() == state.vcards.photo(name);
        former.digest == new.digest
            && former.id == new.id
            && former.password_fingerprint == new.password_fingerprint
            && former.missing_since.is_none()
            && shows_photo
    })
}

/// Creates or updates the accounts that are not up to date.
fn update_users(
    state: &State,
    batch: &[DirectoryUser],
    adopts_local: bool,
) -> Option<ConditionalWrite> {
    let outdated = batch.iter().filter(|user| !is_up_to_date(state, user));
    let users: Vec<DirectoryUser> = outdated.cloned().collect();
    let item = Item::User(users.first()?.username.clone());
    let (mut new, mut changed) = (Vec::new(), Vec::new());
    for user in &users {
        match state.users.contains(&user.username) {
            true => changed.push(user.username.as_str()),
            false => new.push(user.username.as_str()),
        }
    }
    let lines = [
        format!("new = {}", new.join(", ")),
        format!("changed = {}", changed.join(", ")),
    ];
    let summary = format!(
        "{} people came from the directory, and {} changed",
        new.len(),
        changed.len()
    );
    Some(ConditionalWrite {
        item,
        text: AuditText::with_details(summary, lines),
        command: Command::Users(User::SyncFromDirectory(SyncBatch {
            users,
            adopts_local,
        })),
    })
}

/// Locks the missing users who are not yet marked as such.
fn lock_users(state: &State, missing: &[Localpart]) -> Option<ConditionalWrite> {
    let is_unmarked = |name: &&Localpart| {
        let entry = state.users.get(name).and_then(|user| user.entry.as_ref());
        entry.is_some_and(|entry| entry.missing_since.is_none())
    };
    let users: Vec<Localpart> = missing.iter().filter(is_unmarked).cloned().collect();
    let item = Item::User(users.first()?.clone());
    let names: Vec<&str> = users.iter().map(Localpart::as_str).collect();
    let summary = format!(
        "{} people have left the directory, and are locked",
        users.len()
    );
    let text = AuditText::with_details(summary, names.join(", "));
    let command = Command::Users(User::MarkMissing(users));
    Some(ConditionalWrite {
        item,
        text,
        command,
    })
}
