//! Schedules the LDAP sync on the leader, and repeats a manual one that has failed or is held.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::clock::Timestamp;
use hearth_base::jid::BareJid;
use hearth_base::telemetry::health::Check;
use hearth_base::telemetry::metrics::DirectorySyncResult;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_state::State;
use hearth_state::groups::PresumedGroup;
use sha2::{Digest, Sha256};

use super::{LdapManager, SyncAttempt};
use crate::common::properties::LDAP_SYNC_MINUTES;

/// The name of the worker in the status of a node.
pub const SYNC_WORKER: &str = "ldap-sync";
/// How often the leader checks whether a sync is due. Changed settings must be stable for this long.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The delay after a sync that failed or was held.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

pub(crate) fn start_sync(manager: &Arc<LdapManager>) {
    let task = LdapSync {
        manager: Arc::clone(manager),
        settings: None,
        due: Instant::now(),
        ungrouped: BTreeSet::new(),
    };
    let worker = Worker::leader_only(SYNC_WORKER)
        .checks(&[Check::LdapSync])
        .every(POLL_INTERVAL);
    manager.backend.workers().spawn(worker, task);
    let worker = Worker::per_node("ldap-retry").every(POLL_INTERVAL);
    manager.backend.spawn_worker(worker, manager, retry);
}

/// Keeps the finding of a manual sync current. The leader's own retries come sooner.
async fn retry(manager: Arc<LdapManager>) -> RunResult {
    let findings = manager.backend.findings();
    if !manager.backend.local().properties.has_directory() {
        findings.clear(Check::LdapSync);
    }
    let is_due =
        |last: SyncAttempt| last.at.later(RETRY_INTERVAL + 2 * POLL_INTERVAL) <= Timestamp::now();
    if !findings.has(Check::LdapSync) || !manager.last_attempt().is_some_and(is_due) {
        return Ok(Next::Skipped);
    }
    let _ = manager.sync(None, false).await; // the finding has the error
    Ok(Next::Idle)
}

struct LdapSync {
    manager: Arc<LdapManager>,
    /// The fingerprint of the settings at the last poll.
    settings: Option<[u8; 32]>,
    due: Instant,
    /// The users who had unknown groups at the last poll.
    ungrouped: BTreeSet<BareJid>,
}

impl Task for LdapSync {
    async fn run(&mut self) -> RunResult {
        let state = self.manager.backend.local();
        if !state.properties.has_directory() {
            let was_configured = self.settings.is_some();
            self.step_down();
            // Removing the directory clears an earlier failure.
            return Ok(if was_configured {
                Next::Idle
            } else {
                Next::Skipped
            });
        }
        let settings = Some(fingerprint(&state));
        if settings != self.settings {
            (self.settings, self.due) = (settings, Instant::now());
            return Ok(Next::Skipped);
        }
        // A first login leaves its user under the deny rules and bans of all groups until the next sync.
        let ungrouped = ungrouped_users(&state);
        let has_new_users = !ungrouped.is_subset(&self.ungrouped);
        self.ungrouped = ungrouped;
        if Instant::now() < self.due && !has_new_users {
            return Ok(Next::Skipped);
        }
        let result = self.manager.sync(None, false).await;
        let remaining = ungrouped_users(&self.manager.backend.local());
        self.ungrouped.retain(|user| remaining.contains(user));
        self.due = Instant::now() + RETRY_INTERVAL;
        match result {
            Ok(summary) if summary.held.is_empty() => {
                DirectorySyncResult::Success.count();
                self.due = Instant::now() + sync_interval(&state);
            }
            Ok(_) => DirectorySyncResult::Held.count(),
            Err(error) => {
                DirectorySyncResult::Failed.count();
                return Err(error.into());
            }
        }
        Ok(Next::Idle)
    }

    fn has_checked(&self, next: Next) -> bool {
        next != Next::Skipped || !self.manager.backend.local().properties.has_directory()
    }

    fn step_down(&mut self) {
        self.settings = None;
    }
}

/// The users who are under deny rules or bans until a sync has stored their groups.
fn ungrouped_users(state: &State) -> BTreeSet<BareJid> {
    let is_in_directory = |group: &&PresumedGroup| match group {
        PresumedGroup::Named(name) => {
            let stored = state.groups.get(name);
            stored.is_some_and(|stored| stored.entry.is_some() && !stored.is_missing())
        }
        _ => false,
    };

    let rooms = state.rooms.presumed();
    let banned = rooms
        .groups()
        .filter(is_in_directory)
        .flat_map(|group| rooms.of(group));
    let denied = state.communication_rules.presumed().of(&PresumedGroup::Any);
    denied.chain(banned).cloned().collect()
}

fn sync_interval(state: &State) -> Duration {
    Duration::from_secs(60 * LDAP_SYNC_MINUTES.get(state))
}

/// A hash of all `ldap.*` properties.
fn fingerprint(state: &State) -> [u8; 32] {
    let mut digest = Sha256::new();
    let ldap_properties = state
        .properties
        .iter()
        .filter(|(key, _)| key.starts_with("ldap."));
    for text in ldap_properties.flat_map(|(key, stored)| [key, &stored.value]) {
        digest.update((text.len() as u64).to_be_bytes());
        digest.update(text);
    }
    digest.finalize().into()
}
