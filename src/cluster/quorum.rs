//! Answers one question: is there a connected quorum without these nodes?
//!
//! The headline, the zones, voter placement, drains and removals all ask it here.

use std::collections::BTreeSet;

use hearth_raft::NodeId;
use hearth_state::nodes::Tolerance;

use crate::MemberStatus;

#[derive(Clone, Debug)]
pub struct Voter {
    pub id: NodeId,
    pub zone: Option<String>,
    /// Whether it could store a new entry now.
    pub is_working: bool,
    /// The nodes that do not answer its calls.
    pub unreachable: Vec<NodeId>,
}

impl Voter {
    /// One that works, and reaches all others.
    pub fn healthy(id: NodeId, zone: Option<String>) -> Self {
        Self {
            id,
            zone,
            is_working: true,
            unreachable: Vec::new(),
        }
    }

    fn is_linked_with(&self, other: &Self) -> bool {
        !self.unreachable.contains(&other.id) && !other.unreachable.contains(&self.id)
    }
}

/// All voters of a cluster, including those that have failed.
#[derive(Clone, Debug, Default)]
pub struct Voters(Vec<Voter>);

impl FromIterator<Voter> for Voters {
    fn from_iter<I: IntoIterator<Item = Voter>>(voters: I) -> Self {
        Self(voters.into_iter().collect())
    }
}

impl Voters {
    /// The voters among the members, as if all were healthy.
    pub fn seated(members: &[MemberStatus]) -> Self {
        let voters = members.iter().filter(|member| member.voter);
        voters
            .map(|member| Voter::healthy(member.id, member.zone.clone()))
            .collect()
    }

    /// Whether a majority of the voters work, are not among `lost`, and all reach each other in both directions.
    ///
    /// A leader needs less: it is enough that it reaches a majority. But only a node with the longest log can be
    /// elected, and that may be any of them.
    pub fn has_quorum_without(&self, lost: &[NodeId]) -> bool {
        let survivors = self
            .0
            .iter()
            .filter(|voter| voter.is_working && !lost.contains(&voter.id));
        has_clique(&Vec::from_iter(survivors), self.0.len() / 2 + 1)
    }

    /// How many more voters may fail, whichever they are.
    pub fn tolerated_failures(&self) -> u8 {
        let tolerated = (1..=u8::MAX).take_while(|count| self.tolerates(&[], &self.0, *count));
        tolerated.last().unwrap_or(0)
    }

    /// Whether there is a quorum without `lost` and any `count` of the `candidates`.
    fn tolerates(&self, lost: &[NodeId], candidates: &[Voter], count: u8) -> bool {
        if count == 0 || candidates.is_empty() {
            return self.has_quorum_without(lost);
        }

        candidates.iter().enumerate().all(|(at, next)| {
            self.tolerates(
                &[lost, &[next.id]].concat(),
                &candidates[at + 1..],
                count - 1,
            )
        })
    }

    pub fn survives_loss_of(&self, zone: &str) -> bool {
        // A voter without a zone may be in any of them.
        let lost = self
            .0
            .iter()
            .filter(|voter| voter.zone.as_deref().is_none_or(|own| own == zone));
        self.has_quorum_without(&Vec::from_iter(lost.map(|voter| voter.id)))
    }

    /// The zones with voters whose loss would stop the cluster.
    pub(crate) fn critical_zones(&self) -> BTreeSet<&str> {
        let zones = self.0.iter().filter_map(|voter| voter.zone.as_deref());
        zones.filter(|zone| !self.survives_loss_of(zone)).collect()
    }

    pub fn tolerance(&self) -> Tolerance {
        let has_zones = self.0.iter().any(|voter| voter.zone.is_some());
        Tolerance {
            any_zone: has_zones && self.critical_zones().is_empty(),
            failures: self.tolerated_failures(),
        }
    }
}

/// Whether `size` of the voters are all linked with each other.
fn has_clique(voters: &[&Voter], size: usize) -> bool {
    size == 0
        || voters.iter().enumerate().any(|(at, first)| {
            let linked = voters[at + 1..]
                .iter()
                .filter(|other| first.is_linked_with(other));
            has_clique(&Vec::from_iter(linked.copied()), size - 1)
        })
}
