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
//! A finding stays until it is replaced or cleared. The worker names the check in `Worker::checks`, so that
//! its silence before the first run ends no incident, and so that a leader's finding is cleared when it steps down.
//! Failing workers are reported without any of this.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::clock::Timestamp;
use crate::sync::{Mutex, MutexGuard};

/// The longest message of a finding, in characters.
const MAX_MESSAGE_LENGTH: usize = 1000;
/// The earliest that an expiry warning is raised for a certificate.
const MAX_EXPIRY_WARNING: Duration = Duration::from_secs(30 * 24 * 3600);

/// What the findings of a check are about. Each subject has its own incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    Node,
    Cluster,
}

/// Who runs a check, and therefore whose word ends its incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Runner {
    /// The queried node derives it from the statuses that it has got.
    Status,
    /// Each node checks itself.
    EachNode,
    Leader,
    /// All nodes find the same, so it is reported once.
    EveryNode,
    /// It is reported once, but one node alone may have the evidence.
    AnyNode,
}

/// What a finding says about the service of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Impact {
    None,
    /// It is one of the findings that the failure of a node, a disk or a link causes together.
    Outage,
    /// As `Outage`, and the node answers but could not stand in for another.
    Impaired,
    /// The node could not stand in for another until it has caught up.
    CatchingUp,
    /// As `CatchingUp` while the finding is degraded. What is lost (critical) does not come back by waiting.
    Fetching,
}

/// Each entry is a doc comment, which the manual shows, and
/// `Variant = name, usual severity, about Subject by Runner, impact Impact, remedy;`.
macro_rules! checks {
    ($(
        $(#[doc = $doc:literal])+
        $variant:ident = $name:literal, $severity:ident, about $subject:ident by $runner:ident, impact $impact:ident,
        $remedy:literal;
    )*) => {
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

            /// `None` for a check that only a newer release knows.
            pub fn named(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|check| check.name() == name)
            }

            /// What to do about a finding: whole sentences, with commands and keys in backticks.
            pub fn remedy(self) -> &'static str {
                match self {
                    $(Self::$variant => $remedy,)*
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

            pub fn subject(self) -> Subject {
                match self {
                    $(Self::$variant => Subject::$subject,)*
                }
            }

            pub fn runner(self) -> Runner {
                match self {
                    $(Self::$variant => Runner::$runner,)*
                }
            }

            pub fn impact(self) -> Impact {
                match self {
                    $(Self::$variant => Impact::$impact,)*
                }
            }
        }
    };
}

checks! {
    /// The queried node cannot reach a quorum of the voters. It cannot tell whether they have failed, or it is cut off.
    Quorum = "quorum", Critical, about Node by Status, impact Outage,
        "The other nodes may be serving: run `hearth cluster status` on one of them. Start the stopped nodes, or repair the network between them. Use `hearth recover` only after you have checked on their own machines that a majority is lost for good.";
    /// Too few voters store new entries, so nothing is committed. It names each node and its cause,
    /// within 15 seconds even in an idle cluster. Or a node's log or state machine has been stuck for 15 seconds.
    Progress = "progress", Critical, about Node by Status, impact Outage,
        "Repair the disk or the network of the named nodes. Restart a node that is stuck.";
    /// The state checksums of the nodes differ, or a node has stopped because it has committed entries that the leader lacks.
    Divergence = "divergence", Critical, about Cluster by Leader, impact None,
        "Keep all data directories, run `hearth cluster report`, and replace the node whose checksum differs.";
    /// A node of another cluster runs at the address of a seed or a member, or has this node among its
    /// own. The finding says which cluster is the successor, and ends within 20 seconds of the conflict.
    ForeignCluster = "foreign_cluster", Critical, about Node by EachNode, impact None,
        "Keep all data directories. Stop the nodes of the cluster that should not serve, and check `cluster.seeds`.";
    /// A voter or a whole zone is unreachable. The finding is critical if one more failure would lose the quorum,
    /// and a warning for a learner. A node in planned maintenance is reported by `drained` instead.
    Members = "members", Degraded, about Node by Status, impact Outage,
        "Run `hearth cluster status`, which says why the node is absent and what to do about it.";
    /// Within the last 10 minutes, a process was refused because it runs on a copy of a member's data directory, as on a
    /// cloned machine.
    DuplicateNode = "duplicate_node", Warning, about Cluster by AnyNode, impact None,
        "Stop Hearth on the copy, and disable its service. To add that machine as a new node, give it an empty data directory and a `cluster.advertise` of its own.";
    /// The cluster has two voters, or has shrunk to one although `cluster.bootstrap_expect` asks for
    /// more, so it cannot survive a failure. A new installation has 10 minutes to get its third voter. Or its voters,
    /// even if all are up, tolerate less than they once did.
    Redundancy = "redundancy", Warning, about Cluster by EveryNode, impact None,
        "Replace the lost nodes, in the same zones. If the cluster is smaller on purpose, run `hearth cluster accept-tolerance`. For a single node, also remove the others from `cluster.seeds`, and set `cluster.bootstrap_expect` to 1.";
    /// A node has restarted after an unclean exit three times within an hour, for example after
    /// out-of-memory kills. Requested shutdowns do not count.
    Crashes = "crashes", Warning, about Node by EachNode, impact None,
        "Read the node's log before each restart, and the kernel log for out-of-memory kills.";
    /// Within the last hour, an internal error (a panic) has ended a connection to a node. The node
    /// keeps serving all other connections.
    Panics = "panics", Warning, about Node by EachNode, impact None,
        "This is a bug in Hearth. Run `hearth cluster report`, and attach the archive to a bug report.";
    /// The leader has changed more than five times within 15 minutes. Changes during planned
    /// maintenance do not count.
    Elections = "elections", Warning, about Cluster by EveryNode, impact None,
        "Check the network between the nodes, their disk latency and their CPU load.";
    /// More than 5% of a node's API requests in the last 5 minutes got a 5xx status, and errors occurred
    /// in at least three of those minutes. Health probes and the time without a quorum do not count.
    ServerErrors = "server_errors", Warning, about Node by EachNode, impact None,
        "Look up the failed requests in the node's log, and check the node's load.";
    /// The last complete backup is more than two days old, the last `hearth backup` failed, or an
    /// installation that is more than a week old has never had one.
    /// Also raised when a backup follower has not reported for three minutes, has lacked a write for 150 seconds, or has
    /// reported an error for a minute.
    Backup = "backup", Warning, about Cluster by AnyNode, impact None,
        "Check the service that runs `hearth backup follow`, or the timer that runs `hearth backup`. Remove a follower that is gone for good with `hearth backup retire`.";
    /// A running node gets no answer from another, or has no contact with the leader. IQ requests
    /// between their clients get `service-unavailable`, and chat states are lost. It is critical if the
    /// quorum then depends on one node.
    Connectivity = "connectivity", Degraded, about Node by Status, impact Impaired,
        "Check the firewall and the routes between the nodes' cluster ports, in both directions.";
    /// A sync of a node's log takes 5 seconds or more; an idle node tries one every 3 seconds. Its
    /// severity is that of `members`. A leader hands over if the other voters have a quorum.
    DiskStall = "disk_stall", Degraded, about Node by Status, impact Impaired,
        "Check the node's disk and what else writes to it, or replace the node.";
    /// A node waits 20 ms or more for a CPU, and at least five times as long as another voter, by the median of the last ten
    /// seconds. A leader slows the requests of all nodes; for any other node, the finding is a warning.
    Cpu = "cpu", Degraded, about Node by Status, impact None,
        "If it leads, transfer leadership. Then check its CPU limit, and what else runs on its machine. If the finding moves with leadership, all nodes need more CPU time.";
    /// A node is far behind in replicating the log, has acknowledged no new entry for 8 seconds, or
    /// was down and has not caught up yet.
    ReplicationLag = "replication_lag", Degraded, about Node by Status, impact Impaired,
        "Wait while the lag shrinks. Otherwise check the node's disk, CPU and network.";
    /// Uploaded files are still being fetched or are under-replicated. The finding is critical if a
    /// file is on no reachable node, and a warning if files do not fit on one node's disk.
    FileReplication = "file_replication", Degraded, about Node by EachNode, impact Fetching,
        "Bring back absent nodes and free disk space. `hearth file list --unavailable` lists the files that no node has.";
    /// Records on a node's disk are damaged, missing or outdated, and no other node has repaired them
    /// yet. The finding is critical if no node has them.
    Damage = "damage", Degraded, about Node by EachNode, impact None,
        "Keep all nodes running, and check the disk. `hearth cluster losses` lists the records that no node has.";
    /// A node's tables are being migrated, wait for their turn, or cannot be migrated.
    Migration = "migration", Warning, about Node by EachNode, impact None,
        "Wait for the migration. If it cannot run, remove the cause that the finding names.";
    /// A node cannot answer archive queries because its index is being rebuilt or is far behind.
    /// The finding is raised within 10 seconds.
    ArchiveIndex = "archive_index", Warning, about Node by EachNode, impact CatchingUp,
        "Wait for the index, and send archive queries to another node meanwhile.";
    /// Less than 10% of a data disk's space or inodes is free, or less than both 30% and 4 GiB. The finding is critical when
    /// that is less than both 1% and 1 GiB or 1,000 inodes, or when the cluster refuses new data.
    DiskSpace = "disk_space", Warning, about Node by Status, impact None,
        "Enlarge the disk, free space outside the data directory, or set a shorter retention.";
    /// Uploaded files take 80% of `xmpp.upload.total.max`.
    UploadSpace = "upload_space", Warning, about Cluster by Leader, impact None,
        "Raise `xmpp.upload.total.max`, or delete uploaded files.";
    /// An administrator has set a retention for messages, and uploaded files are kept for a shorter or a longer time.
    AttachmentRetention = "attachment_retention", Warning, about Cluster by Leader, impact None,
        "Set `xmpp.upload.days` to the retention of messages.";
    /// The archive has 80% of `xmpp.archive_messages`, beyond which messages are deleted before
    /// their retention ends.
    ArchiveSize = "archive_size", Warning, about Cluster by Leader, impact None,
        "Raise `xmpp.archive_messages` on all nodes, or shorten the retention.";
    /// A node's `xmpp.archive_days` or `xmpp.archive_messages` is not the cluster's limit, a shorter
    /// limit awaits confirmation after a restore or a recovery, or a member's values are unknown.
    ArchiveRetention = "archive_retention", Warning, about Cluster by Status, impact None,
        "Configure the same limits on all nodes. `hearth cluster retention` shows those that apply or await confirmation.";
    /// A shorter retention will delete messages, files or audit entries. It applies seven days after it was set, or once it is confirmed.
    PendingRetention = "pending_retention", Warning, about Cluster by Leader, impact None,
        "If that is a mistake, set the longer retention again. Otherwise `hearth cluster confirm-retention` applies the shorter one now.";
    /// A node uses 80% of the memory that its machine or container allows, or a part of its memory
    /// budget has been 80% full for 10 seconds.
    Memory = "memory", Warning, about Node by EachNode, impact None,
        "Give the node more memory, raise `limits.memory_bytes` if the budget is full, or spread the clients over more nodes.";
    /// A node's clock is more than 2 seconds off the time that a majority of the voters has agreed on.
    Clock = "clock", Warning, about Node by Status, impact None,
        "Correct the clock of that machine, and run an NTP client on every machine.";
    /// Cluster time has jumped forward by more than a day, so deletions by age are held. Or no majority of the voters
    /// has agreed on the time since the nodes started.
    ClusterTime = "cluster_time", Warning, about Cluster by Leader, impact None,
        "Check the clocks, and correct those that are wrong. If deletions are held and the time is right, wait a day or run `hearth cluster confirm-time`.";
    /// The XMPP or HTTPS certificate has less than a quarter of its lifetime and less than 30 days
    /// left, or the XMPP certificate does not match the domain or, with federation, `conference.`
    /// before it. The finding is critical if the certificate has expired or is not valid yet.
    Certificate = "certificate", Warning, about Node by EachNode, impact None,
        "Renew or replace the certificate. Hearth loads it without a restart.";
    /// The last LDAP sync failed, or is held until you confirm it, whether it was scheduled or
    /// manual. The node that ran it retries about every minute.
    LdapSync = "ldap_sync", Warning, about Cluster by Leader, impact None,
        "Correct the LDAP settings or the server, or review and confirm the held sync.";
    /// An account has left the LDAP directory, and working API keys depend on it. The sync does not delete it until they
    /// are taken over.
    LdapKeys = "ldap_keys", Warning, about Cluster by Leader, impact None,
        "Run `hearth key takeover` for each of those keys and rotate it, or delete it.";
    /// Passwords go to an LDAP server without TLS.
    LdapTls = "ldap_tls", Warning, about Cluster by Leader, impact None,
        "Enable TLS or StartTLS in the LDAP settings.";
    /// A node's last attempt to fetch the keys of an identity provider failed. It retries every 10
    /// seconds.
    IdentityProvider = "identity_provider", Warning, about Node by EachNode, impact None,
        "Check the issuer URL, and that the node can reach the provider and trusts its certificate.";
    /// A webhook is disabled, suspended, or more than 10 minutes behind, or delivers messages and
    /// has no recorded owner.
    Webhooks = "webhooks", Warning, about Cluster by Leader, impact None,
        "Repair the receiver or the owner, and enable the webhook again. `hearth webhook list` shows its last error.";
    /// A port of a node has been at its connection limit for 4 seconds. The finding is critical if the port is closed or has
    /// not answered the node's own probe for 10 seconds, or if the node has no file descriptor left. It is a warning if the
    /// node has never been able to connect to that port.
    Listeners = "listeners", Degraded, about Node by EachNode, impact None,
        "If a port is full, find the client that holds the connections, or raise `limits.connections`, `xmpp.connections`, `xmpp.logins` or `web.connections`. Without file descriptors, raise the limit on open files. If a port does not answer, check that the machine still has its address and that the firewall allows local connections, or restart the node.";
    /// Within the last 10 minutes, a proxy whose own address is on a list of allowed addresses has forwarded a request whose
    /// client is unknown, and which therefore did not match that list. Any client at an allowed address can cause this
    /// finding with a header, so it sends no notification and raises no alert.
    UnlistedProxy = "unlisted_proxy", Warning, about Node by EachNode, impact None,
        "First make sure that the address is a proxy of yours, because a trusted proxy can claim any client address. Then list it in `proxies.trusted` on all nodes, and have it send `X-Forwarded-For`.";
    /// A write to a node's standard error has been waiting for 5 seconds, or the node has dropped log lines within the
    /// last 15 seconds. It keeps serving.
    Logging = "logging", Warning, about Node by EachNode, impact None,
        "Repair whatever reads the node's standard error: the journal, the container's log driver, or the disk of the log file. `hearth cluster report` still has the node's recent warnings.";
    /// Messages have waited for an external component for more than a minute.
    Components = "components", Warning, about Cluster by Leader, impact None,
        "Start the component, and check its address and secret.";
    /// Stanzas have waited for another server for more than a minute.
    Federation = "federation", Warning, about Cluster by Leader, impact None,
        "Run `hearth federation check DOMAIN` to find the step that fails.";
    /// The group of a communication rule or of a ban from a room has been deleted, or has left the LDAP directory. Bans and
    /// deny rules then hold for its last members.
    CommunicationRules = "communication_rules", Warning, about Cluster by Leader, impact None,
        "Restore the group in the directory, give the rule or ban another group, or delete it.";
    /// Two groups have names that differ only in letter case, so the rules of one do not apply to the members of the other.
    GroupNames = "group_names", Warning, about Cluster by Leader, impact None,
        "Move the members to one group and delete the other, or rename one. Correct the spelling in the application that created it.";
    /// A push service has been unreachable or failing for more than a minute.
    Push = "push", Warning, about Cluster by Leader, impact None,
        "Run `hearth federation check DOMAIN` for the push service, or start its component.";
    /// A background task has been failing for 10 seconds or more.
    Workers = "workers", Warning, about Node by Status, impact None,
        "Remove the cause of the error; the task retries by itself. `hearth cluster workers` shows its last run.";
    /// None of a node's seeds is a member, so a node with an empty data directory could not join.
    Seeds = "seeds", Warning, about Node by EachNode, impact None,
        "List the addresses of current members in `cluster.seeds`.";
    /// The nodes differ in a configuration key that one of them applies for the whole cluster, so
    /// a failover would change the cluster's behaviour.
    Configuration = "configuration", Warning, about Cluster by AnyNode, impact None,
        "Set the same value on all nodes, and restart them one at a time.";
    /// Only some nodes have a zone, a zone looks mistyped,
    /// or no node is in `cluster.leaderZone`.
    Zones = "zones", Warning, about Cluster by Status, impact None,
        "Check each node's `cluster.zone` and the property `cluster.leaderZone`.";
    /// A node is in planned maintenance: drained, away, or starting again. After its deadline the
    /// finding is degraded, or critical if the node is away and one more failure would lose the quorum.
    Drained = "drained", Warning, about Node by Status, impact Outage,
        "Finish the maintenance and start the node, or cancel it with `hearth cluster undrain`.";
    /// No node is ready, because all that could serve are drained. Load balancers refuse every request.
    Readiness = "readiness", Critical, about Cluster by Status, impact Outage,
        "Return a node to service, and drain only one at a time.";
    /// The nodes report different version numbers.
    Versions = "versions", Warning, about Cluster by AnyNode, impact None,
        "Finish the rolling upgrade. `hearth cluster next` names the node that can be restarted.";
    /// A property has changed that Openfire reads only at its start. It has no effect in Hearth,
    /// but a liveness check of the Openfire API fails until a restart.
    PendingRestart = "pending_restart", Warning, about Cluster by EachNode, impact None,
        "Restart the nodes one at a time.";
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

    pub fn named(name: &str) -> Option<Self> {
        [Self::Warning, Self::Degraded, Self::Critical]
            .into_iter()
            .find(|one| one.name() == name)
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
    /// Set if the leader reports it for the whole cluster, although its check is usually about one node.
    pub is_for_cluster: bool,
}

impl Finding {
    pub fn new(check: Check, severity: Severity, message: impl AsRef<str>) -> Self {
        Self {
            check: check.name().to_owned(),
            severity,
            message: message.as_ref().chars().take(MAX_MESSAGE_LENGTH).collect(),
            is_for_cluster: false,
        }
    }

    pub fn is(&self, check: Check) -> bool {
        self.check == check.name()
    }

    /// What to do about it; `None` if only a newer release knows its check.
    pub fn remedy(&self) -> Option<&'static str> {
        Check::named(&self.check).map(Check::remedy)
    }

    /// Whether it concerns the whole cluster, although one node reports it.
    pub fn is_cluster_wide(&self) -> bool {
        self.is_for_cluster
            || Check::named(&self.check).is_some_and(|check| check.subject() == Subject::Cluster)
    }
}

impl Check {
    pub fn is_outage(self) -> bool {
        matches!(self.impact(), Impact::Outage | Impact::Impaired)
    }

    /// Whether its findings are sent as notifications. A client without credentials must not be able to page anybody.
    pub fn notifies(self) -> bool {
        self != Self::UnlistedProxy
    }

    /// Whether such a finding says that its node answers, but could not stand in for another.
    pub fn impairs(self, severity: Severity) -> bool {
        match self.impact() {
            Impact::None | Impact::Outage => false,
            Impact::Impaired | Impact::CatchingUp => true,
            Impact::Fetching => severity == Severity::Degraded,
        }
    }
}

/// Evaluates a check at the moment when the findings are read. It must not block.
type LiveCheck = Arc<dyn Fn() -> Option<Finding> + Send + Sync>;

/// The current findings of one node, at most one for each check. Clones are handles to the same ones.
#[derive(Clone, Default)]
pub struct Findings {
    reported: Arc<Mutex<BTreeMap<Check, Finding>>>,
    live: Arc<Mutex<Vec<LiveCheck>>>,
}

impl std::fmt::Debug for Findings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.lock().values()).finish()
    }
}

impl Findings {
    /// Replaces the finding of this check.
    pub fn report(&self, check: Check, severity: Severity, message: impl AsRef<str>) {
        let finding = Finding::new(check, severity, message);
        self.lock().insert(check, finding);
    }

    /// Like [`Findings::report`], for what only the leader sees of a check that each node runs.
    pub fn report_for_cluster(&self, check: Check, severity: Severity, message: impl AsRef<str>) {
        let mut finding = Finding::new(check, severity, message);
        finding.is_for_cluster = true;
        self.lock().insert(check, finding);
    }

    pub fn clear(&self, check: Check) {
        self.lock().remove(&check);
    }

    /// Clears what only a leader reports of these checks. What the node has found about itself stays.
    pub(crate) fn clear_as_former_leader(&self, checks: &[Check]) {
        self.lock().retain(|check, finding| {
            let is_leaders = check.runner() == Runner::Leader || finding.is_for_cluster;
            !(is_leaders && checks.contains(check))
        });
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

    /// Adds a check that needs no worker, so that it has a result even while the workers are stuck.
    pub fn watch(&self, check: impl Fn() -> Option<Finding> + Send + Sync + 'static) {
        self.live.lock().push(Arc::new(check));
    }

    pub fn current(&self) -> Vec<Finding> {
        let mut findings: Vec<Finding> = self.lock().values().cloned().collect();

        let live = self.live.lock().clone();
        findings.extend(live.iter().filter_map(|check| check()));
        findings
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Check, Finding>> {
        self.reported.lock()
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
