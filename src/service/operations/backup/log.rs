//! What a backup follower pulls between two base backups: committed log entries, and the files that they name.

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use hearth_base::clock::Timestamp;
use hearth_state::files::FileHash;
use hearth_state::properties::SHARED_SECRET;
use hearth_state::{Command, FormatRules, LogEntry, audit, encoding, keys, login_tokens};
use uuid::Uuid;

use super::{BackupManager, Download, too_many_backups};
use crate::common::backend::Request;
use crate::{AuditText, Caller, ServiceError};

/// How many responses with log entries can be in memory.
pub(super) const CONCURRENT_READS_MAX: usize = 8;
/// A response ends with the entry that exceeds this size.
const BATCH_BYTES: usize = 2 << 20;
/// A response is sent in chunks of this size, so that it holds its permit until the client has taken most of it.
const CHUNK_BYTES: usize = 64 << 10;
const KNOWN_READERS_MAX: usize = 256;

impl BackupManager {
    /// An encoded [`LogBatch`](hearth_raft::backup::LogBatch) with the entries after an index of a cluster. Without
    /// `after` it is empty, and says where the log ends. `None` if this node's log lacks the next entry, or must withhold one.
    ///
    /// # Errors
    /// The cluster is unavailable, or this node is at its limit of concurrent reads.
    pub async fn read_log(
        &self,
        caller: &Caller,
        after: Option<(Uuid, u64)>,
    ) -> Result<Option<Download>, ServiceError> {
        self.audit_log_reader(caller).await?;
        let permit = self.log_permits.clone().try_acquire_owned();
        let permit = permit.map_err(|_| too_many_backups())?;

        // Taken first, so that the state has every write that was acknowledged by then.
        let time = Timestamp::now();
        let state = self.backend.read().await?;
        let applied = state.index;
        let withholds_credentials = state.rules().hashes_shared_secret();
        drop(state);

        let log = &self.backend.backups.log;
        let batch = match after {
            None => Some(log.end(applied, time)),
            Some((cluster, _)) if cluster != self.backend.backups.cluster => None,
            Some((_, index)) => log
                .read(index, (applied, time), BATCH_BYTES)
                .await
                .map_err(ServiceError::internal)?,
        };
        let Some(batch) = batch else {
            return Ok(None);
        };

        // A follower that still needs such an entry takes a new base, as it does after a purge.
        let mut entries = batch.entries.iter();
        if withholds_credentials && entries.any(|(_, entry)| reveals_credential(entry)) {
            return Ok(None);
        }

        let bytes = Bytes::from(batch.encode().map_err(ServiceError::internal)?);
        let chunks = stream::iter((0..bytes.len()).step_by(CHUNK_BYTES)).map(move |start| {
            let _held = &permit;
            Ok(bytes.slice(start..bytes.len().min(start + CHUNK_BYTES)))
        });
        Ok(Some(Download {
            name: format!("{}.log", batch.after),
            chunks: chunks.boxed(),
        }))
    }

    /// The content of an uploaded file. `None` if the file is deleted.
    ///
    /// # Errors
    /// The cluster is unavailable, or no reachable node has an intact copy.
    pub async fn read_upload(
        &self,
        caller: &Caller,
        hash: FileHash,
    ) -> Result<Option<Download>, ServiceError> {
        self.audit_log_reader(caller).await?;
        let state = self.backend.read().await?;

        // A follower asks for the newest files.
        let Some((_, file)) = state.files.iter().rev().find(|(_, file)| file.hash == hash) else {
            return Ok(None);
        };

        let chunks = self.files.read_file(file, 0, file.size).await;
        let reason = "No reachable node has an intact copy of the file";
        let chunks = chunks.map_err(|_| ServiceError::Temporary(reason.into()))?;
        Ok(Some(Download {
            name: hash.to_string(),
            chunks: chunks.boxed(),
        }))
    }

    /// The log exposes all new data, so the audit log must name its readers. A follower asks every second, so each
    /// process of a node records a caller once.
    async fn audit_log_reader(&self, caller: &Caller) -> Result<(), ServiceError> {
        let name = caller.name.to_string();
        if self.log_readers.lock().contains(&name) {
            return Ok(());
        }

        let text = AuditText::new("began to read the log for a continuous backup");
        let command = Command::Audit(audit::Command::WriteEntry);
        self.backend
            .execute(Request::audited(caller, text, command))
            .await?;

        let mut readers = self.log_readers.lock();
        if readers.len() >= KNOWN_READERS_MAX {
            readers.clear();
        }
        readers.insert(name);
        Ok(())
    }
}

/// Whether this is an entry from before format 8 that has the API secret, or the request id from which an API key or a
/// login token was derived.
fn reveals_credential(entry: &[u8]) -> bool {
    let rules = encoding::format_of(entry).map(FormatRules::of);
    if rules.is_none_or(FormatRules::hashes_shared_secret) {
        return false;
    }

    // The key precedes the secret in every command that can set it, including those within jobs and atomic changes.
    let key = SHARED_SECRET.as_bytes();
    if entry.windows(key.len()).any(|bytes| bytes == key) {
        return true;
    }

    LogEntry::decode(entry).is_ok_and(|LogEntry { proposal, .. }| {
        let is_issued = matches!(
            proposal.command,
            Command::Keys(keys::Command::Create { .. } | keys::Command::Rotate { .. })
                | Command::LoginTokens(login_tokens::Command::Issue(_))
        );
        is_issued && proposal.fingerprint.is_some()
    })
}
