//! TLS channel binding data for SASL (RFC 5929, RFC 9266), which a man in the middle cannot
//! reproduce.

use hearth_xml::names;
use ring::digest::{self, Algorithm, SHA256, SHA384, SHA512};
use rustls::pki_types::{AlgorithmIdentifier, alg_id};
use rustls::{ProtocolVersion, ServerConnection};

const EXPORTER_LABEL: &[u8] = b"EXPORTER-Channel-Binding";

names! {
    /// The channel binding types, strongest first.
    BindingType {
        /// Keying material that is unique to the connection (RFC 9266).
        Exporter = "tls-exporter",
        /// The hash of the server's certificate (RFC 5929 §4).
        ServerEndPoint = "tls-server-end-point",
    }
}

/// The channel binding data of a connection.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct ChannelBinding {
    pub kind: BindingType,
    pub data: Vec<u8>,
}

impl std::fmt::Debug for ChannelBinding {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ChannelBinding({})", self.kind.name())
    }
}

/// The channel bindings available on this connection. `end_point` is the hash of the server's
/// certificate.
pub(crate) fn of_connection(
    tls: &ServerConnection,
    end_point: Option<&[u8]>,
) -> Vec<ChannelBinding> {
    let all = [
        (BindingType::Exporter, exporter(tls)),
        (BindingType::ServerEndPoint, end_point.map(<[u8]>::to_vec)),
    ];
    let known = |(kind, data): (_, Option<_>)| data.map(|data| ChannelBinding { kind, data });
    all.into_iter().filter_map(known).collect()
}

/// `tls-exporter` (RFC 9266 §2). Before TLS 1.3 it is only safe with the extended master secret,
/// and rustls does not report whether that was negotiated.
fn exporter(tls: &ServerConnection) -> Option<Vec<u8>> {
    if tls.protocol_version() != Some(ProtocolVersion::TLSv1_3) {
        return None;
    }
    let secret = tls.export_keying_material([0; 32], EXPORTER_LABEL, Some(&[]));
    secret.ok().map(|secret: [u8; 32]| secret.into())
}

/// `tls-server-end-point` of a certificate (RFC 5929 §4.1): its hash under the hash function of its
/// signature algorithm. `None` if clients disagree on the function for that algorithm.
pub(crate) fn end_point(certificate: &[u8]) -> Option<Vec<u8>> {
    let (parts, _) = split_der_element(certificate)?;
    let (_, signature) = split_der_element(parts)?;
    let (algorithm, _) = split_der_element(signature)?;
    let hash = hash_of(algorithm)?;
    Some(digest::digest(hash, certificate).as_ref().to_vec())
}

fn hash_of(signature: &[u8]) -> Option<&'static Algorithm> {
    let is = |one: &AlgorithmIdentifier| one.as_ref() == signature;
    let sha256 = [
        alg_id::ECDSA_SHA256,
        alg_id::RSA_PKCS1_SHA256,
        alg_id::RSA_PSS_SHA256,
    ];
    let sha384 = [
        alg_id::ECDSA_SHA384,
        alg_id::RSA_PKCS1_SHA384,
        alg_id::RSA_PSS_SHA384,
    ];
    let sha512 = [
        alg_id::ECDSA_SHA512,
        alg_id::RSA_PKCS1_SHA512,
        alg_id::RSA_PSS_SHA512,
    ];
    let known = [(sha256, &SHA256), (sha384, &SHA384), (sha512, &SHA512)];
    let found = known.into_iter().find(|(ids, _)| ids.iter().any(is));
    found.map(|(_, hash)| hash)
}

/// Splits off the first DER element. Returns its content and the remaining input.
fn split_der_element(der: &[u8]) -> Option<(&[u8], &[u8])> {
    let ([_tag, size], rest) = der.split_first_chunk::<2>()?;
    // Long form: from 128 up, the low bits give the number of length bytes.
    let (size, rest) = match usize::from(*size) {
        size @ ..128 => (size, rest),
        long => {
            let (bytes, rest) = rest.split_at_checked(long - 128)?;
            let add = |size: usize, byte: &u8| size.checked_mul(256)?.checked_add((*byte).into());
            (bytes.iter().try_fold(0, add)?, rest)
        }
    };
    rest.split_at_checked(size)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Arc;

    use rcgen::{CertificateParams, KeyPair};
    use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
    use rustls::{ClientConfig, RootCertStore, ServerConfig, version};
    use tokio::io::DuplexStream;
    use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};

    use super::*;

    fn certificate(kind: &'static rcgen::SignatureAlgorithm) -> (CertificateDer<'static>, KeyPair) {
        let key = KeyPair::generate_for(kind).unwrap();
        let params = CertificateParams::new(vec!["example.org".to_owned()]).unwrap();
        (params.self_signed(&key).unwrap().der().clone(), key)
    }

    #[test]
    fn the_end_point_hash_follows_the_signature_algorithm() {
        for (kind, hash) in [
            (&rcgen::PKCS_ECDSA_P256_SHA256, Some(&SHA256)),
            (&rcgen::PKCS_ECDSA_P384_SHA384, Some(&SHA384)),
            (&rcgen::PKCS_ED25519, None),
        ] {
            let (der, _) = certificate(kind);
            let expected = hash.map(|hash| digest::digest(hash, &der).as_ref().to_vec());
            assert_eq!(end_point(&der), expected, "{kind:?}");
            for size in [0, 1, 3, 10, 100] {
                assert_eq!(end_point(&der[..size]), None);
            }
        }
        assert_eq!(end_point(&[0x30, 0xff, 1]), None);
        assert_eq!(end_point(&[&[0x30, 0x89][..], &[0xff; 9]].concat()), None);
    }

    /// Both ends of an in-memory TLS connection.
    async fn connected(
        version: &'static rustls::SupportedProtocolVersion,
    ) -> (
        client::TlsStream<DuplexStream>,
        server::TlsStream<DuplexStream>,
    ) {
        let (der, key) = certificate(&rcgen::PKCS_ECDSA_P256_SHA256);
        let mut roots = RootCertStore::empty();
        roots.add(der.clone()).unwrap();
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let client = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[version])
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
        let server = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![der], key)
            .unwrap();
        let name = ServerName::try_from("example.org").unwrap();
        let (here, there) = tokio::io::duplex(64 * 1024);
        let client = TlsConnector::from(Arc::new(client)).connect(name, here);
        let server = TlsAcceptor::from(Arc::new(server)).accept(there);
        let (client, server) = tokio::join!(client, server);
        (client.unwrap(), server.unwrap())
    }

    #[tokio::test]
    async fn both_sides_derive_the_same_binding() {
        let (client, server) = connected(&version::TLS13).await;
        let (client, server) = (client.get_ref().1, server.get_ref().1);
        let own = client.export_keying_material([0; 32], b"EXPORTER-Channel-Binding", None);
        let found = of_connection(server, Some(b"hash"));
        let kinds = found.iter().map(|one| one.kind.name());
        let all = ["tls-exporter", "tls-server-end-point"];
        assert_eq!(kinds.collect::<Vec<_>>(), all);
        assert_eq!(found[0].data, own.unwrap());
        let (_client, other) = connected(&version::TLS13).await;
        let other = of_connection(other.get_ref().1, None);
        assert_ne!(other[0].data, found[0].data);
    }

    #[tokio::test]
    async fn tls_1_2_only_offers_the_end_point_binding() {
        let (_client, server) = connected(&version::TLS12).await;
        let server = server.get_ref().1;
        let found = of_connection(server, Some(b"hash"));
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].kind, BindingType::ServerEndPoint);
        assert!(of_connection(server, None).is_empty());
    }
}
