//! TLS with other servers.
//!
//! The handshake proves only that the peer has the key of its certificate. The certificate is checked
//! afterwards, against the XMPP domain that the stream is about. In both directions it needs to be valid
//! only for servers, because public CAs no longer issue certificates for clients.

use std::io;
use std::sync::Arc;

use hearth_http::tls::Certificate;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    ServerConfig, SignatureScheme,
};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::dns::ascii;
use crate::foundations::connection::transport::ClientSocket;

/// The ALPN protocol of direct TLS (XEP-0368).
const ALPN: &[u8] = b"xmpp-server";

/// The certificates that a peer has presented, its own first.
pub(super) type Chain = Vec<CertificateDer<'static>>;

pub(super) struct Tls {
    provider: Arc<CryptoProvider>,
    trust: Arc<WebPkiServerVerifier>,
}

impl Tls {
    pub(super) fn new(roots: RootCertStore) -> Result<Self, String> {
        let provider = Arc::new(hearth_base::tls::provider());
        let trust =
            WebPkiServerVerifier::builder_with_provider(roots.into(), Arc::clone(&provider));
        let trust = trust.build().map_err(|error| error.to_string())?;
        Ok(Self { provider, trust })
    }

    fn deferred(&self) -> Arc<DeferredVerifier> {
        Arc::new(DeferredVerifier(Arc::clone(&self.trust)))
    }

    pub(super) async fn connect(
        &self,
        socket: TcpStream,
        own: &Certificate,
        domain: &str,
        is_direct: bool,
    ) -> io::Result<(ClientSocket, Chain)> {
        let mut config = ClientConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_safe_default_protocol_versions()
            .map_err(io::Error::other)?
            .dangerous()
            .with_custom_certificate_verifier(self.deferred())
            .with_client_cert_resolver(own.resolver());
        config.alpn_protocols = alpn(is_direct);
        let name = server_name(domain).map_err(io::Error::other)?;
        let connected = TlsConnector::from(Arc::new(config)).connect(name, socket);
        Ok(with_chain(connected.await?.into()))
    }

    pub(super) async fn accept(
        &self,
        socket: TcpStream,
        own: &Certificate,
        is_direct: bool,
    ) -> io::Result<(ClientSocket, Chain)> {
        let mut config = ServerConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_safe_default_protocol_versions()
            .map_err(io::Error::other)?
            .with_client_cert_verifier(self.deferred())
            .with_cert_resolver(own.resolver());
        config.alpn_protocols = alpn(is_direct);
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        let accepted = TlsAcceptor::from(Arc::new(config)).accept(socket);
        Ok(with_chain(accepted.await?.into()))
    }

    /// Checks that a chain is trusted and names a domain. The error completes "its certificate …".
    pub(super) fn verify(&self, chain: &Chain, domain: &str) -> Result<(), String> {
        let (leaf, intermediates) = chain.split_first().ok_or("is missing")?;
        let name = server_name(domain)?;
        match self
            .trust
            .verify_server_cert(leaf, intermediates, &name, &[], UnixTime::now())
        {
            Ok(_) => Ok(()),
            Err(Error::InvalidCertificate(defect)) => Err(match defect {
                CertificateError::UnknownIssuer => "is not signed by a trusted CA".into(),
                CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
                    "has expired".into()
                }
                CertificateError::NotValidForName
                | CertificateError::NotValidForNameContext { .. } => {
                    format!("does not name {domain}")
                }
                other => format!("is invalid: {other}"),
            }),
            Err(error) => Err(format!("is invalid: {error}")),
        }
    }
}

fn alpn(is_direct: bool) -> Vec<Vec<u8>> {
    is_direct.then(|| ALPN.to_vec()).into_iter().collect()
}

fn server_name(domain: &str) -> Result<ServerName<'static>, String> {
    let name = ascii(domain).and_then(|name| name.try_into().ok());
    name.ok_or_else(|| format!("cannot name {domain}"))
}

fn with_chain(stream: TlsStream<TcpStream>) -> (ClientSocket, Chain) {
    let chain = stream
        .get_ref()
        .1
        .peer_certificates()
        .unwrap_or_default()
        .to_vec();
    (ClientSocket::Server(Box::new(stream)), chain)
}

/// Verifies the signatures of the handshake, and leaves the certificate to [`Tls::verify`].
#[derive(Debug)]
struct DeferredVerifier(Arc<WebPkiServerVerifier>);

/// The part that is the same for both sides.
macro_rules! verify_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            leaf: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            self.0.verify_tls12_signature(message, leaf, signature)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            leaf: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            self.0.verify_tls13_signature(message, leaf, signature)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.0.supported_verify_schemes()
        }
    };
}

impl ServerCertVerifier for DeferredVerifier {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures!();
}

impl ClientCertVerifier for DeferredVerifier {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    verify_signatures!();
}
