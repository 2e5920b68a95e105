//! Converts handler results and errors to HTTP responses.

use std::convert::Infallible;

use actix_web::body::{BodySize, MessageBody};
use actix_web::http::header::{self, HeaderName, HeaderValue};
use actix_web::http::{ConnectionType, StatusCode, Version};
use actix_web::{HttpRequest, HttpResponse, HttpResponseBuilder};
use futures_util::StreamExt;
use hearth_service::backup::Download;

use super::conditions::Tagged;
use crate::bodies::manifest::ManifestFailure;
use crate::entities::{ErrorBody, encode};
use crate::error::ApiError;
use crate::request::Response;
use crate::request::negotiation::Accept;

/// The last log index that a local read reflects.
const APPLIED_HEADER: HeaderName = HeaderName::from_static("x-hearth-applied");

/// The parts of a request that determine the format of its response.
pub(crate) struct RequestInfo {
    pub path: String,
    pub accept: Accept,
    pub content_type: Option<String>,
    version: Version,
}

impl RequestInfo {
    pub(crate) fn of(request: &HttpRequest) -> Self {
        let headers = request.headers();
        let accept = headers.get_all(header::ACCEPT);
        let content_type = headers.get(header::CONTENT_TYPE);
        Self {
            path: request.path().to_owned(),
            accept: Accept::parse(accept.map(|value| value.to_str().unwrap_or_default())),
            content_type: content_type.map(|value| value.to_str().unwrap_or_default().to_owned()),
            version: request.version(),
        }
    }

    /// Whether the request body is CSV.
    pub(crate) fn has_csv_body(&self) -> bool {
        const CSV: &str = "text/csv";
        let kind = self.content_type.as_deref().unwrap_or_default();
        let start = kind.trim_start().get(..CSV.len());
        start.is_some_and(|start| start.eq_ignore_ascii_case(CSV))
    }
}

/// A response builder with the headers common to all API responses.
pub(crate) fn with_headers(status: StatusCode) -> HttpResponseBuilder {
    const HEADERS: [(HeaderName, HeaderValue); 5] = [
        (
            header::ACCESS_CONTROL_ALLOW_ORIGIN,
            HeaderValue::from_static("*"),
        ),
        (
            header::ACCESS_CONTROL_ALLOW_HEADERS,
            HeaderValue::from_static(
                "origin, content-type, accept, authorization, if-match, if-none-match, idempotency-key, x-hearth-consistency, last-event-id",
            ),
        ),
        (
            header::ACCESS_CONTROL_ALLOW_METHODS,
            HeaderValue::from_static("GET, POST, PUT, DELETE, OPTIONS, HEAD"),
        ),
        (
            header::ACCESS_CONTROL_MAX_AGE,
            HeaderValue::from_static("3600"),
        ),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-store")),
    ];
    let mut response = HttpResponse::build(status);
    for pair in HEADERS {
        response.insert_header(pair);
    }
    response
}

/// `applied` is the last log index that a local read reflects.
pub(crate) fn respond(
    (reply, tag): Tagged,
    applied: Option<u64>,
    info: &RequestInfo,
) -> HttpResponse {
    let status = match &reply {
        Response::Empty(status) | Response::Body { status, .. } => *status,
        Response::Stream { .. }
        | Response::List(_)
        | Response::Download(_)
        | Response::EventStream(_) => StatusCode::OK,
    };

    let mut response = with_headers(status);
    if let Some(index) = applied {
        response.insert_header((APPLIED_HEADER, index.to_string()));
    }
    if let Some(tag) = tag {
        response.insert_header((header::ETAG, tag));
        response.insert_header((header::ACCESS_CONTROL_EXPOSE_HEADERS, "etag"));
    }

    let mut response = match reply {
        Response::Empty(_) => response.finish(),
        Response::List(rows) => return respond((rows.into_response(), None), applied, info),
        Response::Body {
            content_type,
            bytes,
            ..
        } => response
            .content_type(HeaderValue::from_static(content_type))
            .body(bytes),
        Response::Stream {
            content_type,
            chunks,
        } => {
            let chunks = chunks.map(Ok::<_, Infallible>);
            response.content_type(content_type).streaming(chunks)
        }
        Response::EventStream(chunks) => {
            response.insert_header(("x-accel-buffering", "no")); // nginx would buffer the events
            let chunks = chunks.map(Ok::<_, Infallible>);
            response.content_type("text/event-stream").streaming(chunks)
        }
        Response::Download(Download { name, chunks }) => {
            let disposition = format!("attachment; filename=\"{name}\"");
            response.insert_header((header::CONTENT_DISPOSITION, disposition));
            response
                .content_type("application/octet-stream")
                .streaming(chunks)
        }
    };

    // HTTP/1.0 has no chunked encoding, so closing the connection ends the body.
    if response.body().size() == BodySize::Stream && info.version < Version::HTTP_11 {
        response.head_mut().no_chunking(true);
        response
            .head_mut()
            .set_connection_type(ConnectionType::Close);
    }
    response
}

/// Encodes an error in a format that the client accepts.
pub(crate) fn error_response(error: &ApiError, info: &RequestInfo) -> HttpResponse {
    let format = info.accept.error(info.content_type.as_deref());
    let body = ErrorBody {
        exception: Some(error.kind.exception().into()),
        message: Some(error.message.to_string()),
        resource: error.resource.clone(),
    };

    let mut response = with_headers(error.kind.status());
    for (name, value) in &error.headers {
        response.insert_header((*name, value.as_str()));
    }

    if error.items.is_some() {
        return response.json(ManifestFailure {
            exception: error.kind.exception(),
            message: &error.message,
            resource: error.resource.as_deref(),
            items: error.items.as_deref(),
        });
    }
    response
        .content_type(format.content_type())
        .body(encode(&body, format))
}
