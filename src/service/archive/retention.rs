//! Archive retention: purges messages that exceed the configured age or count.

use std::io;
use std::sync::Arc;

use hearth_base::clock::{DAY, Timestamp};
use hearth_state::messages::{Command as Messages, Erasure, MAX_ERASURES_PER_COMMAND, Segment};
use hearth_state::{Command, State};
use hearth_store::TableReader;

use super::ArchiveManager;
use super::timeline::Timeline;
use crate::ServiceError;
use crate::backend::Request;

impl ArchiveManager {
    /// Messages from before the returned time have expired at `now`.
    pub(crate) fn cutoff(&self, now: Timestamp) -> Timestamp {
        match self.backend.config().xmpp.archive_days {
            0 => Timestamp(i64::MIN),
            days => now.earlier(DAY * days),
        }
    }

    /// Purges the messages that exceed the age or count limit.
    ///
    /// # Errors
    /// The disk failed, or the cluster is unavailable.
    pub(crate) async fn purge(&self, time: Timestamp) -> Result<(), ServiceError> {
        let cutoff = self.cutoff(time);
        let state = self.backend.local();
        let archived = state.messages.archived();
        let over_limit_end = match self.backend.config().xmpp.archive_messages {
            0 => archived.start,
            max => archived.end.saturating_sub(max),
        };
        let (table, searched) = (Arc::clone(&self.backend.tables), Arc::clone(&state));
        let find = move || find_expired(&*table, &searched, cutoff);
        let found = tokio::task::spawn_blocking(find).await;
        let found = found.map_err(ServiceError::internal)?;
        let (before, backfilled) = found.map_err(ServiceError::internal)?;
        let before = before.max(over_limit_end);
        if before > archived.start {
            self.backend
                .execute(Request::as_node(Command::Messages(Messages::Purge {
                    before,
                })))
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
                self.backend
                    .execute(Request::as_node(Command::Messages(Messages::Erase(
                        erasures,
                    ))))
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
