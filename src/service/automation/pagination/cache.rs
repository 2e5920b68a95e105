//! Keeps sorted windows, so that a list is sorted once per snapshot and not once per page.
//!
//! The cache is local to a node. A node without the window sorts the snapshot again from the cursor.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::memory::{CacheSize, Charge, Part};
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_state::Authority;
use hearth_state::permissions::Permissions;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::window::SortedWindow;
use crate::Caller;

const WINDOWS_MAX: usize = 64;
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Each build holds a whole window in memory.
const CONCURRENT_BUILDS: usize = 2;

/// Everything that the encoded rows of a list depend on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SortedListId {
    snapshot: u64,
    request: String,
    /// Callers see different rows and fields, and their permissions can change between two pages.
    caller: (String, Authority, Option<Permissions>),
}

impl SortedListId {
    /// `request` describes the path, parameters, encoding and order.
    pub fn new(snapshot: u64, request: String, caller: &Caller) -> Self {
        let key = caller.api_key.as_ref().map(|(_, key)| &key.permissions);
        let permissions = key.or(caller.delegated_permissions.as_deref()).cloned();
        Self {
            snapshot,
            request,
            caller: (caller.name.clone(), caller.authority.clone(), permissions),
        }
    }
}

struct Cached {
    id: SortedListId,
    window: Arc<SortedWindow>,
    last_used: Instant,
    _charge: Charge,
}

#[derive(Default)]
struct Windows {
    all: Vec<Cached>,
    has_sweeper: bool,
}

pub struct SortCache {
    windows: Arc<Mutex<Windows>>,
    builds: Semaphore,
    max_bytes: usize,
}

impl Default for SortCache {
    fn default() -> Self {
        Self {
            windows: Arc::default(),
            builds: Semaphore::new(CONCURRENT_BUILDS),
            max_bytes: CacheSize::SORTED_LISTS.bytes(),
        }
    }
}

impl SortCache {
    /// The size limit of one window.
    pub fn max_window_bytes(&self) -> usize {
        self.max_bytes / 4
    }

    /// Waits until another window may be built.
    pub async fn build_permit(&self) -> Option<SemaphorePermit<'_>> {
        self.builds.acquire().await.ok()
    }

    /// The first result of `read` on the windows of a list.
    pub fn find<T>(
        &self,
        id: &SortedListId,
        read: impl Fn(&SortedWindow) -> Option<T>,
    ) -> Option<T> {
        let candidates: Vec<Arc<SortedWindow>> = {
            let windows = lock(&self.windows);
            let own = windows.all.iter().filter(|cached| cached.id == *id);
            own.map(|cached| Arc::clone(&cached.window)).collect()
        };
        let (window, result) = candidates
            .iter()
            .find_map(|window| Some((window, read(window)?)))?;
        for cached in &mut lock(&self.windows).all {
            if Arc::ptr_eq(&cached.window, window) {
                cached.last_used = Instant::now();
            }
        }
        Some(result)
    }

    /// Adds a window, and evicts the least recently used ones beyond the limits.
    pub fn insert(&self, id: SortedListId, window: SortedWindow) {
        if window.size() > self.max_bytes {
            return;
        }
        let mut windows = lock(&self.windows);
        let all = &mut windows.all;
        all.retain(|cached| cached.id != id || cached.window.start != window.start);
        all.sort_by_key(|cached| cached.last_used);
        let charge = Part::SortedLists.charge();
        charge.set(window.size());
        all.push(Cached {
            id,
            window: Arc::new(window),
            last_used: Instant::now(),
            _charge: charge,
        });
        let mut bytes: usize = all.iter().map(|cached| cached.window.size()).sum();
        while bytes > self.max_bytes || all.len() > WINDOWS_MAX {
            bytes -= all.remove(0).window.size();
        }
        if !std::mem::replace(&mut windows.has_sweeper, true) {
            tokio::spawn(sweep(Arc::clone(&self.windows)));
        }
    }
}

/// Frees idle windows until the cache is empty.
async fn sweep(windows: Arc<Mutex<Windows>>) {
    loop {
        tokio::time::sleep(IDLE_TIMEOUT / 4).await;
        let mut windows = lock(&windows);
        windows
            .all
            .retain(|cached| cached.last_used.elapsed() < IDLE_TIMEOUT);
        if windows.all.is_empty() {
            windows.has_sweeper = false;
            return;
        }
    }
}

fn lock(windows: &Mutex<Windows>) -> MutexGuard<'_, Windows> {
    windows.lock()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::automation::pagination::{Envelope, SortKey, WindowBuilder};

    fn id(snapshot: usize) -> SortedListId {
        SortedListId {
            snapshot: snapshot as u64,
            request: String::new(),
            caller: (String::new(), Authority::Full, None),
        }
    }

    fn window(bytes: usize) -> SortedWindow {
        let mut builder = WindowBuilder::new(Envelope::default(), Vec::new(), 1, usize::MAX);
        let sort_key = SortKey {
            bytes: vec![1],
            row_key_len: 0,
        };
        let row = "x".repeat(bytes);
        builder.add(&sort_key, || row.as_str());
        builder.finish()
    }

    #[tokio::test]
    async fn the_least_recently_used_windows_are_evicted_by_count_and_by_size() {
        let cache = SortCache::default();
        let has = |snapshot| cache.find(&id(snapshot), |_| Some(())).is_some();
        for snapshot in 0..=WINDOWS_MAX {
            cache.insert(id(snapshot), window(1));
            assert!(has(0));
        }
        assert!(!has(1) && has(2));
        cache.insert(id(100), window(cache.max_bytes / 2));
        cache.insert(id(101), window(cache.max_bytes / 2));
        assert!(!has(100) && has(101));
    }
}
