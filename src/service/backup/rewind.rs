//! Records a restore or a recovery, at the first start after it.

use std::net::Ipv4Addr;
use std::time::Duration;

use hearth_raft::{Rewind, RewindCause};
use hearth_state::nodes::Command as Nodes;
use hearth_state::{Command, FormatRules, Refusal};
use tokio::time::timeout;

use super::BackupManager;
use crate::backend::Request;
use crate::{AuditText, Caller, ServiceError};

const FORMAT_TIMEOUT: Duration = Duration::from_secs(30);

impl BackupManager {
    /// Writes the log entry after which no id of the lost history is issued. The cluster's only voter calls it before it
    /// serves anybody. It does nothing the second time.
    ///
    /// # Errors
    /// The log cannot be written.
    pub async fn record_rewind(&self, rewind: Rewind) -> Result<(), ServiceError> {
        let backend = &self.backend;
        let cluster = backend.backups.cluster;
        if backend.local().nodes.has_recorded_rewind(cluster) {
            return Ok(());
        }
        if !self.await_format().await {
            tracing::warn!(
                "the cluster writes an older store format, so new messages can get the ids of lost ones"
            );
            return Ok(());
        }

        let (via, summary) = describe(rewind);
        let caller = Caller::new("the operator", Ipv4Addr::LOCALHOST.into(), via);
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
