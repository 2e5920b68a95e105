//! Request tracing: the ids of the current request, and the time that it spends in each phase.
//!
//! ```text
//! context   trace and request ids, and W3C Trace Context
//! phase     the phases of a request and their timers
//! span      the start and end of a request, and the slow request log
//! http      traces an HTTP request and echoes its id
//! export    sampling, and the queue that the exporter reads
//! ```
//!
//! A write takes a few tens of microseconds, so a request that is neither slow nor sampled pays only
//! for one allocation and a few clock readings. Its trace is a task-local value instead of data in
//! the `tracing` registry, which would cost several times as much and depend on the log filter.
//! Outside a request, as in the cluster simulation, no trace exists and timers do nothing.

mod context;
pub mod export;
pub mod http;
mod phase;
mod span;
#[cfg(test)]
mod tests;

use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

pub use context::{Context, Propagated, REQUEST_ID, TRACEPARENT};
pub use phase::{Phase, PhaseSpan, Timer, note_apply_start, phase};
pub(super) use span::set_slow_threshold;
pub use span::{Operation, Outcome, RequestSpan, Route, record_forwarded_commit};
use tokio::task::JoinHandle;

tokio::task_local! {
    static CURRENT: Arc<Trace>;
}

/// What all the code that works for one request on this node shares.
struct Trace {
    context: Context,
    timings: Mutex<phase::Timings>,
}

impl Trace {
    fn timings(&self) -> MutexGuard<'_, phase::Timings> {
        self.timings.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn current() -> Option<Arc<Trace>> {
    CURRENT.try_with(Arc::clone).ok()
}

/// The request id and the trace id of the current request.
pub(super) fn current_ids() -> Option<(String, String)> {
    current().map(|trace| (trace.context.request_id(), trace.context.trace_id_hex()))
}

/// A reading of the monotonic clock, in nanoseconds.
pub type Nanos = u64;

/// The clock of all spans and phases.
pub fn now() -> Nanos {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    let elapsed = ORIGIN.elapsed();
    elapsed.as_secs() * 1_000_000_000 + u64::from(elapsed.subsec_nanos())
}

/// Like Tokio's `spawn_blocking`, but the work stays part of the current request.
pub fn spawn_blocking<F, T>(work: F) -> JoinHandle<T>
where
    F: FnOnce() -> T + Send + 'static,
    T: Send + 'static,
{
    let trace = current();
    tokio::task::spawn_blocking(move || match trace {
        Some(trace) => CURRENT.sync_scope(trace, work),
        None => work(),
    })
}
