//! Security headers for console responses.

use actix_web::HttpResponse;
use actix_web::HttpResponseBuilder;
use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderName};

/// Allows only same-origin resources, and no inline scripts or styles.
const CSP: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    connect-src 'self'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'";

/// A response that other sites cannot read or frame, and that leaks no referrer.
pub(crate) fn response(status: StatusCode) -> HttpResponseBuilder {
    const HEADERS: [(HeaderName, &str); 6] = [
        (header::CONTENT_SECURITY_POLICY, CSP),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::X_FRAME_OPTIONS, "DENY"),
        // With `no-referrer`, browsers would send `Origin: null` on form submissions.
        (header::REFERRER_POLICY, "same-origin"),
        (header::CACHE_CONTROL, "no-store"),
        (
            HeaderName::from_static("cross-origin-opener-policy"),
            "same-origin",
        ),
    ];
    let mut response = HttpResponse::build(status);
    for header in HEADERS {
        response.insert_header(header);
    }
    response
}

/// Redirects to a console page.
pub(crate) fn redirect(to: &str) -> HttpResponseBuilder {
    let mut response = response(StatusCode::SEE_OTHER);
    response.insert_header((header::LOCATION, to));
    response
}

pub(crate) fn html(mut response: HttpResponseBuilder, page: String) -> HttpResponse {
    response.content_type("text/html; charset=utf-8").body(page)
}
