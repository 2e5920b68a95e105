//! LDAP sync: reads all users and groups from the directory and proposes the differences.
//!
//! It reads all users before it writes anything, so that it can hold back a mass change. Nothing is written if
//! nothing has changed.

mod accounts;
mod writes;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use hearth_base::addresses::ClientAddress;
use hearth_base::clock::{DAY, Timestamp};
use hearth_base::jid::Localpart;
use hearth_ldap::{Connection, LdapError, Server};
use hearth_state::users::{Command as User, DirectoryUser, EntryRename, SyncBatch};
use hearth_state::{Authority, Command, State, nodes};

use super::settings::Settings;
use super::summary::Summary;
use super::warnings::Warnings;
use super::{DirectoryError, LdapManager, dn, no_servers, user_entry};
use crate::chat::communication_rules;
use crate::common::backend::Request;
use crate::common::properties::{LDAP_LEAVERS_PERCENT, LDAP_REMOVAL_DAYS};
use crate::{AuditText, Caller, ServiceError};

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
            // A caller only triggers the sync. The changes come from the directory, so they have full
            // authority, and a revocation there waits for no confirmation.
            caller: Caller {
                authority: Authority::Full,
                idempotency_key: None,
                condition: None,
                refuses_lockout: false,
                ..match caller {
                    Some(caller) => caller.clone(),
                    None => Caller::new("directory", ClientAddress::Known(connection.peer), "LDAP"),
                }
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
    async fn record_completion(&self) -> Result<(), ServiceError> {
        let state = self.manager.backend.local();
        let users = present_users(&state).count() as u64;

        let is_completed = self.summary.held.is_empty() && !self.caller.is_dry_run();
        if !is_completed || state.nodes.synced_users() == Some(users) {
            return Ok(());
        }
        let record = Command::Nodes(nodes::Command::RecordSync(users));
        self.manager
            .backend
            .execute(Request::untracked(record))
            .await
    }

    /// Users missing since before this time are deleted. `None` if deletion is disabled.
    pub(super) fn deletion_cutoff(&self, state: &State) -> Option<Timestamp> {
        let days = Some(LDAP_REMOVAL_DAYS.get(state)).filter(|days| *days > 0)?;
        Some(
            state
                .nodes
                .deletion_time(Timestamp::now())
                .earlier(DAY * days),
        )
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
