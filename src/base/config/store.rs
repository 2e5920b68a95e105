//! The Raft log on disk and its snapshots.

use serde::{Deserialize, Serialize};

use crate::memory::CacheSize;

/// When snapshots are taken, and how much log is kept.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Store {
    /// The memory for the page cache of the log engine, in bytes. 0 derives it from the available memory.
    pub cache_bytes: u64,
    /// A snapshot is taken after this many bytes of log, but at most every three minutes. After a
    /// large snapshot, the threshold is half of its size instead.
    pub snapshot_log_bytes: u64,
    /// A snapshot is taken after this many entries at the latest.
    pub snapshot_log_entries: u64,
    /// The last ten minutes of log are kept so that lagging nodes can catch up, up to this many
    /// bytes.
    pub kept_log_bytes: u64,
}

impl Store {
    /// The configured or derived size of the page cache.
    pub fn page_cache_bytes(&self) -> u64 {
        match self.cache_bytes {
            0 => CacheSize::LOG_PAGES.bytes() as u64,
            bytes => bytes,
        }
    }
}

impl Default for Store {
    fn default() -> Self {
        Self {
            cache_bytes: 0,
            snapshot_log_bytes: 64 << 20,
            snapshot_log_entries: 2_000_000,
            kept_log_bytes: 1 << 30,
        }
    }
}
