//! The interface between the server and the protocols that it serves.

use actix_web::http::header;
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::LocalBoxFuture;

/// A service that handles some paths of a [`Server`](crate::Server).
///
/// To upgrade the connection, as WebSocket does, it responds with 101 and a streaming body, and
/// keeps reading the payload.
pub trait HttpService: Send + Sync {
    /// Whether the service handles this path. The first one that does gets the request.
    fn serves(&self, path: &str) -> bool;

    fn handle(&self, request: HttpRequest, payload: Payload) -> LocalBoxFuture<'_, HttpResponse>;

    /// Whether this path monitors the node, so that it is served even at the connection limit.
    fn is_probe(&self, _path: &str) -> bool {
        false
    }

    /// The response to any other request beyond that limit.
    fn overloaded(&self, _request: &HttpRequest) -> HttpResponse {
        HttpResponse::ServiceUnavailable()
            .insert_header((header::RETRY_AFTER, "1"))
            .content_type("text/plain")
            .body("This node has too many connections.")
    }

    /// The response to a request whose handler has panicked.
    fn internal_error(&self, _request: &HttpRequest) -> HttpResponse {
        HttpResponse::InternalServerError()
            .content_type("text/plain")
            .body("An internal error has ended this request. The node's log has the details.\n")
    }
}
