//! Moves the clock. All nodes of a process share it, so a test that does so runs alone.

use std::any::Any;
use std::cell::RefCell;
use std::sync::{Arc, Weak};
use std::time::Duration;

use hearth_base::clock;
use tokio::sync::{RwLock, RwLockWriteGuard};

static LOCK: RwLock<()> = RwLock::const_new(());

/// Keeps other tests from moving the clock.
pub(super) type Guard = Arc<dyn Any + Send + Sync>;

thread_local! {
    /// The guard of the test on this thread. Locking again for a second node could deadlock.
    static HELD: RefCell<Weak<dyn Any + Send + Sync>> = RefCell::new(Weak::<()>::new());
}

fn hold(guard: Guard) -> Guard {
    HELD.set(Arc::downgrade(&guard));
    guard
}

pub(super) fn guard() -> Guard {
    let held = HELD.with_borrow(Weak::upgrade);
    held.unwrap_or_else(|| hold(Arc::new(LOCK.blocking_read())))
}

/// The right to move the clock, which is reset once the test's nodes have stopped.
pub(crate) struct Clock {
    _guard: Guard,
}

impl Clock {
    /// Waits until no other test has a node.
    #[track_caller]
    pub(crate) fn exclusive() -> Self {
        let held = HELD.with_borrow(Weak::strong_count);
        assert_eq!(held, 0, "take the clock before starting a node");
        let _lock = LOCK.blocking_write();
        let _guard = hold(Arc::new(ResetOnDrop { _lock }));
        Self { _guard }
    }

    /// Lets time pass. Timers do not fire early, so run the worker that should react.
    pub(crate) fn advance(&self, span: Duration) {
        clock::testing::advance(span);
    }

    /// Steps the wall clock by this many days, forward or back. No time passes.
    pub(crate) fn step_days(&self, days: i64) {
        clock::testing::step(days * clock::DAY_MS);
    }
}

struct ResetOnDrop {
    _lock: RwLockWriteGuard<'static, ()>,
}

impl Drop for ResetOnDrop {
    fn drop(&mut self) {
        clock::testing::reset();
    }
}
