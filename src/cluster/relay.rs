//! Best-effort messaging between nodes, outside the Raft log.
//!
//! Chat states and client-to-client requests need not survive a node failure, and would cost a log
//! entry each. Such messages ("parcels") may be lost, but they stay in order and never overtake the
//! log entries that the sender had applied. Node failures are reported through the log
//! ([`hearth_state::Event::NodeDown`]).

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use hearth_actors::Views;
use hearth_base::sync::Mutex;
use hearth_raft::NodeId;
use hearth_transport::relay::Parcels;
use hearth_transport::relay::relay_client::RelayClient;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{Instant, sleep};
use tokio_stream::wrappers::ReceiverStream;
use uuid::Uuid;

use super::monitor::peers::Peers;
use super::openraft_group::OpenraftGroup;
use super::raft_group::{RaftClient, RaftMember};
use super::rpc::client::MAX_MESSAGE_BYTES;

/// The maximum number of parcels queued for one node.
const MAX_QUEUED_PARCELS: usize = 4096;
/// The maximum number of bytes queued for one node.
const MAX_QUEUED_BYTES: usize = 4 << 20;
/// The maximum number of parcels in one gRPC message.
const MAX_BATCH_SIZE: usize = 256;
/// The capacity of the queue of incoming deliveries.
const MAX_QUEUED_DELIVERIES: usize = 16;
/// How long a sender waits for room, and how often it looks. The other node may be frozen.
const MAX_WAIT: Duration = Duration::from_secs(1);
const WAIT_INTERVAL: Duration = Duration::from_millis(5);

/// Why a parcel could not be queued.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RelayError {
    #[error("the node is not up, or cannot be reached")]
    Gone,
    #[error("the queue for the node is full")]
    Full,
}

/// Parcels from one node, in the order in which it sent them.
#[derive(Debug, PartialEq, Eq)]
pub struct Delivery {
    pub from: Uuid,
    pub contents: Vec<Bytes>,
}

/// Sends and receives parcels. Clones share the queues.
#[derive(Clone)]
pub(crate) struct Relay {
    group: OpenraftGroup,
    views: Views,
    peers: Arc<Peers>,
    outboxes: Arc<Mutex<HashMap<Uuid, Outbox>>>,
    deliver: mpsc::Sender<Delivery>,
    deliveries: Arc<tokio::sync::Mutex<mpsc::Receiver<Delivery>>>,
}

/// The outgoing queue for one incarnation of a node.
#[derive(Clone)]
struct Outbox {
    incarnation: u64,
    queue: mpsc::Sender<QueuedParcel>,
    capacity: Arc<Semaphore>,
}

struct QueuedParcel {
    content: Bytes,
    _permit: OwnedSemaphorePermit,
}

impl Outbox {
    fn is_congested(&self) -> bool {
        let is_half_full = self.queue.capacity() < MAX_QUEUED_PARCELS / 2
            || self.capacity.available_permits() < MAX_QUEUED_BYTES / 2;
        is_half_full && !self.queue.is_closed()
    }

    fn push(&self, content: Bytes) -> Result<(), RelayError> {
        let size = u32::try_from(content.len()).map_err(|_| RelayError::Full)?;
        let capacity = Arc::clone(&self.capacity)
            .try_acquire_many_owned(size)
            .map_err(|_| RelayError::Full)?;
        let queued = QueuedParcel {
            content,
            _permit: capacity,
        };
        self.queue.try_send(queued).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => RelayError::Full,
            mpsc::error::TrySendError::Closed(_) => RelayError::Gone,
        })
    }
}

impl Relay {
    pub(crate) fn new(group: OpenraftGroup, views: Views, peers: Arc<Peers>) -> Self {
        let (deliver, deliveries) = mpsc::channel(MAX_QUEUED_DELIVERIES);
        Self {
            group,
            views,
            peers,
            outboxes: Arc::default(),
            deliver,
            deliveries: Arc::new(tokio::sync::Mutex::new(deliveries)),
        }
    }

    /// Sends a parcel to another node, without waiting. `Ok` does not mean that it arrives.
    ///
    /// # Errors
    /// See [`RelayError`].
    pub(crate) fn send(&self, node: Uuid, content: Bytes) -> Result<(), RelayError> {
        let incarnation = self.reachable_incarnation(node).ok_or(RelayError::Gone)?;
        let mut outboxes = self.outboxes.lock();
        outboxes.retain(|_, outbox| !outbox.queue.is_closed());
        let open = outboxes
            .get(&node)
            .filter(|outbox| outbox.incarnation == incarnation);
        let outbox = match open {
            Some(outbox) => outbox.clone(),
            None => {
                let outbox = self.connect(node, incarnation).ok_or(RelayError::Gone)?;
                outboxes.insert(node, outbox.clone());
                outbox
            }
        };
        outbox.push(content)
    }

    pub(crate) fn reachable_incarnation(&self, node: Uuid) -> Option<u64> {
        let incarnation = self.views.load().nodes.get(node)?.incarnation;
        (!self.peers.is_unreachable(node, Some(incarnation))).then_some(incarnation)
    }

    /// Waits while the queue for a node is half full, which leaves the other half to senders that cannot wait.
    pub(crate) async fn wait_for_room(&self, node: Uuid) {
        let is_congested = || {
            let outboxes = self.outboxes.lock();
            let incarnation = self
                .views
                .load()
                .nodes
                .get(node)
                .map(|member| member.incarnation);
            outboxes.get(&node).is_some_and(|outbox| {
                Some(outbox.incarnation) == incarnation && outbox.is_congested()
            })
        };
        let deadline = Instant::now() + MAX_WAIT;
        while is_congested() && Instant::now() < deadline {
            sleep(WAIT_INTERVAL).await;
        }
    }

    /// Receives the next parcels from other nodes. The queues are bounded, so senders get
    /// backpressure while this is not called.
    pub(crate) async fn receive(&self) -> Option<Delivery> {
        self.deliveries.lock().await.recv().await
    }

    /// Waits until another node is unreachable. A connection can break spuriously, so this takes
    /// two consecutive failed pings.
    pub(crate) async fn wait_unreachable(&self, node: Uuid) {
        let mut failed = 0;
        while let Some(id) = self.group.id_of(node)
            && failed < 2
        {
            match self.group.ping(id).await {
                Ok(()) => failed = 0,
                Err(_) => failed += 1,
            }
        }
    }

    fn connect(&self, node: Uuid, incarnation: u64) -> Option<Outbox> {
        let calls = self.group.peer_client().ok()?;
        let id = self.group.id_of(node)?;
        let channel = calls.channel(id, &self.group.address_of(id)?);
        let mut client = RelayClient::new(channel).max_encoding_message_size(MAX_MESSAGE_BYTES);
        let (queue, queued) = mpsc::channel(MAX_QUEUED_PARCELS);
        let parcels = self.pack(incarnation, queued);
        calls.runtime().spawn(async move {
            if let Err(status) = client.deliver(parcels).await {
                tracing::debug!(%node, %status, "the relay connection failed");
            }
        });
        Some(Outbox {
            incarnation,
            queue,
            capacity: Arc::new(Semaphore::new(MAX_QUEUED_BYTES)),
        })
    }

    fn pack(
        &self,
        incarnation: u64,
        queued: mpsc::Receiver<QueuedParcel>,
    ) -> impl Stream<Item = Parcels> + Send + 'static {
        let group = self.group.clone();
        let batches = ReceiverStream::new(queued).ready_chunks(MAX_BATCH_SIZE);
        batches.map(move |batch| Parcels {
            incarnation,
            applied: group.applied(),
            contents: batch.into_iter().map(|queued| queued.content).collect(),
        })
    }

    /// Delivers parcels locally, once this node has applied the log as far as their sender.
    pub(crate) async fn accept(&self, from: NodeId, parcels: Parcels) {
        self.group.catch_up_to(parcels.applied).await;
        let Some(from) = self.group.address_of(from) else {
            return; // removed from the cluster meanwhile
        };
        let delivery = Delivery {
            from: from.uuid,
            contents: parcels.contents,
        };
        let _ = self.deliver.send(delivery).await; // the receiver lives as long as `self`
    }
}
