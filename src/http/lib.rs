//! The HTTP server: one port or Unix socket shared by several services.
//!
//! Each service handles its own paths and knows nothing of the others, so the REST API, the metrics
//! and other protocols over HTTP can share one address.
//!
//! ```text
//! server          listens, enforces limits, and routes each request to its service
//! service         what a service implements
//! thread          the thread that runs the actix system of a server
//! span            traces a request and echoes its id
//! encryption      TLS handshakes; whether a request has come over HTTPS
//! forwarded       what a trusted proxy says about the client and the requested URL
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
mod service;
mod span;
mod stream;
mod target;
#[cfg(test)]
mod tests;
mod thread;
pub mod tls;
pub mod trust;

pub use body_budget::{has_body, read_anonymous, reserve_body};
pub use connections::Connections;
pub use encryption::{CertificateSource, is_encrypted, is_secure};
pub use forwarded::{client_address, forwarded_header, path_prefix};
pub use local::LocalUser;
pub use server::{Listener, Server, Settings};
pub use service::HttpService;
pub use span::HttpSpan;
pub use stream::disconnected;
