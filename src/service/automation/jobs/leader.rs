//! The leader's job runner. It only proposes when each job advances, so a new leader can take over
//! at any time.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_state::Command;
use hearth_state::jobs::{Command as Change, Job, Phase};

use super::JobManager;
use super::pacing::Pacer;
use crate::ServiceError;
use crate::common::backend::Request;

/// How often the leader checks for jobs while idle.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long the results of a finished job are kept.
const RESULT_RETENTION: Duration = Duration::from_secs(7 * 24 * 3600);
/// An incomplete upload is discarded after this long without new lines.
const UPLOAD_IDLE_TIMEOUT: Duration = Duration::from_secs(300);

pub(crate) fn start_runner(manager: &Arc<JobManager>) {
    let task = JobRunner {
        manager: Arc::clone(manager),
        pacers: HashMap::new(),
    };
    let worker = Worker::leader_only("jobs").every(POLL_INTERVAL);
    manager.backend.workers().spawn(worker, task);
}

struct JobRunner {
    manager: Arc<JobManager>,
    pacers: HashMap<u64, Pacer>,
}

impl Task for JobRunner {
    async fn run(&mut self) -> RunResult {
        Ok(match self.manager.advance_jobs(&mut self.pacers).await? {
            true => Next::Continue,
            false => Next::Idle,
        })
    }
}

impl JobManager {
    /// Executes the next chunk of each job that is within its rate limit, and removes expired jobs.
    /// Returns whether there was any work.
    async fn advance_jobs(&self, pacers: &mut HashMap<u64, Pacer>) -> Result<bool, ServiceError> {
        let state = self.backend.local();
        let now = state.nodes.deletion_time(Timestamp::now());
        pacers.retain(|number, _| match state.jobs.get(*number) {
            Some(job) if job.is_finished() => {
                tracing::info!(
                    job = *number,
                    lines = job.total,
                    done = job.done,
                    failed = job.failed,
                    "a job has ended"
                );
                false
            }
            job => job.is_some(),
        });
        let mut changes = Vec::new();
        for (number, job) in state.jobs.iter() {
            if job.phase == Phase::Running {
                let wait = pacers
                    .entry(number)
                    .or_default()
                    .charge(self, &state, number)
                    .await;
                changes.extend(
                    wait.is_none()
                        .then_some((number, Change::RunNextChunk(number))),
                );
            } else if is_expired(job, now) {
                changes.push((number, Change::Delete(number)));
            }
        }
        drop(state);
        let has_work = !changes.is_empty();
        for (job, change) in changes {
            // The next line may reuse the name of an account that the last one has deleted.
            self.backend.finish_cleanups().await?;
            self.backend
                .execute(Request::untracked(Command::Jobs(change)))
                .await
                .inspect_err(|error| tracing::warn!(job, %error, "cannot advance a job"))?;
        }
        Ok(has_work)
    }
}

fn is_expired(job: &Job, now: Timestamp) -> bool {
    let lifetime = match job.is_finished() {
        true => RESULT_RETENTION,
        false => UPLOAD_IDLE_TIMEOUT,
    };
    job.changed < now.earlier(lifetime)
}
