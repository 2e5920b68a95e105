//! The request counts by status and the latency histogram of one endpoint.

use std::time::Duration;

use actix_web::HttpResponse;
use hearth_base::telemetry::metrics::{Counter, Histogram, Page, catalog, requests};

/// The statuses that have their own label.
const STATUSES: [u16; 22] = [
    200, 201, 204, 302, 304, 400, 401, 403, 404, 405, 406, 408, 409, 412, 413, 415, 422, 428, 429,
    500, 502, 503,
];
/// The label of other statuses and methods.
pub(crate) const OTHER: &str = "other";

/// The metrics of one method of a route.
#[derive(Debug)]
pub(crate) struct Meter {
    pub endpoint: String,
    pub method: &'static str,
    /// Probes are left out of the totals of all requests, which the history records.
    is_probe: bool,
    /// The change feed waits for events on purpose, which says nothing about latency.
    is_long_poll: bool,
    latency: Histogram<2>,
    /// By status as in [`STATUSES`]; the last is for all others.
    responses: [Counter; STATUSES.len() + 1],
}

impl Meter {
    pub(crate) fn new(endpoint: String, method: &'static str) -> Self {
        Self {
            is_long_poll: endpoint.ends_with("/changes"),
            endpoint,
            method,
            is_probe: false,
            latency: Histogram::new(catalog::REST_REQUEST_SECONDS),
            responses: [const { Counter::new() }; STATUSES.len() + 1],
        }
    }

    pub(crate) fn for_probe(self, is_probe: bool) -> Self {
        Self { is_probe, ..self }
    }

    /// Records a response that took `elapsed`.
    pub(crate) fn record(&self, elapsed: Duration, response: &HttpResponse) {
        self.latency.record_duration(elapsed);
        if !self.is_probe {
            let latency = (!self.is_long_poll).then_some(elapsed);
            requests::record(latency, response.status().is_server_error());
        }
        let at = STATUSES
            .binary_search(&response.status().as_u16())
            .unwrap_or(STATUSES.len());
        self.responses[at].add(1);
    }

    pub(crate) fn is_used(&self) -> bool {
        self.responses.iter().any(|count| count.get() > 0)
    }

    pub(crate) fn write_counts(&self, page: &mut Page) {
        for (at, count) in self.responses.iter().enumerate() {
            if count.get() == 0 {
                continue;
            }
            let status = STATUSES.get(at);
            let status = status.map_or_else(|| OTHER.to_owned(), u16::to_string);
            page.count(
                catalog::REST_REQUESTS_TOTAL,
                [self.endpoint.as_str(), self.method, &status],
                count.get(),
            );
        }
    }

    pub(crate) fn write_latency(&self, page: &mut Page) {
        page.histogram(&self.latency, [&self.endpoint, self.method]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statuses_are_sorted_for_binary_search() {
        assert!(STATUSES.is_sorted());
    }
}
