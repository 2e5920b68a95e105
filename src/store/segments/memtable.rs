//! The changes of a table that are not in its segments yet.

use std::ops::Range;
use std::time::Instant;

use bytes::Bytes;
use hearth_state::tables::KeyRanges;
use imbl::OrdMap;

/// The memory that a change takes besides its value, in bytes.
const OVERHEAD: usize = 64;

/// Clones are cheap, and independent.
#[derive(Clone, Debug, Default)]
pub(super) struct Memtable {
    /// They take precedence over `deleted`.
    pub values: OrdMap<u64, Bytes>,
    /// The keys whose records in the segments no longer count.
    pub deleted: KeyRanges,
    /// An upper bound of its memory.
    pub bytes: usize,
    /// Since when it hides records that are still on disk.
    pub hides_since: Option<Instant>,
}

impl Memtable {
    pub(super) const fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    pub(super) fn put(&mut self, key: u64, value: Bytes) {
        self.bytes += value.len() + OVERHEAD;
        self.values.insert(key, value);
    }

    pub(super) fn delete(&mut self, keys: Range<u64>) {
        while let Some((&key, _)) = self.values.get_next(&keys.start)
            && key < keys.end
        {
            self.values.remove(&key);
        }
        self.bytes += OVERHEAD;
        self.deleted.insert(keys);
    }

    pub(super) fn has_values(&self, keys: &Range<u64>) -> bool {
        self.values
            .get_next(&keys.start)
            .is_some_and(|(key, _)| *key < keys.end)
    }

    /// Whether nothing that the segments have for `keys` counts any more.
    pub(super) fn replaces(&self, keys: &Range<u64>) -> bool {
        let is_rewritten =
            |gap: Range<u64>| self.values.range(gap.clone()).map(|(key, _)| *key).eq(gap);
        self.deleted
            .gaps(keys.clone())
            .into_iter()
            .all(is_rewritten)
    }

    pub(super) fn changes(&self, keys: &Range<u64>) -> bool {
        self.has_values(keys) || self.deleted.overlaps(keys)
    }

    pub(super) fn values_in(
        &self,
        keys: Range<u64>,
    ) -> impl DoubleEndedIterator<Item = (u64, Bytes)> {
        let keys = keys.start..keys.end.max(keys.start);
        self.values
            .range(keys)
            .map(|(key, value)| (*key, value.clone()))
    }

    /// The stored records of `keys` with the changes applied, in ascending order.
    pub(super) fn applied_to(
        &self,
        stored: &[(u64, Bytes)],
        keys: Range<u64>,
    ) -> Vec<(u64, Bytes)> {
        let is_changed = self.changes(&keys);
        let is_current = |key: &u64| {
            !is_changed || self.deleted.locate(*key).is_err() && !self.values.contains_key(key)
        };
        let current = stored
            .iter()
            .filter(|(key, _)| keys.contains(key) && is_current(key));
        let mut all: Vec<_> = current.cloned().collect();
        if is_changed {
            all.extend(self.values_in(keys));
            all.sort_by_key(|(key, _)| *key);
        }
        all
    }
}
