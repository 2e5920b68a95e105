//! Fetches the uploaded files that this node lacks: new ones, ones it missed while it was down, and
//! ones whose local copy was found corrupt.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::{Check, Severity};
use hearth_base::worker::{Next, RunResult, Task};
use hearth_cluster::{Cluster, FetchError};
use hearth_state::State;
use hearth_state::files::{File, FileHash, Files};
use tokio::time::{Instant, sleep};

use super::FileManager;
use crate::ServiceError;

/// How often the state is checked for new files.
pub(super) const INTERVAL: Duration = Duration::from_millis(250);
/// The limits of one batch. Progress is reported, and newer files are picked up, between batches.
const BATCH_FILES: usize = 4096;
const BATCH_BYTES: u64 = 1024 * 1024 * 1024;
/// The delay before failed files are tried again. It grows with their number.
const MIN_RETRY_DELAY: Duration = Duration::from_secs(3);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(120);
const RETRY_DELAY_PER_FILE: Duration = Duration::from_millis(5);
/// A missing file that was uploaded more recently is still on its way, and is not reported.
const UPLOAD_GRACE: Duration = Duration::from_secs(3);
/// How long a backup waits for files that this node is still fetching.
const BACKUP_TIMEOUT: Duration = Duration::from_secs(15);

/// The state of the replication between runs.
pub(super) struct Replicator {
    manager: Arc<FileManager>,
    cluster: Cluster,
    /// All files up to this number were stored when the store had reported `seen_losses`.
    complete_up_to: u64,
    seen_losses: u64,
    failed: HashMap<FileHash, FetchError>,
    /// The failed files that are not tried again before `retry_at`.
    postponed: HashSet<FileHash>,
    retry_at: Instant,
}

impl Task for Replicator {
    async fn run(&mut self) -> RunResult {
        let state = self.manager.backend.local();
        let missing = self.missing(&state.files);
        drop(state);
        self.report(&missing);
        Ok(match self.fetch(missing).await? {
            true => Next::After(Duration::ZERO),
            false => Next::Idle,
        })
    }
}

impl Replicator {
    pub(super) fn new(manager: Arc<FileManager>) -> Self {
        Self {
            cluster: manager.backend.cluster.clone(),
            manager,
            complete_up_to: 0,
            seen_losses: 0,
            failed: HashMap::new(),
            postponed: HashSet::new(),
            retry_at: Instant::now(),
        }
    }

    /// The files that this node lacks, newest first, one for each hash. On a node that has
    /// everything this looks only at the files that were added since the last call.
    fn missing(&mut self, files: &Files) -> Vec<Arc<File>> {
        let store = self.cluster.files();
        let losses = store.losses();
        if std::mem::replace(&mut self.seen_losses, losses) != losses {
            self.complete_up_to = 0;
        }
        let (mut missing, mut hashes) = (Vec::new(), HashSet::new());
        let mut complete_up_to = files.iter().next_back().map_or(0, |(number, _)| number);
        for (number, file) in files.iter().rev() {
            if number <= self.complete_up_to {
                break;
            }
            if !store.has(&file.hash) {
                complete_up_to = number - 1;
                if hashes.insert(file.hash) {
                    missing.push(Arc::clone(file));
                }
            }
        }
        self.complete_up_to = complete_up_to;
        self.failed.retain(|hash, _| hashes.contains(hash));
        missing
    }

    /// Updates the health check and the gauge. Only [`Severity::Degraded`] holds back a rolling
    /// restart, because waiting does not bring back files that are lost.
    fn report(&self, missing: &[Arc<File>]) {
        let (store, gauges) = (self.cluster.files(), self.cluster.file_gauges());
        let overdue = Timestamp::now().earlier(UPLOAD_GRACE);
        let (mut pending, mut unavailable, mut unstored, mut local_error) = (0, 0, 0, None);
        for file in missing {
            match self.failed.get(&file.hash) {
                Some(FetchError::Unavailable) => unavailable += 1,
                Some(FetchError::Local(error)) => {
                    unstored += 1;
                    local_error = Some(error);
                }
                None if file.uploaded > overdue || store.is_incoming(&file.hash) => {}
                None => pending += 1,
            }
        }
        let total = pending + unavailable + unstored;
        gauges.missing.store(total, Ordering::Relaxed);
        let under_replicated = gauges.under_replicated.load(Ordering::Relaxed);
        let files_are = |count: usize| match count {
            1 => "1 uploaded file is".to_owned(),
            _ => format!("{count} uploaded files are"),
        };
        let (severity, message) = if pending > 0 {
            let message = format!("{} still being fetched", files_are(pending));
            (Severity::Degraded, message)
        } else if unavailable > 0 {
            let files = files_are(unavailable);
            let advice = "see `hearth file list --unavailable`";
            let message = format!("{files} on no reachable node; {advice}");
            (Severity::Critical, message)
        } else if under_replicated > 0 {
            let files = files_are(under_replicated);
            let message = format!("{files} on fewer than a majority of the voters");
            let findings = self.manager.backend.findings();
            return findings.report_for_cluster(
                Check::FileReplication,
                Severity::Degraded,
                message,
            );
        } else if let Some(error) = local_error {
            let message = format!("{} not stored on this node: {error}", files_are(unstored));
            (Severity::Warning, message)
        } else {
            return self
                .manager
                .backend
                .findings()
                .clear(Check::FileReplication);
        };
        let findings = self.manager.backend.findings();
        findings.report(Check::FileReplication, severity, message);
    }

    /// Fetches the next batch of the missing files. Returns false if none was due.
    async fn fetch(&mut self, missing: Vec<Arc<File>>) -> std::io::Result<bool> {
        let store = self.cluster.files().clone();
        if !self.postponed.is_empty() && Instant::now() >= self.retry_at {
            self.postponed.clear();
            // An operator may have copied the files in.
            store.rescan().await?;
        }
        let (mut batch, mut bytes) = (Vec::new(), 0_u64);
        for file in missing {
            if batch.len() >= BATCH_FILES || bytes >= BATCH_BYTES {
                break;
            }
            if !self.postponed.contains(&file.hash) && !store.is_incoming(&file.hash) {
                bytes = bytes.saturating_add(file.size);
                batch.push(file);
            }
        }
        if batch.is_empty() {
            return Ok(false);
        }
        let failed = self.cluster.fetch_files(batch).await;
        if let Some(error) = failed.values().next() {
            if self.failed.is_empty() {
                tracing::warn!(files = failed.len(), %error, "cannot fetch uploaded files");
            }
            self.postponed.extend(failed.keys().copied());
            self.failed.extend(failed);
            let count = u32::try_from(self.failed.len()).unwrap_or(u32::MAX);
            let delay = RETRY_DELAY_PER_FILE.saturating_mul(count);
            self.retry_at = Instant::now() + delay.clamp(MIN_RETRY_DELAY, MAX_RETRY_DELAY);
        }
        Ok(true)
    }
}

impl FileManager {
    /// Waits until this node has every file of a state that another node can supply.
    ///
    /// # Errors
    /// The files did not arrive within [`BACKUP_TIMEOUT`].
    pub(crate) async fn await_files(&self, state: &State) -> Result<(), ServiceError> {
        let (cluster, deadline) = (&self.backend.cluster, Instant::now() + BACKUP_TIMEOUT);
        let store = cluster.files();
        store.rescan().await.map_err(ServiceError::internal)?;
        let mut missing = state.files.hashes();
        missing.retain(|hash| !store.has(hash));
        if !missing.is_empty() {
            let inventory = cluster.file_inventory(&state.files).await;
            missing.retain(|hash| !inventory.is_unavailable(hash));
        }
        loop {
            missing.retain(|hash| !store.has(hash));
            if missing.is_empty() {
                return Ok(());
            }
            if Instant::now() >= deadline {
                return Err(ServiceError::Temporary(format!(
                    "This node has yet to fetch {} uploaded files. Make the backup at another node, or try again later",
                    missing.len()
                )));
            }
            sleep(INTERVAL).await;
        }
    }
}
