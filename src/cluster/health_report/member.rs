//! What the checks of the whole cluster need to know about each member.

use std::time::Duration;

use hearth_base::telemetry::health::Check;
use hearth_raft::NodeId;

use crate::quorum::{Voter, Voters};
use crate::restart::MAX_LAG;
use crate::status::absence::Absence;
use crate::status::{MemberStatus, Overview};

/// A member's input to the quorum, membership, lag and divergence checks.
#[derive(Clone, Debug)]
pub struct MemberView {
    pub id: NodeId,
    pub name: String,
    pub voter: bool,
    pub zone: Option<String>,
    /// The members that do not answer its calls.
    pub unreachable: Vec<NodeId>,
    pub reachable: bool,
    pub in_maintenance: bool,
    /// See [`MemberStatus::absence`].
    pub absence: Option<Absence>,
    /// Why its calls to these members fail.
    pub failed_calls: Vec<(NodeId, Absence)>,
    /// How many log entries it has not applied yet.
    pub lag: u64,
    /// The checksum of its whole state, if one was requested.
    pub checksum: Option<Vec<u8>>,
    /// Why it stores no new entries, although it answers.
    pub obstacle: Option<Obstacle>,
}

impl MemberView {
    pub(crate) fn all(overview: &Overview) -> Vec<Self> {
        overview
            .members
            .iter()
            .map(|member| view(member, overview))
            .collect()
    }

    /// The voters among the members, as they are now.
    pub(crate) fn voters(members: &[Self]) -> Voters {
        let voter = |member: &Self| Voter {
            id: member.id,
            zone: member.zone.clone(),
            is_working: member.is_working(members),
            unreachable: member.unreachable.clone(),
        };
        members
            .iter()
            .filter(|member| member.voter)
            .map(voter)
            .collect()
    }

    /// Whether it could store entries for a leader that it reaches.
    pub(crate) fn is_working(&self, members: &[Self]) -> bool {
        let has_broken_link = || {
            members
                .iter()
                .any(|other| other.voter && (self.misses(other) || other.misses(self)))
        };
        let can_store = match self.obstacle {
            None => true,
            Some(Obstacle::StalledDisk(_)) => false,
            Some(Obstacle::NoLeader | Obstacle::NotAcknowledging) => has_broken_link(),
        };
        self.reachable && self.lag <= MAX_LAG && can_store
    }

    /// Whether both run, but this one gets no answers from the other.
    pub(super) fn misses(&self, other: &Self) -> bool {
        other.reachable && self.unreachable.contains(&other.id)
    }

    /// Whether it is absent, and planned maintenance does not explain that.
    pub(super) fn has_failed(&self) -> bool {
        !self.reachable && (!self.in_maintenance || self.absent_state().is_some())
    }

    /// See [`Absence::state`].
    pub(super) fn absent_state(&self) -> Option<&str> {
        self.absence.as_ref()?.state()
    }
}

/// Why a member that answers stores no new entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// A flush takes this long.
    StalledDisk(Duration),
    NoLeader,
    NotAcknowledging,
}

impl Obstacle {
    pub(super) fn check(self) -> Check {
        match self {
            Self::StalledDisk(_) => Check::DiskStall,
            Self::NoLeader => Check::Connectivity,
            Self::NotAcknowledging => Check::ReplicationLag,
        }
    }

    pub(super) fn describe(self, name: &str) -> String {
        match self {
            Self::StalledDisk(delay) => format!(
                "the disk of {name} has stalled (a sync takes {} s or more)",
                delay.as_secs()
            ),
            Self::NoLeader => format!("{name} has no contact with a leader"),
            Self::NotAcknowledging => format!("{name} does not acknowledge new log entries"),
        }
    }
}

fn obstacle(member: &MemberStatus, overview: &Overview) -> Option<Obstacle> {
    let report = member.report.as_ref()?;
    let leaders = overview.members.iter().flat_map(|other| &other.report);
    let mut leaders = leaders.filter(|other| other.in_contact == Some(true));
    if report.is_stalled() {
        Some(Obstacle::StalledDisk(report.flush_delay))
    } else if report.in_contact == Some(false) {
        Some(Obstacle::NoLeader)
    } else {
        // A larger lag has a finding of its own.
        let is_late = report.lag <= MAX_LAG
            && leaders.any(|leader| leader.not_acknowledging.contains(&member.id));
        is_late.then_some(Obstacle::NotAcknowledging)
    }
}

pub(super) fn view(member: &MemberStatus, overview: &Overview) -> MemberView {
    let report = member.report.as_ref();
    let checksum = report.and_then(|report| report.checksum.as_ref());
    MemberView {
        id: member.id,
        obstacle: obstacle(member, overview),
        name: member.name.clone(),
        voter: member.voter,
        zone: member.zone.clone(),
        unreachable: report
            .map(|own| own.unreachable.clone())
            .unwrap_or_default(),
        reachable: report.is_some(),
        in_maintenance: member.maintenance.is_some(),
        absence: member.absence.clone(),
        failed_calls: report
            .map(|own| own.failed_calls.clone())
            .unwrap_or_default(),
        lag: report.map_or(0, |report| report.lag),
        checksum: checksum.map(|(_, checksum)| checksum.to_vec()),
    }
}
