//! File download. Knowing the URL is sufficient authorization.

use std::io;

use actix_web::body::SizedStream;
use actix_web::http::header::{self, AsHeaderName};
use actix_web::http::{Method, StatusCode};
use actix_web::{HttpRequest, HttpResponse};
use bytes::Bytes;
use futures_util::{TryStreamExt, stream};
use hearth_base::telemetry::metrics::xmpp::FILES_SENT;
use hearth_service::Service;

use super::headers::{FILE_HEADERS, RequestedRange, disposition, etag, parse_range};
use super::request::{error_response, id};

pub(crate) async fn handle(service: &Service, request: &HttpRequest) -> HttpResponse {
    let not_found = || {
        error_response(
            StatusCode::NOT_FOUND,
            "The file does not exist or has expired",
        )
    };
    let Some(id) = id(request) else {
        return not_found();
    };
    let file = match service.files.find_file(&id).await {
        Ok(Some(file)) => file,
        Ok(None) => return not_found(),
        Err(error) => return error_response(StatusCode::SERVICE_UNAVAILABLE, error),
    };
    let tag = etag(&file);
    let known = header_value(request, header::IF_NONE_MATCH).unwrap_or_default();
    if known == "*" || known.split(',').any(|known| known.trim() == tag) {
        let mut response = HttpResponse::NotModified();
        return response.insert_header((header::ETAG, tag)).finish();
    }
    // A range is useless to a client whose other ranges come from a different file.
    let is_same = header_value(request, header::IF_RANGE).is_none_or(|known| known == tag);
    let range = header_value(request, header::RANGE).filter(|_| is_same);
    let (mut response, part) = match parse_range(range, file.size) {
        RequestedRange::All => (HttpResponse::Ok(), 0..file.size),
        RequestedRange::Part(part) => {
            let content_range = format!("bytes {}-{}/{}", part.start, part.end - 1, file.size);
            let mut response = HttpResponse::PartialContent();
            response.insert_header((header::CONTENT_RANGE, content_range));
            (response, part)
        }
        RequestedRange::Unsatisfiable => {
            let content_range = (header::CONTENT_RANGE, format!("bytes */{}", file.size));
            let mut response = HttpResponse::RangeNotSatisfiable();
            return response.insert_header(content_range).finish();
        }
    };
    for one in FILE_HEADERS {
        response.insert_header(one);
    }
    response
        .insert_header((header::ETAG, tag))
        .insert_header((header::CONTENT_TYPE, &*file.media_type))
        .insert_header((header::CONTENT_DISPOSITION, disposition(&file)));
    let length = part.end - part.start;
    if *request.method() == Method::HEAD {
        let nothing = stream::empty::<io::Result<Bytes>>();
        return response.no_chunking(length).streaming(nothing);
    }
    match service.files.read_file(&file, part.start, length).await {
        Ok(chunks) => {
            let chunks = chunks.inspect_ok(|chunk| FILES_SENT.add(chunk.len() as u64));
            response.body(SizedStream::new(length, chunks))
        }
        Err(_) => {
            let reason = "No node that stores this file is currently reachable";
            error_response(StatusCode::SERVICE_UNAVAILABLE, reason)
        }
    }
}

fn header_value(request: &HttpRequest, name: impl AsHeaderName) -> Option<&str> {
    request.headers().get(name)?.to_str().ok()
}
