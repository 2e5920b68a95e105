//! Totals of the REST API over all endpoints, for the metrics history.

use std::time::Duration;

use super::{Counter, Histogram};

pub static COMPLETED: Counter = Counter::new();
/// Responses with a 5xx status.
pub static SERVER_ERRORS: Counter = Counter::new();
pub static LATENCY: Histogram = Histogram::for_durations();

/// Counts a request. `latency` is `None` for one that may wait on purpose.
pub fn record(latency: Option<Duration>, is_server_error: bool) {
    COMPLETED.add(1);
    if is_server_error {
        SERVER_ERRORS.add(1);
    }
    if let Some(latency) = latency {
        LATENCY.record_duration(latency);
    }
}
