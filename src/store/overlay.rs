//! Reads records that are still in memory together with those of a store.
//!
//! A record reaches the store before it leaves the memory. Readers therefore look at the memory first, and miss none.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use bytes::Bytes;

use super::engine::{Keyspace, Order, TableReader, first_in_order, up_to_bytes};

/// The records of a range that were found in memory, in ascending order. They replace those of the store.
pub(crate) struct Overlay(pub Vec<(u64, Bytes)>);

impl Overlay {
    /// Like [`TableReader::range`].
    pub(crate) fn range(
        self,
        store: &dyn TableReader,
        space: Keyspace,
        keys: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }

        let all = self.over(store.range(space, keys, order, limit)?);
        Ok(first_in_order(all.into_iter(), order, limit))
    }

    /// Like [`TableReader::page`].
    pub(crate) fn page(
        self,
        store: &dyn TableReader,
        space: Keyspace,
        keys: Range<u64>,
        limit: usize,
        max_bytes: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }

        let stored = store.page(space, keys, limit, max_bytes)?;
        let last = stored.last().map(|(key, _)| *key);
        let mut all = self.over(stored);

        // The store may have further records before the next one in memory.
        all.retain(|(key, _)| last.is_none_or(|last| *key <= last));
        all.truncate(limit);
        Ok(up_to_bytes(all, max_bytes))
    }

    /// In ascending order.
    fn over(self, mut stored: Vec<(u64, Bytes)>) -> Vec<(u64, Bytes)> {
        if self.0.is_empty() {
            stored.sort_by_key(|(key, _)| *key);
            return stored;
        }

        let mut all: BTreeMap<u64, Bytes> = stored.into_iter().collect();
        all.extend(self.0);
        all.into_iter().collect()
    }
}
