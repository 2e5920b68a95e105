//! Serves the API documentation page without authentication, unless `rest.docs` is off.

use std::time::Instant;

use actix_web::http::Method;
use actix_web::http::header::{self, AcceptEncoding, Encoding, Header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::{LocalBoxFuture, ready};
use hearth_http::HttpService;

use super::request_metrics;
use super::respond::{RequestInfo, error_response};
use crate::error::ErrorKind;
use crate::openapi::{DOCS, file};

/// Whether the page is served.
pub(crate) struct Docs(pub bool);

impl HttpService for Docs {
    fn serves(&self, path: &str) -> bool {
        let below = path.strip_prefix(DOCS);
        self.0 && below.is_some_and(|below| below.is_empty() || below.starts_with('/'))
    }

    fn handle(&self, request: HttpRequest, _: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        let started = Instant::now();
        let response = page(&request);
        request_metrics::DOCS.record(started.elapsed(), &response);
        Box::pin(ready(response))
    }
}

fn page(request: &HttpRequest) -> HttpResponse {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return HttpResponse::MethodNotAllowed()
            .insert_header((header::ALLOW, "GET,HEAD"))
            .finish();
    }
    let path = request.path();
    let Some((_, name)) = path.get(DOCS.len()..).and_then(|path| path.split_once('/')) else {
        return HttpResponse::Found()
            .insert_header((header::LOCATION, "docs/")) // relative, so that it keeps a path prefix
            .finish();
    };
    let Some(file) = file(name, accepts_gzip(request)) else {
        let error = ErrorKind::NotFound.about(path);
        return error_response(&error, &RequestInfo::of(request));
    };
    let mut response = HttpResponse::Ok();
    response
        .content_type(file.content_type)
        .insert_header((header::VARY, "accept-encoding"));
    if file.gzipped {
        response.insert_header((header::CONTENT_ENCODING, "gzip"));
    }
    response.body(file.bytes)
}

/// Whether the client explicitly accepts gzip. Clients that send no `Accept-Encoding` often cannot
/// decompress.
fn accepts_gzip(request: &HttpRequest) -> bool {
    let supported = [Encoding::gzip(), Encoding::identity()];
    let accepted = AcceptEncoding::parse(request).ok();
    accepted.and_then(|accepted| accepted.negotiate(supported.iter())) == Some(Encoding::gzip())
}
