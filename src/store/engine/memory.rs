//! An in-memory log engine for tests. It can simulate power loss and fail any write or sync.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use hearth_base::sync::{Mutex, MutexGuard};

use super::{Batch, Keyspace, LogEngine, Op, Order, TableReader, closed, first_in_order};

type Records = BTreeMap<(Keyspace, u64), Bytes>;

/// A simulated disk. It outlives an engine as a real disk outlives a process.
#[derive(Clone, Debug, Default)]
pub struct MemoryDisk {
    inner: Arc<Mutex<Inner>>,
}

#[derive(Debug, Default)]
struct Inner {
    durable: Records,
    unsynced: Vec<Batch>,
    /// What readers see: `durable` with `unsynced` applied.
    visible: Records,
    /// Identifies the current engine. Older ones get errors.
    generation: u64,
    open: bool,
    writes: u64,
    syncs: u64,
    fail_write: Option<u64>,
    fail_sync: Option<u64>,
}

impl MemoryDisk {
    pub fn new() -> Self {
        Self::default()
    }

    /// Opens the only engine on this disk.
    ///
    /// # Errors
    /// An engine is already open.
    pub fn open(&self) -> io::Result<MemoryEngine> {
        let mut inner = self.lock();
        if inner.open {
            return Err(io::Error::new(
                io::ErrorKind::ResourceBusy,
                "the memory disk is in use",
            ));
        }
        inner.open = true;
        Ok(MemoryEngine {
            disk: self.clone(),
            generation: inner.generation,
        })
    }

    /// Simulates power loss. Synced data survives, as do the first `kept` unsynced batches.
    /// Existing engines and readers get errors.
    pub fn crash(&self, kept: usize) {
        let mut inner = self.lock();
        let unsynced = std::mem::take(&mut inner.unsynced);
        for batch in unsynced.iter().take(kept) {
            apply(&mut inner.durable, batch);
        }
        inner.visible = inner.durable.clone();
        inner.generation += 1;
        inner.open = false;
        inner.fail_write = None;
        inner.fail_sync = None;
    }

    /// The number of batches that are written but not synced.
    pub fn unsynced(&self) -> usize {
        self.lock().unsynced.len()
    }

    /// The number of batches written so far.
    pub fn writes(&self) -> u64 {
        self.lock().writes
    }

    /// The number of syncs so far.
    pub fn syncs(&self) -> u64 {
        self.lock().syncs
    }

    /// Makes the `nth` write from now fail (0 is the next one).
    pub fn fail_write(&self, nth: u64) {
        let mut inner = self.lock();
        inner.fail_write = Some(inner.writes + nth);
    }

    /// Makes the `nth` sync from now fail (0 is the next one).
    pub fn fail_sync(&self, nth: u64) {
        let mut inner = self.lock();
        inner.fail_sync = Some(inner.syncs + nth);
    }

    /// Makes the records of a keyspace undecodable.
    pub fn damage(&self, space: Keyspace) {
        for ((own, _), value) in &mut self.lock().visible {
            if *own == space {
                *value = Bytes::from_static(&[0xff]);
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock()
    }
}

/// See [`MemoryDisk`].
#[derive(Debug)]
pub struct MemoryEngine {
    disk: MemoryDisk,
    generation: u64,
}

struct MemoryReader {
    disk: MemoryDisk,
    generation: u64,
}

impl Inner {
    fn check(&self, generation: u64) -> io::Result<()> {
        if self.generation == generation && self.open {
            Ok(())
        } else {
            Err(closed())
        }
    }
}

impl LogEngine for MemoryEngine {
    fn write(&mut self, batch: Batch) -> io::Result<()> {
        let mut inner = self.disk.lock();
        inner.check(self.generation)?;
        let nth = inner.writes;
        inner.writes += 1;
        if inner.fail_write == Some(nth) {
            return Err(io::Error::new(
                io::ErrorKind::StorageFull,
                "injected: no space left",
            ));
        }
        apply(&mut inner.visible, &batch);
        inner.unsynced.push(batch);
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        let mut inner = self.disk.lock();
        inner.check(self.generation)?;
        let nth = inner.syncs;
        inner.syncs += 1;
        if inner.fail_sync == Some(nth) {
            return Err(io::Error::other("injected: sync failed"));
        }
        for batch in std::mem::take(&mut inner.unsynced) {
            apply(&mut inner.durable, &batch);
        }
        Ok(())
    }

    fn reader(&self) -> Arc<dyn TableReader> {
        Arc::new(MemoryReader {
            disk: self.disk.clone(),
            generation: self.generation,
        })
    }

    fn close(&mut self) {
        let mut inner = self.disk.lock();
        if inner.generation == self.generation {
            inner.generation += 1;
            inner.open = false;
        }
    }
}

impl Drop for MemoryEngine {
    fn drop(&mut self) {
        self.close();
    }
}

impl TableReader for MemoryReader {
    fn get(&self, space: Keyspace, key: u64) -> io::Result<Option<Bytes>> {
        let inner = self.disk.lock();
        inner.check(self.generation)?;
        Ok(inner.visible.get(&(space, key)).cloned())
    }

    fn range(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        let inner = self.disk.lock();
        inner.check(self.generation)?;
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        let found = inner
            .visible
            .range((space, keys.start)..(space, keys.end))
            .map(|((_, key), value)| (*key, value.clone()));
        Ok(first_in_order(found, order, limit))
    }
}

fn apply(records: &mut Records, batch: &Batch) {
    for op in &batch.ops {
        match op {
            Op::Put { space, key, value } => {
                records.insert((*space, *key), value.clone());
            }
            Op::Delete { space, key } => {
                records.remove(&(*space, *key));
            }
            Op::DeleteRange { space, keys } if !keys.is_empty() => {
                let gone: Vec<_> = records
                    .range((*space, keys.start)..(*space, keys.end))
                    .map(|(key, _)| *key)
                    .collect();
                for key in gone {
                    records.remove(&key);
                }
            }
            Op::DeleteRange { .. } => {}
        }
    }
}
