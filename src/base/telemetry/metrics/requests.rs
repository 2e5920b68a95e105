//! Totals of the REST API over all endpoints, for the metrics history and the health checks.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use super::{Counter, Histogram, catalog};

static IS_COUNTING: AtomicBool = AtomicBool::new(false);

pub static COMPLETED: Counter = Counter::new();
/// Responses with a 5xx status.
pub static SERVER_ERRORS: Counter = Counter::new();
/// Has the same buckets as the histogram of each endpoint, and is not exported.
pub static LATENCY: Histogram<2> = Histogram::new(catalog::REST_REQUEST_SECONDS);

/// Requests are counted only once the node has started its workers.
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
        LATENCY.record_duration(latency);
    }
}
