//! Request tracing: the ids of the current request, and the time that it spends in each phase.
//!
//! ```text
//! context   trace and request ids, and W3C Trace Context
//! phase     the phases of a request and their timers
//! span      the start and end of a request, and the slow request log
//! export    sampling, and the queue that the exporter reads
//! ```
//!
//! A write takes a few tens of microseconds, so a request that is neither slow nor sampled pays only
//! for a few clock readings. Its trace is part of its future, and is lent to the thread during each
//! poll. Data in the `tracing` registry would cost several times as much and depend on the log
//! filter. Outside a request, as in the cluster simulation, no trace exists and timers do nothing.

mod context;
pub mod export;
mod phase;
mod span;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

pub use context::{Context, Propagated, REQUEST_ID, TRACEPARENT};
pub use phase::{Phase, PhaseSpan, Timer, note_apply_start, phase};
pub(super) use span::set_slow_threshold;
pub use span::{Operation, Outcome, RequestSpan, Route, record_forwarded_commit};
use tokio::task::JoinHandle;

static IS_ENABLED: AtomicBool = AtomicBool::new(true);

thread_local! {
    /// The trace of the request that this thread is working for.
    static CURRENT: RefCell<Option<Trace>> = const { RefCell::new(None) };
}

/// Turns request tracing on or off for the whole process.
pub fn set_enabled(is_enabled: bool) {
    IS_ENABLED.store(is_enabled, Ordering::Relaxed);
}

fn is_enabled() -> bool {
    IS_ENABLED.load(Ordering::Relaxed)
}

/// The ids and the timings of one request on this node.
#[derive(Default)]
struct Trace {
    /// `None` until something needs the ids, if the caller sent none and the request is not sampled.
    context: Option<Context>,
    timings: phase::Timings,
}

impl Trace {
    fn of(context: Context) -> Self {
        Self {
            context: Some(context),
            timings: phase::Timings::default(),
        }
    }

    fn context(&mut self) -> &Context {
        self.context
            .get_or_insert_with(|| Context::of_client(b"", b"", false))
    }

    fn is_sampled(&self) -> bool {
        let context = self.context.as_ref();
        context.is_some_and(|context| context.is_sampled)
    }
}

/// Runs `work` with `trace` as the current one.
fn enter<T>(trace: &mut Option<Trace>, work: impl FnOnce() -> T) -> T {
    /// Takes the trace back, even if `work` panics.
    struct Lent<'t>(&'t mut Option<Trace>);

    impl Drop for Lent<'_> {
        fn drop(&mut self) {
            swap_current(self.0);
        }
    }

    if trace.is_none() {
        return work();
    }
    swap_current(trace);
    let _lent = Lent(trace);
    work()
}

fn swap_current(other: &mut Option<Trace>) {
    with_slot(|current| std::mem::swap(current, other));
}

/// `None` outside a request.
fn with_current<T>(work: impl FnOnce(&mut Trace) -> T) -> Option<T> {
    with_slot(|current| current.as_mut().map(work))?
}

/// `None` while the thread exits.
fn with_slot<T>(work: impl FnOnce(&mut Option<Trace>) -> T) -> Option<T> {
    let result = CURRENT.try_with(|slot| Some(work(&mut *slot.try_borrow_mut().ok()?)));
    result.ok()?
}

/// The request id and the trace id of the current request.
pub(super) fn current_ids() -> Option<(String, String)> {
    with_current(|trace| (trace.context().request_id(), trace.context().trace_id_hex()))
}

/// A reading of the monotonic clock, in nanoseconds.
pub type Nanos = u64;

/// The clock of all spans and phases.
pub fn now() -> Nanos {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    let elapsed = ORIGIN.elapsed();
    elapsed.as_secs() * 1_000_000_000 + u64::from(elapsed.subsec_nanos())
}

/// Like Tokio's `spawn_blocking`, but the log lines of `work` have the ids of the current request, and a
/// panic of `work` fails only that request.
pub fn spawn_blocking<F, T>(work: F) -> JoinHandle<T>
where
    F: FnOnce() -> T + Send + 'static,
    T: Send + 'static,
{
    let mut trace = with_current(|trace| Trace::of(trace.context().clone()));
    let work = crate::panics::inherit(work);

    tokio::task::spawn_blocking(move || enter(&mut trace, work))
}
