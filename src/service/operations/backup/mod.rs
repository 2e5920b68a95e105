//! Backups of the whole cluster, which any node can create.
//!
//! ```text
//! inspection   validates a backup while it is read
//! log          the log entries and uploaded files that a backup follower pulls
//! followers    how far behind each backup follower is
//! rewind       records a restore or a recovery
//! ```

pub mod followers;
mod inspection;
mod log;
mod rewind;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use hearth_base::clock::{DAY, Timestamp};
use hearth_base::sync::Mutex;
use hearth_raft::backup::{BackupHeader, Record};
pub use hearth_raft::backup::{BackupReader, RestoreError, restore};
use hearth_state::nodes::Command as Nodes;
use hearth_state::{Command, State, Table, audit, federation};
pub use inspection::Inspection;
use tokio::sync::Semaphore;

use crate::chat::files::FileManager;
use crate::common::backend::Request;
pub use crate::common::download::Download;
use crate::{AuditText, Backend, Caller, ServiceError};

/// The file extension of backups.
pub const EXTENSION: &str = "backup";
/// A backup is overdue when the last one is this old, so one night may be missed.
pub const MAX_BACKUP_AGE: Duration = DAY.saturating_mul(2);

/// The file name of a backup taken at this time. Names sort by time.
pub fn file_name(time: Timestamp) -> String {
    let stamp = time.to_stamp();
    let second = stamp.split('.').next().unwrap_or_default();
    format!("hearth-{}Z.{EXTENSION}", second.replace(':', ""))
}

/// Whether a record is a stanza that was waiting for another server when the backup was taken.
pub fn is_queued_stanza(record: &Record) -> bool {
    matches!(record, Record::State { collection, bytes } if federation::is_queued_stanza(*collection, bytes))
}

/// The error for a node that is at its limit of concurrent backups.
pub(crate) fn too_many_backups() -> ServiceError {
    let reason =
        "This node is at its limit of concurrent backups. Use another node, or try again later";
    ServiceError::Temporary(reason.into())
}

/// Streams backups.
pub struct BackupManager {
    backend: Arc<Backend>,
    files: Arc<FileManager>,
    log_permits: Arc<Semaphore>,
    /// The callers whose reading of the log this process has audited.
    log_readers: Mutex<HashSet<String>>,
}

impl BackupManager {
    pub(crate) fn new(backend: &Arc<Backend>, files: &Arc<FileManager>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            files: Arc::clone(files),
            log_permits: Arc::new(Semaphore::new(log::CONCURRENT_READS_MAX)),
            log_readers: Mutex::default(),
        })
    }

    /// Streams a backup with every write acknowledged by any node before the call. With `is_local`
    /// it has this node's state instead, and works without a quorum.
    ///
    /// # Errors
    /// The cluster is unavailable, or this node is at its limit of concurrent backups.
    pub fn start<'a>(
        &'a self,
        caller: &'a Caller,
        is_local: bool,
    ) -> BoxFuture<'a, Result<Download, ServiceError>> {
        Box::pin(async move {
            self.audit_backup(caller, is_local).await?;

            // This pauses the deletion of table records, so it has to precede the read of the state.
            let backup = self.backend.backups.begin().ok_or_else(too_many_backups)?;
            let state = match is_local {
                true => self.backend.local(),
                false => self.backend.read().await?,
            };
            if !is_local {
                self.files.await_files(&state).await?;
            }

            let time = Timestamp::now();
            let head = BackupHeader {
                release: hearth_base::version::VERSION.to_owned(),
                format: state.nodes.format(),
                cluster: self.backend.backups.cluster,
                index: state.index,
                time,
                domain: self.backend.domain().to_string(),
                counts: counts(&state),
            };

            let chunks = backup
                .stream(head, state)
                .map_err(ServiceError::no_thread)?;
            Ok(Download {
                name: file_name(time),
                chunks: chunks.boxed(),
            })
        })
    }

    /// A backup exposes all data, so the audit log must record who took it. Only a local backup, which
    /// has to work without a quorum, may go unrecorded.
    async fn audit_backup(&self, caller: &Caller, is_local: bool) -> Result<(), ServiceError> {
        let text = AuditText::new("read a backup of everything");
        let request = Request::audited(caller, text, Command::Audit(audit::Command::WriteEntry));

        match self.backend.execute(request).await {
            Err(ServiceError::Unavailable(reason)) if is_local => {
                tracing::warn!(%reason, by = caller.name, "a backup is not in the audit log");
                Ok(())
            }
            audited => audited,
        }
    }

    /// Raises the `backup` finding until the next complete backup.
    pub fn record_failure(&self) {
        self.backend.cluster.record_backup_failure();
    }

    /// Records that a client has stored a complete backup, which only the client can know.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn record_backup(&self, caller: &Caller) -> Result<(), ServiceError> {
        let note = Command::Nodes(Nodes::RecordBackup);
        self.backend
            .execute(Request::privileged(caller, note))
            .await?;
        Ok(())
    }
}

/// The record counts for the header of a backup.
fn counts(state: &State) -> BTreeMap<String, u64> {
    let records = |table| state.required_keys(table).count();
    let counts = [
        ("users", state.users.len() as u64),
        ("groups", state.groups.len() as u64),
        ("rooms", state.rooms.len() as u64),
        ("messages", records(Table::Archive)),
        ("auditEntries", records(Table::Audit)),
        ("files", state.files.len() as u64),
    ];
    counts.map(|(name, count)| (name.to_owned(), count)).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_plain_and_sort_by_time() {
        let names = [0, 1_700_000_000_123].map(|millis| file_name(Timestamp(millis)));
        assert_eq!(
            names,
            [
                "hearth-1970-01-01T000000Z.backup",
                "hearth-2023-11-14T221320Z.backup"
            ]
        );
    }
}
