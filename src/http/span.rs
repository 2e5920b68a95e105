//! Traces an HTTP request: reads the caller's ids, and returns the request id to a caller who sent one.

use std::pin::Pin;
use std::time::Duration;

use actix_web::http::Method;
use actix_web::http::header::{self, HeaderMap, HeaderName, HeaderValue};
use actix_web::{HttpRequest, HttpResponse};
use hearth_base::panics::failpoint;
use hearth_base::telemetry::trace::export::should_sample;
use hearth_base::telemetry::trace::{
    Operation, Outcome, REQUEST_ID, RequestSpan, Route, TRACEPARENT,
};

static TRACEPARENT_HEADER: HeaderName = HeaderName::from_static(TRACEPARENT);
static REQUEST_ID_HEADER: HeaderName = HeaderName::from_static(REQUEST_ID);
const METHODS: [&str; 9] = [
    "GET", "POST", "PUT", "DELETE", "HEAD", "OPTIONS", "PATCH", "CONNECT", "TRACE",
];

/// An HTTP request in progress.
pub struct HttpSpan {
    span: RequestSpan,
    has_sent_id: bool,
    /// It is a CORS preflight request that asks for the tracing headers.
    is_preflight: bool,
}

impl HttpSpan {
    pub fn start(request: &HttpRequest, route: Option<Route>) -> Self {
        Self::new(request, route, should_sample())
    }

    /// A health probe is neither exported nor logged as slow, because a load balancer sends so many
    /// that they would crowd out real requests.
    pub fn of_probe(request: &HttpRequest, route: Option<Route>) -> Self {
        Self::new(request, route, false).long_running(true)
    }

    fn new(request: &HttpRequest, route: Option<Route>, is_sampled: bool) -> Self {
        let method = request.method().as_str();
        let operation = Operation::Http {
            method: METHODS.into_iter().find(|known| *known == method),
            route,
        };
        let traceparent = single_value(request.headers(), &TRACEPARENT_HEADER);
        let request_id = single_value(request.headers(), &REQUEST_ID_HEADER);
        Self {
            span: RequestSpan::of_client(operation, traceparent, request_id, is_sampled),
            has_sent_id: traceparent.is_some() || request_id.is_some(),
            is_preflight: *request.method() == Method::OPTIONS && asks_for_ids(request.headers()),
        }
    }

    /// Exempts a long poll, an upload or a download from the slow request log.
    pub fn long_running(mut self, is_long_running: bool) -> Self {
        self.span.set_long_running(is_long_running);
        self
    }

    /// Runs the handler. The span ends with the head of the response, before a streamed body.
    pub async fn run<F>(&mut self, handler: Pin<&mut F>) -> HttpResponse
    where
        F: Future<Output = HttpResponse>,
    {
        failpoint("http-handler");

        let mut response = self.span.scope(handler).await;
        self.span
            .finish(Outcome::Status(response.status().as_u16()));
        if self.has_sent_id || self.is_preflight {
            self.add_headers(response.headers_mut());
        }
        response
    }

    /// The time from the start of the request to the head of its response.
    pub fn duration(&self) -> Duration {
        self.span.duration()
    }

    #[cold]
    fn add_headers(&mut self, headers: &mut HeaderMap) {
        let is_cors = headers.contains_key(header::ACCESS_CONTROL_ALLOW_ORIGIN);
        if self.is_preflight && is_cors {
            let allowed = HeaderValue::from_static("traceparent, tracestate, x-request-id");
            headers.append(header::ACCESS_CONTROL_ALLOW_HEADERS, allowed);
        }
        if self.has_sent_id
            && let Some(id) = self.span.request_id()
            && let Ok(id) = HeaderValue::from_str(&id)
        {
            headers.insert(REQUEST_ID_HEADER.clone(), id);
            if is_cors {
                let exposed = HeaderValue::from_static(REQUEST_ID);
                headers.append(header::ACCESS_CONTROL_EXPOSE_HEADERS, exposed);
            }
        }
    }
}

/// A repeated header is invalid, so it counts as empty.
fn single_value<'h>(headers: &'h HeaderMap, name: &HeaderName) -> Option<&'h [u8]> {
    match headers.get_all(name).as_slice() {
        [] => None,
        [value] => Some(value.as_bytes()),
        _ => Some(b""),
    }
}

fn asks_for_ids(headers: &HeaderMap) -> bool {
    headers
        .get_all(header::ACCESS_CONTROL_REQUEST_HEADERS)
        .filter_map(|value| value.to_str().ok())
        .flat_map(|names| names.split(','))
        .map(str::trim)
        .any(|name| name.eq_ignore_ascii_case(TRACEPARENT) || name.eq_ignore_ascii_case(REQUEST_ID))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::pin::pin;

    use actix_web::test::TestRequest;

    use super::*;

    const TRACE_ID: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
    const PARENT: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

    #[tokio::test]
    async fn only_a_caller_who_sent_an_id_gets_one_back() {
        for (header, expected) in [
            (("accept", "*/*"), None),
            ((REQUEST_ID, "order-7"), Some("order-7")),
            ((TRACEPARENT, PARENT), Some(TRACE_ID)),
        ] {
            let request = TestRequest::get().insert_header(header).to_http_request();
            let handler = pin!(async { HttpResponse::NotFound().finish() });
            let response = HttpSpan::start(&request, None).run(handler).await;
            let id = response.headers().get(REQUEST_ID);
            assert_eq!(id.map(|id| id.to_str().unwrap()), expected);
        }
    }
}
