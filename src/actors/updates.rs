//! The event queue from the actors to the task that notifies this node's XMPP clients.
//!
//! Clients must not miss events, so a full queue applies backpressure: the node applies no further
//! log entries until there is room. The subscriber must therefore never wait for a client, or for a
//! proposal of its own, which would deadlock.

use std::sync::Arc;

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
        /// The state after the last of these entries. The published one may be newer.
        state: Arc<State>,
    },
    /// A snapshot has replaced the state, so events are missing: clients have to log in again.
    Replaced(Arc<State>),
}

pub type Updates = mpsc::Receiver<Update>;

/// The sending end of the queue. Without a subscriber, updates are dropped.
#[derive(Debug, Default)]
pub(crate) struct Subscriber(Option<mpsc::Sender<Update>>);

impl Subscriber {
    /// Starts a new queue. The previous one closes once it is drained.
    pub(crate) fn subscribe(&mut self) -> Updates {
        let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
        self.0 = Some(sender);
        receiver
    }

    /// Call it before sending an update of this size.
    pub(crate) async fn wait_for_room(&self, bytes: usize) {
        if let Some(sender) = self.0.as_ref().filter(|_| bytes > LARGE_UPDATE_BYTES) {
            let _ = sender.reserve_many(QUEUE_CAPACITY).await; // `send` notices a closed queue
        }
    }

    /// Waits until there is room.
    pub(crate) async fn send(&mut self, update: Update) {
        if let Some(sender) = &self.0
            && sender.send(update).await.is_err()
        {
            self.0 = None;
        }
    }
}
