//! Jobs: many requests that are handed in at once. The leader has them carried out.

mod intake;
mod leader;
mod pacing;
mod retry;
mod simulation;

use crate::state::Command;
use crate::state::jobs::{Command as Change, Job};

use super::{AuditText, Caller, Service, ServiceError};

pub use intake::Intake;
pub use leader::start_runner;
pub use retry::UploadDigest;
pub use simulation::Simulation;

/// Whether somebody may see a job. Who can do everything sees all of them.
pub fn is_seen(job: &Job, caller: &Caller) -> bool {
    let sees_all = caller.api_key.is_none() && caller.assistant.is_none();
    sees_all || job.by == caller.name
}

impl Service {
    /// Stops a job. What is left of it is not carried out. One that is over is forgotten.
    ///
    /// # Errors
    /// [`crate::state::Refusal::JobNotFound`], or the cluster cannot answer.
    pub async fn stop_job(&self, caller: &Caller, job: u64) -> Result<(), ServiceError> {
        let state = self.read_for(caller).await?;
        let is_over = state.jobs.get(job).is_some_and(|job| job.is_over());
        let (text, change) = match is_over {
            true => (format!("removed job {job}"), Change::Forget(job)),
            false => (format!("stopped job {job}"), Change::Stop(job)),
        };
        self.act(caller, AuditText::new(text), Command::Jobs(change))
            .await
    }
}
