//! ReadIndex for a follower's reads, in one round trip if the follower and the leader are a quorum.
//!
//! A read is linearizable if, after it began, a quorum had not yet voted for a newer leader. Usually
//! the leader finds that out with a round of heartbeats. But a follower that reports its vote with its
//! request has already answered. In a cluster of three, that answer and the leader's own are a quorum.

use std::collections::BTreeSet;

use hearth_raft::NodeId;
use openraft::async_runtime::WatchReceiver;
use openraft::storage::RaftStateMachine;
use openraft::vote::{RaftLeaderId, RaftVote};
use openraft::{LinearizerOption, Raft, RaftState, RaftTypeConfig};

use crate::early_commit::Types;
use crate::raft_group::{RaftClient, confirmed_commit_index};

/// The term in which this node follows `leader`, unless it has voted for another node since.
///
/// It asks the Raft core, because the metrics may lag behind a vote that was already granted.
pub(crate) async fn followed_term<C, S>(raft: &Raft<C, S>, leader: NodeId) -> Option<u64>
where
    C: RaftTypeConfig<NodeId = NodeId, Term = u64>,
    S: RaftStateMachine<C>,
{
    let term = raft.with_raft_state(move |state| term_of(state, leader));
    term.await.ok()?
}

/// The read index for `follower`, whose [`followed_term`] was `term` after the read began. `None` if
/// this node cannot confirm that it is the leader.
pub(crate) async fn index_for_follower<C: Types, S: RaftStateMachine<C>>(
    group: &impl RaftClient,
    raft: &Raft<C, S>,
    follower: NodeId,
    term: Option<u64>,
) -> Option<u64> {
    let me = group.me();
    let is_confirmed = raft.with_raft_state(move |state| {
        let membership = state.membership_state.effective().membership();
        // During a change of membership, the two must be a majority of both configurations.
        let mut configs = membership.get_joint_config().iter();
        term.is_some()
            && term_of(state, me) == term
            && configs.all(|voters| is_majority(voters, [me, follower]))
    });

    let committed = match is_confirmed.await.ok()? {
        // openraft may then skip its heartbeats if it has recent acknowledgements.
        true => {
            let read = raft.get_read_linearizer(LinearizerOption::new(None, true));
            read.await.ok()?.read_log_id().index()
        }
        false => confirmed_commit_index(group).await?,
    };
    group.cover_announced(committed).await.ok()
}

/// Whether the index that this node has applied is a read index. Being the only voter is not enough, because a learner can
/// apply and acknowledge a write first.
pub(crate) fn is_only_member<C: Types, S: RaftStateMachine<C>>(raft: &Raft<C, S>) -> bool {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    let members = metrics.membership_config.nodes();
    members.map(|(id, _)| id).eq([raft.node_id()])
}

fn term_of<C>(state: &RaftState<C>, leader: NodeId) -> Option<u64>
where
    C: RaftTypeConfig<NodeId = NodeId, Term = u64>,
{
    let vote = state.vote_ref();
    let chosen = vote.leader_id();
    (vote.is_committed() && *chosen.node_id() == leader).then(|| chosen.term())
}

pub(crate) fn is_majority(voters: &BTreeSet<NodeId>, nodes: [NodeId; 2]) -> bool {
    let present = voters.iter().filter(|voter| nodes.contains(voter));
    present.count() * 2 > voters.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_different_voters_are_a_majority_of_at_most_three() {
        let of = |count: u64, nodes| is_majority(&(1..=count).collect(), nodes);
        assert!(of(2, [1, 2]) && of(3, [1, 3]));
        assert!(!of(4, [1, 2]) && !of(5, [1, 2]));
        assert!(!of(3, [1, 4]), "a learner does not count");
        assert!(!of(3, [1, 1]));
    }
}
