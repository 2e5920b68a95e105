//! Picks the next node of a rolling restart, so that the cluster stays available.
//!
//! The console and the CLI share this rule, because following two different ones could take two
//! nodes down at once.

use hearth_base::telemetry::health::{Check, Severity};

/// The maximum lag, in log entries, of a node that counts as caught up.
pub const MAX_LAG: u64 = 1000;

/// Whether a health finding says that its node answers, but could not stand in for another. Uploaded files that
/// are lost (critical) do not come back by waiting.
pub fn is_impairment(check: &str, severity: &str) -> bool {
    let always = [
        Check::DiskStall,
        Check::Connectivity,
        Check::ReplicationLag,
        Check::ArchiveIndex,
    ];
    always.iter().any(|one| one.name() == check)
        || check == Check::FileReplication.name() && severity == Severity::Degraded.name()
}

/// The state of a node that determines the restart order.
#[derive(Clone, Debug)]
pub struct Candidate {
    /// Its seniority rank; `None` while it is down.
    pub seniority: Option<u64>,
    pub voter: bool,
    /// Whether it responds to status requests.
    pub reachable: bool,
    pub draining: bool,
    /// How many log entries it has not applied yet.
    pub lag: u64,
    /// Whether a finding about it [is an impairment](is_impairment).
    pub is_impaired: bool,
}

/// Why no node can be restarted now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestartBlocker {
    /// The cluster has only this many voters.
    TooFewVoters(usize),
    NoLeader,
    /// The node at this index in the list has to come back or catch up first. The string describes
    /// its state.
    Node(usize, &'static str),
}

/// The index of the longest-running node, if the cluster stays available without it.
///
/// # Errors
/// See [`RestartBlocker`].
pub fn next(nodes: &[Candidate], has_leader: bool) -> Result<usize, RestartBlocker> {
    let voters = nodes.iter().filter(|node| node.voter).count();
    if voters < 3 {
        return Err(RestartBlocker::TooFewVoters(voters));
    }
    for (at, node) in nodes.iter().enumerate() {
        if let Some(reason) = node.unready_reason() {
            return Err(RestartBlocker::Node(at, reason));
        }
    }
    let longest = (0..nodes.len()).min_by_key(|at| nodes[*at].seniority);
    longest
        .filter(|_| has_leader)
        .ok_or(RestartBlocker::NoLeader)
}

impl Candidate {
    fn unready_reason(&self) -> Option<&'static str> {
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
            seniority: Some(seniority),
            voter: true,
            reachable: true,
            draining: false,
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
    fn no_node_is_next_while_another_is_not_ready() {
        let changes: [fn(&mut Candidate); 5] = [
            |node| node.is_impaired = true,
            |node| node.seniority = None,
            |node| node.reachable = false,
            |node| node.draining = true,
            |node| node.lag = MAX_LAG + 1,
        ];
        for change in changes {
            let mut nodes = three();
            change(&mut nodes[2]);
            assert!(matches!(
                next(&nodes, true),
                Err(RestartBlocker::Node(2, _))
            ));
        }
    }
}
