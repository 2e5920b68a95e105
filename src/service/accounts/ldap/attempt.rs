//! Runs a sync, and reports how the last one on this node ended.

use futures_util::future::BoxFuture;
use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::Check;

use super::{LdapManager, Summary};
use crate::{Caller, ServiceError};

/// Begins the finding about a sync that waits for confirmation.
pub const SYNC_IS_HELD: &str = "LDAP sync is held";

/// How a sync ended.
#[derive(Clone, Debug)]
pub struct SyncAttempt {
    pub at: Timestamp,
    pub error: Option<String>,
}

impl LdapManager {
    /// Syncs users and groups from the directory. `caller` is `None` for a scheduled sync.
    ///
    /// # Errors
    /// The directory or the cluster is unavailable.
    pub fn sync<'a>(
        &'a self,
        caller: Option<&'a Caller>,
        is_confirmed: bool,
    ) -> BoxFuture<'a, Result<Summary, ServiceError>> {
        Box::pin(async move {
            let outcome = self.sync_with_failover(caller, is_confirmed).await;
            let is_dry_run = caller.is_some_and(Caller::is_dry_run);
            if !is_dry_run && self.backend.local().properties.has_directory() {
                self.record_attempt(&outcome);
            }
            outcome
        })
    }

    /// Raises or clears the health warning, and keeps the outcome for [`Self::last_attempt`].
    fn record_attempt(&self, outcome: &Result<Summary, ServiceError>) {
        let problem = match outcome {
            Ok(summary) if summary.held.is_empty() => None,
            Ok(summary) => Some(format!("{SYNC_IS_HELD}: {}", summary.held.join("; "))),
            Err(error) => Some(format!("LDAP sync failed: {error}")),
        };
        self.backend
            .findings()
            .set_warning(Check::LdapSync, problem);

        let attempt = SyncAttempt {
            at: Timestamp::now(),
            error: outcome.as_ref().err().map(ToString::to_string),
        };
        *self.directory.last_attempt.lock() = Some(attempt);
    }

    /// The last sync that this node has run, whether scheduled or manual.
    pub fn last_attempt(&self) -> Option<SyncAttempt> {
        self.directory.last_attempt.lock().clone()
    }
}
