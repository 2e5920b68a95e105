//! Decides who should lead. Correctness does not depend on this.

use std::time::Duration;

use super::stability::Stability;
use super::{Action, ClusterView, MemberView, RESPONSIVE_WINDOW};
use crate::restart::MAX_LAG;

/// The maximum lag at which a voter is given leadership.
const MAX_TRANSFER_LAG: u64 = 100;
/// The backoff after a leadership transfer. It doubles with each failed transfer.
const TRANSFER_BACKOFF: Duration = Duration::from_secs(30);
/// How many times that backoff doubles at most.
const MAX_BACKOFF_DOUBLINGS: u32 = 5;

/// A manual transfer ends when its leader is drained, or its disk stalls.
pub(super) fn unpin(view: &ClusterView) -> Option<Action> {
    let pinned = view.member(view.pinned_leader?)?;
    (view.was_heard(pinned) && pinned.is_draining()).then_some(Action::UnpinLeader)
}

/// A voter in `cluster.leaderZone`, else the operator's choice, else the senior member. A drained
/// leader gives way to any voter.
fn preferred<'v>(view: &'v ClusterView, me: &MemberView) -> Option<&'v MemberView> {
    let by_seniority = view.up.iter().filter_map(|(node, _)| view.member(*node));
    let mut candidates = by_seniority.filter(|member| {
        member.voter
            && !member.is_draining()
            && (member.id == me.id || view.is_healthy(member, MAX_LAG))
    });

    let is_pinned = |member: &&MemberView| view.pinned_leader == Some(member.uuid);
    let is_senior = |member: &MemberView| {
        view.up
            .first()
            .is_some_and(|(node, _)| *node == member.uuid)
            && (member.id == me.id || view.is_healthy(member, MAX_TRANSFER_LAG))
    };

    let in_zone = candidates
        .clone()
        .filter(|member| view.is_in_leader_zone(member));
    in_zone
        .min_by_key(|member| (!is_pinned(member), member.id != me.id))
        .or_else(|| candidates.clone().find(is_pinned))
        .or_else(|| candidates.find(|member| me.is_draining() || is_senior(member)))
}

/// An attempt to transfer leadership.
#[derive(Clone, Copy, Debug)]
struct TransferAttempt {
    /// The incarnation that should have taken over.
    incarnation: u64,
    at: Duration,
    earlier_attempts: u32,
}

impl TransferAttempt {
    fn is_backing_off(&self, now: Duration) -> bool {
        let doublings = self.earlier_attempts.min(MAX_BACKOFF_DOUBLINGS);
        now.saturating_sub(self.at) < TRANSFER_BACKOFF * 2_u32.pow(doublings)
    }
}

/// The timers of leadership transfers. Each belongs to the incarnation that should take over.
#[derive(Debug, Default)]
pub(super) struct Leadership {
    pub healthy_since: Option<(u64, Duration)>,
    last_transfer: Option<TransferAttempt>,
}

impl Leadership {
    /// Transfers leadership to the preferred voter, once that has been healthy for `after`.
    pub(super) fn transfer(
        &mut self,
        view: &ClusterView,
        stability: &Stability,
        after: Duration,
    ) -> Option<Action> {
        let healthy_since = self.healthy_since.take();
        let me = view.members.iter().find(|member| member.id == view.me)?;
        let target = preferred(view, me).filter(|_| !view.is_changing())?;
        if target.id == me.id {
            self.last_transfer = None;
            return None;
        }

        let incarnation = view.incarnation(target)?;
        let since = healthy_since
            .filter(|(of, since)| *of == incarnation && *since >= view.leader_since)
            .map_or(view.now, |(_, since)| since);
        self.healthy_since = Some((incarnation, since));

        let healthy_for = view.now.saturating_sub(since);
        let is_due = if me.is_draining() {
            // Leaves time for the transfer that the drain itself has begun.
            healthy_for >= RESPONSIVE_WINDOW
        } else {
            // A restart ends seniority and a manual transfer, but not the claim of a zone.
            healthy_for >= after
                && (!view.is_in_leader_zone(target) || stability.is_stable(view, target))
        };
        let last = self
            .last_transfer
            .filter(|last| last.incarnation == incarnation);
        let is_backing_off = last.is_some_and(|last| last.is_backing_off(view.now));
        if !is_due || is_backing_off || !view.is_healthy(target, MAX_TRANSFER_LAG) {
            return None;
        }

        self.last_transfer = Some(TransferAttempt {
            incarnation,
            at: view.now,
            earlier_attempts: last.map_or(0, |last| last.earlier_attempts + 1),
        });
        Some(Action::Transfer(target.id))
    }
}
