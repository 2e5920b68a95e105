//! The size of each cache, which follows the available memory.

use std::sync::atomic::{AtomicUsize, Ordering};

/// With this much memory, in MiB, every cache has its full size. Below that, it shrinks in proportion.
const AMPLE_MIB: usize = 4096;

static AVAILABLE: AtomicUsize = AtomicUsize::new(usize::MAX);

pub(super) fn set_available(bytes: usize) {
    AVAILABLE.store(bytes, Ordering::Relaxed);
}

/// The bounds of one cache's capacity.
#[derive(Clone, Copy, Debug)]
pub struct CacheSize {
    min_mib: usize,
    full_mib: usize,
}

impl CacheSize {
    pub const LOG_ENTRIES: Self = Self::mib(8, 64);
    pub const LOG_PAGES: Self = Self::mib(8, 64);
    pub const SEGMENT_INDEXES: Self = Self::mib(4, 24);
    pub const SEGMENT_BLOCKS: Self = Self::mib(4, 8);
    pub const ARCHIVE_INDEX: Self = Self::mib(4, 16);
    pub const SORTED_LISTS: Self = Self::mib(16, 128);
    pub const CONVERSATIONS: Self = Self::mib(8, 32);
    pub const FEED: Self = Self::mib(2, 16);

    const fn mib(min_mib: usize, full_mib: usize) -> Self {
        Self { min_mib, full_mib }
    }

    /// The capacity in this process. It is the full one until [`super::configure`] is called.
    pub fn bytes(self) -> usize {
        self.given(AVAILABLE.load(Ordering::Relaxed))
    }

    fn given(self, available: usize) -> usize {
        (available / AMPLE_MIB * self.full_mib).clamp(self.min_mib << 20, self.full_mib << 20)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cache_follows_the_available_memory_within_its_bounds() {
        let sizes = [0, 1 << 30, 2 << 30, 4 << 30, usize::MAX]
            .map(|available| CacheSize::LOG_ENTRIES.given(available) >> 20);
        assert_eq!(sizes, [8, 16, 32, 64, 64]);
    }
}
