//! How far this node has applied the log. Readers wait here until the entries they need are
//! applied.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use hearth_base::sync::{Mutex, MutexGuard};
use tokio::sync::oneshot;

/// How far this node's log is written, committed and applied. Each is 0 while there is no such entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogIndexes {
    pub last_log: u64,
    pub committed: u64,
    pub applied: u64,
}

/// The index up to which readers see all changes. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct ApplyProgress {
    inner: Arc<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    applied: AtomicU64,
    /// The waiting tasks, keyed by the awaited index and a sequence number. The listeners' limits
    /// bound their count.
    waiting: Mutex<BTreeMap<(u64, u64), oneshot::Sender<()>>>,
    next_number: AtomicU64,
}

impl Inner {
    fn waiting(&self) -> MutexGuard<'_, BTreeMap<(u64, u64), oneshot::Sender<()>>> {
        self.waiting.lock()
    }
}

/// Deregisters a waiting task, even if its wait is cancelled.
struct WaitGuard<'a> {
    inner: &'a Inner,
    key: (u64, u64),
}

impl Drop for WaitGuard<'_> {
    fn drop(&mut self) {
        self.inner.waiting().remove(&self.key);
    }
}

impl ApplyProgress {
    pub fn applied(&self) -> u64 {
        self.inner.applied.load(Ordering::Acquire)
    }

    /// Records that readers see everything up to `index`, and wakes the tasks waiting for it.
    pub fn reached(&self, index: u64) {
        self.inner.applied.fetch_max(index, Ordering::AcqRel);
        let reached = {
            let mut waiting = self.inner.waiting();
            let later = waiting.split_off(&(index.saturating_add(1), 0));
            std::mem::replace(&mut *waiting, later)
        };
        for (_, sender) in reached {
            let _ = sender.send(()); // the wait may have been cancelled
        }
    }

    /// Waits until readers see everything up to `index`. Use a timeout: the log may never get
    /// there.
    pub async fn wait(&self, index: u64) {
        if self.applied() >= index {
            return;
        }
        let (sender, receiver) = oneshot::channel();
        let key = (
            index,
            self.inner.next_number.fetch_add(1, Ordering::Relaxed),
        );
        let guard = WaitGuard {
            inner: &self.inner,
            key,
        };
        self.inner.waiting().insert(key, sender);
        // The index may have been reached before the insertion. Then nobody would wake this task.
        if self.applied() < index {
            let _ = receiver.await;
        }
        drop(guard);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_task_waits_for_its_index_and_no_longer() {
        let progress = ApplyProgress::default();
        progress.reached(5);
        progress.wait(5).await;
        let (mut six, mut eight) = (Box::pin(progress.wait(6)), Box::pin(progress.wait(8)));
        assert!((&mut six).now_or_never().is_none() && (&mut eight).now_or_never().is_none());
        progress.reached(7);
        assert!((&mut six).now_or_never().is_some() && (&mut eight).now_or_never().is_none());
        progress.reached(6);
        assert_eq!(progress.applied(), 7);
        drop(eight);
        assert!(
            progress.inner.waiting().is_empty(),
            "a cancelled wait is forgotten"
        );
    }
}
