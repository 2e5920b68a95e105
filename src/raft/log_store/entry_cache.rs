//! The newest log entries in memory, so that replication and apply do not read the disk.

use std::collections::VecDeque;
use std::ops::Range;

use hearth_base::memory::{CacheSize, Charge, Part};
use openraft::EntryPayload;

use crate::types::Entry;

/// How much the cache may hold.
#[derive(Clone, Copy, Debug)]
pub struct CacheLimits {
    pub entries: usize,
    pub bytes: usize,
}

impl Default for CacheLimits {
    /// Enough for followers that keep up; one that lags further is served from the engine. Entries
    /// that are evicted sooner free memory that the next ones reuse.
    fn default() -> Self {
        Self {
            entries: 10_000,
            bytes: CacheSize::LOG_ENTRIES.bytes(),
        }
    }
}

/// The tail of the log. When the cache is full its oldest entries are evicted, but never before the
/// engine has them.
#[derive(Debug)]
pub(crate) struct EntryCache {
    entries: VecDeque<Entry>,
    /// Index of the first cached entry, or of the next entry if the cache is empty.
    start: u64,
    bytes: usize,
    charge: Charge,
    /// Entries below this index can be read from the engine.
    written: u64,
    /// How many times the log has been truncated.
    truncations: u64,
    limits: CacheLimits,
}

impl EntryCache {
    /// An empty cache. All entries before `next` are in the engine.
    pub(crate) fn new(next: u64, limits: CacheLimits) -> Self {
        Self {
            entries: VecDeque::new(),
            start: next,
            bytes: 0,
            charge: Part::LogEntries.charge(),
            written: next,
            truncations: 0,
            limits,
        }
    }

    /// Index of the first cached entry, or of the next entry if the cache is empty.
    pub(crate) fn start(&self) -> u64 {
        self.start
    }

    /// Adds the next entry. An empty cache takes an entry of any index.
    pub(crate) fn push(&mut self, entry: Entry) {
        if self.entries.is_empty() {
            self.start = entry.log_id.index;
        }
        self.set_bytes(self.bytes + entry_size(&entry));
        self.entries.push_back(entry);
    }

    pub(crate) fn truncations(&self) -> u64 {
        self.truncations
    }

    /// Records that the engine has all entries below `end`, and evicts the oldest ones if the cache
    /// is full. `end` is ignored if the log was truncated since they were added, because other
    /// entries may have their indexes by now.
    pub(crate) fn set_written(&mut self, end: u64, truncations: u64) {
        if truncations == self.truncations {
            self.written = self.written.max(end);
        }
        while (self.entries.len() > self.limits.entries || self.bytes > self.limits.bytes)
            && self.start < self.written
        {
            self.pop_front();
        }
    }

    /// Removes the entries from `from` on.
    pub(crate) fn truncate(&mut self, from: u64) {
        while self.start + self.entries.len() as u64 > from {
            match self.entries.pop_back() {
                Some(entry) => self.set_bytes(self.bytes - entry_size(&entry)),
                None => break,
            }
        }
        self.start = self.start.min(from);
        self.written = self.written.min(from);
        self.truncations += 1;
    }

    pub(crate) fn remove_before(&mut self, first: u64) {
        while self.start < first && !self.entries.is_empty() {
            self.pop_front();
        }
        self.start = self.start.max(first);
        self.written = self.written.max(first);
    }

    /// The cached entries in `range`, up to `max_bytes` but at least one.
    pub(crate) fn get(&self, range: Range<u64>, max_bytes: usize) -> Vec<Entry> {
        let mut left = max_bytes;
        let from = usize::try_from(range.start.saturating_sub(self.start)).unwrap_or(usize::MAX);
        let count = usize::try_from(range.end.saturating_sub(range.start)).unwrap_or(usize::MAX);
        let wanted = self.entries.iter().skip(from).take(count);
        let mut found = Vec::with_capacity(wanted.len());
        for entry in wanted {
            let size = entry_size(entry);
            if size > left && !found.is_empty() {
                break;
            }
            left = left.saturating_sub(size);
            found.push(entry.clone());
        }
        found
    }

    fn set_bytes(&mut self, bytes: usize) {
        self.bytes = bytes;
        self.charge.set(bytes);
    }

    fn pop_front(&mut self) {
        if let Some(entry) = self.entries.pop_front() {
            self.set_bytes(self.bytes - entry_size(&entry));
            self.start += 1;
        }
    }
}

/// An estimate of the memory that an entry takes, in bytes.
pub(crate) fn entry_size(entry: &Entry) -> usize {
    let content = match &entry.payload {
        EntryPayload::Blank => 0,
        EntryPayload::Normal(payload) => payload.0.len(),
        EntryPayload::Membership(membership) => 64 * membership.nodes().count(),
    };
    64 + content
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::expect_used)]
mod tests {
    use super::*;
    use crate::types::{LeaderId, LogId, Payload};

    fn entry(index: u64, size: usize) -> Entry {
        let log_id = LogId {
            leader_id: LeaderId {
                term: 1,
                node_id: 1,
            },
            index,
        };
        Entry {
            log_id,
            payload: EntryPayload::Normal(Payload(vec![0; size].into())),
        }
    }

    fn indexes(entries: &[Entry]) -> Vec<u64> {
        entries.iter().map(|e| e.log_id.index).collect()
    }

    #[test]
    fn no_entry_leaves_the_cache_before_it_is_written() {
        let mut cache = EntryCache::new(
            0,
            CacheLimits {
                entries: 2,
                bytes: 1 << 20,
            },
        );
        (0..5).for_each(|i| cache.push(entry(i, 10)));
        assert_eq!(cache.start(), 0);
        cache.set_written(2, 0);
        assert_eq!(cache.start(), 2);
        cache.set_written(5, 0);
        assert_eq!(cache.start(), 3);
        assert_eq!(indexes(&cache.get(3..9, 1 << 20)), [3, 4]);
    }

    #[test]
    fn the_cache_is_bounded_in_bytes_too() {
        let mut cache = EntryCache::new(
            0,
            CacheLimits {
                entries: 100,
                bytes: 2500,
            },
        );
        (0..5).for_each(|i| cache.push(entry(i, 1000)));
        cache.set_written(5, 0);
        assert_eq!(cache.start(), 3);
    }

    #[test]
    fn a_read_returns_at_least_one_entry() {
        let mut cache = EntryCache::new(7, CacheLimits::default());
        (7..12).for_each(|i| cache.push(entry(i, 100)));
        assert_eq!(indexes(&cache.get(8..12, 1)), [8]);
        assert_eq!(indexes(&cache.get(8..12, 400)), [8, 9]);
    }

    #[test]
    fn truncated_entries_must_be_written_again() {
        let mut cache = EntryCache::new(
            0,
            CacheLimits {
                entries: 1,
                bytes: 1 << 20,
            },
        );
        (0..4).for_each(|i| cache.push(entry(i, 1)));
        cache.set_written(4, 0);
        cache.truncate(3);
        cache.push(entry(3, 1));
        cache.push(entry(4, 1));
        cache.set_written(5, 0);
        assert_eq!(cache.start(), 3, "3 has not been written again");
        cache.set_written(4, 1);
        assert_eq!(cache.start(), 4, "4 has not been written again");
    }

    #[test]
    fn an_emptied_cache_knows_the_next_index() {
        let mut cache = EntryCache::new(0, CacheLimits::default());
        (0..4).for_each(|i| cache.push(entry(i, 1)));
        cache.remove_before(9);
        assert_eq!((cache.start(), cache.get(0..20, 1 << 20).len()), (9, 0));
        cache.truncate(2);
        assert_eq!(cache.start(), 2);
    }
}
