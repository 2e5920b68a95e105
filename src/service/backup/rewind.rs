//! Records a restore or a recovery, at the first start after it.

use std::time::Duration;

use hearth_base::addresses::ClientAddress;
use hearth_base::clock::Timestamp;
use hearth_raft::{Rewind, RewindCause};
use hearth_state::nodes::Command as Nodes;
use hearth_state::{Command, FormatRules, Refusal, jobs};
use tokio::time::timeout;

use super::BackupManager;
use crate::backend::Request;
use crate::{AuditText, Caller, ServiceError};

const FORMAT_TIMEOUT: Duration = Duration::from_secs(30);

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
        let can_record = self.await_format().await;
        if rewind.cause == RewindCause::Restore {
            // Without the record, this runs at every start, and must spare the jobs that have begun since.
            let until = rewind.survived_until.filter(|_| !can_record);
            self.stop_jobs(&caller, until).await?;
        }

        if !can_record {
            tracing::warn!(
                "the cluster writes an older store format, so new messages can get the ids of lost ones"
            );
            return Ok(());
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
    async fn stop_jobs(
        &self,
        caller: &Caller,
        begun_until: Option<Timestamp>,
    ) -> Result<(), ServiceError> {
        let backend = &self.backend;
        let state = backend.local();

        for (number, job) in state.jobs.iter() {
            if job.is_finished() || begun_until.is_some_and(|until| until < job.begun) {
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

    /// Whether the cluster comes to write a format that records rewinds. The leader raises the format by itself, unless
    /// `cluster.format` pins it or a node of an older release has already joined.
    async fn await_format(&self) -> bool {
        let backend = &self.backend;
        let raised = async {
            loop {
                let state = backend.local();
                if state.rules().records_rewinds() {
                    break;
                }
                backend.wait_applied(state.index + 1).await;
            }
        };

        let allowed = FormatRules::of(backend.config().cluster.newest_format());
        allowed.records_rewinds() && timeout(FORMAT_TIMEOUT, raised).await.is_ok()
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
