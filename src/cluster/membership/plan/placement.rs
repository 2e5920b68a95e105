//! Decides which members vote in a cluster with zones.
//!
//! A swap never changes the number of voters, and its new voter is healthy. So it never lowers the
//! number of node failures that the cluster tolerates.

use std::cmp::Reverse;
use std::time::Duration;

use super::stability::Stability;
use super::{Action, ClusterView, MAX_PROMOTION_LAG, MemberView};

/// How many swaps are tried in turn while they wait for uploaded files. Each attempt takes an inventory.
const MAX_ALTERNATIVES: usize = 3;

/// Brings the stored zones in line with the members and their heartbeats.
pub(super) fn record_zone(view: &ClusterView) -> Option<Action> {
    if view.is_changing() || !view.rules().stores_placement() {
        return None;
    }
    let removed = view.stale_zone.map(|node| (node, None));
    let mut heard = view.members.iter().filter(|member| view.was_heard(member));
    let (node, zone) = removed.or_else(|| {
        heard.find_map(|member| {
            let reported = &member.heartbeat.as_ref()?.zone;
            (*reported != member.zone).then(|| (member.uuid, reported.clone()))
        })
    })?;
    Some(Action::SetZone { node, zone })
}

/// How well the member's zone is represented by the voters that count. Of two zones with equally
/// many, the leader's zone ranks lower, so that it gets an odd seat.
fn weight(
    view: &ClusterView,
    member: &MemberView,
    counts: impl Fn(&MemberView) -> bool,
) -> (usize, bool) {
    let is_seat = |other: &&MemberView| other.voter && other.zone == member.zone && counts(other);
    (
        view.members.iter().filter(is_seat).count(),
        !view.is_in_leader_zone(member),
    )
}

/// Orders learners by their claim to a seat, the strongest first.
pub(super) fn sort_by_claim(view: &ClusterView, learners: &mut [&MemberView]) {
    learners.sort_by_cached_key(|learner| {
        (
            learner.zone.is_none(),
            weight(view, learner, |voter| view.is_up(voter)),
        )
    });
}

/// The swaps that would improve the cluster, the best first.
pub(super) fn swaps(view: &ClusterView, stability: &Stability, after: Duration) -> Vec<Action> {
    if view.is_changing() || view.members.iter().all(|member| member.zone.is_none()) {
        return Vec::new();
    }
    let (mut voters, mut learners): (Vec<_>, Vec<_>) =
        view.members.iter().partition(|member| member.voter);
    learners.retain(|learner| {
        view.is_healthy(learner, MAX_PROMOTION_LAG)
            && !learner.is_draining()
            && learner.maintenance_overdue.is_none()
            && view.predecessor(learner).is_none()
            && stability.is_stable(view, learner)
    });
    sort_by_claim(view, &mut learners);
    voters.retain(|voter| voter.id != view.me);
    // The youngest voter of the fullest zone gives way first.
    voters.sort_by_key(|voter| Reverse((weight(view, voter, |_| true), view.incarnation(voter))));
    let is_complete = voters.iter().all(|voter| view.is_responsive(voter));
    let is_lost = |voter: &MemberView| !view.is_up(voter) && view.unplanned_silence(voter) >= after;
    // Each such swap makes the spread strictly more even, so rebalancing ends.
    let spreads = |old: &MemberView, new: &MemberView| {
        let without_old = |member| weight(view, member, |voter| voter.id != old.id);
        is_complete && new.zone.is_some() && without_old(new) < without_old(old)
    };
    let mut pairs: Vec<_> = voters
        .iter()
        .flat_map(|old| learners.iter().map(move |new| (*old, *new)))
        .filter(|(old, new)| is_lost(old) || spreads(old, new))
        .collect();
    pairs.sort_by_key(|(old, new)| old.zone != new.zone);
    let swaps = pairs.into_iter().map(|(old, new)| Action::Swap {
        old: old.id,
        new: new.id,
    });
    swaps.take(MAX_ALTERNATIVES).collect()
}
