//! The values that are in the [journal](super::journal) and not yet in sled, for readers.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use hearth_base::sync::RwLock;

use super::reader::SledReader;
use crate::append_map::AppendMap;
use crate::engine::{Keyspace, Op, Order, TableReader};
use crate::overlay::Overlay;

/// The newest value of each key. The size of the journal bounds them. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Journaled(Arc<RwLock<AppendMap<Bytes>>>);

impl Journaled {
    /// Takes the operations of a batch that the journal has accepted, which only store values.
    pub(super) fn extend(&self, ops: Vec<Op>) {
        let mut values = self.0.write();
        for op in ops {
            if let Op::Put { space, key, value } = op {
                values.insert(space, key, value);
            }
        }
    }

    /// The operations that store all values.
    pub(super) fn to_ops(&self) -> Vec<Op> {
        let values = self.0.read();
        let of_space = |space| {
            let found = values.range(space, 0..u64::MAX).cloned();
            found.map(move |(key, value)| Op::Put { space, key, value })
        };
        Keyspace::ALL.into_iter().flat_map(of_space).collect()
    }

    pub(super) fn clear(&self) {
        *self.0.write() = AppendMap::default();
    }

    /// Reads these values together with those in sled.
    pub(super) fn over(&self, sled: SledReader) -> JournaledReader {
        JournaledReader {
            journaled: self.clone(),
            sled,
        }
    }

    fn overlay(&self, space: Keyspace, keys: &Range<u64>) -> Overlay {
        Overlay(self.0.read().range(space, keys.clone()).cloned().collect())
    }
}

/// The [`TableReader`] of the sled engine.
pub(super) struct JournaledReader {
    journaled: Journaled,
    sled: SledReader,
}

impl TableReader for JournaledReader {
    fn get(&self, space: Keyspace, key: u64) -> io::Result<Option<Bytes>> {
        let journaled = self.journaled.0.read().get(space, key).cloned();
        match journaled {
            Some(value) => Ok(Some(value)),
            None => self.sled.get(space, key),
        }
    }

    fn range(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        let overlay = self.journaled.overlay(space, &keys);
        overlay.range(&self.sled, space, keys, order, limit)
    }

    fn page(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        limit: usize,
        max_bytes: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        let overlay = self.journaled.overlay(space, &keys);
        overlay.page(&self.sled, space, keys, limit, max_bytes)
    }
}
