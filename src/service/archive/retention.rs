//! Archive retention: purges messages that exceed the configured age or count. Old files, audit
//! entries and change feed entries expire on the same schedule.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::worker::{Next, Worker};
use hearth_state::messages::{
    Command as Messages, Erasure, MAX_CLOCK_JUMP_MS, MAX_ERASURES_PER_COMMAND, Segment,
};
use hearth_state::{Command, State};
use hearth_store::TableReader;

use super::timeline::Timeline;
use crate::{Service, ServiceError};

const RETENTION_INTERVAL: Duration = Duration::from_secs(3600);
/// How far the clock may be ahead of the newest messages and still be trusted.
const MAX_CLOCK_SKEW: Duration = Duration::from_millis(MAX_CLOCK_JUMP_MS.unsigned_abs());

/// Starts one worker for each kind of data, so that a failure of one delays no other.
pub fn start_retention(service: &Arc<Service>) {
    let started_at = Instant::now();
    let hourly = |name| Worker::leader_only(name).every(RETENTION_INTERVAL);
    service.spawn_worker(hourly("archive-retention"), move |service| async move {
        service
            .purge_archive(service.retention_time(started_at).await?)
            .await?;
        Ok(Next::Idle)
    });
    service.spawn_worker(hourly("file-retention"), move |service| async move {
        service
            .expire_files(service.retention_time(started_at).await?)
            .await?;
        Ok(Next::Idle)
    });
    service.spawn_worker(hourly("audit-retention"), move |service| async move {
        service
            .expire_audit(service.retention_time(started_at).await?)
            .await?;
        Ok(Next::Idle)
    });
    service.spawn_worker(hourly("changes-retention"), move |service| async move {
        service
            .expire_changes(service.retention_time(started_at).await?)
            .await?;
        Ok(Next::Idle)
    });
}

impl Service {
    /// Waits until this node has applied all committed entries, since a new leader may not know the
    /// current retention periods yet. Then returns the time against which ages are measured.
    async fn retention_time(&self, started_at: Instant) -> Result<Timestamp, ServiceError> {
        self.read().await?;
        Ok(self.capped_now(started_at.elapsed()))
    }

    /// The time against which ages are measured.
    ///
    /// The clock may be ahead, so the result is capped by the time of the newest messages plus this
    /// node's uptime.
    fn capped_now(&self, uptime: Duration) -> Timestamp {
        match self.local().messages.times.trusted() {
            Timestamp(0) => Timestamp::now(), // there was no message yet
            trusted => Timestamp::now().min(trusted.later(MAX_CLOCK_SKEW + uptime)),
        }
    }

    /// Messages from before the returned time have expired at `now`.
    pub fn archive_cutoff(&self, now: Timestamp) -> Timestamp {
        match self.config().xmpp.archive_days {
            0 => Timestamp(i64::MIN),
            days => now.earlier(DAY * days),
        }
    }

    /// Purges the messages that exceed the age or count limit.
    ///
    /// # Errors
    /// The disk failed, or the cluster is unavailable.
    async fn purge_archive(&self, time: Timestamp) -> Result<(), ServiceError> {
        let cutoff = self.archive_cutoff(time);
        let state = self.local();
        let archived = state.messages.archived();
        let over_limit_end = match self.config().xmpp.archive_messages {
            0 => archived.start,
            max => archived.end.saturating_sub(max),
        };
        let (table, searched) = (Arc::clone(&self.deps.tables), Arc::clone(&state));
        let find = move || find_expired(&*table, &searched, cutoff);
        let found = tokio::task::spawn_blocking(find).await;
        let found = found.map_err(ServiceError::internal)?;
        let (before, backfilled) = found.map_err(ServiceError::internal)?;
        let before = before.max(over_limit_end);
        if before > archived.start {
            self.execute_as_node(Command::Messages(Messages::Purge { before }))
                .await?;
            tracing::info!(before, "old messages are purged from the archive");
        }
        for mut segment in backfilled {
            segment.ids.start = segment.ids.start.max(before);
            self.erase_segment(&state, &segment).await?;
        }
        Ok(())
    }

    /// A purge removes only the lowest ids, so expired backfilled messages are erased individually.
    async fn erase_segment(&self, state: &State, segment: &Segment) -> Result<(), ServiceError> {
        let messages = &state.messages;
        let is_left = |id: &u64| messages.backfill.contains(*id) && !messages.erased.contains(*id);
        for start in segment.ids.clone().step_by(MAX_ERASURES_PER_COMMAND) {
            let ids = (start..segment.ids.end)
                .take(MAX_ERASURES_PER_COMMAND)
                .filter(is_left);
            let erasures: Vec<_> = ids
                .map(|message| Erasure {
                    message,
                    location: None,
                })
                .collect();
            if erasures.is_empty() {
                tokio::task::yield_now().await;
            } else {
                self.execute_as_node(Command::Messages(Messages::Erase(erasures)))
                    .await?;
            }
        }
        Ok(())
    }
}

/// The id before which all regular messages have expired, and the expired backfilled segments.
fn find_expired(
    table: &dyn TableReader,
    state: &State,
    cutoff: Timestamp,
) -> io::Result<(u64, Vec<Segment>)> {
    let messages = &state.messages;
    let timeline = Timeline {
        table,
        times: &messages.times,
        backfill: &messages.backfill,
    };
    let regular = Segment {
        ids: messages.archived(),
        is_backfill: false,
    };
    let mut backfilled = messages.backfill.segments(messages.archived());
    backfilled.retain(|segment| segment.is_backfill);
    for segment in &mut backfilled {
        segment.ids.end = timeline.end_before(segment, cutoff)?;
    }
    Ok((timeline.end_before(&regular, cutoff)?, backfilled))
}
