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

use super::headers::{OF_FILE, Wanted, disposition, tag, wanted};
use super::{id, refuse};

pub async fn answer(service: &Service, request: &HttpRequest) -> HttpResponse {
    let absent = || {
        refuse(
            StatusCode::NOT_FOUND,
            "The file does not exist or has expired",
        )
    };
    let Some(id) = id(request) else {
        return absent();
    };
    let file = match service.find_file(&id).await {
        Ok(Some(file)) => file,
        Ok(None) => return absent(),
        Err(error) => return refuse(StatusCode::SERVICE_UNAVAILABLE, error),
    };
    let tag = tag(&file);
    let known = text(request, header::IF_NONE_MATCH).unwrap_or_default();
    if known == "*" || known.split(',').any(|known| known.trim() == tag) {
        let mut response = HttpResponse::NotModified();
        return response.insert_header((header::ETAG, tag)).finish();
    }
    // A range is useless to a client whose other ranges come from a different file.
    let is_same = text(request, header::IF_RANGE).is_none_or(|known| known == tag);
    let range = text(request, header::RANGE).filter(|_| is_same);
    let (mut response, part) = match wanted(range, file.size) {
        Wanted::All => (HttpResponse::Ok(), 0..file.size),
        Wanted::Part(part) => {
            let said = format!("bytes {}-{}/{}", part.start, part.end - 1, file.size);
            let mut response = HttpResponse::PartialContent();
            response.insert_header((header::CONTENT_RANGE, said));
            (response, part)
        }
        Wanted::None => {
            let said = (header::CONTENT_RANGE, format!("bytes */{}", file.size));
            let mut response = HttpResponse::RangeNotSatisfiable();
            return response.insert_header(said).finish();
        }
    };
    for one in OF_FILE {
        response.insert_header(one);
    }
    response
        .insert_header((header::ETAG, tag))
        .insert_header((header::CONTENT_TYPE, &*file.kind))
        .insert_header((header::CONTENT_DISPOSITION, disposition(&file)));
    let length = part.end - part.start;
    if *request.method() == Method::HEAD {
        let nothing = stream::empty::<io::Result<Bytes>>();
        return response.no_chunking(length).streaming(nothing);
    }
    match service.read_file(&file, part.start, length).await {
        Ok(pieces) => {
            let pieces = pieces.inspect_ok(|piece| FILES_SENT.add(piece.len() as u64));
            response.body(SizedStream::new(length, pieces))
        }
        Err(_) => {
            let why = "No node that stores this file is currently reachable";
            refuse(StatusCode::SERVICE_UNAVAILABLE, why)
        }
    }
}

fn text(request: &HttpRequest, name: impl AsHeaderName) -> Option<&str> {
    request.headers().get(name)?.to_str().ok()
}
