//! Keeps the files on the disk of this node as the state has them: fetches what is missing, and deletes
//! what nobody has any more.

use std::collections::HashMap;
use std::sync::Weak;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use crate::actions::{Service, ServiceError};
use crate::state::State;
use crate::state::files::{FileHash, Files};

/// How often it is looked for new files.
const ROUND: Duration = Duration::from_secs(1);
/// How many files are fetched before it is looked again.
const TOGETHER: usize = 16;
/// After so long it is tried again to fetch what no node could give.
const AGAIN: Duration = Duration::from_secs(10);
/// How long a backup waits for files that are missing.
const PATIENCE: Duration = Duration::from_secs(15);
/// How often files are deleted that nobody has any more.
const SWEEPING: Duration = Duration::from_secs(60);

/// Goes on until the node stops.
pub async fn keep_up(service: Weak<Service>) {
    let mut rounds = interval(ROUND);
    rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut complete, mut failed, mut lacks_some) = (Files::default(), HashMap::new(), false);
    let (mut next_fetch, mut next_sweep) = (Instant::now(), Instant::now() + SWEEPING);
    loop {
        rounds.tick().await;
        let Some(service) = service.upgrade() else {
            return;
        };
        let files = service.local().files.clone();
        if !files.is_same(&complete) && Instant::now() >= next_fetch {
            let is_done = service.fetch_missing(&files, &mut failed).await;
            if is_done && failed.is_empty() {
                complete = files;
                if std::mem::take(&mut lacks_some) {
                    tracing::info!("this node has all uploaded files again");
                }
            } else if is_done {
                next_fetch = Instant::now() + AGAIN;
                if !std::mem::replace(&mut lacks_some, true) {
                    let (files, why) = (failed.len(), failed.values().next());
                    tracing::warn!(files, why, "this node lacks uploaded files");
                }
                failed.clear();
            }
        }
        if Instant::now() >= next_sweep {
            next_sweep = Instant::now() + SWEEPING;
            if let Err(error) = service.delete_unused_files().await {
                tracing::debug!(%error, "removed files stay on the disk for now");
            }
        }
    }
}

impl Service {
    /// Waits until this node has all files of a state. One that was uploaded a moment ago may be on
    /// its way. One that no node has any more is not waited for.
    ///
    /// # Errors
    /// That takes too long.
    pub(in crate::actions) async fn await_files(&self, state: &State) -> Result<(), ServiceError> {
        let (cluster, since) = (&self.parts.cluster, Instant::now());
        let mut missing = state.files.hashes();
        while since.elapsed() < PATIENCE {
            missing.retain(|hash| !cluster.files().has(hash));
            if missing.is_empty() {
                return Ok(());
            }
            sleep(ROUND).await;
        }
        for hash in &missing {
            if cluster.read_file_elsewhere(*hash, 0, 1).await.is_some() {
                let why = "This node still fetches uploaded files. Ask another one, or later";
                return Err(ServiceError::NotNow(why.into()));
            }
        }
        Ok(())
    }

    /// Fetches some files that this node lacks, the newest first, and notes why it cannot get some.
    /// Returns whether there are no others.
    async fn fetch_missing(&self, files: &Files, failed: &mut HashMap<FileHash, String>) -> bool {
        let cluster = &self.parts.cluster;
        let missing = files.iter().rev().map(|(_, file)| file);
        let missing = missing
            .filter(|file| !cluster.files().has(&file.hash) && !failed.contains_key(&file.hash));
        let missing: Vec<_> = missing.take(TOGETHER).collect();
        for file in &missing {
            // One that is on its way is looked for again in the next round.
            if cluster.files().is_coming(&file.hash) {
                continue;
            }
            if let Err(error) = cluster.catch_up_with_file(file.hash, file.size).await {
                tracing::debug!(error, hash = %file.hash, "cannot fetch an uploaded file");
                failed.insert(file.hash, error);
            }
        }
        missing.is_empty()
    }

    async fn delete_unused_files(&self) -> Result<(), ServiceError> {
        let state = self.read().await?;
        if self.parts.backups.are_read() {
            return Ok(());
        }
        let store = self.parts.cluster.files().clone();
        let delete = move || {
            let used = state.files.hashes();
            store.delete_unused(|hash| used.contains(hash))
        };
        let deleted = spawn_blocking(delete).await;
        let deleted = deleted.map_err(ServiceError::internal)?;
        deleted.map_err(ServiceError::internal)
    }
}
