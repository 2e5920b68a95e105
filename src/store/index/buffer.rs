//! The newest index entries, in memory until there are enough to write them as one sorted table.

use std::ops::Range;
use std::sync::Arc;

use hearth_state::IndexKey;

/// An index key and a message number. They sort like their encoding on disk.
pub(super) type Entry = (u128, u64);

pub(super) fn entry(IndexKey(index_key): IndexKey, id: u64) -> Entry {
    (u128::from_be_bytes(index_key), id)
}

/// Sorted runs of entries, one for each batch of the indexer. Clones share them.
#[derive(Clone, Default)]
pub(super) struct WriteBuffer {
    runs: Vec<Arc<[Entry]>>,
}

impl WriteBuffer {
    pub(super) fn add(&mut self, entries: &[(IndexKey, u64)]) {
        let mut run: Vec<Entry> = entries.iter().map(|(key, id)| entry(*key, *id)).collect();
        run.sort_unstable();
        self.runs.push(run.into());
    }

    pub(super) fn len(&self) -> usize {
        self.runs.iter().map(|run| run.len()).sum()
    }

    /// The entries in a range, in no particular order.
    pub(super) fn range(&self, range: Range<Entry>) -> impl Iterator<Item = Entry> {
        self.runs.iter().flat_map(move |run| {
            let rest = &run[run.partition_point(|entry| *entry < range.start)..];
            rest.iter()
                .copied()
                .take_while(move |entry| *entry < range.end)
        })
    }

    /// All distinct entries, in ascending order.
    pub(super) fn sorted(&self) -> Vec<Entry> {
        let mut all = self.runs.concat();
        all.sort(); // merges the runs
        all.dedup();
        all
    }
}
