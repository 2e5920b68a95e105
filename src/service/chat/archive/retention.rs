//! Archive retention: purges messages that exceed the configured age or count, and discards unlisted ones.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::{DAY, Timestamp};
use hearth_state::messages::{Command as Messages, Erasure, MAX_ERASURES_PER_COMMAND, Segment};
use hearth_state::nodes::RetentionLimits;
use hearth_state::{Command, State};
use hearth_store::{Keyspace, TableReader};

use super::ArchiveManager;
use super::record::decode;
use super::timeline::Timeline;
use crate::ServiceError;
use crate::common::backend::Request;
use crate::common::retention_limits::limits_in_force;

/// For how long an unlisted message stays in the message feed.
const UNLISTED_RETENTION: Duration = DAY;
/// For how long a connection may have been dead before its session was detached.
const DETACH_DELAY: Duration = Duration::from_secs(3600);

/// What has expired under some limits.
struct Expired {
    /// The messages before this id are purged.
    before: u64,
    /// The regular messages before this id are too old.
    end: u64,
    backfilled: Vec<Segment>,
}

fn is_stored_backfill(state: &State, id: u64) -> bool {
    state.messages.backfill.contains(id) && !state.messages.erased.contains(id)
}

/// The first message that a limit on their number keeps.
fn first_within(archived: &Range<u64>, limits: RetentionLimits) -> u64 {
    match limits.messages {
        0 => archived.start,
        max => archived.end.saturating_sub(max),
    }
}

/// Messages from before the returned time are older than `days`. 0 is unlimited.
fn days_before(now: Timestamp, days: u32) -> Timestamp {
    match days {
        0 => Timestamp(i64::MIN),
        days => now.earlier(DAY * days),
    }
}

impl ArchiveManager {
    /// For how many days archives keep a message. 0 is forever.
    pub fn retention_days(&self) -> u32 {
        self.retention_days_in(&self.backend.local())
    }

    /// [`Self::retention_days`] with the properties of this state.
    pub fn retention_days_in(&self, state: &State) -> u32 {
        limits_in_force(&self.backend, state).days
    }

    /// How many messages the `new` limits delete at the time `at`, and the `old` ones keep.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) async fn count_shortened(
        &self,
        state: &Arc<State>,
        [old, new]: [RetentionLimits; 2],
        at: Timestamp,
    ) -> Result<u64, ServiceError> {
        self.find(state, move |table, state| {
            let [old, new] = [old, new].map(|limits| count_expired(table, state, limits, at));
            Ok(new?.saturating_sub(old?))
        })
        .await
    }

    /// Messages from before the returned time have expired at `now`.
    pub(crate) fn cutoff(&self, now: Timestamp) -> Timestamp {
        days_before(now, self.retention_days())
    }

    /// Removes the messages that exceed the age or count limit, and the unlisted ones that are no longer needed.
    ///
    /// # Errors
    /// The disk failed, or the cluster is unavailable.
    pub(crate) async fn purge(
        &self,
        state: &Arc<State>,
        limits: RetentionLimits,
        now: Timestamp,
    ) -> Result<(), ServiceError> {
        let expired = self.expired(state, limits, now).await?;
        self.purge_expired(state, expired).await?;
        self.discard_unlisted(now, || ()).await
    }

    /// Runs a search on a blocking thread.
    async fn find<T: Send + 'static>(
        &self,
        state: &Arc<State>,
        find: impl FnOnce(&dyn TableReader, &State) -> io::Result<T> + Send + 'static,
    ) -> Result<T, ServiceError> {
        let (table, state) = (Arc::clone(&self.backend.tables), Arc::clone(state));
        let found = tokio::task::spawn_blocking(move || find(&*table, &state)).await;
        found
            .map_err(ServiceError::internal)?
            .map_err(ServiceError::internal)
    }

    async fn propose(&self, command: Messages) -> Result<(), ServiceError> {
        self.backend
            .execute(Request::as_node(Command::Messages(command)))
            .await
    }

    pub(super) async fn discard_unlisted(
        &self,
        now: Timestamp,
        on_progress: impl Fn(),
    ) -> Result<(), ServiceError> {
        let state = self.backend.local();
        let Some(mut next) = state.messages.unlisted_from(0).next() else {
            return Ok(());
        };
        let (end, needed) = self
            .find(&state, move |table, state| {
                let (end, _) = find_expired(table, state, now.earlier(UNLISTED_RETENTION))?;
                let mut needed = state.undelivered(next..end);
                needed.extend(needed_by_rooms(
                    table,
                    state,
                    next.max(state.messages.retained().start)..end,
                )?);
                Ok((end, needed))
            })
            .await?;
        loop {
            let old = state
                .messages
                .unlisted_from(next)
                .take_while(|id| *id < end);
            let batch: Vec<u64> = old
                .filter(|id| !needed.contains(id))
                .take(MAX_ERASURES_PER_COMMAND)
                .collect();
            let Some(last) = batch.last() else {
                return Ok(());
            };
            next = last + 1;
            on_progress();
            self.propose(Messages::Discard(batch)).await?;
        }
    }

    /// The property does not shorten the time for which a message waits for its recipient. A purge removes only the lowest
    /// ids, so it stops at such a message, and the expired ones from there on are unlisted.
    async fn expired(
        &self,
        state: &Arc<State>,
        limits: RetentionLimits,
        now: Timestamp,
    ) -> Result<Expired, ServiceError> {
        let cutoff = days_before(now, limits.days);
        let delivery_cutoff = days_before(now, limits.undelivered_days);
        let over_limit_end = first_within(&state.messages.archived(), limits);
        let (expired_end, backfilled, undelivered) = self
            .find(state, move |table, state| {
                let (end, backfilled) = find_expired(table, state, cutoff)?;
                let (start, _) = find_expired(table, state, delivery_cutoff)?;
                Ok((end, backfilled, state.undelivered(start..end).pop_first()))
            })
            .await?;
        let before = undelivered.unwrap_or(expired_end).max(over_limit_end);
        Ok(Expired {
            before,
            end: expired_end,
            backfilled,
        })
    }

    async fn purge_expired(&self, state: &State, expired: Expired) -> Result<(), ServiceError> {
        let before = expired.before;
        if before > state.messages.archived().start {
            self.propose(Messages::Purge { before }).await?;
            tracing::info!(before, "old messages are purged from the archive");
        }
        if expired.end > before.max(state.messages.retained().start) {
            self.propose(Messages::UnlistBefore(expired.end)).await?;
        }
        for mut segment in expired.backfilled {
            segment.ids.start = segment.ids.start.max(before);
            self.erase_segment(state, &segment).await?;
        }
        Ok(())
    }

    /// A purge removes only the lowest ids, so expired backfilled messages are erased individually.
    async fn erase_segment(&self, state: &State, segment: &Segment) -> Result<(), ServiceError> {
        for start in segment.ids.clone().step_by(MAX_ERASURES_PER_COMMAND) {
            let ids = (start..segment.ids.end)
                .take(MAX_ERASURES_PER_COMMAND)
                .filter(|id| is_stored_backfill(state, *id));
            let erasures: Vec<_> = ids
                .map(|message| Erasure {
                    message,
                    location: None,
                })
                .collect();
            if erasures.is_empty() {
                tokio::task::yield_now().await;
            } else {
                self.propose(Messages::Erase(erasures)).await?;
            }
        }
        Ok(())
    }
}

/// The unlisted messages in this range that are in a discussion history, or that a detached occupant has missed.
fn needed_by_rooms(
    table: &dyn TableReader,
    state: &State,
    ids: Range<u64>,
) -> io::Result<BTreeSet<u64>> {
    let (mut needed, mut detached) = (BTreeSet::new(), BTreeMap::new());
    for (address, room) in state.rooms.iter() {
        let history = room.history.iter().map(|entry| entry.id);
        needed.extend(history.filter(|id| ids.contains(id) && !state.messages.is_listed(*id)));
        let since = room
            .iter()
            .filter_map(|one| state.sessions.get(&one.session)?.detached);
        detached.extend(
            since
                .min()
                .map(|since| (address.jid(), since.earlier(DETACH_DELAY))),
        );
    }
    let Some(earliest) = detached.values().min() else {
        return Ok(needed);
    };
    let first = find_expired(table, state, *earliest)?.0.max(ids.start);
    for id in state
        .messages
        .unlisted_from(first)
        .take_while(|id| *id < ids.end)
    {
        if !state.messages.erased.contains(id)
            && let Some(record) = table.get(Keyspace::Archive, id)?
        {
            let one = decode(id, &record)?;
            if one.message.to.resource.is_none()
                && detached
                    .get(&one.message.to.bare)
                    .is_some_and(|since| one.at >= *since)
            {
                needed.insert(id);
            }
        }
    }
    Ok(needed)
}

/// How many stored messages are beyond these limits at the time `at`.
fn count_expired(
    table: &dyn TableReader,
    state: &State,
    limits: RetentionLimits,
    at: Timestamp,
) -> io::Result<u64> {
    let retained = state.messages.retained();
    let (end, backfilled) = find_expired(table, state, days_before(at, limits.days))?;
    let end = end
        .max(first_within(&state.messages.archived(), limits))
        .max(retained.start);

    let stored = |ids: Range<u64>| {
        let erased = state
            .messages
            .erased
            .iter_from(ids.start)
            .take_while(|id| *id < ids.end);
        ids.end.saturating_sub(ids.start) - erased.count() as u64
    };
    // These have left the archives already, and are stored only for their recipients.
    let (overdue_end, _) = find_expired(table, state, days_before(at, limits.undelivered_days))?;
    let overdue = state.undelivered(0..overdue_end.min(retained.start)).len() as u64;

    let later = backfilled
        .into_iter()
        .map(|segment| segment.ids.start.max(end)..segment.ids.end);
    let archived = later
        .chain(std::iter::once(retained.start..end))
        .map(stored);
    Ok(overdue + archived.sum::<u64>())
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

    let end = timeline.end_of_expired(&regular, cutoff, Timestamp::now())?;
    Ok((end, backfilled))
}
