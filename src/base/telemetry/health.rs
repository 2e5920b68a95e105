//! The list of health checks, and the findings that this node currently reports.
//!
//! A node's findings travel in its status to whichever node is asked. There `cluster::health_report` adds
//! the checks that need the whole cluster, and the result decides `hearth cluster status`, the
//! console's headline, the metric and the alerts.
//!
//! To add a check, add it to [`Check`] and to the table in `docs/operations/monitoring.md`. Then report
//! it, usually from a worker. The registry is `findings()` on the Raft node, on `Cluster` and on
//! `Service`.
//!
//! ```text
//! findings.report(Check::FileReplication, Severity::Degraded, "3 files have too few replicas");
//! findings.clear(Check::FileReplication);
//! ```
//!
//! A finding stays until it is replaced or cleared, so a leader-only worker clears its own in
//! `Task::step_down`. Failing workers are reported without any of this.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::clock::Timestamp;

/// The longest message of a finding, in characters.
const MAX_MESSAGE_LENGTH: usize = 1000;
/// The earliest that an expiry warning is raised for a certificate.
const MAX_EXPIRY_WARNING: Duration = Duration::from_secs(30 * 24 * 3600);

macro_rules! checks {
    ($($variant:ident = $name:literal,)*) => {
        /// Every health check. The names are public: JSON, the metric and alert rules have them.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Check {
            $($variant,)*
        }

        impl Check {
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

checks! {
    Quorum = "quorum",
    Progress = "progress",
    Divergence = "divergence",
    Members = "members",
    Connectivity = "connectivity",
    DiskStall = "disk_stall",
    ReplicationLag = "replication_lag",
    FileReplication = "file_replication",
    Damage = "damage",
    Migration = "migration",
    ArchiveIndex = "archive_index",
    DiskSpace = "disk_space",
    UploadSpace = "upload_space",
    ArchiveSize = "archive_size",
    Memory = "memory",
    Clock = "clock",
    Certificate = "certificate",
    LdapSync = "ldap_sync",
    LdapTls = "ldap_tls",
    IdentityProvider = "identity_provider",
    Webhooks = "webhooks",
    Listeners = "listeners",
    Components = "components",
    Federation = "federation",
    CommunicationRules = "communication_rules",
    Push = "push",
    Workers = "workers",
    Seeds = "seeds",
    Drained = "drained",
    Versions = "versions",
    PendingRestart = "pending_restart",
}

/// The numbers are the values of the metric, and what nodes send to each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Needs attention. `hearth cluster status` still exits with 0.
    Warning = 1,
    /// The cluster serves, but with less redundancy than it should have.
    Degraded = 2,
    /// Service or data is affected, or will be by the next failure.
    Critical = 3,
}

impl Severity {
    pub fn name(self) -> &'static str {
        match self {
            Self::Warning => "warning",
            Self::Degraded => "degraded",
            Self::Critical => "critical",
        }
    }

    /// The name at the beginning of a sentence.
    pub fn label(self) -> &'static str {
        match self {
            Self::Warning => "Warning",
            Self::Degraded => "Degraded",
            Self::Critical => "Critical",
        }
    }

    /// A level that only a newer release knows counts as critical.
    pub fn from_level(level: u32) -> Self {
        match level {
            0 | 1 => Self::Warning,
            2 => Self::Degraded,
            _ => Self::Critical,
        }
    }
}

/// A problem that a check has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The name of a [`Check`], possibly of one that only a newer release knows.
    pub check: String,
    pub severity: Severity,
    /// Worded like an error: lower case, no final period, and without the name of the reporting node.
    pub message: String,
}

impl Finding {
    pub fn new(check: Check, severity: Severity, message: impl AsRef<str>) -> Self {
        Self {
            check: check.name().to_owned(),
            severity,
            message: message.as_ref().chars().take(MAX_MESSAGE_LENGTH).collect(),
        }
    }

    pub fn is(&self, check: Check) -> bool {
        self.check == check.name()
    }

    /// Whether it concerns the whole cluster, although one node reports it.
    pub fn is_cluster_wide(&self) -> bool {
        is_cluster_wide(&self.check)
    }
}

/// Whether one node, usually the leader, runs the check of this name for the whole cluster.
pub fn is_cluster_wide(check: &str) -> bool {
    use Check::{
        ArchiveSize, Components, Divergence, Federation, LdapSync, PendingRestart, Push,
        UploadSpace, Webhooks,
    };
    let shared = [
        ArchiveSize,
        Components,
        Divergence,
        Federation,
        LdapSync,
        PendingRestart,
        Push,
        UploadSpace,
        Webhooks,
    ];
    shared.into_iter().any(|one| one.name() == check)
}

/// The current findings of one node, at most one for each check. Clones are handles to the same ones.
#[derive(Clone, Debug, Default)]
pub struct Findings(Arc<Mutex<BTreeMap<Check, Finding>>>);

impl Findings {
    /// Replaces the finding of this check.
    pub fn report(&self, check: Check, severity: Severity, message: impl AsRef<str>) {
        let finding = Finding::new(check, severity, message);
        self.lock().insert(check, finding);
    }

    pub fn clear(&self, check: Check) {
        self.lock().remove(&check);
    }

    /// Reports a warning, or clears the check if there is no message.
    pub fn set_warning(&self, check: Check, message: Option<String>) {
        match message {
            Some(message) => self.report(check, Severity::Warning, message),
            None => self.clear(check),
        }
    }

    pub fn has(&self, check: Check) -> bool {
        self.lock().contains_key(&check)
    }

    pub fn current(&self) -> Vec<Finding> {
        self.lock().values().cloned().collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Check, Finding>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether less than a quarter of a certificate's lifetime is left, and less than 30 days. ACME
/// clients renew with a third left, so a certificate that is renewed on time never gets there.
pub fn expires_soon(not_before: Option<Timestamp>, not_after: Timestamp, now: Timestamp) -> bool {
    let lifetime =
        not_before.map(|start| not_after.since_epoch().saturating_sub(start.since_epoch()));
    let window = lifetime.map_or(MAX_EXPIRY_WARNING, |all| MAX_EXPIRY_WARNING.min(all / 4));
    not_after.earlier(window) <= now
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_expires_soon_by_the_share_of_its_lifetime() {
        let day = |days: i64| Timestamp((20_000 + days) * 24 * 3600 * 1000);
        for (lifetime, left, soon) in [
            (6, 6, false),
            (6, 2, false),
            (6, 1, true),
            (45, 15, false),
            (45, 11, true),
            (90, 23, false),
            (90, 22, true),
            (3650, 31, false),
            (3650, 29, true),
        ] {
            let found = expires_soon(Some(day(0)), day(lifetime), day(lifetime - left));
            assert_eq!(found, soon, "{left} of {lifetime} days left");
        }
    }

    #[test]
    fn a_finding_stays_until_it_is_replaced_or_cleared() {
        let findings = Findings::default();
        findings.report(Check::Clock, Severity::Warning, "first");
        findings.report(Check::Clock, Severity::Critical, "second");
        let second = Finding::new(Check::Clock, Severity::Critical, "second");
        assert_eq!(findings.current(), [second]);
        findings.clear(Check::Clock);
        assert_eq!(findings.current(), []);
    }
}
