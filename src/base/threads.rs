//! Keeps a node working when the operating system refuses it further threads.
//!
//! Tokio starts the threads for blocking work on demand, and ends them when they are idle. If it cannot start one, the work
//! waits for another thread of the runtime's pool, but `spawn_blocking` panics if that pool is empty. Every runtime of a node
//! therefore keeps one such thread.

use std::time::Duration;

use tokio::runtime::Handle;

/// Well below the 10 seconds after which Tokio ends an idle thread.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(3);

/// Keeps a thread for blocking work in this runtime's pool until the runtime ends.
pub fn reserve_blocking_thread(runtime: &Handle) {
    drop(runtime.spawn_blocking(|| ()));

    // Without an idle thread, each job also makes Tokio try again to start one, so the pool grows when the shortage ends.
    runtime.spawn(async {
        loop {
            tokio::time::sleep(KEEP_ALIVE_INTERVAL).await;
            drop(tokio::task::spawn_blocking(|| ()));
        }
    });
}
