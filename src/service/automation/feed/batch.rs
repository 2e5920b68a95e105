//! Collects events for one response, stream chunk or webhook delivery.

use hearth_base::clock::Timestamp;
use hearth_base::position::Position;

use super::event::FeedEvent;
use super::filter::Filter;
use super::{FollowError, Reader};

/// A batch of events, limited by count and by size.
pub struct Batch {
    pub events: Vec<FeedEvent>,
    /// When the first event happened.
    pub first_event_at: Option<Timestamp>,
    max_events: usize,
    /// The remaining byte budget. The first event is always accepted.
    bytes_left: usize,
    is_full: bool,
}

impl Batch {
    /// A batch of at most `max_events` events and `bytes` bytes.
    pub const fn new(max_events: usize, bytes: usize) -> Self {
        Self {
            events: Vec::new(),
            first_event_at: None,
            max_events,
            bytes_left: bytes,
            is_full: false,
        }
    }

    pub const fn is_full(&self) -> bool {
        self.is_full
    }

    pub(crate) fn last_id(&self) -> &str {
        self.events.last().map_or("", FeedEvent::id)
    }

    /// Drops the events after `end`.
    pub fn truncate(&mut self, end: Position) {
        self.events.retain(|event| {
            let id = event.id().parse::<Position>();
            id.is_ok_and(|id| id.order() <= end.order())
        });
    }

    /// Adds events until the batch is full. Returns the number of feed entries read, which is zero
    /// if the reader has caught up.
    ///
    /// # Errors
    /// As [`Reader::next`].
    pub(super) async fn fill(
        &mut self,
        reader: &mut Reader,
        filter: &Filter,
    ) -> Result<usize, FollowError> {
        let (found, epoch) = (reader.next().await?, reader.position().epoch);
        for news in &found {
            let entry = &*news.entry;
            for (offset, _, event) in filter.events(epoch, news) {
                let taken = self.add(FeedEvent::Change(Box::new(event)), entry.at);
                if self.is_full {
                    let taken = offset + usize::from(taken);
                    if taken > 0 {
                        reader.advance(entry, taken);
                    }
                    return Ok(found.len());
                }
            }
            reader.advance(entry, entry.touches.len());
        }
        Ok(found.len())
    }

    /// Returns whether the event fitted.
    pub(super) fn add(&mut self, event: FeedEvent, at: Timestamp) -> bool {
        let size = serde_json::to_vec(&event).map_or(0, |json| json.len()) + 1;
        if size > self.bytes_left && !self.events.is_empty() {
            self.is_full = true;
            return false;
        }
        self.bytes_left = self.bytes_left.saturating_sub(size);
        self.events.push(event);
        self.first_event_at.get_or_insert(at);
        self.is_full = self.events.len() >= self.max_events;
        true
    }
}
