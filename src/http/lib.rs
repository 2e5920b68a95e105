//! The HTTP server: one port or Unix socket shared by several services.
//!
//! Each service handles its own paths and knows nothing of the others, so the REST API, the metrics
//! and other protocols over HTTP can share one address.
//!
//! ```text
//! server          listens, enforces limits, and routes each request to its service
//! thread          the thread that runs the actix system of a server
//! span            traces a request and echoes its id
//! encryption      TLS handshakes; whether a request has come over HTTPS
//! forwarded       what a trusted proxy says about the requested URL
//! tls             the node's certificates: loading, reloading, precedence and expiry
//! local           the Unix socket, authenticated by peer credentials
//! connections     closes idle connections; the connection limit and its reserve for probes
//! body, reading   request and response bodies; reading one within size and time limits
//! body_budget     reads bodies from parties that have not logged in, within the memory budget
//! stream          rewrites bytes between the socket and the HTTP parser
//! read_ahead      bounds what the HTTP parser buffers
//! target          percent-encodes what clients leave unescaped in the request target
//! refusal         explains the error responses that actix-http sends on its own
//! trust           the CA certificates for outgoing HTTPS requests
//! ```

mod body;
mod body_budget;
mod connections;
mod encryption;
mod forwarded;
pub mod local;
mod read_ahead;
pub mod reading;
mod refusal;
mod server;
mod span;
mod stream;
mod target;
#[cfg(test)]
mod tests;
mod thread;
pub mod tls;
pub mod trust;

use actix_web::http::header;
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
pub use body_budget::{has_body, read_anonymous, reserve_body};
pub use connections::Connections;
pub use encryption::{CertificateSource, is_encrypted, is_secure};
pub use forwarded::{forwarded_header, path_prefix};
use futures_util::future::LocalBoxFuture;
pub use local::LocalUser;
pub use server::{Listener, Server, Settings};
pub use span::HttpSpan;
pub use stream::disconnected;

/// A service that handles some paths of a [`Server`].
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
