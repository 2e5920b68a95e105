//! JSON bodies of `/hearth/v1/cluster`.

use hearth_service::cluster::AbsenceReason;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The cluster, as the responding node sees it.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[serde(default)]
#[schemars(!default)]
pub struct ClusterStatus {
    /// The UUID of the cluster.
    pub cluster_id: String,
    /// The id of the responding node.
    pub node_id: u64,
    /// Its Raft role: `leader`, `follower`, `candidate`, `learner` or `stopped`.
    pub state: String,
    /// The current Raft term.
    pub term: u64,
    /// The id of the leader, if one is known.
    pub leader: Option<u64>,
    /// The ids of the voting members.
    pub voters: Vec<u64>,
    /// The ids of the members that replicate without voting.
    pub learners: Vec<u64>,
    /// The UUID of the senior member.
    pub senior: Option<String>,
    /// The index of the last committed log entry.
    pub committed: u64,
    /// The index of the last log entry that the responding node has applied.
    pub applied: u64,
    /// The storage format that the cluster writes.
    pub format: u8,
    /// The pending upgrade of the storage format, if there is one.
    pub next_format: Option<FormatUpgrade>,
    /// Whether the cluster would now keep its quorum without any one zone; null if it has no zones.
    pub tolerates_zone_failure: Option<bool>,
    /// The same as a sentence, with the critical zones and what to do; null if it has no zones.
    pub zone_summary: Option<String>,
    /// The zones of the members, by name.
    pub zones: Vec<ClusterZone>,
    /// The value of the property `cluster.leaderZone`.
    pub leader_zone: Option<String>,
    pub nodes: ClusterMembers,
    pub health: ClusterHealth,
    /// The active silences, which do not affect `health`.
    pub silences: Vec<super::silences::Silence>,
    /// The background tasks of all nodes that responded.
    pub workers: Vec<Worker>,
}

impl ClusterStatus {
    pub fn node(&self, id: u64) -> Option<&ClusterMember> {
        self.nodes.0.iter().find(|node| node.id == id)
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
pub struct FormatUpgrade {
    /// The next storage format.
    pub format: u32,
    /// The members that are not ready for it.
    pub waits_for: Vec<UpgradeBlocker>,
}

/// The nodes that share a site or an availability zone.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct ClusterZone {
    /// The value of `cluster.zone` in their configuration.
    pub name: String,
    /// The number of its members.
    pub nodes: usize,
    /// How many of them vote.
    pub voters: usize,
    /// Whether the cluster would lose its quorum without this zone.
    pub critical: bool,
}

/// A member that delays the upgrade of the storage format.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct UpgradeBlocker {
    /// The id of the member.
    pub id: u64,
    /// Why it is not ready.
    pub why: String,
}

/// The members in order of seniority. Members that are down come last.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
pub struct ClusterMembers(pub Vec<ClusterMember>);

/// A node of the cluster. The fields that it reports itself are null while it is unreachable.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[serde(default)]
#[schemars(!default)]
pub struct ClusterMember {
    /// The id of the node. Ids are never reused.
    pub id: u64,
    /// The name in findings and commands: its host name, with the port if nodes share a host.
    pub name: String,
    /// The `nodeID` in Openfire's API.
    pub uuid: String,
    /// The address at which other nodes reach it.
    pub address: Option<String>,
    /// Its host name; null while it is down.
    pub host: Option<String>,
    /// Its rank by seniority, from 1; null while it is down.
    pub place: Option<usize>,
    /// The log index at which its process joined; null while it is down.
    pub incarnation: Option<u64>,
    /// When its process joined, in milliseconds since 1970; null while it is down.
    pub joined_time: Option<i64>,
    /// Its zone, also while it is down; null if it has none.
    pub zone: Option<String>,
    /// Whether it votes.
    pub voter: bool,
    /// Whether it is the Raft leader.
    pub leader: bool,
    /// Whether it is the senior member.
    pub senior: bool,
    /// Whether the cluster counts it as running. Without a quorum, it must also be reachable.
    pub up: bool,
    /// Whether it responded to this request.
    pub reachable: bool,
    /// Why it did not respond; null if it did.
    pub absence: Option<NodeAbsence>,
    /// Whether it has been drained.
    pub draining: Option<bool>,
    /// Its planned maintenance, from a drain until it serves again.
    pub maintenance: Option<NodeMaintenance>,
    /// The index of the last entry in its log.
    pub last_log: Option<u64>,
    /// The index of the last entry that it has applied.
    pub applied: Option<u64>,
    /// How many entries of the longest log it has not applied yet.
    pub lag: Option<u64>,
    /// The version and commit of its binary, such as `0.3.0+abc1234`.
    pub version: Option<String>,
    /// The oldest and the newest storage format that it may use.
    pub formats: Option<[u32; 2]>,
    /// The checksum of its state; null without `checksum=true`.
    pub checksum: Option<StateChecksum>,
    /// The results of its pings to the other members. A link that has not been measured is left out.
    pub links: Option<Vec<NodeLink>>,
    /// Its resident memory, and what its machine or container allows; null if either is not known.
    pub memory: Option<ByteUsage>,
    /// The disk of its data directory, on which all that is not available to it counts as used; null if it is not known.
    pub disk: Option<ByteUsage>,
    /// Its connection limits, the fullest first; null if they are not known.
    pub connections: Option<Vec<NodeConnections>>,
}

#[derive(Clone, Copy, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct ByteUsage {
    /// The bytes in use.
    pub used: u64,
    /// The most bytes that can be used.
    pub limit: u64,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct NodeConnections {
    /// The configuration section of the ports, such as `rest` or `xmpp`, followed by `_logins` for the limit on
    /// unauthenticated connections.
    pub kind: String,
    /// The open connections.
    pub used: u64,
    /// The most connections that the node accepts.
    pub limit: u64,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
pub struct NodeAbsence {
    /// The kind of the error. Later releases may add kinds.
    #[schemars(extend("enum" = AbsenceReason::ALL.map(AbsenceReason::name)))]
    pub reason: String,
    /// The error with which it exited, or with which calls to it fail.
    pub message: String,
    /// When any running node last heard from it, or else first missed it, in milliseconds since 1970.
    pub since_time: i64,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
pub struct NodeLink {
    /// The id of the other member.
    pub node: u64,
    /// Whether that member answers.
    pub reachable: bool,
    /// The median of the last five pings; null if the member does not answer.
    pub round_trip_seconds: Option<f64>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct StateChecksum {
    /// The log index of the state.
    pub index: u64,
    /// The checksum in hexadecimal.
    pub value: String,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
pub struct NodeMaintenance {
    /// When the node was drained, in milliseconds since 1970.
    pub start_time: i64,
    /// When it should be back in service, in milliseconds since 1970.
    pub deadline_time: i64,
    /// Whether the deadline has passed.
    pub overdue: bool,
}

/// A node that was drained or undrained.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NodeDrain {
    /// The id of the node.
    pub node: u64,
    /// Its name.
    pub name: String,
    /// When it should be back in service, in milliseconds since 1970; null if no maintenance is recorded.
    pub deadline_time: Option<i64>,
    /// Why it is not safe to stop the node, and what could not be done.
    pub warnings: Vec<String>,
}

/// The result of the health checks.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(!default)]
pub struct ClusterHealth {
    /// The highest severity among the findings.
    #[schemars(extend("enum" = ["ok", "warning", "degraded", "critical"]))]
    pub status: String,
    /// Whether the status is `ok` or `warning`.
    pub healthy: bool,
    /// A one-line summary for operators.
    pub summary: String,
    /// The problems that were found.
    pub findings: Vec<HealthFinding>,
}

/// A problem that a health check has found.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct HealthFinding {
    /// The name of the check.
    pub check: String,
    /// How serious the problem is.
    #[schemars(extend("enum" = ["warning", "degraded", "critical"]))]
    pub severity: String,
    /// The id of the node that reports it or that it is about; null if it concerns several or the whole cluster.
    pub node: Option<u64>,
    /// What is wrong.
    pub message: String,
    /// What to do about it; null if only a newer release knows the check.
    pub remedy: Option<String>,
}

/// A background task of a node. Dates are in milliseconds since 1970.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[serde(default)]
#[schemars(!default)]
pub struct Worker {
    /// The id of the node.
    pub node: u64,
    /// The name of the node.
    pub node_name: String,
    /// The name of the task.
    pub name: String,
    /// Whether it runs only on the leader.
    pub leader_only: bool,
    /// When its last run ended.
    pub last_run_date: Option<i64>,
    /// Set while every run since this time has failed.
    pub failing_since_date: Option<i64>,
    /// When a run last failed.
    pub last_error_date: Option<i64>,
    /// The error of that run, even if later runs succeeded.
    pub last_error: Option<String>,
}

/// The result of a leadership transfer.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct LeadershipTransfer {
    /// The id of the new leader.
    pub leader: u64,
    /// Its name.
    #[serde(default)]
    pub name: String,
}

/// The result of confirming cluster time.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ConfirmedTime {
    /// The time that was confirmed.
    pub time: super::DateTime,
}

/// What the voters tolerate while all of them are up.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AcceptedTolerance {
    /// How many nodes may fail.
    pub failures: u8,
    /// Whether any one zone may fail.
    pub any_zone: bool,
}

/// The result of a test notification.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct NotificationTest {
    /// Whether every recipient has accepted it.
    pub delivered: bool,
    pub recipients: Vec<NotificationRecipient>,
}

/// A recipient of notifications.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct NotificationRecipient {
    /// `webhook`, or a user or a room as the configuration names it.
    pub recipient: String,
    /// Why it has not accepted the notification; null if it has.
    pub error: Option<String>,
}

/// The cluster's limits for the message archive. In each, 0 is no limit.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ArchiveRetention {
    /// The value of `xmpp.archive_days` in effect. The property `conversation.maxAge` takes precedence.
    pub days: u32,
    /// The value of `xmpp.archive_messages` in effect.
    pub messages: u64,
    /// Whether shorter limits await a confirmation: after a restore or a recovery, or because they are delayed.
    pub needs_confirmation: bool,
    /// What `days` is after a confirmation.
    pub requested_days: u32,
    /// What `messages` is after a confirmation.
    pub requested_messages: u64,
    /// The limits that still apply because shorter ones are delayed; null if none are.
    pub held: Option<HeldRetention>,
    /// What a confirmation deletes now.
    pub deletes: RetentionDeletions,
}

/// The data that is beyond shorter limits, and within those that apply.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
pub(crate) struct RetentionDeletions {
    /// The number of messages.
    pub messages: u64,
    /// The number of uploaded files.
    pub files: u64,
    /// The number of entries of the audit log.
    pub audit_entries: u64,
}

/// The limits that apply while shorter ones are delayed. In each, 0 is no limit.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)] // OpenAPI 3.0 has no nullable reference
pub(crate) struct HeldRetention {
    /// For how many days messages are kept.
    pub days: u32,
    /// How many messages are kept.
    pub messages: u64,
    /// For how many days uploaded files are kept.
    pub file_days: u32,
    /// For how many days audit entries are kept.
    pub audit_days: u32,
    /// When the shorter limits apply without a confirmation, except after a restore or a recovery.
    pub until: super::DateTime,
}

/// The progress of a compaction.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Compaction {
    /// Whether all nodes are done. Otherwise repeat the request with `index`.
    pub finished: bool,
    /// The compaction removes what was deleted up to this log entry.
    pub index: u64,
    /// What repairs have set aside. It may still hold deleted data.
    pub set_aside: Vec<SetAside>,
}

/// A directory or a file with damaged data.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct SetAside {
    /// The id of the node.
    pub node: u64,
    /// Its name.
    #[serde(default)]
    pub name: String,
    /// The path on that node.
    pub path: String,
}

/// The unarchived messages that releases before 0.5 have kept.
#[derive(Serialize, JsonSchema)]
pub(crate) struct UnarchivedMessages {
    /// How many were found, including those that are discarded later.
    pub messages: u64,
}
