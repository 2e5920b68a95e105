//! The message feed. It is the archive, read in order; a position is the number of a message.

use std::io;
use std::mem;
use std::ops::Range;
use std::sync::Arc;

use hearth_base::position::{Epoch, Position};
use hearth_state::webhooks::MessageFilter;
use hearth_state::{State, encoding};
use hearth_store::ArchiveIndex;
use tokio::sync::Semaphore;
use uuid::Uuid;

use super::selector::Selector;
use super::{Batch, Feed, FollowError, PositionExpired};
use crate::chat::archive::{ArchiveError, IndexedMessage, PAGE_READS_MAX, Presenter, Stored};
use crate::{Caller, ServiceError};

/// How many messages are read at a time. Each may have the size of the largest stanza.
const READ_MAX: usize = 64;

/// Limits concurrent reads. Archive queries have permits of their own, so neither waits for the other.
static READS: Semaphore = Semaphore::const_new(8);

/// A reader of the message feed.
pub(super) struct MessageReader {
    feed: Arc<Feed>,
    filter: Arc<MessageFilter>,
    /// The number of the last message that was examined.
    last: u64,
}

impl Feed {
    /// The message feed has an epoch of its own, so that it rejects positions of the change feed.
    pub(super) fn message_position(&self, number: u64) -> Position {
        let cluster = Uuid::new_v5(&self.backend.backups.cluster, b"messages");
        Position {
            epoch: Epoch::of(cluster),
            index: number,
            event: None,
        }
    }

    pub(super) async fn follow_messages(
        self: &Arc<Self>,
        filter: &MessageFilter,
        after: Option<Position>,
    ) -> Result<MessageReader, FollowError> {
        let state = self.backend.read().await?;
        let archived = state.messages.archived();
        let now = self.message_position(archived.end - 1);
        let after = after.unwrap_or(now);
        if after.epoch != now.epoch || after.index > now.index {
            let oldest = self.message_position(state.messages.last_expired());
            return Err(FollowError::PositionExpired(PositionExpired {
                oldest,
                now,
            }));
        }
        let reader = MessageReader {
            feed: Arc::clone(self),
            filter: Arc::new(filter.clone()),
            last: after.index,
        };
        reader.check_retained(&state)?;
        Ok(reader)
    }
}

impl MessageReader {
    pub(super) fn position(&self) -> Position {
        self.feed.message_position(self.last)
    }

    /// A reader that has fallen behind the retention period continues with the oldest message.
    fn check_retained(&self, state: &State) -> Result<(), FollowError> {
        let is_only_for_rooms = self.filter.users.is_empty() && !self.filter.rooms.is_empty();
        let purged = match is_only_for_rooms {
            true => state.messages.retained().start - 1,
            false => state.messages.last_expired(),
        };
        if self.last >= purged {
            return Ok(());
        }
        let oldest = self.feed.message_position(purged);
        let now = oldest;
        Err(FollowError::PositionExpired(PositionExpired {
            oldest,
            now,
        }))
    }

    /// See [`Subscription::fill`](super::Subscription::fill).
    pub(super) async fn fill(
        &mut self,
        batch: &mut Batch,
        caller: &Caller,
    ) -> Result<usize, FollowError> {
        let backend = Arc::clone(&self.feed.backend);
        let state = backend.local();
        // Otherwise the reader would pass the messages that it may read after the lockout.
        let viewer = self.feed.archive.viewer(caller);
        viewer.check_unlocked(&state).map_err(ServiceError::from)?;
        let numbers = self.last + 1..state.messages.archived().end;
        if numbers.is_empty() {
            return Ok(0);
        }
        let (index, filter, epoch) = (
            backend.archive_index.clone(),
            Arc::clone(&self.filter),
            self.position().epoch,
        );
        let mut filled = mem::replace(batch, Batch::new(0, 0));
        let work = move |presenter: &Presenter| {
            let last = examine(
                &index,
                numbers,
                Selector::new(presenter, &filter, epoch),
                &mut filled,
            );
            (filled, last)
        };
        let last;
        (*batch, last) = self
            .feed
            .archive
            .present_within(&READS, caller, state, work)
            .await?;
        let last = last.map_err(|error| ServiceError::from(ArchiveError::from(error)))?;
        self.check_retained(&backend.local())?;
        let examined = usize::try_from(last - mem::replace(&mut self.last, last));
        Ok(examined.unwrap_or(READ_MAX).clamp(1, READ_MAX))
    }

    /// Waits until the archive has a message that the reader has not examined.
    pub(super) async fn changed(&self) {
        let backend = &self.feed.backend;
        let mut archived = backend.archive_index.archived();
        // The sender lives as long as the backend.
        let _ = archived
            .wait_for(|all| all.end > self.last + 1)
            .await
            .map(drop);
        let state = backend.local();
        if state.messages.archived().end <= self.last + 1 {
            backend.wait_applied(state.index + 1).await;
        }
    }
}

/// Adds the events of the first messages to a batch. Returns the number of the last one that is done with. Blocks.
fn examine(
    index: &ArchiveIndex,
    numbers: Range<u64>,
    mut selector: Selector,
    batch: &mut Batch,
) -> io::Result<u64> {
    let found = index.read_range(numbers.clone(), READ_MAX)?;
    let (is_all, mut last) = (found.len() < READ_MAX, numbers.start - 1);
    for (id, stored, index_keys) in found {
        let archived = encoding::decode(&stored).map_err(io::Error::other)?;
        let one = Stored::from(IndexedMessage {
            id,
            archived,
            index_keys,
        });
        let event = selector.event(&one)?;
        if event.is_none_or(|event| batch.add(event, one.found.archived.at)) {
            last = id;
        }
        if batch.is_full() || selector.reads() > PAGE_READS_MAX {
            return Ok(last);
        }
    }
    // Erased messages leave gaps.
    Ok(if is_all { numbers.end - 1 } else { last })
}
