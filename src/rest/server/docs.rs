//! Serves the API documentation page without authentication, unless `rest.docs` is off.

use std::time::Instant;

use actix_web::http::header::{self, AcceptEncoding, Encoding, Header};
use actix_web::http::{Method, StatusCode};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::{LocalBoxFuture, ready};
use hearth_http::HttpService;

use super::request_metrics;
use super::respond::{Heads, refuse};
use crate::openapi::{DOCS, File, file};
use crate::request::error::ApiError;

/// Whether the page is served.
pub struct Docs(pub bool);

impl HttpService for Docs {
    fn serves(&self, path: &str) -> bool {
        let below = path.strip_prefix(DOCS);
        self.0 && below.is_some_and(|below| below.is_empty() || below.starts_with('/'))
    }

    fn answer(&self, request: HttpRequest, _: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        let since = Instant::now();
        let response = page(&request);
        request_metrics::DOCS.note(since, &response);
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
            .insert_header((header::LOCATION, format!("{DOCS}/")))
            .finish();
    };
    let found = file(name);
    let found = match takes_gzip(request) {
        true => found,
        false => found.and_then(File::unpacked),
    };
    let Some(file) = found else {
        let error = ApiError::plain(StatusCode::NOT_FOUND, path);
        return refuse(&error, &Heads::of(request));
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
fn takes_gzip(request: &HttpRequest) -> bool {
    let ours = [Encoding::gzip(), Encoding::identity()];
    let accepted = AcceptEncoding::parse(request).ok();
    accepted.and_then(|accepted| accepted.negotiate(ours.iter())) == Some(Encoding::gzip())
}
