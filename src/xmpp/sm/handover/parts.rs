//! Session state in transit between nodes. It may include a long roster, so it is sent in chunks.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use tokio::sync::{Semaphore, oneshot};

/// The size of a chunk, in bytes.
const PART: usize = 256 << 10;
/// The maximum size of a session's encoded state.
pub const BYTES_MAX: usize = 16 << 20;
/// How many sessions are taken over concurrently from nodes that are shutting down.
const TOGETHER: usize = 256;

#[derive(Debug, Serialize, Deserialize)]
pub struct Part {
    stream: u64,
    /// The byte offset of this chunk.
    at: usize,
    is_last: bool,
    content: Vec<u8>,
}

impl Part {
    /// Splits a session's encoded state into chunks.
    pub fn all(stream: u64, whole: &[u8]) -> impl Iterator<Item = Self> {
        let count = whole.chunks(PART).count();
        let parts = whole.chunks(PART).enumerate();
        parts.map(move |(nth, content)| Self {
            stream,
            at: nth * PART,
            is_last: nth + 1 == count,
            content: content.to_vec(),
        })
    }
}

#[derive(Debug)]
pub struct Handovers {
    table: Mutex<Table>,
    /// Limits concurrent takeovers from nodes that are shutting down.
    pub places: Semaphore,
}

#[derive(Debug, Default)]
struct Table {
    /// Sessions that this node is receiving, by stream id.
    coming: HashMap<u64, (Vec<u8>, oneshot::Sender<Vec<u8>>)>,
    /// Sessions that were sent, until the new node confirms their arrival.
    left: HashMap<u64, oneshot::Sender<()>>,
}

impl Default for Handovers {
    fn default() -> Self {
        Self {
            table: Mutex::default(),
            places: Semaphore::new(TOGETHER),
        }
    }
}

impl Handovers {
    /// Starts reassembling a session. The receiver yields its state once all chunks have arrived.
    pub fn whole(&self, stream: u64) -> oneshot::Receiver<Vec<u8>> {
        let (done, whole) = oneshot::channel();
        self.lock().coming.insert(stream, (Vec::new(), done));
        whole
    }

    /// Stops tracking a session, after it has arrived or the wait was abandoned.
    pub fn forget(&self, stream: u64) {
        let mut table = self.lock();
        table.coming.remove(&stream);
        table.left.remove(&stream);
    }

    pub fn add(&self, part: Part) {
        let mut table = self.lock();
        let Some((mut whole, done)) = table.coming.remove(&part.stream) else {
            return;
        };
        // After a gap or an overflow, the remaining chunks are useless.
        if part.at != whole.len() || whole.len() + part.content.len() > BYTES_MAX {
            return;
        }
        whole.extend(part.content);
        if part.is_last {
            let _ = done.send(whole);
        } else {
            table.coming.insert(part.stream, (whole, done));
        }
    }

    /// A receiver that resolves when the new node confirms the session's arrival.
    pub fn arrival(&self, stream: u64) -> oneshot::Receiver<()> {
        let (arrived, arrival) = oneshot::channel();
        self.lock().left.insert(stream, arrived);
        arrival
    }

    pub fn confirm(&self, stream: u64) {
        if let Some(arrived) = self.lock().left.remove(&stream) {
            let _ = arrived.send(());
        }
    }

    /// Ignores poisoning, because the maps are consistent after every step.
    fn lock(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_session_arrives_whole_or_not_at_all() {
        let handovers = Handovers::default();
        let whole: Vec<u8> = (0..=PART * 2).map(|at| (at % 251) as u8).collect();
        let mut arrives = handovers.whole(1);
        Part::all(1, &whole).for_each(|part| handovers.add(part));
        assert_eq!(arrives.try_recv().unwrap(), whole);
        let mut has_gap = handovers.whole(2);
        Part::all(2, &whole)
            .filter(|part| part.at != PART)
            .for_each(|part| handovers.add(part));
        assert!(has_gap.try_recv().is_err());
        assert!(handovers.lock().coming.is_empty());
    }
}
