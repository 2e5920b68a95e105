//! Decides which members vote in a cluster with zones.
//!
//! A swap never changes the number of voters, and its new voter is healthy. The number changes only to raise the
//! [`Rank`] of the seats. So adding a node never lowers what the cluster tolerates.

use std::cmp::Reverse;
use std::time::Duration;

use hearth_raft::NodeId;
use hearth_state::nodes::Tolerance;

use super::stability::Stability;
use super::{Action, ClusterView, MAX_PROMOTION_LAG, MAX_VOTERS, MIN_VOTERS, MemberView};
use crate::quorum::{Voter, Voters};

/// How many swaps are tried in turn while they wait for uploaded files. Each attempt takes an inventory.
const MAX_ALTERNATIVES: usize = 3;

/// Brings the stored zones in line with the members and their heartbeats.
pub(super) fn record_zone(view: &ClusterView) -> Option<Action> {
    if view.is_changing() {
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
fn zone_weight(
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
            zone_weight(view, learner, |voter| view.is_up(voter)),
        )
    });
}

/// The swaps that would improve the cluster, the best first.
pub(super) fn swaps(view: &ClusterView, stability: &Stability, after: Duration) -> Vec<Action> {
    if view.is_changing() || view.members.iter().all(|member| member.zone.is_none()) {
        return Vec::new();
    }

    let voters = demotable_voters(view);
    let learners = learners_fit_to_swap(view, stability);

    let is_lost = |voter: &MemberView| !view.is_up(voter) && view.unplanned_silence(voter) >= after;
    let all_voters_respond = voters.iter().all(|voter| view.is_responsive(voter));
    // Each such swap makes the spread strictly more even, so rebalancing ends.
    let rebalances = |old: &MemberView, new: &MemberView| {
        let without_old = |member| zone_weight(view, member, |voter| voter.id != old.id);
        all_voters_respond && new.zone.is_some() && without_old(new) < without_old(old)
    };

    let mut pairs: Vec<_> = voters
        .iter()
        .flat_map(|old| learners.iter().map(move |new| (*old, *new)))
        .filter(|(old, new)| is_lost(old) || rebalances(old, new))
        .collect();
    // A swap within a zone comes first.
    pairs.sort_by_key(|(old, new)| old.zone != new.zone);

    let swaps = pairs.into_iter().map(|(old, new)| Action::Reseat {
        demoted: vec![old.id],
        promoted: vec![new.id],
    });
    swaps.take(MAX_ALTERNATIVES).collect()
}

/// The learners that may take a voter's seat, the strongest claim first.
fn learners_fit_to_swap<'v>(view: &'v ClusterView, stability: &Stability) -> Vec<&'v MemberView> {
    let mut learners = Vec::from_iter(view.members.iter().filter(|member| !member.voter));
    learners.retain(|learner| {
        view.is_healthy(learner, MAX_PROMOTION_LAG)
            && !learner.is_draining()
            && learner.maintenance_overdue.is_none()
            && view.predecessor(learner).is_none()
            && stability.is_stable(view, learner)
    });
    sort_by_claim(view, &mut learners);
    learners
}

/// All voters except the leader. The youngest voter of the fullest zone gives way first.
fn demotable_voters(view: &ClusterView) -> Vec<&MemberView> {
    let others = view
        .members
        .iter()
        .filter(|member| member.voter && member.id != view.me);
    let mut voters = Vec::from_iter(others);
    voters.sort_by_key(|voter| {
        Reverse((zone_weight(view, voter, |_| true), view.incarnation(voter)))
    });
    voters
}

/// What a choice of voters is worth while all of them are up. The fields are in the order of their importance.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// Up to [`MIN_VOTERS`]: with fewer, an acknowledged write may be on only one disk.
    essential_voters: usize,
    tolerance: Tolerance,
    critical_zones: Reverse<usize>,
    voters: usize,
}

/// The voters after these members have changed their roles.
fn seats<'v>(view: &'v ClusterView, changed: &[NodeId]) -> Vec<&'v MemberView> {
    let will_vote = |member: &&MemberView| member.voter != changed.contains(&member.id);
    view.members.iter().filter(will_vote).collect()
}

/// These voters, assuming that all of them are healthy.
fn as_healthy_voters(seats: &[&MemberView]) -> Voters {
    seats
        .iter()
        .map(|seat| Voter::healthy(seat.id, seat.zone.clone()))
        .collect()
}

fn rank(view: &ClusterView, changed: &[NodeId]) -> Rank {
    let seats = seats(view, changed);
    let voters = as_healthy_voters(&seats);
    Rank {
        essential_voters: seats.len().min(MIN_VOTERS),
        tolerance: voters.tolerance(),
        critical_zones: Reverse(voters.critical_zones().len()),
        voters: seats.len(),
    }
}

/// The members whose change of role would raise the rank: single ones, and then pairs. Between three voters and five,
/// four can be worse than both.
fn improvements(view: &ClusterView, candidates: &[&MemberView]) -> Vec<Vec<NodeId>> {
    let singles = candidates.iter().map(|one| vec![one.id]);
    let pairs = candidates.iter().enumerate().flat_map(|(at, one)| {
        candidates[at + 1..]
            .iter()
            .map(|other| vec![one.id, other.id])
    });

    let current = rank(view, &[]);
    let is_better = |changed: &Vec<NodeId>| {
        seats(view, changed).len() <= MAX_VOTERS && rank(view, changed) > current
    };
    singles
        .chain(pairs)
        .filter(is_better)
        .take(MAX_ALTERNATIVES)
        .collect()
}

/// The promotions that would improve the cluster. `learners` are sorted by their claim.
pub(super) fn promotions(view: &ClusterView, learners: &[&MemberView]) -> Vec<Action> {
    if view.voters() >= MAX_VOTERS {
        return Vec::new();
    }

    // Further learners of a zone make no other choice possible.
    let mut candidates: Vec<&MemberView> = Vec::new();
    for learner in learners {
        if candidates
            .iter()
            .filter(|other| other.zone == learner.zone)
            .count()
            < MAX_ALTERNATIVES
        {
            candidates.push(learner);
        }
    }

    let action = |promoted: Vec<NodeId>| match promoted[..] {
        [one] => Action::Promote(one),
        _ => Action::Reseat {
            promoted,
            demoted: Vec::new(),
        },
    };
    improvements(view, &candidates)
        .into_iter()
        .map(action)
        .collect()
}

/// The demotions that would improve the cluster, as when one zone has two of four voters.
pub(super) fn demotions(view: &ClusterView, stability: &Stability) -> Vec<Action> {
    // While zones are being configured or nodes are joining, the next step may need the seats again.
    let is_settled = |member: &MemberView| match member.voter {
        true => {
            member.zone.is_some()
                && view.is_responsive(member)
                && !member.is_draining()
                && stability.is_stable(view, member)
        }
        false => !view.is_up(member) || stability.is_stable(view, member),
    };
    if view.is_changing() || !view.members.iter().all(is_settled) {
        return Vec::new();
    }

    let mut choices = improvements(view, &demotable_voters(view));
    choices.sort_by_cached_key(|demoted| Reverse(rank(view, demoted)));
    let action = |demoted| Action::Reseat {
        demoted,
        promoted: Vec::new(),
    };
    choices.into_iter().map(action).collect()
}

/// Records a tolerance that is better than any before.
pub(super) fn record_tolerance(view: &ClusterView) -> Option<Action> {
    if view.is_changing() {
        return None;
    }

    let tolerance = as_healthy_voters(&seats(view, &[])).tolerance();
    (tolerance > view.expected_tolerance).then_some(Action::ExpectTolerance(tolerance))
}
