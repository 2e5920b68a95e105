//! What the handlers share: the parts of a file's URL, and error responses.

use actix_web::http::{StatusCode, header};
use actix_web::{HttpRequest, HttpResponse};
use hearth_state::files::FileId;

/// The file id in the request path. The file name that follows it is only for display.
pub(crate) fn id(request: &HttpRequest) -> Option<FileId> {
    let id = request.path().split('/').nth(1)?;
    id.parse().ok()
}

/// The slot's token in `/<id>/<name>/<token>`, the PUT URL for clients that send no headers.
pub(crate) fn token_in_path(request: &HttpRequest) -> Option<&str> {
    request.path().split('/').nth(3)
}

/// A plain text error response, for users who read their client's log.
pub(crate) fn error_response(status: StatusCode, reason: impl std::fmt::Display) -> HttpResponse {
    let mut response = HttpResponse::build(status);
    if status == StatusCode::SERVICE_UNAVAILABLE {
        response.insert_header((header::RETRY_AFTER, 5));
    }
    let text = (header::CONTENT_TYPE, "text/plain; charset=utf-8");
    response.insert_header(text).body(format!("{reason}\n"))
}
