//! Records a restore or a recovery, at the first start after it.

use hearth_base::addresses::ClientAddress;
use hearth_raft::{Rewind, RewindCause};
use hearth_state::nodes::Command as Nodes;
use hearth_state::{Command, Refusal, jobs};

use super::BackupManager;
use crate::common::backend::Request;
use crate::{AuditText, Caller, ServiceError};

impl BackupManager {
    /// Writes the log entry after which no id of the lost history is issued, and stops the jobs of a restored cluster. Its
    /// only voter calls this before it serves anybody or runs a job. It does nothing the second time.
    ///
    /// # Errors
    /// The log cannot be written.
    pub async fn record_rewind(&self, rewind: Rewind) -> Result<(), ServiceError> {
        let backend = &self.backend;
        let cluster = backend.backups.cluster;
        if backend.local().nodes.has_recorded_rewind(cluster) {
            return Ok(());
        }

        let (via, summary) = describe(rewind);
        let caller = Caller::new("the operator", ClientAddress::LOCALHOST, via);
        if rewind.cause == RewindCause::Restore {
            self.stop_jobs(&caller).await?;
        }

        let record = || {
            let command = Command::Nodes(Nodes::RecordRewind(cluster));
            backend.execute(Request::audited(
                &caller,
                AuditText::new(summary.clone()),
                command,
            ))
        };
        match backend.until_quorum(record).await {
            Ok(()) | Err(ServiceError::Refused(Refusal::PreconditionFailed)) => {}
            Err(error) => return Err(error),
        }

        backend.cluster.record_rewind(&summary);
        Ok(())
    }

    /// Their remaining lines may hold the very mistake that the restore is meant to undo.
    async fn stop_jobs(&self, caller: &Caller) -> Result<(), ServiceError> {
        let backend = &self.backend;
        let state = backend.local();

        for (number, job) in state.jobs.iter() {
            if job.is_finished() {
                continue;
            }

            let stop = || {
                let text = AuditText::new(format!("stopped job {number}"));
                backend.execute(Request::audited(
                    caller,
                    text,
                    Command::Jobs(jobs::Command::Stop(number)),
                ))
            };
            backend.until_quorum::<(), _>(stop).await?;
        }
        Ok(())
    }
}

/// The command that the operator has run, and what it has done.
fn describe(rewind: Rewind) -> (&'static str, String) {
    let (command, action) = match rewind.cause {
        RewindCause::Restore => ("hearth restore", "restored the cluster from a backup"),
        RewindCause::Recovery => ("hearth recover", "recovered the cluster from one node"),
    };

    match rewind.survived_until {
        Some(time) => (
            command,
            format!("{action}, with the data up to {}", time.to_stamp()),
        ),
        None => (command, action.to_owned()),
    }
}
