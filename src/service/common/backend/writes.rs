//! Routes a caller's commands: to the log, to a copy of the state for a dry run, or to a recorder
//! for a job.
//!
//! Every write on behalf of a caller passes through here, so a dry run gets the same responses and
//! refusals as the real request would.

use std::sync::Arc;

use hearth_state::atomic::{self, Change};
use hearth_state::budget::{Budget, Cost};
use hearth_state::{Command, Outcome, Part, Proposal, Refusal, Reply, State, keys, users};

use super::Backend;
use super::lockout::can_lock_out;
use crate::common::backend::Request;
use crate::common::caller::{Destination, Observer};
use crate::{Caller, ServiceError};

impl Backend {
    /// A linearizable read or, in a dry run, the scratch state with the caller's commands applied.
    ///
    /// # Errors
    /// [`ServiceError::Unavailable`]
    pub(crate) async fn read_for(&self, caller: &Caller) -> Result<Arc<State>, ServiceError> {
        if let Destination::Job(recorder) = &caller.destination {
            recorder.note_read();
        }

        match caller.scratch_state() {
            Some(state) => Ok(state),
            None => self.read().await,
        }
    }

    /// This node's local state or, in a dry run, the scratch state.
    pub(crate) fn local_for(&self, caller: &Caller) -> Arc<State> {
        caller.scratch_state().unwrap_or_else(|| self.local())
    }

    /// Records, simulates or proposes a caller's command. The same budget applies in each case.
    pub(crate) async fn write(
        &self,
        caller: &Caller,
        mut proposal: Proposal,
    ) -> Result<Outcome, ServiceError> {
        let budget = Budget::ADMINISTRATIVE;

        let removes_admin = caller.refuses_lockout
            && !caller.is_recording()
            && can_lock_out(&proposal.command)
            && Box::pin(self.refuse_lockout(caller, &proposal)).await?;

        let observer = match &caller.destination {
            Destination::Log(observer) => observer,
            Destination::DryRun(dry_run) => {
                budget.check(Cost::of(&proposal, &dry_run.state()))?;
                return dry_run.apply(proposal);
            }
            Destination::Job(recorder) => {
                budget.check(Cost::of(&proposal, &self.local()))?;
                recorder.record(proposal);
                return Ok(Ok(Reply::Done));
            }
        };

        let needs_cleanup = matches!(
            proposal.command,
            Command::Users(users::Command::Delete(_) | users::Command::DeleteKeepingKeys(_))
                | Command::Keys(
                    keys::Command::Delete(_)
                        | keys::Command::DeleteKeepingKeys(_)
                        | keys::Command::DeleteWithIssued(_)
                )
        );

        // Only an atomic change is checked for a lockout when it is applied.
        let is_wrapped = removes_admin && self.can_wrap(&proposal.command);
        if is_wrapped {
            let part = Part {
                command: proposal.command,
                audit: proposal.audit.take(),
                precondition: proposal.precondition.take(),
            };
            let change = Change {
                requests: vec![part],
                allows_lockout: false,
            };
            proposal.command = change.into();
        }

        let outcome = match observer {
            Some(observer) => Box::pin(self.propose_observed(observer, budget, proposal)).await?,
            None => self.proposer.propose_within(budget, proposal).await?,
        };

        // Boxed, because it would make the future of every write larger.
        if needs_cleanup && let Err(error) = Box::pin(self.finish_cleanups()).await {
            tracing::debug!(%error, "the leader will finish the cleanup");
        }

        Ok(outcome.map_err(|refusal| match refusal {
            Refusal::InChange((_, refusal)) if is_wrapped => *refusal,
            refusal => refusal,
        }))
    }

    fn can_wrap(&self, command: &Command) -> bool {
        atomic::can_contain(command)
            || atomic::ends_access(command) && self.local().rules().guards_last_administrator()
    }

    async fn propose_observed(
        &self,
        observer: &Observer,
        budget: Budget,
        proposal: Proposal,
    ) -> Result<Outcome, ServiceError> {
        let watched = proposal.id.map(|id| self.transitions.watch(id));
        let outcome = self.proposer.propose_within(budget, proposal).await?;
        match watched.and_then(|slot| slot.get().cloned()) {
            Some(exact) => observer.record(Some(exact.before), exact.after),
            None => observer.record(None, self.local()),
        }
        Ok(outcome)
    }

    /// The state after a dry run, and after the cleanups that would follow in later entries.
    pub(crate) async fn finish_dry_run(&self, caller: &Caller) -> Result<Arc<State>, ServiceError> {
        while let Some(next) = self.local_for(caller).cleanups.next() {
            self.execute(Request::privileged(caller, Command::Cleanups(next)))
                .await?;
            tokio::task::yield_now().await;
        }
        Ok(self.local_for(caller))
    }

    /// Removes the remaining data of deleted accounts, and the login tokens of revoked keys.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub(crate) async fn finish_cleanups(&self) -> Result<(), ServiceError> {
        while let Some(next) = self.local().cleanups.next() {
            self.execute(Request::untracked(Command::Cleanups(next)))
                .await?;
        }
        Ok(())
    }
}
