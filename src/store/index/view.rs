//! The index for a reader that looks up many keys.

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::sync::OnceLock;

use bytes::Bytes;
use hearth_state::IndexKey;

use super::buffer::{WriteBuffer, entry};
use super::{ArchiveIndex, FindByIndexKey, check_scannable};
use crate::engine::{Keyspace, Order, PAGE_BYTES, TableReader, first_in_order};
use crate::index_keys;

/// The index of some messages. It reads the unindexed ones once, instead of for each key.
pub struct IndexView {
    index: ArchiveIndex,
    unindexed: Range<u64>,
    entries: OnceLock<WriteBuffer>,
}

impl ArchiveIndex {
    /// A view of the messages that one state refers to.
    pub fn view(&self, archived: Range<u64>) -> IndexView {
        IndexView {
            index: self.clone(),
            unindexed: self.indexed().next.max(archived.start)..archived.end,
            entries: OnceLock::new(),
        }
    }
}

impl IndexView {
    fn unindexed_entries(&self) -> io::Result<&WriteBuffer> {
        if let Some(entries) = self.entries.get() {
            return Ok(entries);
        }
        check_scannable(&self.unindexed)?;
        let (tables, mut ids) = (&self.index.inner.tables, self.unindexed.clone());
        let mut entries = Vec::new();
        while !ids.is_empty() {
            let page = tables.page(Keyspace::Archive, ids.clone(), usize::MAX, PAGE_BYTES)?;
            ids.start = page.last().map_or(ids.end, |(last, _)| last + 1);
            for (id, stored) in page {
                let (_, index_keys) = index_keys::split(stored)?;
                entries.extend(index_keys.into_iter().map(|index_key| (index_key, id)));
            }
        }
        let mut buffer = WriteBuffer::default();
        buffer.add(&entries);
        Ok(self.entries.get_or_init(|| buffer))
    }
}

impl FindByIndexKey for IndexView {
    fn find(
        &self,
        index_key: IndexKey,
        ids: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<u64>> {
        let indexed = ids.start..ids.end.min(self.unindexed.start);
        let mut found = self.index.find(index_key, indexed, order, limit)?;
        if ids.end > self.unindexed.start {
            let range = entry(index_key, ids.start)..entry(index_key, ids.end);
            found.extend(self.unindexed_entries()?.range(range).map(|(_, id)| id));
        }
        found.sort_unstable();
        found.dedup();
        Ok(first_in_order(found.into_iter(), order, limit))
    }

    fn keys(&self, range: Range<IndexKey>, limit: usize) -> io::Result<BTreeSet<IndexKey>> {
        self.index.keys(range, limit)
    }

    fn read(&self, id: u64) -> io::Result<Option<(Bytes, Vec<IndexKey>)>> {
        self.index.read(id)
    }
}
