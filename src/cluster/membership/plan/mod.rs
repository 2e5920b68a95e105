//! Chooses the leader's next action from a view of the cluster: who is down, who may vote, who
//! should lead, which format to write.
//!
//! It is a pure function of the view and of earlier views, so it is tested without a cluster.

mod format;
mod leadership;
mod placement;
mod stability;

use std::time::Duration;

use hearth_base::formats;
use hearth_raft::NodeId;
use hearth_state::nodes::Tolerance;
use uuid::Uuid;

use self::leadership::Leadership;
use self::stability::Stability;
use super::heartbeats::Heartbeat;
use crate::raft_group::MembershipChange;

/// The maximum number of voters. More would slow down writes.
pub(crate) const MAX_VOTERS: usize = 5;
/// A voter is removed automatically only if at least this many remain.
pub(crate) const MIN_VOTERS: usize = 3;
/// The maximum lag, in log entries, at which a learner is promoted.
const MAX_PROMOTION_LAG: u64 = 250;
/// A node is responsive if its last heartbeat is no older than this.
pub(crate) const RESPONSIVE_WINDOW: Duration = Duration::from_secs(2);
/// A node that has been silent for this long has missed a heartbeat; see
/// [`crate::liveness::heartbeat`].
pub(crate) const MISSED_HEARTBEAT_AFTER: Duration = Duration::from_millis(600);

#[derive(Clone, Debug)]
pub struct MemberView {
    pub id: NodeId,
    pub uuid: Uuid,
    /// Its address, as `host:port`.
    pub at: Option<String>,
    pub voter: bool,
    /// Its latest heartbeat.
    pub heartbeat: Option<Heartbeat>,
    /// Whether its process has exited, which shows as refused connections.
    pub exited: bool,
    /// Its zone in the replicated state.
    pub zone: Option<String>,
    /// If it is in maintenance, the time since the deadline, which is zero until then.
    pub maintenance_overdue: Option<Duration>,
}

impl MemberView {
    fn is_draining(&self) -> bool {
        self.heartbeat.as_ref().is_some_and(|last| last.draining)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct ClusterView {
    /// The leader's monotonic time.
    pub now: Duration,
    /// When this node became the leader.
    pub leader_since: Duration,
    pub me: NodeId,
    pub members: Vec<MemberView>,
    /// The incarnations of nodes that are up, in order of seniority.
    pub up: Vec<(Uuid, u64)>,
    /// An incarnation that has ended but still has sessions.
    pub orphaned: Option<(Uuid, u64)>,
    pub last_log: u64,
    pub change: MembershipChange,
    /// The current store format.
    pub format: u8,
    pub leader_zone: Option<String>,
    /// The leader that an operator has chosen.
    pub pinned_leader: Option<Uuid>,
    /// A node that has a stored zone, but is no longer a member.
    pub stale_zone: Option<Uuid>,
    pub expected_tolerance: Tolerance,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Declare this process of a node down.
    Down {
        node: Uuid,
        incarnation: u64,
    },
    /// Close the remaining sessions of an incarnation that has ended.
    EndSessions {
        node: Uuid,
        incarnation: u64,
    },
    /// Complete a membership change that is in its joint configuration.
    Finish,
    Promote(NodeId),
    /// Promote a learner in place of a node that is down and had the same address, which means that
    /// the node has lost its data.
    Replace {
        old: NodeId,
        new: NodeId,
    },
    /// Change the roles of some members at once. The demoted voters become learners.
    Reseat {
        promoted: Vec<NodeId>,
        demoted: Vec<NodeId>,
    },
    ExpectTolerance(Tolerance),
    Remove(NodeId),
    SetZone {
        node: Uuid,
        zone: Option<String>,
    },
    /// End a manual transfer of leadership.
    UnpinLeader,
    /// Raise the store format to this one.
    Raise(u8),
    /// Transfer leadership to the preferred voter.
    Transfer(NodeId),
}

/// The timeouts behind the leader's decisions.
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// See [`hearth_base::config::Cluster::fence_after_ms`].
    pub fence: Duration,
    /// See [`hearth_base::config::Cluster::down_after_ms`].
    pub down: Duration,
    /// See [`hearth_base::config::Cluster::transfer_after_ms`].
    pub transfer: Duration,
    /// See [`hearth_base::config::Cluster::swap_after_s`].
    pub swap: Duration,
    /// See [`hearth_base::config::Cluster::remove_after_s`]; `None` is never.
    pub remove: Option<Duration>,
}

impl Timeouts {
    /// How long a new leader waits for a node that has not sent it a heartbeat. That node has had
    /// no quorum contact since the election, so it stops serving after `fence` at the latest.
    fn unheard(&self) -> Duration {
        (self.fence + self.down) / 2
    }
}

/// Chooses actions. Remembers how long the members have been healthy and when a transfer was
/// last tried.
#[derive(Debug)]
pub(crate) struct Planner {
    timeouts: Timeouts,
    stability: Stability,
    leadership: Leadership,
    /// Membership changes that are not proposed again before the given time.
    postponed: Vec<(Action, Duration)>,
}

impl ClusterView {
    /// How long the member has been silent, not counting its maintenance up to the deadline.
    fn unplanned_silence(&self, member: &MemberView) -> Duration {
        let overdue = member.maintenance_overdue.unwrap_or(Duration::MAX);
        self.silence(member).min(overdue)
    }

    /// The time since the member's last heartbeat, or since the election. Zero for the leader
    /// itself.
    pub(crate) fn silence(&self, member: &MemberView) -> Duration {
        let heard = member
            .heartbeat
            .as_ref()
            .map_or(self.leader_since, |heartbeat| {
                heartbeat.at.max(self.leader_since)
            });
        if member.id == self.me {
            Duration::ZERO
        } else {
            self.now.saturating_sub(heard)
        }
    }

    /// Whether the member has sent a heartbeat since this node became the leader.
    fn was_heard(&self, member: &MemberView) -> bool {
        let heartbeat = member.heartbeat.as_ref();
        heartbeat.is_some_and(|heartbeat| heartbeat.at > self.leader_since)
    }

    fn is_responsive(&self, member: &MemberView) -> bool {
        self.is_up(member) && self.was_heard(member) && self.silence(member) <= RESPONSIVE_WINDOW
    }

    /// Whether the member is responsive, and at most `max_lag` log entries behind the leader.
    fn is_healthy(&self, member: &MemberView, max_lag: u64) -> bool {
        let is_current = |last: &Heartbeat| self.last_log.saturating_sub(last.applied) <= max_lag;
        self.is_responsive(member) && member.heartbeat.as_ref().is_some_and(is_current)
    }

    pub(crate) fn is_up(&self, member: &MemberView) -> bool {
        self.incarnation(member).is_some()
    }

    fn incarnation(&self, member: &MemberView) -> Option<u64> {
        let (_, incarnation) = self.up.iter().find(|(node, _)| *node == member.uuid)?;
        Some(*incarnation)
    }

    fn member(&self, node: Uuid) -> Option<&MemberView> {
        self.members.iter().find(|member| member.uuid == node)
    }

    fn is_in_leader_zone(&self, member: &MemberView) -> bool {
        member.zone.is_some() && member.zone == self.leader_zone
    }

    /// The member that had this learner's address before. It has lost its data, and is down or soon
    /// will be.
    fn predecessor(&self, learner: &MemberView) -> Option<&MemberView> {
        self.members.iter().find(|member| {
            member.id != learner.id && member.at.is_some() && member.at == learner.at
        })
    }

    /// The action that replaces or removes the learner's predecessor, once that is down.
    fn replacement_action(&self, learner: &MemberView) -> Option<Action> {
        let old = self.predecessor(learner).filter(|old| !self.is_up(old))?;
        Some(if old.voter {
            Action::Replace {
                old: old.id,
                new: learner.id,
            }
        } else {
            Action::Remove(old.id)
        })
    }

    fn is_changing(&self) -> bool {
        self.change != MembershipChange::None
    }

    fn voters(&self) -> usize {
        self.members.iter().filter(|member| member.voter).count()
    }
}

impl Planner {
    pub(crate) fn new(timeouts: Timeouts) -> Self {
        Self {
            timeouts,
            stability: Stability::new(timeouts),
            leadership: Leadership::default(),
            postponed: Vec::new(),
        }
    }

    /// Skips a membership change until the given time, so that it does not starve other actions while
    /// it waits for uploaded files.
    pub(crate) fn postpone(&mut self, action: Action, until: Duration) {
        self.postponed.push((action, until));
    }

    fn is_due(&self, action: &Action) -> bool {
        self.postponed.iter().all(|(other, _)| other != action)
    }

    /// The first action that applies, in order of priority, or `None` if there is nothing to do.
    pub(crate) fn next_action(&mut self, view: &ClusterView) -> Option<Action> {
        self.postponed.retain(|(_, until)| *until > view.now);
        self.stability.observe(view);

        let urgent = self
            .down(view)
            .or_else(|| end_sessions(view))
            .or_else(|| finish(view));

        // Everything else can wait until the cluster serves, and an older format may not be able to store it.
        if view.format < formats::OLDEST_SERVED {
            return urgent
                .or_else(|| format::raise(view))
                .or_else(|| self.promote(view));
        }

        urgent
            .or_else(|| placement::record_zone(view))
            .or_else(|| self.promote(view))
            .or_else(|| self.reseat(view))
            .or_else(|| self.remove_superseded(view))
            .or_else(|| self.remove(view))
            .or_else(|| format::raise(view))
            .or_else(|| placement::record_tolerance(view))
            .or_else(|| leadership::unpin(view))
            .or_else(|| {
                self.leadership
                    .transfer(view, &self.stability, self.timeouts.transfer)
            })
    }

    /// Declares a node down if its process has exited, it has been silent for too long, or it is no
    /// longer a member.
    fn down(&self, view: &ClusterView) -> Option<Action> {
        let limit = |member: &MemberView| {
            if member.exited {
                MISSED_HEARTBEAT_AFTER
            } else if view.was_heard(member) {
                self.timeouts.down
            } else {
                self.timeouts.unheard()
            }
        };
        let is_gone = |node: &Uuid| match view.member(*node) {
            Some(member) => view.silence(member) > limit(member),
            None => view.now.saturating_sub(view.leader_since) > self.timeouts.down,
        };

        view.up
            .iter()
            .find(|(node, _)| is_gone(node))
            .map(|(node, incarnation)| Action::Down {
                node: *node,
                incarnation: *incarnation,
            })
    }

    fn promote(&self, view: &ClusterView) -> Option<Action> {
        let is_promotable =
            |member: &&MemberView| !member.voter && view.is_healthy(member, MAX_PROMOTION_LAG);
        let mut learners: Vec<&MemberView> = view
            .members
            .iter()
            .filter(is_promotable)
            .filter(|_| !view.is_changing())
            .collect();
        placement::sort_by_claim(view, &mut learners);

        let replacements = learners
            .iter()
            .filter_map(|learner| view.replacement_action(learner));
        let mut additional = learners.clone();
        additional.retain(|learner| view.predecessor(learner).is_none());
        let promotions = placement::promotions(view, &additional);

        let mut actions = replacements.chain(promotions);
        actions.find(|action| self.is_due(action))
    }

    /// Removes a learner whose address a newer member has: its node was wiped again while it joined.
    fn remove_superseded(&self, view: &ClusterView) -> Option<Action> {
        let is_superseded = |old: &&MemberView| {
            let is_successor =
                |new: &MemberView| new.id > old.id && new.at.is_some() && new.at == old.at;
            !old.voter
                && !view.is_up(old)
                && !view.is_changing()
                && view.members.iter().any(is_successor)
        };

        let mut removals = view
            .members
            .iter()
            .filter(is_superseded)
            .map(|old| Action::Remove(old.id));
        removals.find(|action| self.is_due(action))
    }

    fn remove(&self, view: &ClusterView) -> Option<Action> {
        let limit = self.timeouts.remove.filter(|_| !view.is_changing())?;
        let is_removable = |member: &&MemberView| {
            view.unplanned_silence(member) > limit && (!member.voter || view.voters() > MIN_VOTERS)
        };
        view.members
            .iter()
            .filter(is_removable)
            .map(|member| Action::Remove(member.id))
            .find(|action| self.is_due(action))
    }

    fn reseat(&self, view: &ClusterView) -> Option<Action> {
        let mut actions = placement::swaps(view, &self.stability, self.timeouts.swap);
        if actions.is_empty() {
            actions = placement::demotions(view, &self.stability);
        }
        actions.into_iter().find(|action| self.is_due(action))
    }
}

fn end_sessions(view: &ClusterView) -> Option<Action> {
    let (node, incarnation) = view.orphaned?;
    Some(Action::EndSessions { node, incarnation })
}

/// A joint configuration needs two majorities, and blocks other changes.
fn finish(view: &ClusterView) -> Option<Action> {
    (view.change == MembershipChange::Joint).then_some(Action::Finish)
}

#[cfg(test)]
mod tests;
#[cfg(test)]
mod zone_tests;
