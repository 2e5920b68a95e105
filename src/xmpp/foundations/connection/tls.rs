//! TLS handshakes with XMPP clients.

use std::io;
use std::sync::Arc;

use hearth_http::tls::{Certificate, Purpose};
use hearth_service::Service;
use tokio::net::TcpStream;

use super::channel_binding::{self, ChannelBinding, ExporterSecret};
use super::tls_stream::TlsStream;

/// The ALPN protocol of direct TLS (XEP-0368).
const ALPN: &[u8] = b"xmpp-client";

/// Accepts one connection. The handshake and the channel binding use the same certificate, even if
/// it is replaced meanwhile.
pub(crate) struct Acceptor {
    certificate: Option<Arc<Certificate>>,
    alpn: &'static [&'static [u8]],
}

impl Acceptor {
    pub(crate) fn for_starttls(service: &Service) -> Self {
        Self {
            certificate: service.certificates.current(Purpose::Xmpp),
            alpn: &[],
        }
    }

    pub(crate) fn for_direct(service: &Service) -> Self {
        Self {
            alpn: &[ALPN],
            ..Self::for_starttls(service)
        }
    }

    /// Performs the TLS handshake. Also returns the connection's channel bindings.
    ///
    /// # Errors
    /// The handshake fails, or the client disconnects.
    pub(crate) async fn accept(
        &self,
        socket: TcpStream,
    ) -> io::Result<(Box<TlsStream<TcpStream>>, Vec<ChannelBinding>)> {
        let certificate = self.certificate.as_ref();
        let certificate = certificate.ok_or_else(|| io::Error::other("there is no certificate"))?;

        let mut config = certificate.server_config(self.alpn);
        let secret = ExporterSecret::capture(&mut config);
        let socket = TlsStream::accept(socket, Arc::new(config)).await?;

        let exporter = secret.binding(socket.cipher_suite());
        let end_point = channel_binding::end_point(certificate.leaf());
        let bindings = channel_binding::of_connection(exporter, end_point);
        Ok((socket, bindings))
    }
}
