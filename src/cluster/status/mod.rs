//! The status of the cluster and of each member, as `hearth cluster status` shows it.

pub(crate) mod absence;
mod absence_file;
pub(crate) mod capacity;
mod collect;
pub(crate) mod names;
pub(crate) mod pushed;
mod unconfirmed;
pub(crate) mod waiting;
pub(crate) mod zones;

use std::time::Duration;

use bytes::Bytes;
use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::{Check, Finding, Runner, Subject};
use hearth_base::worker::WorkerStatus;
use hearth_raft::NodeId;
use hearth_state::maintenance::Maintenance;
use hearth_state::nodes::Retention;
use hearth_transport::cluster::SharedConfig;
use uuid::Uuid;

use self::absence::Absence;
use self::capacity::ConnectionUsage;
use super::health_report::STALL_TIMEOUT;

#[derive(Clone, Debug)]
pub struct MemberStatus {
    pub id: NodeId,
    /// Its display name, which it keeps while it is down.
    pub name: String,
    pub uuid: Uuid,
    pub address: Option<String>,
    /// `None` while it is down.
    pub host: Option<String>,
    /// Its seniority rank, starting at 1; `None` while it is down.
    pub seniority: Option<usize>,
    /// The log index at which its process joined; `None` while it is down.
    pub incarnation: Option<u64>,
    /// When its process joined; `None` while it is down.
    pub joined: Option<Timestamp>,
    pub voter: bool,
    /// The zone that it reports, or else the stored one.
    pub zone: Option<String>,
    /// `None` if it did not respond.
    pub report: Option<NodeReport>,
    /// Why it has no report, and since when it has not been seen.
    pub absence: Option<Absence>,
    pub maintenance: Option<Maintenance>,
    /// Where its console was when it last answered.
    pub console_url: Option<String>,
}

impl MemberStatus {
    pub fn is_draining(&self) -> bool {
        self.report.as_ref().is_some_and(|own| own.draining)
    }
}

/// The status that a node reports about itself.
#[derive(Clone, Debug, Default)]
pub struct NodeReport {
    /// Its release and commit, such as `0.3.0+abc1234`.
    pub version: String,
    /// The oldest and the newest store format that it may use.
    pub formats: [u32; 2],
    /// The newest store format that its release knows.
    pub known_format: u32,
    pub last_log: u64,
    pub applied: u64,
    /// How many entries of the longest log it has not applied yet.
    pub lag: u64,
    pub draining: bool,
    /// The index and the checksum of the state at that index.
    pub checksum: Option<(u64, Bytes)>,
    /// The memory of the process, in bytes; 0 if it is not known.
    pub memory: u64,
    /// The memory that it may have, in bytes; 0 if that is not known, and from releases before 0.8.
    pub memory_limit: u64,
    /// Its connection limits, the fullest first. Releases before 0.8 send none.
    pub connections: Vec<ConnectionUsage>,
    /// The name and size of each part of that memory.
    pub memory_parts: Vec<(String, u64)>,
    /// The free space and the size of the disk with its data, in bytes.
    pub disk: [u64; 2],
    /// The free space that it keeps for deletions and its own upkeep, in bytes.
    pub disk_reserve: u64,
    /// Its part in the migration of the tables, as in a status response.
    pub migration: u32,
    /// How far its clock is ahead of cluster time, in milliseconds.
    pub clock_ahead: i64,
    /// When its TLS certificate for XMPP clients expires, if it has one.
    pub certificate_expiry: Option<Timestamp>,
    /// The keys of its configuration that take precedence over the cluster certificate.
    pub certificate_overrides: Vec<String>,
    /// What its own health checks have found.
    pub findings: Vec<Finding>,
    /// Its background tasks.
    pub workers: Vec<WorkerStatus>,
    /// Whether it has contact with a majority.
    pub in_contact: Option<bool>,
    pub flush_delay: Duration,
    /// How long it waits for a CPU. `None` just after a start.
    pub scheduling_delay: Option<Duration>,
    /// The members that do not answer its pings.
    pub unreachable: Vec<NodeId>,
    /// Why its requests for the statuses of these members fail.
    pub failed_calls: Vec<(NodeId, Absence)>,
    /// The round-trip time to each member that answers.
    pub round_trips: Vec<(NodeId, Duration)>,
    /// From the leader: the members that have long acknowledged none of the entries that they lack.
    pub not_acknowledging: Vec<NodeId>,
    /// The [ids](crate::incidents::IncidentKey::id) of what its last health checks have found.
    pub observed: Vec<String>,
    /// The keys of its configuration that affect the whole cluster.
    pub config: Option<SharedConfig>,
    /// The free and the total inodes of the disk with its data. The total is 0 if it is unlimited or not known.
    pub inodes: [u64; 2],
    /// The health checks for which it has no result yet.
    pub unchecked: Vec<String>,
}

impl NodeReport {
    pub fn round_trip(&self, to: NodeId) -> Option<Duration> {
        let found = self.round_trips.iter().find(|(node, _)| *node == to);
        found.map(|(_, time)| *time)
    }

    pub(crate) fn has_checked(&self, check: Check) -> bool {
        self.unchecked.iter().all(|name| name != check.name())
    }

    pub fn is_stalled(&self) -> bool {
        self.flush_delay >= STALL_TIMEOUT
    }
}

/// The cluster as seen by the queried node.
#[derive(Clone, Debug)]
pub struct Overview {
    pub cluster: Uuid,
    pub queried_node: NodeId,
    /// leader, follower, candidate, learner or stopped
    pub role: String,
    pub term: u64,
    pub leader: Option<NodeId>,
    pub committed: u64,
    pub applied: u64,
    pub format: u8,
    /// The stored limits of the archive, from before the members were asked.
    pub retention: Option<Retention>,
    /// The value of `cluster.leaderZone`.
    pub leader_zone: Option<String>,
    /// In order of seniority; members that are down come last.
    pub members: Vec<MemberStatus>,
}

/// A pending upgrade to a newer store format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Upgrade {
    pub format: u32,
    /// The members that are not ready for it, each with the reason. If there are none, the upgrade
    /// happens immediately.
    pub waits_for: Vec<(NodeId, String)>,
}

impl Upgrade {
    /// A sentence for the operator, if the removal of these members would start the upgrade.
    pub fn removal_warning(&self, removed: &[NodeId]) -> Option<String> {
        let is_removed = |(node, _): &(NodeId, String)| removed.contains(node);
        let would_start = !self.waits_for.is_empty() && self.waits_for.iter().all(is_removed);
        would_start.then(|| {
            format!(
                "The removal switches the cluster to store format {} for good, so that it can no longer be downgraded.",
                self.format
            )
        })
    }
}

impl Overview {
    /// Whether those who run a check for the whole cluster have reported a result. Otherwise, no finding is no all-clear.
    pub(crate) fn has_checked(&self, check: Check) -> bool {
        let has_result = |member: &MemberStatus| {
            member
                .report
                .as_ref()
                .is_some_and(|own| own.has_checked(check))
        };
        let mut members = self.members.iter();

        match (check.runner(), check.subject()) {
            (Runner::Status, _) => true,
            (Runner::EveryNode, _) => members.any(has_result),
            (Runner::Leader, _) | (Runner::EachNode, Subject::Node) => {
                members.any(|member| Some(member.id) == self.leader && has_result(member))
            }
            (Runner::AnyNode | Runner::EachNode, _) => members.all(has_result),
        }
    }

    /// The next store format upgrade; `None` if no member supports a newer format.
    pub fn next_format(&self) -> Option<Upgrade> {
        let known = |member: &MemberStatus| Some(member.report.as_ref()?.known_format);
        let format = u32::from(self.format) + 1;
        let newest = self.members.iter().filter_map(known).max()?;
        (newest >= format).then(|| Upgrade {
            format,
            waits_for: self
                .not_ready_for(format)
                .map(|(member, reason)| (member.id, reason))
                .collect(),
        })
    }

    /// The members that are not known to support a store format, each with the reason.
    pub fn not_ready_for(&self, format: u32) -> impl Iterator<Item = (&MemberStatus, String)> {
        self.members.iter().filter_map(move |member| {
            let reason = match &member.report {
                None => "it does not answer".to_owned(),
                Some(own) if own.formats[1] >= format => return None,
                Some(own) if own.known_format >= format => {
                    format!("its configuration says cluster.format = {}", own.formats[1])
                }
                Some(own) => format!("it runs {}, which does not know it", own.version),
            };
            Some((member, reason))
        })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    /// `formats` is the newest format that the member may use, and the newest that it knows.
    fn member(id: NodeId, formats: Option<(u32, u32)>) -> MemberStatus {
        let report = formats.map(|(newest, known_format)| NodeReport {
            version: "0.1.0".into(),
            formats: [1, newest],
            known_format,
            ..NodeReport::default()
        });
        MemberStatus {
            id,
            name: String::new(),
            uuid: Uuid::nil(),
            address: None,
            host: None,
            seniority: None,
            incarnation: None,
            joined: None,
            zone: None,
            voter: true,
            absence: None,
            maintenance: None,
            console_url: None,
            report,
        }
    }

    fn next(format: u8, members: Vec<MemberStatus>) -> Option<Upgrade> {
        let overview = Overview {
            cluster: Uuid::nil(),
            queried_node: 1,
            role: String::new(),
            term: 1,
            leader: None,
            committed: 0,
            applied: 0,
            format,
            retention: None,
            leader_zone: None,
            members,
        };
        overview.next_format()
    }

    #[test]
    fn each_member_that_is_not_ready_is_named_with_the_reason() {
        let members = vec![
            member(1, Some((2, 2))),
            member(2, Some((1, 1))),
            member(3, Some((1, 2))),
            member(4, None),
        ];
        let Upgrade { format, waits_for } = next(1, members).unwrap();
        assert_eq!(format, 2);
        let (ids, reasons): (Vec<_>, Vec<_>) = waits_for.into_iter().unzip();
        assert_eq!(ids, [2, 3, 4]);
        for (reason, part) in reasons
            .iter()
            .zip(["runs 0.1.0", "cluster.format = 1", "answer"])
        {
            assert!(reason.contains(part), "{reason}");
        }
    }

    #[test]
    fn nothing_follows_the_newest_format() {
        assert_eq!(
            next(2, vec![member(1, Some((2, 2))), member(2, None)]),
            None
        );
        assert_eq!(next(1, vec![member(1, Some((1, 1)))]), None);
        let ready = next(1, vec![member(1, Some((2, 2)))]).unwrap();
        assert_eq!(ready.waits_for, []);
    }
}
