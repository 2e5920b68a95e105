//! Writes answers and errors as HTTP responses.

use std::convert::Infallible;

use actix_web::body::{BodySize, MessageBody};
use actix_web::http::header::{self, HeaderName};
use actix_web::http::{ConnectionType, StatusCode, Version};
use actix_web::{HttpRequest, HttpResponse, HttpResponseBuilder};
use futures_util::StreamExt;

use super::conditions::Tagged;
use crate::actions::backup::Download;
use crate::rest::entities::{ErrorBody, encode};
use crate::rest::request::Answer;
use crate::rest::request::error::ApiError;
use crate::rest::request::negotiation::Accept;

/// The log index up to which a local read is good.
const APPLIED: HeaderName = HeaderName::from_static("x-hearth-applied");

/// What of a request decides the form of its answer.
pub struct Heads {
    pub path: String,
    pub accept: Accept,
    pub content_type: Option<String>,
    version: Version,
}

impl Heads {
    pub fn of(request: &HttpRequest) -> Self {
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

    /// Whether the body is a table in CSV.
    pub fn has_table(&self) -> bool {
        let kind = self.content_type.as_deref().unwrap_or_default();
        kind.trim_start()
            .to_ascii_lowercase()
            .starts_with("text/csv")
    }
}

/// A response with the headers that every answer of the API has.
pub fn with_headers(status: StatusCode) -> HttpResponseBuilder {
    const HEADERS: [(HeaderName, &str); 5] = [
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
        (
            header::ACCESS_CONTROL_ALLOW_HEADERS,
            "origin, content-type, accept, authorization, if-match, if-none-match, idempotency-key, x-hearth-consistency, last-event-id",
        ),
        (
            header::ACCESS_CONTROL_ALLOW_METHODS,
            "GET, POST, PUT, DELETE, OPTIONS, HEAD",
        ),
        (header::ACCESS_CONTROL_MAX_AGE, "3600"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    let mut response = HttpResponse::build(status);
    for (name, value) in HEADERS {
        response.insert_header((name, header::HeaderValue::from_static(value)));
    }
    response
}

/// `applied` is the log index that a local read shows.
pub fn respond((answer, tag): Tagged, applied: Option<u64>, heads: &Heads) -> HttpResponse {
    let status = match &answer {
        Answer::Empty(status) | Answer::Body { status, .. } => *status,
        Answer::Stream { .. } | Answer::List(_) | Answer::Download(_) | Answer::Live(_) => {
            StatusCode::OK
        }
    };
    let mut response = with_headers(status);
    if let Some(index) = applied {
        response.insert_header((APPLIED, index.to_string()));
    }
    if let Some(tag) = tag {
        response.insert_header((header::ETAG, tag));
        response.insert_header((header::ACCESS_CONTROL_EXPOSE_HEADERS, "etag"));
    }
    let mut response = match answer {
        Answer::Empty(_) => response.finish(),
        Answer::List(rows) => return respond((rows.into_answer(), None), applied, heads),
        Answer::Body {
            content_type,
            bytes,
            ..
        } => response.content_type(content_type).body(bytes),
        Answer::Stream {
            content_type,
            pieces,
        } => {
            let pieces = pieces.map(Ok::<_, Infallible>);
            response.content_type(content_type).streaming(pieces)
        }
        Answer::Live(pieces) => {
            response.insert_header(("x-accel-buffering", "no")); // nginx would keep events back
            let pieces = pieces.map(Ok::<_, Infallible>);
            response.content_type("text/event-stream").streaming(pieces)
        }
        Answer::Download(Download { name, parts }) => {
            let named = format!("attachment; filename=\"{name}\"");
            response.insert_header((header::CONTENT_DISPOSITION, named));
            response
                .content_type("application/octet-stream")
                .streaming(parts)
        }
    };
    // HTTP/1.0 has no chunks: the body ends with the connection.
    if response.body().size() == BodySize::Stream && heads.version < Version::HTTP_11 {
        response.head_mut().no_chunking(true);
        response
            .head_mut()
            .set_connection_type(ConnectionType::Close);
    }
    response
}

/// An error in the form that the client can read.
pub fn refuse(error: &ApiError, heads: &Heads) -> HttpResponse {
    let format = heads.accept.error(heads.content_type.as_deref());
    let body = ErrorBody {
        exception: Some(error.exception.into()),
        message: Some(error.message.to_string()),
        resource: error.resource.clone(),
    };
    let mut response = with_headers(error.status);
    if let Some(allow) = &error.allow {
        response.insert_header((header::ALLOW, allow.as_str()));
    }
    if let Some(seconds) = error.retry_after {
        response.insert_header((header::RETRY_AFTER, seconds.to_string()));
    }
    for (name, value) in error.headers.iter() {
        response.insert_header((*name, value.as_str()));
    }
    response
        .content_type(format.content_type())
        .body(encode(&body, format))
}
