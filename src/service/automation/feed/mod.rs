//! The change feed: reads the changes after a given position.
//!
//! ```text
//! log ─▶ state: which items an entry has touched ─▶ table on disk ─▶ Reader at an older position
//!                                                      └─▶ Feed::recent ─▶ Readers at the head
//! ```
//!
//! A reader costs only a cursor into the table, not a queue. All nodes have the same table, so a
//! reader can resume on any of them. The message feed (`messages`) reads the archive in the same way,
//! and a [`Subscription`] follows either.

mod batch;
mod event;
mod expiry;
mod filter;
mod messages;
mod recent;
#[cfg(test)]
mod roster_tests;
mod selector;
mod subscription;
#[cfg(test)]
mod tests;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

pub use batch::Batch;
pub use event::{ChangeEvent, ChangesLostEvent, FeedEvent, Gap};
pub use filter::Filter;
use hearth_base::clock::Timestamp;
use hearth_base::position::{Epoch, Position};
use hearth_base::telemetry::trace;
use hearth_state::State;
use hearth_state::changes::{Changes, Entry};
use hearth_store::{Keyspace, Order, TableReader};
use recent::Recent;
pub use selector::MessageEvent;
pub(crate) use subscription::describe;
pub use subscription::{RequestedMessages, Subscription, Topic};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

use crate::chat::archive::ArchiveManager;
use crate::{Backend, ServiceError};

/// The maximum number of open streams on this node.
const STREAMS_MAX: usize = 1000;
/// How many entries are read at a time.
const BATCH_SIZE: usize = 128;

/// Opens readers of the change feed, and holds what they share on this node.
pub struct Feed {
    backend: Arc<Backend>,
    archive: Arc<ArchiveManager>,
    recent: Recent,
    streams: Arc<Semaphore>,
    /// Whether the node is stopping, so that readers reconnect elsewhere.
    stopping: watch::Sender<bool>,
}

impl Feed {
    pub(crate) fn new(backend: &Arc<Backend>, archive: &Arc<ArchiveManager>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            archive: Arc::clone(archive),
            recent: Recent::default(),
            streams: Arc::new(Semaphore::new(STREAMS_MAX)),
            stopping: watch::Sender::new(false),
        })
    }

    /// A permit for one more stream, held until it is dropped. `None` at the limit.
    pub fn stream(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.streams).try_acquire_owned().ok()
    }

    /// How many streams are open.
    pub fn streams(&self) -> usize {
        STREAMS_MAX - self.streams.available_permits()
    }

    /// Ends all streams.
    pub fn stop(&self) {
        self.stopping.send_replace(true);
    }

    /// Waits until the streams have to end.
    pub async fn stopped(&self) {
        // The sender lives as long as `self`.
        let _ = self.stopping.subscribe().wait_for(|stops| *stops).await;
    }
}

/// The changes after a position have expired, or the position is from an earlier epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PositionExpired {
    /// The oldest position from which a reader can still resume.
    pub oldest: Position,
    /// Where a reader continues that must not fail.
    pub now: Position,
}

/// Why the feed cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum FollowError {
    #[error("these changes are no longer kept")]
    PositionExpired(PositionExpired),
    #[error(transparent)]
    Service(#[from] ServiceError),
}

/// A reader's cursor into the feed table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FeedCursor {
    /// The key of the next entry.
    number: u64,
    /// How many of that entry's touches the reader has consumed.
    skip: usize,
}

/// A feed entry, and how many of its touches the reader has already consumed.
pub struct UnreadEntry {
    pub entry: Arc<Entry>,
    pub skip: usize,
}

/// A reader of the change feed.
pub struct Reader {
    feed: Arc<Feed>,
    cursor: FeedCursor,
    position: Position,
}

impl Feed {
    /// The position of this log index.
    pub fn position(&self, index: u64) -> Position {
        Position {
            epoch: Epoch::of(self.backend.backups.cluster),
            index,
            event: None,
        }
    }

    /// Starts reading the changes after a position, or from now on if there is none.
    ///
    /// # Errors
    /// See [`FollowError`].
    pub async fn follow(self: &Arc<Self>, after: Option<Position>) -> Result<Reader, FollowError> {
        // A linearizable read brings this node up to any position that another node has issued.
        let state = self.backend.read().await?;
        let now = self.position(state.index);
        let position = after.unwrap_or(now);
        let lost = || FollowError::PositionExpired(self.too_old(&state));
        if position.epoch != now.epoch || position.order() > now.order() {
            return Err(lost());
        }
        let (table, changes) = (Arc::clone(&self.backend.tables), state.changes.clone());
        let find = move || cursor_after(&*table, &changes, &position);
        let found = trace::spawn_blocking(find).await;
        let found = found.map_err(ServiceError::internal)?;
        let cursor = found.map_err(ServiceError::unreadable)?.ok_or_else(lost)?;
        Ok(Reader {
            feed: Arc::clone(self),
            cursor,
            position,
        })
    }

    /// The age of the oldest retained change. Reads from disk.
    pub(crate) fn oldest_change_age(&self, state: &State) -> Option<Duration> {
        let oldest = state.changes.keys().start;
        let stored = self.backend.tables.get(Keyspace::Changes, oldest).ok()??;
        let age = Timestamp::now().0 - Entry::decode(&stored).ok()?.at.0;
        Some(Duration::from_millis(age.try_into().ok()?))
    }

    fn too_old(&self, state: &State) -> PositionExpired {
        PositionExpired {
            oldest: self.position(state.changes.expired().index),
            now: self.position(state.index),
        }
    }
}

impl Reader {
    /// The position up to which the reader has consumed the feed.
    pub fn position(&self) -> Position {
        self.position
    }

    /// The next entries, without waiting for new ones.
    ///
    /// # Errors
    /// They have expired, or the disk failed.
    pub async fn next(&mut self) -> Result<Vec<UnreadEntry>, FollowError> {
        let state = self.feed.backend.local();
        let (first, newest) = (self.cursor.number, state.changes.newest());
        if first > newest.number {
            let now = self.feed.position(state.index);
            if now.order() > self.position.order() {
                self.position = now;
            }
            return Ok(Vec::new());
        }
        let keys = first..newest.number + 1;
        let found = match self.feed.recent.from(first) {
            Some(entries) => entries,
            None => read(&self.feed, keys).await?,
        };
        let is_whole = found.first().is_some_and(|(number, _)| *number == first);
        if !is_whole || !self.feed.backend.local().changes.keys().contains(&first) {
            return Err(FollowError::PositionExpired(self.feed.too_old(&state)));
        }
        let mut skip = self.cursor.skip;
        let unread_entries = found.into_iter().map(|(_, entry)| UnreadEntry {
            entry,
            skip: std::mem::take(&mut skip),
        });
        Ok(unread_entries.collect())
    }

    /// Advances the reader past the first `touches` touches of its next entry.
    pub fn advance(&mut self, entry: &Entry, touches: usize) {
        let consumed = entry
            .offset
            .saturating_add(u32::try_from(touches).unwrap_or(u32::MAX));
        self.position = Position {
            index: entry.index,
            event: consumed.checked_sub(1),
            ..self.position
        };
        self.cursor = match touches < entry.touches.len() {
            true => FeedCursor {
                skip: touches,
                ..self.cursor
            },
            false => FeedCursor {
                number: self.cursor.number + 1,
                skip: 0,
            },
        };
    }

    /// Waits until there is an entry for the reader.
    pub async fn changed(&self) {
        let (feed, next) = (&self.feed, self.cursor.number);
        feed.recent.wait_for(feed, next).await;
    }
}

/// Entries of the feed table, with their keys.
type Entries = Vec<(u64, Arc<Entry>)>;

async fn read(feed: &Feed, keys: Range<u64>) -> Result<Entries, ServiceError> {
    let table = Arc::clone(&feed.backend.tables);
    let read = move || {
        let found = table.range(Keyspace::Changes, keys, Order::Ascending, BATCH_SIZE)?;
        let decode = |(number, bytes): (u64, bytes::Bytes)| {
            let entry = Entry::decode(&bytes).map_err(std::io::Error::other)?;
            Ok((number, Arc::new(entry)))
        };
        found.into_iter().map(decode).collect()
    };
    let read: Result<std::io::Result<Entries>, _> = trace::spawn_blocking(read).await;
    let read = read.map_err(ServiceError::internal)?;
    read.map_err(ServiceError::unreadable)
}

/// The cursor of the first change after a position. `None` if some of those changes have expired.
fn cursor_after(
    table: &dyn TableReader,
    changes: &Changes,
    after: &Position,
) -> std::io::Result<Option<FeedCursor>> {
    let (expired, newest) = (changes.expired(), changes.newest());
    // The changes of a log entry may have expired only in part.
    if after.index < expired.index || (after.index == expired.index && after.event.is_some()) {
        return Ok(None);
    }
    if after.index > newest.index {
        let (number, skip) = (newest.number + 1, 0);
        return Ok(Some(FeedCursor { number, skip }));
    }
    let mut numbers = changes.keys();
    let mut skip = 0;
    while !numbers.is_empty() {
        let middle = numbers.start + (numbers.end - numbers.start) / 2;
        let stored = table.get(Keyspace::Changes, middle)?;
        let entry = stored.map(|bytes| Entry::decode(&bytes)).transpose();
        // It may have expired meanwhile.
        let entry = entry.map_err(std::io::Error::other)?;
        match entry.and_then(|entry| consumed_touches(&entry, after)) {
            Some(read) => (numbers.end, skip) = (middle, read),
            None => numbers.start = middle + 1,
        }
    }
    let number = numbers.start;
    let skip = if number > newest.number { 0 } else { skip };
    Ok(Some(FeedCursor { number, skip }))
}

/// How many touches of an entry are at or before the position. `None` if all of them are.
fn consumed_touches(entry: &Entry, after: &Position) -> Option<usize> {
    let read = match (entry.index.cmp(&after.index), after.event) {
        (std::cmp::Ordering::Greater, _) => 0,
        (std::cmp::Ordering::Equal, Some(event)) => {
            (event + 1).saturating_sub(entry.offset) as usize
        }
        _ => return None,
    };
    (read < entry.touches.len()).then_some(read)
}
