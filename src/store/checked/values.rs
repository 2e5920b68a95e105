//! The view of the tables that the service layer reads.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use hearth_state::tables::KeyRanges;

use super::CheckedTables;
use crate::engine::{Keyspace, Order, TableReader};
use crate::index_keys;

/// Reads the tables as the state wrote them, without the appended index keys.
pub struct TableValues(pub CheckedTables);

fn strip_index_keys(space: Keyspace, stored: Bytes) -> io::Result<Bytes> {
    match space {
        Keyspace::Archive => Ok(index_keys::split(stored)?.0),
        _ => Ok(stored),
    }
}

impl TableReader for TableValues {
    fn get(&self, space: Keyspace, key: u64) -> io::Result<Option<Bytes>> {
        let stored = self.0.get(space, key)?;
        stored
            .map(|stored| strip_index_keys(space, stored))
            .transpose()
    }

    fn range(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        let stored = self.0.range(space, keys, order, limit)?.into_iter();
        stored
            .map(|(key, stored)| Ok((key, strip_index_keys(space, stored)?)))
            .collect()
    }

    fn page(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        limit: usize,
        max_bytes: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        let stored = self.0.page(space, keys, limit, max_bytes)?.into_iter();
        stored
            .map(|(key, stored)| Ok((key, strip_index_keys(space, stored)?)))
            .collect()
    }

    fn lost(&self, space: Keyspace) -> KeyRanges {
        self.0.lost(space)
    }
}
