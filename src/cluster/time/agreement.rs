//! Decides cluster time from the clocks of the members. The first rule that applies wins:
//!
//! 1. The wall clocks of a majority of the voters agree. Cluster time steps to them, in either direction.
//! 2. Some node knows cluster time. The best of those times goes on.
//! 3. No node does, as after a power cut. The leader takes the earliest plausible clock, so that nothing expires early.

use hearth_base::clock::{Basis, ClusterTime, Timestamp, is_skewed};
use hearth_raft::NodeId;

use super::Deadline;

/// What the clocks of one member show now.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeClock {
    pub node: NodeId,
    pub wall: Timestamp,
    pub cluster_time: Option<ClusterTime>,
    /// Otherwise the heartbeat may have been held up, and both times may be too early.
    pub is_prompt: bool,
}

pub(super) struct Ballot {
    /// Among equals, the last cluster time wins.
    pub clocks: Vec<NodeClock>,
    /// Includes those without a reading.
    pub voters: Vec<NodeId>,
    pub term: u64,
    /// A time that the cluster has already seen.
    pub not_before: Timestamp,
    pub deadline: Deadline,
}

impl Ballot {
    /// `None` if it takes more heartbeats.
    pub(super) fn decide(&self) -> Option<ClusterTime> {
        let best = self
            .usable()
            .filter_map(|clock| clock.cluster_time)
            .max_by_key(|known| known.basis);

        self.agreed(best.map(|known| known.time))
            .or(best)
            .or_else(|| self.provisional())
    }

    fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    fn is_voter(&self, clock: &NodeClock) -> bool {
        self.voters.contains(&clock.node)
    }

    fn usable(&self) -> impl Iterator<Item = &NodeClock> {
        let clocks = self.clocks.iter();
        clocks.filter(|clock| clock.is_prompt || self.deadline == Deadline::Passed)
    }

    /// The time of the majority whose clocks are closest to each other, if they agree.
    fn agreed(&self, current: Option<Timestamp>) -> Option<ClusterTime> {
        let mut voters = Vec::from_iter(self.clocks.iter().filter(|clock| self.is_voter(clock)));
        voters.sort_by_key(|clock| clock.wall);

        let ranges = voters.windows(self.majority()).filter_map(|majority| {
            let earliest = majority.first()?.wall;
            let latest = majority.last()?.wall;

            // Heartbeats that were held up together would agree on a time in the past.
            let is_reliable = match current {
                Some(current) => current <= latest || majority.iter().all(|clock| clock.is_prompt),
                None => majority.iter().any(|clock| clock.is_prompt),
            };

            let agrees = !is_skewed(latest.millis_since(earliest));
            (agrees && is_reliable).then_some((earliest, latest))
        });
        let (earliest, latest) =
            ranges.min_by_key(|(earliest, latest)| latest.millis_since(*earliest))?;

        Some(ClusterTime {
            time: current.map_or(latest, |current| current.clamp(earliest, latest)),
            basis: self.next_basis(),
        })
    }

    /// A restarted leader can resume its term, so it continues the rounds that the other nodes know of.
    fn next_basis(&self) -> Basis {
        let known = self.clocks.iter().filter_map(|clock| clock.cluster_time);
        let round = match known.map(|known| known.basis).max() {
            Some(Basis::Agreed { round, .. }) => round.saturating_add(1),
            Some(Basis::Provisional) | None => 0,
        };

        let term = self.term;
        Basis::Agreed { term, round }
    }

    /// Any majority includes a right clock if most clocks are right, so the result is then not in the future.
    fn provisional(&self) -> Option<ClusterTime> {
        let walls = self.usable().filter(|clock| self.is_voter(clock));
        let walls = Vec::from_iter(walls.map(|clock| clock.wall));

        let is_known = self.clocks.iter().any(|clock| clock.cluster_time.is_some());
        if self.deadline == Deadline::Pending && (is_known || walls.len() < self.majority()) {
            return None;
        }

        let plausible = walls.iter().filter(|wall| **wall >= self.not_before);
        Some(ClusterTime {
            time: *plausible.min().or(walls.iter().max())?,
            basis: Basis::Provisional,
        })
    }
}

#[cfg(test)]
mod tests {
    use hearth_base::clock::DAY_MS as DAY;

    use super::*;

    const AGREED: Basis = Basis::Agreed { term: 1, round: 7 };
    const NEWLY_AGREED: Basis = Basis::Agreed { term: 2, round: 8 };

    /// The right time is zero. The last clock is the leader's.
    fn ballot(voters: NodeId, walls: &[i64], cluster_time: Option<i64>) -> Ballot {
        let clocks = (1..).zip(walls).map(|(node, wall)| NodeClock {
            node,
            wall: Timestamp(*wall),
            cluster_time: cluster_time.map(|time| ClusterTime {
                time: Timestamp(time),
                basis: AGREED,
            }),
            is_prompt: true,
        });
        Ballot {
            clocks: clocks.collect(),
            voters: (1..=voters).collect(),
            term: 2,
            not_before: Timestamp(-DAY),
            deadline: Deadline::Pending,
        }
    }

    fn decided(ballot: &Ballot) -> Option<(i64, Basis)> {
        ballot.decide().map(|known| (known.time.0, known.basis))
    }

    #[test]
    fn time_steps_only_with_a_majority_of_all_voters() {
        let table: [(NodeId, &[i64], (i64, Basis)); 8] = [
            (1, &[DAY], (DAY, NEWLY_AGREED)),
            (3, &[0, 0, DAY], (0, NEWLY_AGREED)),
            (3, &[0, DAY], (0, AGREED)),
            (3, &[-DAY, 0, DAY], (0, AGREED)),
            (3, &[DAY, DAY, 0], (DAY, NEWLY_AGREED)),
            (3, &[-DAY, -DAY], (-DAY, NEWLY_AGREED)),
            (4, &[DAY, DAY, 0, 0], (0, AGREED)),
            (5, &[DAY, DAY, 0], (0, AGREED)),
        ];

        for (voters, walls, expected) in table {
            let ballot = ballot(voters, walls, Some(0));
            assert_eq!(decided(&ballot), Some(expected), "{walls:?} of {voters}");
        }
    }

    #[test]
    fn learners_have_no_vote() {
        let ballot = ballot(3, &[0, DAY, -DAY, DAY, DAY], Some(0));

        assert_eq!(decided(&ballot), Some((0, AGREED)));
    }

    #[test]
    fn heartbeats_that_were_held_up_do_not_set_the_time_back() {
        let mut ballot = ballot(3, &[-9000, -9000, 0], Some(0));
        ballot.clocks[0].is_prompt = false;
        ballot.clocks[1].is_prompt = false;

        assert_eq!(decided(&ballot), Some((0, AGREED)));
    }

    #[test]
    fn a_restarted_leader_waits_for_the_time_that_a_follower_knows() {
        let mut ballot = ballot(3, &[0, -60_000], Some(0));
        ballot.clocks[1].cluster_time = None;
        assert_eq!(decided(&ballot), Some((0, AGREED)));

        ballot.clocks[0].is_prompt = false;
        assert_eq!(decided(&ballot), None);
    }

    #[test]
    fn without_any_agreement_the_earliest_plausible_clock_is_used() {
        for walls in [[0, DAY], [DAY, 0], [0, -9 * DAY], [-9 * DAY, 0]] {
            let ballot = ballot(3, &walls, None);
            assert_eq!(decided(&ballot), Some((0, Basis::Provisional)), "{walls:?}");
        }
    }

    #[test]
    fn a_leader_that_hears_nobody_uses_its_own_clock_only_after_the_deadline() {
        let mut ballot = ballot(3, &[DAY], None);
        assert_eq!(decided(&ballot), None);

        ballot.deadline = Deadline::Passed;
        assert_eq!(decided(&ballot), Some((DAY, Basis::Provisional)));
    }
}
