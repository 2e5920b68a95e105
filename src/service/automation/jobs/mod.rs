//! Jobs: batches of requests that are submitted together and executed in the background by the
//! leader.

mod leader;
mod pacing;
mod retry;
mod simulation;
mod submission;

use std::sync::Arc;

use hearth_state::Command;
use hearth_state::jobs::{Command as Change, Job};
pub(crate) use leader::start_runner;
pub use retry::UploadDigest;
pub use simulation::Simulation;
pub use submission::JobUpload;

use crate::accounts::api_keys::ApiKeyManager;
use crate::common::backend::Request;
use crate::{AuditText, Backend, Caller, ServiceError};

/// Whether the caller may see a job. Full administrators see all jobs, other callers only their
/// own.
pub fn is_visible(job: &Job, caller: &Caller) -> bool {
    job.issuer.is_managed_by(&caller.authority)
        // Before format 4, only the name shows that the account was deleted.
        && (caller.authority.is_administrator() || job.issuer.name == caller.name)
}

/// Accepts, runs and stops bulk jobs.
pub struct JobManager {
    backend: Arc<Backend>,
    api_keys: Arc<ApiKeyManager>,
}

impl JobManager {
    pub(crate) fn new(backend: &Arc<Backend>, api_keys: &Arc<ApiKeyManager>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            api_keys: Arc::clone(api_keys),
        })
    }

    /// Stops a job, leaving its remaining lines unexecuted. A finished job is removed instead.
    ///
    /// # Errors
    /// [`hearth_state::Refusal::JobNotFound`], or the cluster is unavailable.
    pub async fn stop_job(&self, caller: &Caller, job: u64) -> Result<(), ServiceError> {
        let state = self.backend.read_for(caller).await?;
        let is_over = state.jobs.get(job).is_some_and(|job| job.is_finished());
        let (text, change) = match is_over {
            true => (format!("removed job {job}"), Change::Delete(job)),
            false => (format!("stopped job {job}"), Change::Stop(job)),
        };
        self.backend
            .execute(Request::audited(
                caller,
                AuditText::new(text),
                Command::Jobs(change),
            ))
            .await
    }
}
