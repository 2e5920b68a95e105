//! Where shared work runs, and when a batch is worth sending.

use std::future::{self, Future};
use std::thread;
use std::time::{Duration, Instant};

use tokio::runtime::Handle;

/// Fewer concurrent requests than this are sent at once, because batching them saves little.
pub(crate) const MIN_BATCH_SIZE: usize = 4;

/// The time after which a batch stops yielding to other threads.
const MAX_YIELD: Duration = Duration::from_millis(2);
/// A yield that returns faster than this has found no other thread waiting for the CPU.
const IDLE_YIELD: Duration = Duration::from_micros(20);

/// Runs tasks that several requests wait for.
pub trait Scheduler: Clone + Send + Sync + 'static {
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static);

    /// Lets other threads run while the CPU is saturated, so that the next batch can grow.
    fn yield_while_busy(&self) -> impl Future<Output = ()> + Send {
        future::ready(())
    }
}

impl Scheduler for Handle {
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        drop(Handle::spawn(self, task));
    }

    /// Yields on a thread of its own, so that the runtime keeps serving Raft.
    async fn yield_while_busy(&self) {
        let deadline = Instant::now() + MAX_YIELD;
        let yielding = self.spawn_blocking(move || {
            let mut before = Instant::now();
            while before < deadline {
                thread::yield_now();
                let after = Instant::now();
                if after - before < IDLE_YIELD {
                    break;
                }
                before = after;
            }
        });
        let _ = yielding.await; // fails only on shutdown
    }
}
