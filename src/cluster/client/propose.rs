//! Writes proposals to the log from any node, and waits until this node has applied them.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hearth_actors::Views;

use hearth_base::telemetry::trace::{self, Phase};
use hearth_state::budget::{Budget, Cost};
use hearth_state::encoding::DecodeError;
use hearth_state::requests::Fingerprint;
use hearth_state::{LogEntry, Outcome, Proposal, Reply, RequestId};

use super::admission::{Admission, Party, UNCOUNTED_BYTES};
use crate::raft_group::{RaftCallError, RaftMember};
use crate::{OpenraftGroup, Unavailable};

/// After this timeout the caller gets an error and may retry.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(20);

/// Submits proposals to the Raft log. Clones share the same log.
#[derive(Clone)]
pub struct Proposer<G = OpenraftGroup> {
    group: G,
    views: Views,
    admission: Arc<Admission>,
}

impl<G: RaftMember> Proposer<G> {
    /// Outcomes of locally applied proposals are read from `views`.
    pub fn new(group: G, views: Views) -> Self {
        Self {
            group,
            views,
            admission: Arc::default(),
        }
    }

    /// Calls [`Proposer::propose_within`] with the client budget.
    ///
    /// # Errors
    /// See [`Proposer::propose_within`].
    pub async fn propose(&self, proposal: Proposal) -> Result<Outcome, Unavailable> {
        self.propose_within(Budget::CLIENT, proposal).await
    }

    /// Returns the outcome once this node has applied the proposal. Without an id, that is always
    /// [`Reply::Done`]. Every entry enters the log here, so none escapes the budget.
    ///
    /// # Errors
    /// [`Unavailable::OverBudget`] and [`Unavailable::TooOld`] mean that nothing was proposed. After any
    /// other error it is not known whether the proposal was applied, and a retry must use the same id.
    pub async fn propose_within(
        &self,
        budget: Budget,
        proposal: Proposal,
    ) -> Result<Outcome, Unavailable> {
        let cost = Cost::of(&proposal, &self.views.load());
        if let Err(over) = budget.check(cost) {
            // A retry of a request that already succeeded gets the recorded outcome, whatever it
            // would cost now.
            let state = self.views.load();
            let recorded = proposal
                .id
                .and_then(|id| state.requests.recall(id, proposal.fingerprint));
            return recorded.ok_or(Unavailable::OverBudget(over));
        }

        let id = proposal.id;
        let fingerprint = proposal.fingerprint;
        let bytes = cost.entry_bytes.saturating_add(cost.stored_bytes);
        let party = Party::of(&proposal, bytes);
        let payload = self.encode(proposal)?;

        // The wait for admission counts towards the timeout.
        let write = async {
            let admitted = match party {
                Some(party) => Some(Box::pin(self.admission.admit(party, bytes)).await),
                None => None,
            };
            let started = self.group.now();

            // A large proposal waits for the leader too, or its caller could outrun the leader's state machine.
            tokio::select! {
                biased;
                () = self.applied_early(id, fingerprint), if bytes <= UNCOUNTED_BYTES => {}
                written = self.write_and_await_apply(payload) => written?,
            }
            Ok::<_, Unavailable>((admitted, started))
        };
        let (mut admitted, started) = tokio::select! {
            biased;
            () = self.group.lease_lost() => return Err(Unavailable::NoQuorum),
            done = self.group.within(PROPOSE_TIMEOUT, write) => {
                done.ok_or(Unavailable::TimedOut)??
            }
        };

        // Every node computes the same outcome, so it is read from the local state.
        let outcome = match id {
            Some(id) => self.views.load().requests.recall(id, fingerprint),
            None => Some(Ok(Reply::Done)),
        };

        // After a large proposal, a busy party keeps its permit for a while. That leaves the log
        // idle for others.
        let now = self.group.now();
        if let Some(admitted) = &mut admitted
            && let Some(pause) = admitted.cooldown(now - started)
        {
            Box::pin(self.group.sleep_until(now + pause)).await;
        }

        // The outcome is missing only if thousands of other requests were applied in the meantime.
        outcome.ok_or(Unavailable::TimedOut)
    }

    fn encode(&self, proposal: Proposal) -> Result<Bytes, Unavailable> {
        let entry = LogEntry {
            format: self.views.load().nodes.format(),
            proposed_after: self.group.applied(),
            proposal,
        };

        let payload = entry.encode().map_err(|error| match error {
            DecodeError::NeedsFormat(_) => Unavailable::TooOld(error.to_string()),
            error => Unavailable::Stopped(error.to_string()),
        })?;
        Ok(payload.into())
    }

    /// Waits until this node has applied a new proposal. A follower that [commits by itself](crate::early_commit) gets there
    /// before the leader answers.
    async fn applied_early(&self, id: Option<RequestId>, fingerprint: Fingerprint) {
        let applied_at = |id| {
            let state = self.views.load();
            state.requests.recall(id, fingerprint).map(|_| state.index)
        };

        // The retry of a known request goes through the log, like the original.
        let is_follower = self.group.leader() != Some(self.group.me());
        let mut applied = self.group.applied();
        let Some(id) = id.filter(|id| is_follower && applied_at(*id).is_none()) else {
            return std::future::pending().await;
        };

        loop {
            self.group.wait_applied(applied + 1).await;
            applied = self.group.applied();

            if let Some(index) = applied_at(id) {
                return self.group.wait_applied(index).await;
            }
        }
    }

    /// Retries until the proposal is in the log and applied here. The state remembers its id, so a
    /// second copy in the log has no effect. A proposal without an id may be applied twice.
    async fn write_and_await_apply(&self, payload: Bytes) -> Result<(), Unavailable> {
        loop {
            match self.group.write_via_leader(payload.clone()).await {
                Ok(index) => {
                    // The leader has applied the entry by the time its write returns.
                    let is_behind = self.group.applied() < index;
                    let _apply = is_behind.then(|| trace::phase(Phase::Apply));
                    self.group.wait_applied(index).await;
                    return Ok(());
                }
                Err(RaftCallError::Stopped(reason)) => return Err(Unavailable::Stopped(reason)),
                Err(RaftCallError::Retry) => {
                    let _waiting = trace::phase(Phase::LeaderWait);
                    self.group.backoff().await;
                }
            }
        }
    }
}
