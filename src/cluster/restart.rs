//! Picks the next node of a rolling restart, so that the cluster stays available.
//!
//! The console and the CLI share this rule, because following two different ones could take two
//! nodes down at once.

use hearth_base::telemetry::health::{Check, Severity};

/// The maximum lag, in log entries, of a node that counts as caught up.
pub const BEHIND_MAX: u64 = 1000;

/// Whether a health finding says that uploaded files are still being replicated.
pub fn awaits_files(check: &str, severity: &str) -> bool {
    check == Check::FileReplication.name() && severity == Severity::Degraded.name()
}

/// The state of a node that determines the restart order.
#[derive(Clone, Debug)]
pub struct Candidate {
    /// Its seniority rank; `None` while it is down.
    pub place: Option<u64>,
    pub voter: bool,
    /// Whether it responds to status requests.
    pub answers: bool,
    pub draining: bool,
    /// How many log entries it has not applied yet.
    pub lag: u64,
    /// Whether it reports uploaded files that still have to be replicated.
    pub awaits_files: bool,
}

/// Why no node can be restarted now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// The cluster has only this many voters.
    FewVoters(usize),
    NoLeader,
    /// The node at this index in the list has to come back or catch up first. The string describes
    /// its state.
    Node(usize, &'static str),
}

/// The index of the longest-running node, if the cluster stays available without it.
///
/// # Errors
/// See [`Obstacle`].
pub fn next(nodes: &[Candidate], has_leader: bool) -> Result<usize, Obstacle> {
    let voters = nodes.iter().filter(|node| node.voter).count();
    if voters < 3 {
        return Err(Obstacle::FewVoters(voters));
    }
    for (at, node) in nodes.iter().enumerate() {
        if let Some(why) = node.is_missing() {
            return Err(Obstacle::Node(at, why));
        }
    }
    let longest = (0..nodes.len()).min_by_key(|at| nodes[*at].place);
    longest.filter(|_| has_leader).ok_or(Obstacle::NoLeader)
}

impl Candidate {
    fn is_missing(&self) -> Option<&'static str> {
        if self.place.is_none() {
            Some("is down")
        } else if !self.answers {
            Some("does not answer")
        } else if self.draining {
            Some("is about to stop")
        } else if self.lag > BEHIND_MAX {
            Some("has not caught up")
        } else if self.awaits_files {
            Some("reports uploaded files that are not replicated yet")
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn three() -> Vec<Candidate> {
        let node = |place| Candidate {
            place: Some(place),
            voter: true,
            answers: true,
            draining: false,
            lag: 0,
            awaits_files: false,
        };
        [2, 1, 3].map(node).to_vec()
    }

    #[test]
    fn the_node_that_has_run_longest_is_next() {
        assert_eq!(next(&three(), true), Ok(1));
        assert_eq!(next(&three(), false), Err(Obstacle::NoLeader));
        assert_eq!(next(&three()[..2], true), Err(Obstacle::FewVoters(2)));
    }

    #[test]
    fn no_node_is_next_while_another_is_missing() {
        let changes: [fn(&mut Candidate); 5] = [
            |node| node.awaits_files = true,
            |node| node.place = None,
            |node| node.answers = false,
            |node| node.draining = true,
            |node| node.lag = BEHIND_MAX + 1,
        ];
        for change in changes {
            let mut nodes = three();
            change(&mut nodes[2]);
            assert!(matches!(next(&nodes, true), Err(Obstacle::Node(2, _))));
        }
    }
}
