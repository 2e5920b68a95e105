//! The feed: what has changed, from a position on.
//!
//! ```text
//! log ─▶ state: which items an entry has touched ─▶ ledger on disk ─▶ Reader, as old as its position
//!                                                      └─▶ Feed::recent ─▶ Readers at the newest end
//! ```
//!
//! A reader costs a place in the ledger and no queue. All nodes have the same ledger, so it can go on
//! at any of them.

mod expiry;
mod grounds;
mod recent;
#[cfg(test)]
mod roster_tests;
#[cfg(test)]
mod tests;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

use crate::base::clock::Timestamp;
use crate::base::position::{Life, Position};
use crate::raft::{LedgerReader, Order, Space};
use crate::state::State;
use crate::state::changes::{Changes, Entry, FORMAT};

use super::{Service, ServiceError};
use recent::Recent;

pub use grounds::Grounds;

/// How many readers can have an open stream at this node.
const STREAMS_MAX: usize = 1000;
/// How many entries are read at a time.
const STEP: usize = 128;

/// What the readers at this node share.
pub struct Feed {
    recent: Recent,
    streams: Arc<Semaphore>,
    /// Whether the node stops, so that readers go elsewhere.
    stopping: watch::Sender<bool>,
}

impl Default for Feed {
    fn default() -> Self {
        Self {
            recent: Recent::default(),
            streams: Arc::new(Semaphore::new(STREAMS_MAX)),
            stopping: watch::Sender::new(false),
        }
    }
}

impl Feed {
    /// A place for one more stream, as long as the result lives. `None` if there are too many.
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

/// The changes after a position are not kept, or it belongs to a former life of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lost {
    /// The oldest position from which one can still go on.
    pub oldest: Position,
    pub now: Position,
}

/// Why a reader cannot begin.
#[derive(Debug, thiserror::Error)]
pub enum FollowError {
    #[error("these changes are no longer kept")]
    Lost(Lost),
    #[error(transparent)]
    Service(#[from] ServiceError),
}

/// The next entry for a reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Place {
    /// Its number in the ledger.
    number: u64,
    /// How many of its touches the reader has.
    skip: usize,
}

/// An entry of the feed, without what the reader has already.
pub struct News {
    pub entry: Arc<Entry>,
    pub skip: usize,
}

/// Somebody who reads the feed.
pub struct Reader {
    service: Arc<Service>,
    place: Place,
    position: Position,
}

impl Service {
    /// The position of this log index.
    pub fn position(&self, index: u64) -> Position {
        Position {
            life: Life::of(self.parts.backups.cluster),
            index,
            event: None,
        }
    }

    /// Begins to read the changes after a position; without one, those from now on.
    ///
    /// # Errors
    /// See [`FollowError`]. [`ServiceError::NotNow`] while the cluster writes a format without a feed.
    pub async fn follow(self: &Arc<Self>, after: Option<Position>) -> Result<Reader, FollowError> {
        // So this node is as new as any position that another one has named.
        let state = self.read().await?;
        if state.nodes.format() < FORMAT {
            let why = "There is no feed until all nodes run the new release";
            return Err(ServiceError::NotNow(why.to_owned()).into());
        }
        let now = self.position(state.index);
        let position = after.unwrap_or(now);
        let lost = || FollowError::Lost(self.too_old(&state));
        if position.life != now.life || position.order() > now.order() {
            return Err(lost());
        }
        let (ledger, changes) = (Arc::clone(&self.parts.ledgers), state.changes.clone());
        let find = move || place_after(&*ledger, &changes, &position);
        let found = tokio::task::spawn_blocking(find).await;
        let found = found.map_err(ServiceError::internal)?;
        let place = found.map_err(ServiceError::internal)?.ok_or_else(lost)?;
        Ok(Reader {
            service: Arc::clone(self),
            place,
            position,
        })
    }

    /// How old the oldest change is that is kept. It reads the disk.
    pub fn kept_changes(&self, state: &State) -> Option<Duration> {
        let oldest = state.changes.keys().start;
        let stored = self.parts.ledgers.get(Space::Changes, oldest).ok()??;
        let age = Timestamp::now().0 - Entry::decode(&stored).ok()?.at.0;
        Some(Duration::from_millis(age.try_into().ok()?))
    }

    fn too_old(&self, state: &State) -> Lost {
        Lost {
            oldest: self.position(state.changes.expired().index),
            now: self.position(state.index),
        }
    }
}

impl Reader {
    /// The reader has everything up to here.
    pub fn position(&self) -> Position {
        self.position
    }

    /// The next entries, if there are any now.
    ///
    /// # Errors
    /// They have expired, or the disk failed.
    pub async fn next(&mut self) -> Result<Vec<News>, FollowError> {
        let state = self.service.local();
        let (first, newest) = (self.place.number, state.changes.newest());
        if first > newest.number {
            let now = self.service.position(state.index);
            if now.order() > self.position.order() {
                self.position = now;
            }
            return Ok(Vec::new());
        }
        let keys = first..newest.number + 1;
        let found = match self.service.feed.recent.from(first) {
            Some(entries) => entries,
            None => read(&self.service, keys).await?,
        };
        let is_whole = found.first().is_some_and(|(number, _)| *number == first);
        if !is_whole || !self.service.local().changes.keys().contains(&first) {
            return Err(FollowError::Lost(self.service.too_old(&state)));
        }
        let mut skip = self.place.skip;
        let news = found.into_iter().map(|(_, entry)| News {
            entry,
            skip: std::mem::take(&mut skip),
        });
        Ok(news.collect())
    }

    /// Notes that the reader has so many touches of the entry that is next.
    pub fn took(&mut self, entry: &Entry, touches: usize) {
        let given = entry
            .before
            .saturating_add(u32::try_from(touches).unwrap_or(u32::MAX));
        self.position = Position {
            index: entry.index,
            event: given.checked_sub(1),
            ..self.position
        };
        self.place = match touches < entry.touches.len() {
            true => Place {
                skip: touches,
                ..self.place
            },
            false => Place {
                number: self.place.number + 1,
                skip: 0,
            },
        };
    }

    /// Waits until there is an entry for the reader.
    pub async fn changed(&self) {
        let (service, next) = (&self.service, self.place.number);
        service.feed.recent.reached(service, next).await;
    }
}

/// Some entries of the ledger, with their numbers.
type Entries = Vec<(u64, Arc<Entry>)>;

async fn read(service: &Service, keys: Range<u64>) -> Result<Entries, ServiceError> {
    let ledger = Arc::clone(&service.parts.ledgers);
    let read = move || {
        let found = ledger.range(Space::Changes, keys, Order::Ascending, STEP)?;
        let decode = |(number, bytes): (u64, bytes::Bytes)| {
            let entry = Entry::decode(&bytes).map_err(std::io::Error::other)?;
            Ok((number, Arc::new(entry)))
        };
        found.into_iter().map(decode).collect()
    };
    let read: Result<std::io::Result<Entries>, _> = tokio::task::spawn_blocking(read).await;
    let read = read.map_err(ServiceError::internal)?;
    read.map_err(ServiceError::internal)
}

/// Where the changes after a position begin. `None` if some of them have expired.
fn place_after(
    ledger: &dyn LedgerReader,
    changes: &Changes,
    after: &Position,
) -> std::io::Result<Option<Place>> {
    let (expired, newest) = (changes.expired(), changes.newest());
    // An entry of the log may have expired in part.
    if after.index < expired.index || (after.index == expired.index && after.event.is_some()) {
        return Ok(None);
    }
    if after.index > newest.index {
        let (number, skip) = (newest.number + 1, 0);
        return Ok(Some(Place { number, skip }));
    }
    let mut numbers = changes.keys();
    let mut skip = 0;
    while !numbers.is_empty() {
        let middle = numbers.start + (numbers.end - numbers.start) / 2;
        let stored = ledger.get(Space::Changes, middle)?;
        let entry = stored.map(|bytes| Entry::decode(&bytes)).transpose();
        // What was before a backup was restored is not there.
        let entry = entry.map_err(std::io::Error::other)?;
        match entry.and_then(|entry| unread(&entry, after)) {
            Some(read) => (numbers.end, skip) = (middle, read),
            None => numbers.start = middle + 1,
        }
    }
    let number = numbers.start;
    let skip = if number > newest.number { 0 } else { skip };
    Ok(Some(Place { number, skip }))
}

/// How many touches of an entry are not after the position. `None` if all of them are before it.
fn unread(entry: &Entry, after: &Position) -> Option<usize> {
    let read = match (entry.index.cmp(&after.index), after.event) {
        (std::cmp::Ordering::Greater, _) => 0,
        (std::cmp::Ordering::Equal, Some(event)) => {
            (event + 1).saturating_sub(entry.before) as usize
        }
        _ => return None,
    };
    (read < entry.touches.len()).then_some(read)
}
