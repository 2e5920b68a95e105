//! Routes a caller's commands: to the log, to a copy of the state for a dry run, or to a recorder
//! for a job.
//!
//! Every write on behalf of a caller passes through here, so a dry run gets the same responses and
//! refusals as the real request would.

use std::sync::{Arc, Mutex, PoisonError};

use hearth_state::budget::{Budget, Cost};
use hearth_state::encoding::DecodeError;
use hearth_state::jobs::Request;
use hearth_state::{Command, LogEntry, Outcome, Proposal, Reply, State, users};

use super::{Caller, Service, ServiceError};

/// A scratch copy of the state for a dry run. Successive commands build on each other.
#[derive(Debug)]
pub struct DryRun(Mutex<State>);

impl DryRun {
    pub fn new(state: &State) -> Self {
        Self(Mutex::new(state.clone()))
    }

    fn state(&self) -> Arc<State> {
        let state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::new(state.clone())
    }

    /// Applies a command as if it were the next log entry.
    fn apply(&self, proposal: Proposal) -> Result<Outcome, ServiceError> {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let entry = LogEntry {
            format: state.nodes.format(),
            proposed_after: u64::MAX,
            proposal,
        };
        entry.encode().map_err(|error| match error {
            DecodeError::NeedsFormat(_) => ServiceError::Temporary(error.to_string()),
            error => ServiceError::internal(error),
        })?;
        let index = state.index + 1;
        Ok(state.apply(index, entry).outcome)
    }
}

/// Records a caller's commands for a job instead of executing them.
#[derive(Clone, Debug, Default)]
pub struct CommandRecorder(Arc<Mutex<Vec<Request>>>);

impl CommandRecorder {
    fn record(&self, proposal: Proposal) {
        let Proposal {
            command,
            audit,
            precondition,
            ..
        } = proposal;
        let request = Request {
            command,
            audit,
            precondition,
        };
        let mut recorded = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        recorded.push(request);
    }

    /// Takes all recorded commands, in order.
    pub fn take(&self) -> Vec<Request> {
        let mut recorded = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::take(&mut recorded)
    }
}

impl Caller {
    /// A copy of this caller whose commands are recorded. Each of them appears to succeed.
    #[must_use]
    pub fn recording(&self) -> (Self, CommandRecorder) {
        let recorder = CommandRecorder::default();
        let caller = Self {
            idempotency_key: None,
            condition: None,
            recorder: Some(recorder.clone()),
            ..self.clone()
        };
        (caller, recorder)
    }

    /// This caller in dry-run mode.
    #[must_use]
    pub fn into_dry_run(self, state: &State) -> Self {
        let dry_run = Some(Arc::new(DryRun::new(state)));
        Self { dry_run, ..self }
    }

    pub fn is_dry_run(&self) -> bool {
        self.dry_run.is_some()
    }
}

impl Service {
    /// A linearizable read or, in a dry run, the scratch state with the caller's commands applied.
    ///
    /// # Errors
    /// [`ServiceError::Unavailable`]
    pub async fn read_for(&self, caller: &Caller) -> Result<Arc<State>, ServiceError> {
        match &caller.dry_run {
            Some(dry_run) => Ok(dry_run.state()),
            None => self.read().await,
        }
    }

    /// This node's local state or, in a dry run, the scratch state.
    pub(super) fn local_for(&self, caller: &Caller) -> Arc<State> {
        match &caller.dry_run {
            Some(dry_run) => dry_run.state(),
            None => self.local(),
        }
    }

    pub(super) async fn write(
        &self,
        caller: &Caller,
        proposal: Proposal,
    ) -> Result<Outcome, ServiceError> {
        let budget = Budget::ADMINISTRATIVE;
        if let Some(recorder) = &caller.recorder {
            budget.check(Cost::of(&proposal, &self.local()))?;
            recorder.record(proposal);
            return Ok(Ok(Reply::Done));
        }
        if let Some(dry_run) = &caller.dry_run {
            budget.check(Cost::of(&proposal, &dry_run.state()))?;
            return dry_run.apply(proposal);
        }
        let deletes_user = matches!(proposal.command, Command::Users(users::Command::Delete(_)));
        let outcome = self.deps.proposer.propose_within(budget, proposal).await?;
        if deletes_user && let Err(error) = self.finish_cleanups().await {
            tracing::debug!(%error, "the leader will remove the rest of a deleted user's data");
        }
        Ok(outcome)
    }
}
