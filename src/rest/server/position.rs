//! `Hearth-Position`: the change feed position from which a client continues after reading a list.

use actix_web::HttpResponse;
use actix_web::http::header::{ACCESS_CONTROL_EXPOSE_HEADERS, HeaderName, HeaderValue};
use hearth_base::position::Position;

const HEADER: HeaderName = HeaderName::from_static("hearth-position");

/// Sets the header to the position that the response reflects. It is only sent to clients that use
/// a feature that Openfire lacks, so that responses to Openfire clients stay identical.
pub(crate) fn set_header(response: &mut HttpResponse, position: Position) {
    let headers = response.headers_mut();
    if let Ok(value) = HeaderValue::from_str(&position.to_string()) {
        headers.insert(HEADER, value);
        headers.append(
            ACCESS_CONTROL_EXPOSE_HEADERS,
            HeaderValue::from_name(HEADER),
        );
    }
}
