//! Runs the lines of a job on a copy of the state while they are uploaded.
//!
//! The log executes a line later, when the request's handler is no longer there to word a refusal.
//! The simulation finds the lines that will be refused, and the state that each line will see.

use hearth_base::clock::Timestamp;
use hearth_state::jobs::Line;
use hearth_state::{Part, Proposal, Refusal, encoding};

use super::JobManager;
use crate::Backend;
use crate::{Caller, CommandRecorder, ServiceError};

pub struct Simulation<'s> {
    backend: &'s Backend,
    /// A dry-run caller. Its copy of the state contains the effects of all lines so far.
    caller: Caller,
}

impl<'s> Simulation<'s> {
    /// Starts after the lines that an interrupted upload of the job has already stored.
    ///
    /// # Errors
    /// As [`Self::apply`], or the cluster is unavailable.
    pub async fn start(
        jobs: &'s JobManager,
        caller: &Caller,
        job: u64,
    ) -> Result<Self, ServiceError> {
        let backend = &*jobs.backend;
        let state = backend.read_for(caller).await?;
        let caller = Caller {
            idempotency_key: None,
            condition: None,
            ..caller.clone()
        };
        let caller = caller.into_dry_run(&state);
        let simulation = Self { backend, caller };
        for chunk in state.jobs.pending(job) {
            let lines: Vec<Line> = encoding::decode(&chunk.lines).unwrap_or_default();
            for requests in lines.iter().filter_map(|line| line.requests.as_ref().ok()) {
                simulation.apply(requests).await?;
            }
        }
        Ok(simulation)
    }

    /// A dry-run caller with its own copy of the simulated state.
    pub fn fork(&self) -> Caller {
        let state = self.backend.local_for(&self.caller);
        self.caller.clone().into_dry_run(&state)
    }

    /// A copy of `caller` whose commands are recorded, and who reads the simulated state.
    pub fn recording(&self, caller: &Caller) -> (Caller, CommandRecorder) {
        caller.recording_in(Some(self.backend.local_for(&self.caller)))
    }

    /// Applies the requests of one line, up to the first refusal, which it returns.
    ///
    /// # Errors
    /// [`Refusal::AdminLockout`]. It ends the upload, because nobody could confirm it while the job runs.
    pub async fn apply(&self, requests: &[Part]) -> Result<Option<Refusal>, ServiceError> {
        // Nothing below waits, and a long upload must not monopolize its thread.
        tokio::task::coop::consume_budget().await;
        for request in requests.iter().cloned() {
            let proposal = Proposal {
                id: None,
                fingerprint: None,
                at: Timestamp::now(),
                domain: self.backend.domain().clone(),
                audit: None,
                command: request.command,
                precondition: request.precondition,
                authority: self.caller.authority.clone(),
                quotas: Default::default(),
                credential: None,
            };
            match self.backend.write(&self.caller, proposal).await {
                Ok(Err(refusal)) => return Ok(Some(refusal)),
                Err(error @ ServiceError::Refused(Refusal::AdminLockout(_))) => return Err(error),
                Ok(Ok(_)) | Err(_) => {}
            }
        }
        Ok(None)
    }
}
