//! Session state in transit between nodes. It may include a long roster, so it is sent in chunks.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use hearth_base::sync::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use tokio::sync::{Semaphore, oneshot};

use super::texts::SharedTexts;

/// The size of a chunk, in bytes.
const CHUNK_BYTES: usize = 256 << 10;
/// The maximum size of a session's encoded state.
pub(crate) const BYTES_MAX: usize = 16 << 20;
/// How many sessions are taken over concurrently from nodes that are shutting down.
const MAX_CONCURRENT_TAKEOVERS: usize = 256;
/// How many sessions a node that is shutting down offers at a time. The timeouts of the others do not run yet.
const MAX_CONCURRENT_OFFERS: usize = 128;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct HandoverChunk {
    stream: u64,
    /// The byte offset of this chunk.
    offset: usize,
    is_last: bool,
    content: Vec<u8>,
}

impl HandoverChunk {
    /// Splits a session's encoded state into chunks.
    pub(crate) fn all(stream: u64, whole: &[u8]) -> impl Iterator<Item = Self> {
        let count = whole.chunks(CHUNK_BYTES).count();
        let parts = whole.chunks(CHUNK_BYTES).enumerate();
        parts.map(move |(nth, content)| Self {
            stream,
            offset: nth * CHUNK_BYTES,
            is_last: nth + 1 == count,
            content: content.to_vec(),
        })
    }
}

#[derive(Debug)]
pub(crate) struct Handovers {
    transfers: Mutex<Transfers>,
    /// Limits concurrent takeovers from nodes that are shutting down.
    pub takeover_permits: Semaphore,
    /// Closed once no node takes sessions any more.
    pub(super) offer_permits: Arc<Semaphore>,
    /// How many offers have been accepted.
    pub(super) accepted: AtomicU64,
    pub(super) texts: SharedTexts,
}

#[derive(Debug, Default)]
struct Transfers {
    /// Sessions that this node is receiving, by stream id.
    incoming: HashMap<u64, (Vec<u8>, oneshot::Sender<Vec<u8>>)>,
    /// Sessions that were sent, until the new node confirms their arrival.
    outgoing: HashMap<u64, oneshot::Sender<()>>,
}

impl Default for Handovers {
    fn default() -> Self {
        Self {
            transfers: Mutex::default(),
            takeover_permits: Semaphore::new(MAX_CONCURRENT_TAKEOVERS),
            offer_permits: Semaphore::new(MAX_CONCURRENT_OFFERS).into(),
            accepted: AtomicU64::new(0),
            texts: SharedTexts::default(),
        }
    }
}

impl Handovers {
    /// Whether this node is handing sessions over because it is shutting down.
    pub(crate) fn is_offering(&self) -> bool {
        self.offer_permits.available_permits() < MAX_CONCURRENT_OFFERS
    }

    /// Starts reassembling a session. The receiver yields its state once all chunks have arrived.
    pub(crate) fn expect_session(&self, stream: u64) -> oneshot::Receiver<Vec<u8>> {
        let (done, expect_session) = oneshot::channel();
        self.lock().incoming.insert(stream, (Vec::new(), done));
        expect_session
    }

    /// Stops tracking a session, after it has arrived or the wait was abandoned.
    pub(crate) fn forget(&self, stream: u64) {
        let mut transfers = self.lock();
        transfers.incoming.remove(&stream);
        transfers.outgoing.remove(&stream);
    }

    pub(crate) fn add(&self, part: HandoverChunk) {
        let mut transfers = self.lock();
        let Some((mut expect_session, done)) = transfers.incoming.remove(&part.stream) else {
            return;
        };
        // After a gap or an overflow, the remaining chunks are useless.
        if part.offset != expect_session.len()
            || expect_session.len() + part.content.len() > BYTES_MAX
        {
            return;
        }
        expect_session.extend(part.content);
        if part.is_last {
            let _ = done.send(expect_session);
        } else {
            transfers
                .incoming
                .insert(part.stream, (expect_session, done));
        }
    }

    /// A receiver that resolves when the new node confirms the session's arrival.
    pub(crate) fn arrival(&self, stream: u64) -> oneshot::Receiver<()> {
        let (arrived, arrival) = oneshot::channel();
        self.lock().outgoing.insert(stream, arrived);
        arrival
    }

    pub(crate) fn confirm(&self, stream: u64) {
        if let Some(arrived) = self.lock().outgoing.remove(&stream) {
            let _ = arrived.send(());
        }
    }

    fn lock(&self) -> MutexGuard<'_, Transfers> {
        self.transfers.lock()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_session_arrives_whole_or_not_at_all() {
        let handovers = Handovers::default();
        let whole: Vec<u8> = (0..=CHUNK_BYTES * 2)
            .map(|offset| (offset % 251) as u8)
            .collect();
        let mut arrives = handovers.expect_session(1);
        HandoverChunk::all(1, &whole).for_each(|part| handovers.add(part));
        assert_eq!(arrives.try_recv().unwrap(), whole);
        let mut has_gap = handovers.expect_session(2);
        HandoverChunk::all(2, &whole)
            .filter(|part| part.offset != CHUNK_BYTES)
            .for_each(|part| handovers.add(part));
        assert!(has_gap.try_recv().is_err());
        assert!(handovers.lock().incoming.is_empty());
    }
}
