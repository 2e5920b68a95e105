//! TLS handshakes, and whether a request has come over HTTPS.

use std::any::Any;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use actix_web::HttpRequest;
use actix_web::dev::Extensions;
use actix_web::http::header;
use actix_web::rt::net::TcpStream;
use hearth_base::addresses::Forwarding;
use hearth_base::telemetry::metrics::Bound;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_rustls::server::TlsStream;

use crate::tls::Certificate;

/// How long a client may take for the TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of handshakes in progress on one port. Further connections are closed.
const MAX_HANDSHAKES: usize = 1024;

/// Returns the certificate for the next connection, since it may be replaced at any time.
pub type CertificateSource = Arc<dyn Fn() -> Option<Arc<Certificate>> + Send + Sync>;

/// Performs the handshakes of one port.
pub(crate) struct Handshakes {
    certificate: CertificateSource,
    permits: Semaphore,
}

impl Handshakes {
    pub(crate) fn new(certificate: CertificateSource) -> Self {
        Self {
            certificate,
            permits: Semaphore::new(MAX_HANDSHAKES),
        }
    }

    pub(crate) async fn accept(&self, io: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        let Ok(_permit) = self.permits.try_acquire() else {
            Bound::Connections.hit();
            return Err(io::Error::other("too many TLS handshakes are in progress"));
        };
        let certificate = (self.certificate)();
        let certificate = certificate.ok_or_else(|| io::Error::other("there is no certificate"))?;
        timeout(HANDSHAKE_TIMEOUT, certificate.https_acceptor().accept(io)).await?
    }
}

/// Marks a connection with TLS.
struct Encrypted;

pub(crate) fn mark(io: &dyn Any, data: &mut Extensions) {
    if io.is::<TlsStream<TcpStream>>() {
        data.insert(Encrypted);
    }
}

/// Whether the connection to this node has TLS.
pub fn is_encrypted(request: &HttpRequest) -> bool {
    request.conn_data::<Encrypted>().is_some()
}

/// Whether the client uses HTTPS. `X-Forwarded-Proto` from a trusted proxy decides, and otherwise the
/// connection itself.
pub fn is_secure(forwarding: &Forwarding, request: &HttpRequest) -> bool {
    let peer = request.peer_addr().map(|peer| peer.ip().to_canonical());
    let is_proxy = peer.is_some_and(|peer| forwarding.trusts(peer));
    let mut schemes = request.headers().get_all(header::X_FORWARDED_PROTO);
    match schemes.next_back().filter(|_| is_proxy) {
        Some(scheme) => scheme.as_bytes() == b"https",
        None => is_encrypted(request),
    }
}
