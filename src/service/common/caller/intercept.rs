//! Where a caller's commands go: to the log, or in its place to a dry run or a recorder.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use hearth_base::sync::Mutex;
use hearth_state::encoding::DecodeError;
use hearth_state::{Authority, Command, LogEntry, Outcome, Part, Proposal, State};

use super::{Caller, Observer};
use crate::ServiceError;

/// What receives a caller's commands.
#[derive(Clone, Debug)]
pub enum Destination {
    /// The replicated log. An observer gets the states around each entry.
    Log(Option<Arc<Observer>>),
    DryRun(Arc<DryRun>),
    /// A job, which executes them later.
    Job(CommandRecorder),
}

/// A scratch copy of the state for a dry run. Successive commands build on each other.
#[derive(Debug)]
pub struct DryRun {
    state: Mutex<State>,
    /// For the draft of an atomic change, the commands that were accepted.
    draft: Option<CommandRecorder>,
}

impl DryRun {
    pub fn new(state: &State) -> Self {
        Self {
            state: Mutex::new(state.clone()),
            draft: None,
        }
    }

    pub(crate) fn state(&self) -> Arc<State> {
        let state = self.state.lock();
        Arc::new(state.clone())
    }

    /// Applies a command as if it were the next log entry.
    pub(crate) fn apply(&self, mut proposal: Proposal) -> Result<Outcome, ServiceError> {
        let Some(draft) = &self.draft else {
            return self.apply_entry(proposal, true);
        };

        // Nothing reads the audit log of a draft, and its commands are encoded only when they are executed.
        let recorded = proposal.clone();
        proposal.audit = None;
        let outcome = self.apply_entry(proposal, false)?;

        if outcome.is_ok() {
            draft.record(recorded);
        }
        Ok(outcome)
    }

    fn apply_entry(
        &self,
        proposal: Proposal,
        checks_format: bool,
    ) -> Result<Outcome, ServiceError> {
        let mut state = self.state.lock();
        let entry = LogEntry {
            format: state.nodes.format(),
            proposed_after: u64::MAX,
            proposal,
        };

        // The encoding is not needed, but an entry that the log would reject must fail here too.
        if checks_format {
            entry.encode().map_err(|error| match error {
                DecodeError::NeedsFormat(_) => ServiceError::Temporary(error.to_string()),
                error => ServiceError::internal(error),
            })?;
        }

        let index = state.index + 1;
        Ok(state.apply(index, entry).outcome)
    }
}

/// Records a caller's commands for a job instead of executing them.
#[derive(Clone, Debug, Default)]
pub struct CommandRecorder(Arc<Recording>);

#[derive(Debug, Default)]
struct Recording {
    requests: Mutex<Vec<Part>>,
    /// The state in which the commands will be executed, if it is known. The caller's reads then return it.
    state: Option<Arc<State>>,
    /// Set if the job itself is submitted in a dry run.
    dry_run: Option<Arc<DryRun>>,
    has_read: AtomicBool,
}

impl CommandRecorder {
    pub(crate) fn note_read(&self) {
        self.0.has_read.store(true, Ordering::Relaxed);
    }

    /// Whether the caller has read the state, so that another state could give other commands or another error.
    ///
    /// The commands for accounts do not count. The state machine checks them itself, and recording them again would
    /// hash their passwords again.
    pub fn depends_on_state(&self) -> bool {
        let is_for_account = |request: &Part| matches!(request.command, Command::Users(_));
        self.0.has_read.load(Ordering::Relaxed)
            && !self.0.requests.lock().iter().any(is_for_account)
    }

    pub(crate) fn record(&self, proposal: Proposal) {
        let Proposal {
            command,
            audit,
            precondition,
            ..
        } = proposal;
        let request = Part {
            command,
            audit,
            precondition,
        };
        let mut recorded = self.0.requests.lock();
        recorded.push(request);
    }

    /// Takes all recorded commands, in order.
    pub fn take(&self) -> Vec<Part> {
        let mut recorded = self.0.requests.lock();
        std::mem::take(&mut recorded)
    }
}

impl Caller {
    /// A copy of this caller whose commands are recorded. Each of them appears to succeed.
    #[must_use]
    pub fn recording(&self) -> (Self, CommandRecorder) {
        self.recording_in(None)
    }

    /// Like [`Self::recording`], for commands that will be executed in `state`.
    pub(crate) fn recording_in(&self, state: Option<Arc<State>>) -> (Self, CommandRecorder) {
        let recorder = CommandRecorder(Arc::new(Recording {
            state,
            dry_run: self.dry_run().cloned(),
            ..Recording::default()
        }));
        let caller = Self {
            idempotency_key: None,
            condition: None,
            destination: Destination::Job(recorder.clone()),
            ..self.clone()
        };
        (caller, recorder)
    }

    /// This caller in dry-run mode.
    #[must_use]
    pub fn into_dry_run(self, state: &State) -> Self {
        Self {
            destination: Destination::DryRun(Arc::new(DryRun::new(state))),
            ..self
        }
    }

    /// This caller in a dry run that checks no permissions.
    #[must_use]
    pub(crate) fn previewing(&self, state: &State) -> Self {
        Self {
            idempotency_key: None,
            condition: None,
            authority: Authority::Full,
            authenticated: None,
            refuses_lockout: false,
            ..self.clone()
        }
        .into_dry_run(state)
    }

    /// Like [`Self::previewing`], and the accepted commands are kept as the draft of an atomic change.
    #[must_use]
    pub(crate) fn drafting(&self, state: &State) -> Self {
        let draft = DryRun {
            draft: Some(CommandRecorder::default()),
            ..DryRun::new(state)
        };
        Self {
            destination: Destination::DryRun(Arc::new(draft)),
            ..self.previewing(state)
        }
    }

    fn draft(&self) -> Option<&CommandRecorder> {
        self.dry_run()?.draft.as_ref()
    }

    pub(crate) fn is_drafting(&self) -> bool {
        self.draft().is_some()
    }

    /// The commands that were drafted since the last call.
    pub(crate) fn take_drafted(&self) -> Vec<Part> {
        self.draft().map(CommandRecorder::take).unwrap_or_default()
    }

    /// The state that this caller reads in place of the cluster's: that of a job's line, or of a dry run.
    pub(crate) fn scratch_state(&self) -> Option<Arc<State>> {
        if let Destination::Job(recorder) = &self.destination
            && let Some(state) = &recorder.0.state
        {
            return Some(Arc::clone(state));
        }
        self.dry_run().map(|dry_run| dry_run.state())
    }

    fn dry_run(&self) -> Option<&Arc<DryRun>> {
        match &self.destination {
            Destination::Log(_) => None,
            Destination::DryRun(dry_run) => Some(dry_run),
            Destination::Job(recorder) => recorder.0.dry_run.as_ref(),
        }
    }

    /// Whether this is a dry run, or the line of a job that is submitted in one.
    pub fn is_dry_run(&self) -> bool {
        self.dry_run().is_some()
    }

    /// Whether the commands are recorded for a job.
    pub fn is_recording(&self) -> bool {
        matches!(self.destination, Destination::Job(_))
    }
}
