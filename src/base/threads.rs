//! Keeps a node working when the operating system refuses it further threads.
//!
//! Tokio starts the threads for blocking work on demand, and ends them when they are idle. If it cannot start one, the work
//! waits for another thread of the runtime's pool, but `spawn_blocking` panics if that pool is empty. Every runtime of a node
//! therefore keeps one such thread.

use std::io;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use tokio::runtime::Handle;

/// Well below the 10 seconds after which Tokio ends an idle thread.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(3);

/// Starts a thread for work that cannot do without one of its own.
///
/// # Errors
/// The operating system has refused the thread. The message tells an operator what to do.
pub fn spawn<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<JoinHandle<T>> {
    let spawned = thread::Builder::new().name(name.to_owned()).spawn(work);
    spawned.map_err(|error| {
        io::Error::other(format!(
            "cannot start the {name} thread: {error}; raise the node's limit of threads (TasksMax of systemd, pids-limit of containers)"
        ))
    })
}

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
