//! TLS channel binding data for SASL (RFC 5929, RFC 9266), which a man in the middle cannot
//! reproduce.

use std::sync::{Arc, OnceLock};

use hearth_xml::names;
use ring::digest::{self, Algorithm, SHA256, SHA384, SHA512};
use rustls::crypto::tls13::OkmBlock;
use rustls::pki_types::{AlgorithmIdentifier, alg_id};
use rustls::{KeyLog, ServerConfig, SupportedCipherSuite, Tls13CipherSuite};

const EXPORTER_LABEL: &[u8] = b"EXPORTER-Channel-Binding";
/// The length of `tls-exporter`, in bytes.
const EXPORTER_LENGTH: usize = 32;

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

/// The channel bindings available on a connection, given the data of each type.
pub(crate) fn of_connection(
    exporter: Option<Vec<u8>>,
    end_point: Option<Vec<u8>>,
) -> Vec<ChannelBinding> {
    let all = [
        (BindingType::Exporter, exporter),
        (BindingType::ServerEndPoint, end_point),
    ];
    let known = |(kind, data): (_, Option<_>)| data.map(|data| ChannelBinding { kind, data });
    all.into_iter().filter_map(known).collect()
}

/// The `exporter_master_secret` of one TLS 1.3 connection. The unbuffered API of rustls does not
/// export keying material, and reveals this secret only to a [`KeyLog`].
pub struct ExporterSecret(OnceLock<OkmBlock>);

impl ExporterSecret {
    /// Receives the secret of the handshake that uses `config`, which must be the only one.
    pub fn capture(config: &mut ServerConfig) -> Arc<Self> {
        let secret = Arc::new(Self(OnceLock::new()));
        config.key_log = Arc::<Self>::clone(&secret);
        secret
    }

    /// `tls-exporter` (RFC 9266 §2, RFC 8446 §7.5). Before TLS 1.3 it is only safe with the
    /// extended master secret, and rustls does not report whether that was negotiated.
    pub fn binding(&self, suite: Option<SupportedCipherSuite>) -> Option<Vec<u8>> {
        let (secret, suite) = (self.0.get()?, suite?.tls13()?);
        let derived = expand_label(suite, secret, EXPORTER_LABEL, secret.as_ref().len())?;
        let binding = expand_label(suite, &derived, b"exporter", EXPORTER_LENGTH)?;
        Some(binding.as_ref().to_vec())
    }
}

impl KeyLog for ExporterSecret {
    fn log(&self, label: &str, _client_random: &[u8], secret: &[u8]) {
        if self.will_log(label) {
            self.0.get_or_init(|| OkmBlock::new(secret));
        }
    }

    fn will_log(&self, label: &str) -> bool {
        label == "EXPORTER_SECRET"
    }
}

impl std::fmt::Debug for ExporterSecret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ExporterSecret")
    }
}

/// `HKDF-Expand-Label(secret, label, Hash(""), length)` (RFC 8446 §7.1), for at most one block.
fn expand_label(
    suite: &Tls13CipherSuite,
    secret: &OkmBlock,
    label: &[u8],
    length: usize,
) -> Option<OkmBlock> {
    const PREFIX: &[u8] = b"tls13 ";
    let context = suite.common.hash_provider.hash(&[]);
    let context: &[u8] = context.as_ref();
    let info: [&[u8]; 6] = [
        &u16::try_from(length).ok()?.to_be_bytes(),
        &[u8::try_from(PREFIX.len() + label.len()).ok()?],
        PREFIX,
        label,
        &[u8::try_from(context.len()).ok()?],
        context,
    ];
    let expander = suite.hkdf_provider.expander_for_okm(secret);
    let block = expander.expand_block(&info);
    block.as_ref().get(..length).map(OkmBlock::new)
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
    use rcgen::{CertificateParams, KeyPair};
    use rustls::crypto::ring::cipher_suite;
    use rustls::pki_types::CertificateDer;
    use rustls::{SupportedProtocolVersion, version};

    use super::*;
    use crate::foundations::connection::tls_stream::tests::{Client, configs, connect};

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

    /// A client, and the bindings that its server has found. The server supports only `suite`.
    async fn connected(
        version: &'static SupportedProtocolVersion,
        suite: SupportedCipherSuite,
    ) -> (Client, Vec<ChannelBinding>) {
        let (client, all_suites) = configs(version);
        let mut provider = hearth_base::tls::provider();
        provider.cipher_suites = vec![suite];
        let mut server = ServerConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(&[version])
            .unwrap()
            .with_no_client_auth()
            .with_cert_resolver(all_suites.cert_resolver);
        let secret = ExporterSecret::capture(&mut server);
        let (client, server) = connect(client, server).await;
        let exporter = secret.binding(server.cipher_suite());
        (client, of_connection(exporter, Some(b"hash".to_vec())))
    }

    #[tokio::test]
    async fn both_sides_derive_the_same_binding() {
        for suite in [
            cipher_suite::TLS13_AES_128_GCM_SHA256,
            cipher_suite::TLS13_AES_256_GCM_SHA384,
            cipher_suite::TLS13_CHACHA20_POLY1305_SHA256,
        ] {
            let (client, found) = connected(&version::TLS13, suite).await;
            let client = client.get_ref().1;
            let own = client.export_keying_material([0; 32], b"EXPORTER-Channel-Binding", None);
            let kinds = found.iter().map(|one| one.kind.name());
            let all = ["tls-exporter", "tls-server-end-point"];
            assert_eq!(kinds.collect::<Vec<_>>(), all);
            assert_eq!(found[0].data, own.unwrap());
            let (_client, other) = connected(&version::TLS13, suite).await;
            assert_ne!(other[0].data, found[0].data);
        }
    }

    #[tokio::test]
    async fn tls_1_2_only_offers_the_end_point_binding() {
        let suite = cipher_suite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256;
        let (_client, found) = connected(&version::TLS12, suite).await;
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].kind, BindingType::ServerEndPoint);
        assert!(of_connection(None, None).is_empty());
    }
}
