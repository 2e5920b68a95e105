//! Sessions on their way between nodes. One may have a long roster with it, so it goes in parts.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use tokio::sync::{Semaphore, oneshot};

/// How many bytes go together,
const PART: usize = 256 << 10;
/// and how many a session can have.
pub const BYTES_MAX: usize = 16 << 20;
/// How many sessions of nodes that stop are taken at once.
const TOGETHER: usize = 256;

#[derive(Debug, Serialize, Deserialize)]
pub struct Part {
    stream: u64,
    /// How many bytes came before.
    at: usize,
    is_last: bool,
    content: Vec<u8>,
}

impl Part {
    /// A session in parts.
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
    /// For sessions that other nodes want to be rid of.
    pub places: Semaphore,
}

#[derive(Debug, Default)]
struct Table {
    /// Sessions that are awaited here, by their streams.
    coming: HashMap<u64, (Vec<u8>, oneshot::Sender<Vec<u8>>)>,
    /// Sessions that have left, until the new node has them.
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
    /// Gets all parts of a session together, as soon as they are here.
    pub fn whole(&self, stream: u64) -> oneshot::Receiver<Vec<u8>> {
        let (done, whole) = oneshot::channel();
        self.lock().coming.insert(stream, (Vec::new(), done));
        whole
    }

    /// Whoever has expected a session has it, or waits no longer.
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
        // After a gap, or with too much of it, nobody can use the rest.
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

    /// Learns that the new node has a session.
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

    /// The table is whole at every step, so a thread that died with the lock has not broken it.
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
