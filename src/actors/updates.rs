//! The event queue from the actors to the task that notifies this node's XMPP clients.
//!
//! Clients must not miss events, so a full queue applies backpressure: the node applies no further
//! log entries until there is room. The subscriber must therefore never wait for a client, or for a
//! proposal of its own, which would deadlock.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use hearth_state::{Event, State};
use tokio::sync::mpsc;

const QUEUE_CAPACITY: usize = 64;
/// A larger update waits for an empty queue, which bounds the queue in bytes.
const LARGE_UPDATE_BYTES: usize = 256 << 10;

/// A notification for the subscriber. Delivered in log order.
#[derive(Debug)]
pub enum Update {
    /// Log entries were applied.
    Applied {
        /// The events, each with its log index. Most entries cause none.
        events: Vec<(u64, Event)>,
        /// The state before the first of these entries.
        before: Arc<State>,
        /// The state after the last of these entries. The published one may be newer.
        state: Arc<State>,
    },
    /// A snapshot has replaced the state, so events are missing: clients have to log in again.
    Replaced(Arc<State>),
}

/// Whether the subscriber needs a batch, given the states before and after it, and its events.
pub type UpdateFilter = fn(&State, &State, &[(u64, Event)]) -> bool;

/// The subscriber's end of the queue.
#[derive(Debug)]
pub struct Updates {
    pub queue: mpsc::Receiver<Update>,
    pub last: LastUpdate,
}

/// The log index of the newest update. It is set before readers see the state of that update, so a
/// subscriber that has reached it has missed nothing that they saw. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct LastUpdate(Arc<AtomicU64>);

impl LastUpdate {
    pub fn index(&self) -> u64 {
        self.0.load(Ordering::SeqCst)
    }

    pub(crate) fn set(&self, index: u64) {
        self.0.store(index, Ordering::SeqCst);
    }
}

/// The sending end of the queue. Without a subscriber, updates are dropped.
#[derive(Debug, Default)]
pub(crate) struct Subscriber {
    queue: Option<mpsc::Sender<Update>>,
    filter: Option<UpdateFilter>,
}

impl Subscriber {
    /// Starts a new queue. The previous one closes once it is drained.
    pub(crate) fn subscribe(&mut self, filter: UpdateFilter) -> mpsc::Receiver<Update> {
        let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
        self.queue = Some(sender);
        self.filter = Some(filter);
        receiver
    }

    pub(crate) fn needs(&self, before: &State, after: &State, events: &[(u64, Event)]) -> bool {
        self.filter.is_none_or(|needs| needs(before, after, events))
    }

    /// Call it before sending an update of this size.
    pub(crate) async fn wait_for_room(&self, bytes: usize) {
        if let Some(sender) = self.queue.as_ref().filter(|_| bytes > LARGE_UPDATE_BYTES) {
            let _ = sender.reserve_many(QUEUE_CAPACITY).await; // `send` notices a closed queue
        }
    }

    /// Waits until there is room.
    pub(crate) async fn send(&mut self, update: Update) {
        if let Some(sender) = &self.queue
            && sender.send(update).await.is_err()
        {
            self.queue = None;
        }
    }
}
