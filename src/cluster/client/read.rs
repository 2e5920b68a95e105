//! Linearizable reads from the published state of this node.

use std::sync::Arc;
use std::time::Duration;

use hearth_actors::Views;
use hearth_base::telemetry::trace::{self, Phase};
use hearth_state::State;

use crate::raft_group::{RaftCallError, RaftClient, request_read_index};
use crate::rpc::batching::CoalescedQuery;
use crate::{OpenraftGroup, Unavailable};

const READ_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone)]
pub struct Reads<G = OpenraftGroup> {
    group: G,
    views: Views,
    rounds: CoalescedQuery<Result<u64, RaftCallError>>,
}

impl<G: RaftClient> Reads<G> {
    pub fn new(group: G, views: Views) -> Self {
        Self {
            group,
            views,
            rounds: CoalescedQuery::default(),
        }
    }

    /// This node's local state, which may be stale.
    pub fn local(&self) -> Arc<State> {
        self.views.load_full()
    }

    /// A state that includes every write acknowledged before the call (ReadIndex). The leader
    /// returns its commit index once a quorum has confirmed its leadership, and this node waits
    /// until it has applied that index. Concurrent reads share one round.
    ///
    /// # Errors
    /// There is no leader with a quorum.
    pub async fn linearizable(&self) -> Result<Arc<State>, Unavailable> {
        let _barrier = trace::phase(Phase::ReadBarrier);
        tokio::select! {
            biased;
            () = self.group.lease_lost() => return Err(Unavailable::NoQuorum),
            done = self.group.within(READ_TIMEOUT, self.catch_up()) => {
                done.ok_or(Unavailable::TimedOut)??
            }
        }
        Ok(self.local())
    }

    /// Retries until it has a read index, and waits until this node has applied it.
    async fn catch_up(&self) -> Result<(), Unavailable> {
        loop {
            match self.read_index().await {
                Ok(index) => {
                    self.group.wait_applied(index).await;
                    return Ok(());
                }
                Err(RaftCallError::Stopped(reason)) => return Err(Unavailable::Stopped(reason)),
                Err(RaftCallError::Retry) => self.group.backoff().await,
            }
        }
    }

    /// The leader coalesces its own rounds, which include the requests of its followers.
    async fn read_index(&self) -> Result<u64, RaftCallError> {
        if self.group.leader() == Some(self.group.me()) {
            return self.group.read_index().await;
        }
        let round = self.rounds.join(&self.group, request_read_index);
        round.await.unwrap_or(Err(RaftCallError::Retry))
    }
}
