//! A boolean that tasks can wait for. Tasks wake in FIFO order, which keeps runs deterministic.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::Notify;

/// An awaitable boolean. Clones share the same value.
#[derive(Clone)]
pub(crate) struct Flag {
    on: Arc<AtomicBool>,
    changed: Arc<Notify>,
}

impl Flag {
    pub(crate) fn new(on: bool) -> Self {
        Self {
            on: Arc::new(AtomicBool::new(on)),
            changed: Arc::default(),
        }
    }

    pub(crate) fn is_on(&self) -> bool {
        self.on.load(Ordering::SeqCst)
    }

    /// Sets the value. Returns whether it has changed.
    pub(crate) fn set(&self, on: bool) -> bool {
        let new = self.on.swap(on, Ordering::SeqCst) != on;
        if new {
            self.changed.notify_waiters();
        }
        new
    }

    /// Waits for this value.
    pub(crate) async fn until(&self, on: bool) {
        loop {
            let mut changed = std::pin::pin!(self.changed.notified());
            changed.as_mut().enable();
            if self.is_on() == on {
                return;
            }
            changed.await;
        }
    }
}
