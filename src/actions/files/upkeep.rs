//! Drives the replication of uploaded files, and deletes the ones that no upload refers to any more.

use std::sync::Weak;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use super::replication::{INTERVAL, Replicator};
use crate::actions::{Service, ServiceError};

const SWEEP_INTERVAL: Duration = Duration::from_secs(60);

/// Runs until the node stops.
pub async fn keep_up(service: Weak<Service>) {
    let cluster = service
        .upgrade()
        .map(|service| service.parts.cluster.clone());
    let Some(mut replicator) = cluster.map(Replicator::new) else {
        return;
    };
    let mut next_sweep = Instant::now() + SWEEP_INTERVAL;
    while let Some(service) = service.upgrade() {
        if Instant::now() >= next_sweep {
            next_sweep = Instant::now() + SWEEP_INTERVAL;
            if let Err(error) = service.delete_unused_files().await {
                tracing::debug!(%error, "removed files stay on the disk for now");
            }
        }
        let missing = replicator.missing(&service.local().files);
        drop(service);
        if !matches!(replicator.fetch(missing).await, Ok(true)) {
            sleep(INTERVAL).await;
        }
    }
}

impl Service {
    async fn delete_unused_files(&self) -> Result<(), ServiceError> {
        let state = self.read().await?;
        if self.parts.backups.are_read() {
            return Ok(());
        }
        let store = self.parts.cluster.files().clone();
        store.rescan().await.map_err(ServiceError::internal)?;
        let delete = move || {
            let used = state.files.hashes();
            store.delete_unused(|hash| used.contains(hash))
        };
        let deleted = spawn_blocking(delete).await;
        let deleted = deleted.map_err(ServiceError::internal)?;
        deleted.map_err(ServiceError::internal)
    }
}
