//! How long the disk keeps the writer waiting.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hearth_base::system::uptime;

/// In milliseconds of the machine's uptime.
#[derive(Debug, Default)]
pub(super) struct FlushDelay {
    /// When the unfinished flush began, or 0.
    began: AtomicU64,
    /// How long the last finished one took.
    last: AtomicU64,
}

fn now() -> u64 {
    u64::try_from(uptime().as_millis()).unwrap_or(u64::MAX)
}

impl FlushDelay {
    pub(super) fn begin(&self) {
        self.began.store(now(), Ordering::SeqCst);
    }

    /// A write without a sync says nothing about a disk that is fast again.
    pub(super) fn end(&self, has_synced: bool) {
        let took = now().saturating_sub(self.began.load(Ordering::SeqCst));
        if has_synced {
            self.last.store(took, Ordering::SeqCst);
        }
        self.began.store(0, Ordering::SeqCst);
    }

    pub(super) fn get(&self) -> Duration {
        let unfinished = match self.began.load(Ordering::SeqCst) {
            0 => 0,
            began => now().saturating_sub(began),
        };
        Duration::from_millis(unfinished.max(self.last.load(Ordering::SeqCst)))
    }
}
