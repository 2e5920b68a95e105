//! Lets the follower that has forwarded a write commit it, without waiting for the leader's commit notice.
//!
//! An entry of the leader's own term is committed once a majority has it on disk. The leader [announces](Announcements)
//! that it has synced an entry, if it is a majority together with the follower. The follower then knows of the commit as
//! soon as it has synced the entry too, which is a round trip before the leader could tell it.
//!
//! The follower may so acknowledge a write that the leader does not know to be committed. Every read index must therefore
//! [cover](Announcements::cover) what was announced. docs/design/write-path.md has the safety argument.

use std::sync::Arc;

use hearth_base::sync::Mutex;
use hearth_raft::{LeaderId, LogId, NodeId, Vote};
use openraft::impls::BasicNode;
use openraft::raft::{AppendEntriesRequest, FlushPoint};
use openraft::storage::RaftStateMachine;
use openraft::{Membership, Raft, RaftState, RaftTypeConfig};

use crate::raft_group::RaftCallError;
use crate::read_index::is_majority;

/// The Raft types of a real node and of a simulated one.
pub(crate) trait Types:
    RaftTypeConfig<
        NodeId = NodeId,
        Term = u64,
        LeaderId = LeaderId,
        Vote = Vote,
        Membership = Membership<NodeId, BasicNode>,
    >
{
}

impl<C> Types for C where
    C: RaftTypeConfig<
            NodeId = NodeId,
            Term = u64,
            LeaderId = LeaderId,
            Vote = Vote,
            Membership = Membership<NodeId, BasicNode>,
        >
{
}

/// The end of the leader's log, and the followers that may be told once it is synced.
#[derive(Debug)]
pub(crate) struct Offer {
    last: LogId,
    followers: Vec<NodeId>,
}

impl Offer {
    /// `None` if this node does not lead, or no follower may commit by itself.
    pub(crate) async fn of<C: Types, S: RaftStateMachine<C>>(raft: &Raft<C, S>) -> Option<Self> {
        // The metrics could show an older membership than that of the last entry.
        let me = *raft.node_id();
        let offer = raft.with_raft_state(move |state| Self::in_state(state, me));
        offer.await.ok()?
    }

    fn in_state<C: Types>(state: &RaftState<C>, me: NodeId) -> Option<Self> {
        // Copies of an entry from an earlier term prove nothing (Raft paper, section 5.4.2).
        let last = *state.log_ids.last()?;
        if last.leader_id.node_id != me || *state.vote_ref() != vote_of(last) {
            return None;
        }

        let memberships = &state.membership_state;
        let is_settled = memberships.effective().log_id() == memberships.committed().log_id();
        let [voters] = &memberships.effective().membership().get_joint_config()[..] else {
            return None;
        };

        let may_commit = |voter: &NodeId| *voter != me && is_majority(voters, [me, *voter]);
        let followers = Vec::from_iter(voters.iter().copied().filter(may_commit));
        (is_settled && !followers.is_empty()).then_some(Self { last, followers })
    }

    pub(crate) fn includes(&self, follower: NodeId) -> bool {
        self.followers.contains(&follower)
    }
}

/// The newest entry that this node has announced as the leader. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Announcements(Arc<Mutex<Option<LogId>>>);

impl Announcements {
    /// Waits until the offered entry is synced here, and returns it for the notice. `None` if this node no longer leads.
    pub(crate) async fn announce<C: Types, S: RaftStateMachine<C>>(
        &self,
        raft: &Raft<C, S>,
        offer: &Offer,
    ) -> Option<LogId> {
        if !wait_until_synced(raft, offer.last).await {
            return None;
        }

        // Before the notice leaves, because the follower may acknowledge the write at once.
        let mut newest = self.0.lock();
        *newest = (*newest).max(Some(offer.last));
        Some(offer.last)
    }

    /// Raises a read index to the announced entries, any of which a follower may have acknowledged. It waits for their
    /// commit, so that the result is still an index that every node will apply.
    ///
    /// # Errors
    /// Raft has stopped.
    pub(crate) async fn cover<C: Types, S: RaftStateMachine<C>>(
        &self,
        raft: &Raft<C, S>,
        read_index: u64,
    ) -> Result<u64, RaftCallError> {
        let newest = *self.0.lock();
        let Some(announced) = newest.filter(|announced| announced.index > read_index) else {
            return Ok(read_index);
        };

        // A commit of a later leader ends the wait too. If its index is lower, the entries after it were discarded.
        let committed = raft.watch_commit_progress().wait_until_ge(&newest).await;
        let committed = committed.map_err(|_| RaftCallError::Retry)?;
        let committed = committed.map_or(0, |id| id.index);
        Ok(read_index.max(announced.index.min(committed)))
    }
}

/// Commits an entry that the leader has announced, once it is synced on this follower too.
pub(crate) async fn commit<C: Types, S: RaftStateMachine<C>>(raft: &Raft<C, S>, announced: LogId) {
    let is_synced = wait_until_synced(raft, announced).await;
    if !is_synced || raft.watch_commit_progress().get() >= Some(announced) {
        return;
    }

    // The leader's own commit notice would be this request.
    let request = AppendEntriesRequest {
        vote: vote_of(announced),
        prev_log_id: Some(announced),
        entries: Vec::new(),
        leader_commit: Some(announced),
    };
    let _ = raft.append_entries(request).await; // refused after a vote for another leader, which will commit the entry
}

/// Whether this node has synced the entry while it followed, or was, the entry's leader. A later vote ends the wait.
async fn wait_until_synced<C: Types, S: RaftStateMachine<C>>(
    raft: &Raft<C, S>,
    entry: LogId,
) -> bool {
    let vote = vote_of(entry);
    let target = Some(FlushPoint::new(vote, Some(entry)));

    let synced = raft.watch_log_progress().wait_until_ge(&target).await;
    matches!(synced, Ok(Some(synced)) if synced.vote == vote)
}

/// The vote under which an entry was created.
fn vote_of(entry: LogId) -> Vote {
    Vote::new_committed(entry.leader_id.term, entry.leader_id.node_id)
}
