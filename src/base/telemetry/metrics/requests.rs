//! Totals of the REST API over all endpoints, for the metrics history.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use super::Counter;

static IS_COUNTING: AtomicBool = AtomicBool::new(false);

pub static COMPLETED: Counter = Counter::new();
/// Responses with a 5xx status.
pub static SERVER_ERRORS: Counter = Counter::new();
/// The requests that have a latency, and the sum of their latencies.
static TIMED: Counter = Counter::new();
static LATENCY_MICROS: Counter = Counter::new();

/// Requests are counted only in a process that records a history.
pub fn start_counting() {
    IS_COUNTING.store(true, Ordering::Relaxed);
}

/// Counts a request. `latency` is `None` for one that may wait on purpose.
pub fn record(latency: Option<Duration>, is_server_error: bool) {
    if !IS_COUNTING.load(Ordering::Relaxed) {
        return;
    }
    COMPLETED.add(1);
    if is_server_error {
        SERVER_ERRORS.add(1);
    }
    if let Some(latency) = latency {
        TIMED.add(1);
        LATENCY_MICROS.add(u64::try_from(latency.as_micros()).unwrap_or(0));
    }
}

/// The sum of all latencies in seconds, and their number.
pub fn latency() -> (f64, u64) {
    (LATENCY_MICROS.get() as f64 / 1e6, TIMED.get())
}
