//! Purges the oldest messages from the archive: those that are older than the configuration says,
//! and those beyond its number. Old files, audit entries and changes expire on the same schedule.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::reader::end_before;
use crate::actions::{Service, ServiceError};
use crate::base::clock::Timestamp;
use crate::base::worker::{Next, Worker};
use crate::state::messages::{Command as Messages, JUMP};
use crate::state::{Command, Ledger};

const RETENTION_INTERVAL: Duration = Duration::from_secs(3600);
const DAY: Duration = Duration::from_secs(24 * 3600);
/// How far the clock may be ahead of the newest messages.
const DOUBT: Duration = Duration::from_millis(JUMP.unsigned_abs());

/// Starts one worker for each kind of data, so that a failure of one delays no other.
pub fn start_retention(service: &Arc<Service>) {
    let began = Instant::now();
    let hourly = |name| Worker::leader_only(name).every(RETENTION_INTERVAL);
    service.spawn_worker(hourly("archive-retention"), move |service| async move {
        service
            .purge_archive(service.retention_time(began).await?)
            .await?;
        Ok(Next::Idle)
    });
    service.spawn_worker(hourly("file-retention"), move |service| async move {
        service
            .expire_files(service.retention_time(began).await?)
            .await?;
        Ok(Next::Idle)
    });
    service.spawn_worker(hourly("audit-retention"), move |service| async move {
        service
            .expire_audit(service.retention_time(began).await?)
            .await?;
        Ok(Next::Idle)
    });
    service.spawn_worker(hourly("changes-retention"), move |service| async move {
        service
            .expire_changes(service.retention_time(began).await?)
            .await?;
        Ok(Next::Idle)
    });
}

impl Service {
    /// Waits until this node has applied all committed entries, since a new leader may not know the
    /// current retention periods yet. Then returns the time by which ages are judged.
    async fn retention_time(&self, began: Instant) -> Result<Timestamp, ServiceError> {
        self.read().await?;
        Ok(self.earliest_time(began.elapsed()))
    }

    /// The time by which the age of things is judged.
    ///
    /// A clock may be ahead, so the time of the newest messages and how long this node has run say how
    /// late it can be at most.
    fn earliest_time(&self, runs_for: Duration) -> Timestamp {
        match self.local().messages.times.trusted() {
            Timestamp(0) => Timestamp::now(), // there was no message yet
            trusted => Timestamp::now().min(trusted.later(DOUBT + runs_for)),
        }
    }

    /// Forgets all messages that are too old or too many.
    ///
    /// # Errors
    /// The disk failed, or the cluster cannot answer.
    async fn purge_archive(&self, time: Timestamp) -> Result<(), ServiceError> {
        let config = &self.config().xmpp;
        let state = self.local();
        let time = match config.archive_days {
            0 => Timestamp(i64::MIN),
            days => time.earlier(DAY * days),
        };
        let archived = state.ledger_keys(Ledger::Archive);
        let runs = state.messages.times.runs(archived.clone());
        let ledger = Arc::clone(&self.parts.ledgers);
        let oldest = archived.start;
        let beyond = match config.archive_messages {
            0 => oldest,
            most => archived.end.saturating_sub(most),
        };
        let find = move || end_before(&*ledger, &runs, time);
        let found: Result<io::Result<Option<u64>>, _> = tokio::task::spawn_blocking(find).await;
        let before = found.map_err(ServiceError::internal)?;
        let before = before
            .map_err(ServiceError::internal)?
            .unwrap_or(oldest)
            .max(beyond);
        if before > oldest {
            self.act_alone(Command::Messages(Messages::Purge { before }))
                .await?;
            tracing::info!(before, "old messages are purged from the archive");
        }
        Ok(())
    }
}
