//! The list of health checks, and the findings that this node currently reports.
//!
//! A node's findings travel in its status to whichever node is asked. There `cluster::health_report` adds
//! the checks that need the whole cluster, and the result decides `hearth cluster status`, the
//! console's headline, the metric and the alerts.
//!
//! To add a check, declare it below and run `make docs`, which adds it to the manual. Then report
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

/// Each entry is a doc comment, which the manual shows, and `Variant = name, usual severity;`.
macro_rules! checks {
    ($($(#[doc = $doc:literal])+ $variant:ident = $name:literal, $severity:ident;)*) => {
        /// Every health check. The names are public: JSON, the metric and alert rules have them.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Check {
            $($(#[doc = $doc])+ $variant,)*
        }

        impl Check {
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            /// What a finding of this check means, in Markdown.
            pub fn description(self) -> &'static str {
                match self {
                    $(Self::$variant => concat!($($doc),+).trim_ascii_start(),)*
                }
            }

            /// The severity of a finding, except in the cases that the description names.
            pub fn usual_severity(self) -> Severity {
                match self {
                    $(Self::$variant => Severity::$severity,)*
                }
            }
        }
    };
}

checks! {
    /// The queried node cannot reach a quorum of the voters.
    Quorum = "quorum", Critical;
    /// Too few voters store new entries, so nothing is committed. It names each node and its cause,
    /// within 15 seconds even in an idle cluster.
    Progress = "progress", Critical;
    /// The state checksums of the nodes differ.
    Divergence = "divergence", Critical;
    /// A node of another cluster runs at the address of a seed or a member, or has this node among its
    /// own. The finding says which cluster is the successor, and ends within 20 seconds of the conflict.
    ForeignCluster = "foreign_cluster", Critical;
    /// A voter is unreachable. The finding is critical if one more failure would lose the quorum,
    /// and a warning for a learner. A node in planned maintenance is reported by `drained` instead.
    Members = "members", Degraded;
    /// A running node gets no answer from another, or has no contact with the leader. IQ requests
    /// between their clients get `service-unavailable`, and chat states are lost.
    Connectivity = "connectivity", Degraded;
    /// A sync of a node's log takes 5 seconds or more; an idle node tries one every 3 seconds. Its
    /// severity is that of `members`. A leader hands over if the other voters have a quorum.
    DiskStall = "disk_stall", Degraded;
    /// A node is far behind in replicating the log, has acknowledged no new entry for 8 seconds, or
    /// was down and has not caught up yet.
    ReplicationLag = "replication_lag", Degraded;
    /// Uploaded files are still being fetched or are under-replicated. The finding is critical if a
    /// file is on no reachable node, and a warning if files do not fit on one node's disk.
    FileReplication = "file_replication", Degraded;
    /// Records on a node's disk are damaged, missing or outdated, and no other node has repaired them
    /// yet. The finding is critical if no node has them.
    Damage = "damage", Degraded;
    /// A node's tables are being migrated, wait for their turn, or cannot be migrated.
    Migration = "migration", Warning;
    /// A node cannot answer archive queries because its index is being rebuilt or is far behind.
    /// The finding is raised within 10 seconds.
    ArchiveIndex = "archive_index", Warning;
    /// Less than 10% of a data disk's space or inodes is free. The finding is critical when that is
    /// less than both 1% and 1 GiB or 1,000 inodes, or when the cluster refuses new data.
    DiskSpace = "disk_space", Warning;
    /// Uploaded files take 80% of `xmpp.upload.total.max`.
    UploadSpace = "upload_space", Warning;
    /// The archive has 80% of `xmpp.archive_messages`, beyond which messages are deleted before
    /// their retention ends.
    ArchiveSize = "archive_size", Warning;
    /// A node's `xmpp.archive_days` or `xmpp.archive_messages` is not the cluster's limit, a shorter
    /// limit awaits confirmation after a restore or a recovery, or a member's values are unknown.
    ArchiveRetention = "archive_retention", Warning;
    /// A node uses 80% of the memory that its machine or container allows, or a part of its memory
    /// budget has been 80% full for 10 seconds.
    Memory = "memory", Warning;
    /// A clock is more than 2 seconds off.
    Clock = "clock", Warning;
    /// The XMPP or HTTPS certificate has less than a quarter of its lifetime and less than 30 days
    /// left, or the XMPP certificate does not match the domain or, with federation, `conference.`
    /// before it. The finding is critical if the certificate has expired or is not valid yet.
    Certificate = "certificate", Warning;
    /// The last LDAP sync failed, or is held until you confirm it, whether it was scheduled or
    /// manual. The node that ran it retries about every minute.
    LdapSync = "ldap_sync", Warning;
    /// Passwords go to an LDAP server without TLS.
    LdapTls = "ldap_tls", Warning;
    /// A node's last attempt to fetch the keys of an identity provider failed. It retries every 10
    /// seconds.
    IdentityProvider = "identity_provider", Warning;
    /// A webhook is disabled, suspended, or more than 10 minutes behind, or delivers messages and
    /// has no recorded owner.
    Webhooks = "webhooks", Warning;
    /// A port for XMPP clients, browsers, components or other servers is at its connection limit,
    /// or the node has run out of file descriptors.
    Listeners = "listeners", Warning;
    /// Messages have waited for an external component for more than a minute.
    Components = "components", Warning;
    /// Stanzas have waited for another server for more than a minute.
    Federation = "federation", Warning;
    /// The group of a communication rule has been deleted, so the rule has no effect.
    CommunicationRules = "communication_rules", Warning;
    /// A push service has been unreachable or failing for more than a minute.
    Push = "push", Warning;
    /// A background task has been failing for 10 seconds or more.
    Workers = "workers", Warning;
    /// None of a node's seeds is a member, so a node with an empty data directory could not join.
    Seeds = "seeds", Warning;
    /// The nodes differ in a configuration key that one of them applies for the whole cluster, so
    /// a failover would change the cluster's behaviour.
    Configuration = "configuration", Warning;
    /// One of three or more zones has too many of the voters, only some nodes have a zone, a zone
    /// looks mistyped, no node is in `cluster.leaderZone`, or zones wait for store format 5.
    Zones = "zones", Warning;
    /// A node is in planned maintenance: drained, away, or starting again. After its deadline the
    /// finding is degraded, or critical if the node is away and one more failure would lose the quorum.
    Drained = "drained", Warning;
    /// No node is ready, because all that could serve are drained. Load balancers refuse every request.
    Readiness = "readiness", Critical;
    /// The nodes report different version numbers.
    Versions = "versions", Warning;
    /// A property has changed that Openfire reads only at its start. It has no effect in Hearth,
    /// but a liveness check of the Openfire API fails until a restart.
    PendingRestart = "pending_restart", Warning;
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
