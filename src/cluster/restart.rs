//! Decides whether the cluster can spare a node, and picks the next one of a rolling restart.
//!
//! Drains, the console and the CLI share this rule, because following two different ones could take two
//! nodes down at once.

use hearth_raft::NodeId;

use crate::health_report::Verdict;
use crate::quorum::{Voter, Voters};
use crate::{MemberStatus, Overview};

/// With fewer voters, the quorum needs all of them.
pub const MIN_VOTERS: usize = 3;
/// The maximum lag, in log entries, of a node that counts as caught up.
pub const MAX_LAG: u64 = 1000;

/// The state of a node that determines the restart order.
#[derive(Clone, Debug)]
pub struct Candidate {
    pub id: NodeId,
    /// The nodes that do not answer its calls.
    pub unreachable: Vec<NodeId>,
    /// Its seniority rank; `None` while it is down.
    pub seniority: Option<u64>,
    pub voter: bool,
    /// Whether it responds to status requests.
    pub reachable: bool,
    pub draining: bool,
    /// Whether the replicated state has a maintenance for it, even an overdue one.
    pub in_maintenance: bool,
    /// How many log entries it has not applied yet.
    pub lag: u64,
    /// Whether a finding about it says that it could not stand in for another node.
    pub is_impaired: bool,
}

/// Why no node can be restarted now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestartBlocker {
    /// The cluster has only this many voters.
    TooFewVoters(usize),
    NoLeader,
    /// The other voters do not all reach each other.
    NoQuorumWithout(usize),
    /// The node at this index in the list has to come back or catch up first. The string describes
    /// its state.
    Node(usize, &'static str),
}

impl RestartBlocker {
    /// `name` gives the name of the node at an index.
    pub fn describe(self, name: impl FnOnce(usize) -> String) -> String {
        match self {
            Self::TooFewVoters(voters) => format!(
                "any restart causes downtime: a rolling restart needs {MIN_VOTERS} voters, and the cluster has {voters}"
            ),
            Self::NoLeader => "the cluster has no leader".to_owned(),
            Self::NoQuorumWithout(at) => {
                format!("without {}, too few voters reach each other", name(at))
            }
            Self::Node(at, reason) => format!("{} {reason}", name(at)),
        }
    }
}

/// Checks that the cluster stays available without the node at this index, whatever its own state.
///
/// # Errors
/// See [`RestartBlocker`].
pub fn can_spare(nodes: &[Candidate], node: usize, has_leader: bool) -> Result<(), RestartBlocker> {
    check(nodes, Some(node), has_leader)?;
    check_quorum_without(nodes, node)
}

/// The index of the longest-running node, if the cluster can spare any node.
///
/// # Errors
/// See [`RestartBlocker`].
pub fn next(nodes: &[Candidate], has_leader: bool) -> Result<usize, RestartBlocker> {
    check(nodes, None, has_leader)?;

    let running = (0..nodes.len()).filter(|at| !nodes[*at].is_dead_spare());
    let longest = running.min_by_key(|at| nodes[*at].seniority);
    let longest = longest.ok_or(RestartBlocker::TooFewVoters(0))?;
    check_quorum_without(nodes, longest).map(|()| longest)
}

/// Checks that stopping the node at this index does not end a quorum that could outlast a restart. This asks less than
/// [`can_spare`]: five voters pass with one of them down, and so does a cluster that has no quorum to lose.
///
/// # Errors
/// The voter that would have to stand in for it, or else [`RestartBlocker::NoQuorumWithout`].
pub fn keeps_quorum(nodes: &[Candidate], node: usize) -> Result<(), RestartBlocker> {
    let is_needed = nodes[node].voter
        && nodes[node].reachable
        && nodes.iter().filter(|one| one.voter).count() >= MIN_VOTERS
        && voters(nodes, |one| one.reachable).has_quorum_without(&[]);
    if !is_needed {
        return Ok(());
    }

    check_quorum_without(nodes, node).map_err(|unconnected| {
        let mut others = (0..nodes.len()).filter(|at| *at != node && nodes[*at].voter);
        let unready = |at: usize| Some(RestartBlocker::Node(at, nodes[at].unready_reason()?));
        others.find_map(unready).unwrap_or(unconnected)
    })
}

fn check_quorum_without(nodes: &[Candidate], at: usize) -> Result<(), RestartBlocker> {
    let voters = voters(nodes, |node| node.unready_reason().is_none());
    let has_quorum = voters.has_quorum_without(&[nodes[at].id]);
    has_quorum
        .then_some(())
        .ok_or(RestartBlocker::NoQuorumWithout(at))
}

fn voters(nodes: &[Candidate], is_working: fn(&Candidate) -> bool) -> Voters {
    let voter = |node: &Candidate| Voter {
        id: node.id,
        zone: None,
        is_working: is_working(node),
        unreachable: node.unreachable.clone(),
    };
    nodes.iter().filter(|node| node.voter).map(voter).collect()
}

/// Nodes restart one at a time, even where the quorum could spare two, so that a bad release stops at the first.
fn check(
    nodes: &[Candidate],
    except: Option<usize>,
    has_leader: bool,
) -> Result<(), RestartBlocker> {
    let voters = nodes.iter().filter(|node| node.voter).count();
    if voters < MIN_VOTERS {
        return Err(RestartBlocker::TooFewVoters(voters));
    }
    for (at, node) in nodes.iter().enumerate() {
        let maintenance = node.in_maintenance.then_some(match node.draining {
            true => "is in maintenance until it is restarted or undrained",
            false => "is in maintenance",
        });
        if let Some(reason) = maintenance.or(node.unready_reason())
            && Some(at) != except
            && !node.is_dead_spare()
        {
            return Err(RestartBlocker::Node(at, reason));
        }
    }
    has_leader.then_some(()).ok_or(RestartBlocker::NoLeader)
}

impl Candidate {
    /// One for each member, in the same order.
    pub fn all(overview: &Overview, verdict: &Verdict) -> Vec<Self> {
        let candidate = |member: &MemberStatus| Self {
            id: member.id,
            unreachable: member
                .report
                .as_ref()
                .map(|own| own.unreachable.clone())
                .unwrap_or_default(),
            seniority: member.seniority.map(|rank| rank as u64),
            voter: member.voter,
            reachable: member.report.is_some(),
            draining: member.is_draining(),
            in_maintenance: member.maintenance.is_some(),
            lag: member.report.as_ref().map_or(0, |own| own.lag),
            is_impaired: verdict.impairs(member.id),
        };
        overview.members.iter().map(candidate).collect()
    }

    /// Whether it is a learner that has failed. Waiting for it would protect nothing.
    pub fn is_dead_spare(&self) -> bool {
        !self.voter && !self.in_maintenance && !self.reachable
    }

    /// Why it could not stand in for another node.
    pub fn unready_reason(&self) -> Option<&'static str> {
        if self.seniority.is_none() {
            Some("is down")
        } else if !self.reachable {
            Some("does not answer")
        } else if self.draining {
            Some("is about to stop")
        } else if self.lag > MAX_LAG {
            Some("has not caught up")
        } else if self.is_impaired {
            Some("could not stand in for another, as the health checks explain")
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn three() -> Vec<Candidate> {
        let node = |seniority| Candidate {
            id: seniority,
            unreachable: Vec::new(),
            seniority: Some(seniority),
            voter: true,
            reachable: true,
            draining: false,
            in_maintenance: false,
            lag: 0,
            is_impaired: false,
        };
        [2, 1, 3].map(node).to_vec()
    }

    #[test]
    fn the_node_that_has_run_longest_is_next() {
        assert_eq!(next(&three(), true), Ok(1));
        assert_eq!(next(&three(), false), Err(RestartBlocker::NoLeader));
        assert_eq!(
            next(&three()[..2], true),
            Err(RestartBlocker::TooFewVoters(2))
        );
    }

    #[test]
    fn a_dead_spare_blocks_a_restart_only_during_its_own_turn() {
        let mut nodes = three();
        nodes.push(Candidate {
            id: 4,
            voter: false,
            seniority: None,
            reachable: false,
            ..nodes[0].clone()
        });
        assert_eq!(next(&nodes, true), Ok(1));

        nodes[3].in_maintenance = true;
        assert_eq!(
            next(&nodes, true),
            Err(RestartBlocker::Node(3, "is in maintenance"))
        );
    }

    #[test]
    fn the_node_that_connects_the_others_cannot_be_spared() {
        let mut nodes = three();
        nodes[0].unreachable = vec![nodes[2].id];
        assert_eq!(can_spare(&nodes, 0, true), Ok(()));
        assert_eq!(next(&nodes, true), Err(RestartBlocker::NoQuorumWithout(1)));
    }

    #[test]
    fn a_restart_loses_the_quorum_only_if_there_is_one_and_the_node_is_needed_for_it() {
        for (size, down, keeps) in [
            (1, 0, true),
            (2, 0, true),
            (3, 0, true),
            (3, 1, false),
            (3, 2, true),
            (4, 1, false),
            (5, 1, true),
            (5, 2, false),
        ] {
            let node = |id| Candidate {
                id,
                reachable: id >= down,
                ..three().remove(0)
            };
            let mut nodes = Vec::from_iter((0..size).map(node));
            let last = nodes.len() - 1;

            let blocker = (!keeps).then_some(RestartBlocker::Node(0, "does not answer"));
            assert_eq!(keeps_quorum(&nodes, last).err(), blocker, "{size} {down}");
            assert_eq!(keeps_quorum(&nodes, 0), Ok(()), "{size} {down}");

            nodes.push(Candidate {
                voter: false,
                ..node(size)
            });
            assert_eq!(keeps_quorum(&nodes, last + 1), Ok(()), "{size} {down}");
        }
    }

    #[test]
    fn no_node_is_next_while_another_is_not_ready() {
        let changes: [fn(&mut Candidate); 6] = [
            |node| node.in_maintenance = true,
            |node| node.is_impaired = true,
            |node| node.seniority = None,
            |node| node.reachable = false,
            |node| node.draining = true,
            |node| node.lag = MAX_LAG + 1,
        ];
        for change in changes {
            let mut nodes = three();
            change(&mut nodes[2]);
            assert_eq!(can_spare(&nodes, 2, true), Ok(()));
            assert_eq!(can_spare(&nodes, 0, true), next(&nodes, true).map(drop));
            assert!(matches!(
                next(&nodes, true),
                Err(RestartBlocker::Node(2, _))
            ));
        }
    }
}
