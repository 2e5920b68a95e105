//! Dry runs and recorders, which receive a caller's commands in place of the log.

use std::sync::Arc;

use hearth_base::sync::Mutex;
use hearth_state::encoding::DecodeError;
use hearth_state::jobs::Request;
use hearth_state::{LogEntry, Outcome, Proposal, State};

use super::Caller;
use crate::ServiceError;

/// A scratch copy of the state for a dry run. Successive commands build on each other.
#[derive(Debug)]
pub struct DryRun(Mutex<State>);

impl DryRun {
    pub fn new(state: &State) -> Self {
        Self(Mutex::new(state.clone()))
    }

    pub(crate) fn state(&self) -> Arc<State> {
        let state = self.0.lock();
        Arc::new(state.clone())
    }

    /// Applies a command as if it were the next log entry.
    pub(crate) fn apply(&self, proposal: Proposal) -> Result<Outcome, ServiceError> {
        let mut state = self.0.lock();
        let entry = LogEntry {
            format: state.nodes.format(),
            proposed_after: u64::MAX,
            proposal,
        };

        // The encoding is not needed, but an entry that the log would reject must fail here too.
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
    pub(crate) fn record(&self, proposal: Proposal) {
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
        let mut recorded = self.0.lock();
        recorded.push(request);
    }

    /// Takes all recorded commands, in order.
    pub fn take(&self) -> Vec<Request> {
        let mut recorded = self.0.lock();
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
