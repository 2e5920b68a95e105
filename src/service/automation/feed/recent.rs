//! An in-memory cache of the newest feed entries, which up to a thousand readers wait for.
//!
//! One of the readers watches the log on behalf of all, so there is no work while there are no
//! readers.

use std::collections::VecDeque;
use std::sync::Arc;

use hearth_base::memory::{CacheSize, Charge, Part};
use hearth_base::sync::RwLock;
use hearth_state::changes::Entry;
use tokio::sync::{Mutex, watch};

use super::Feed;
use super::{BATCH_SIZE, Entries, read};

/// The maximum number of cached entries.
const CAPACITY: usize = 256;

struct Cached {
    number: u64,
    entry: Arc<Entry>,
    /// An estimate of the entry's memory.
    bytes: usize,
}

impl Cached {
    fn new((number, entry): (u64, Arc<Entry>)) -> Self {
        let touches = entry.touches.iter();
        let sizes = touches.map(|touch| size_of_val(touch) + touch.name.len());
        let bytes = size_of::<Entry>() + sizes.sum::<usize>();
        Self {
            number,
            entry,
            bytes,
        }
    }
}

pub(crate) struct Recent {
    /// The cached entries, without gaps.
    entries: RwLock<VecDeque<Cached>>,
    charge: Charge,
    /// The number of the newest entry that a reader has seen in the state.
    newest: watch::Sender<u64>,
    /// Held by the reader that watches the log.
    watcher: Mutex<()>,
}

impl Default for Recent {
    fn default() -> Self {
        Self {
            entries: RwLock::default(),
            charge: Part::Feed.charge(),
            newest: watch::Sender::new(0),
            watcher: Mutex::default(),
        }
    }
}

impl Recent {
    /// The entries from this number on, if it is cached.
    pub(crate) fn from(&self, number: u64) -> Option<Entries> {
        let entries = self.entries.read();
        let first = entries.front()?.number;
        let skip = usize::try_from(number.checked_sub(first)?).ok()?;
        let found: Entries = entries
            .iter()
            .skip(skip)
            .take(BATCH_SIZE)
            .map(|cached| (cached.number, Arc::clone(&cached.entry)))
            .collect();
        (!found.is_empty()).then_some(found)
    }

    /// Waits until the feed has an entry with this number.
    pub(crate) async fn wait_for(&self, feed: &Feed, number: u64) {
        let mut newest = self.newest.subscribe();
        loop {
            let seen = *newest.borrow_and_update();
            if seen.max(feed.backend.local().changes.newest().number) >= number {
                return;
            }
            tokio::select! {
                _ = newest.changed() => {}
                _guard = self.watcher.lock() => self.watch_log(feed, number).await,
            }
        }
    }

    /// Watches the log until the entry exists, and notifies the other readers of new entries.
    async fn watch_log(&self, feed: &Feed, number: u64) {
        loop {
            let state = feed.backend.local();
            let last = state.changes.newest().number;
            if last > *self.newest.borrow() {
                self.refill(feed, last).await;
                self.newest.send_replace(last);
            }
            if last >= number {
                return;
            }
            feed.backend.wait_applied(state.index + 1).await;
        }
    }

    /// Loads new entries into the cache. If that fails, the readers read them from disk and get the
    /// error themselves.
    async fn refill(&self, feed: &Feed, last: u64) {
        let next = {
            let entries = self.entries.read();
            entries.back().map_or(0, |cached| cached.number + 1)
        };
        let first = next.max((last + 1).saturating_sub(BATCH_SIZE as u64));
        let Ok(new) = read(feed, first..last + 1).await else {
            return;
        };
        let mut entries = self.entries.write();
        if first > next {
            entries.clear(); // there is a gap
        }
        let known = entries.back().map_or(0, |cached| cached.number);
        let new = new.into_iter().filter(|(number, _)| *number > known);
        entries.extend(new.map(Cached::new));
        let mut bytes: usize = entries.iter().map(|cached| cached.bytes).sum();
        while (entries.len() > CAPACITY || bytes > CacheSize::FEED.bytes())
            && let Some(oldest) = entries.pop_front()
        {
            bytes -= oldest.bytes;
        }
        self.charge.set(bytes);
    }
}
