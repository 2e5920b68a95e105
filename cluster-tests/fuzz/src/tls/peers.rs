//! The TLS settings of the client and the server.

use std::sync::{Arc, LazyLock};

use rustls::crypto::ring::{cipher_suite, kx_group};
use rustls::pki_types::PrivateKeyDer;
use rustls::server::NoServerSessionStorage;
use rustls::{ClientConfig, ClientConnection, RootCertStore, ServerConfig};

const DOMAIN: &str = "example.org";

/// Ed25519 signatures have a fixed length, so an offset in a script means the same in every run.
static SERVER: LazyLock<(ServerConfig, RootCertStore)> = LazyLock::new(|| {
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap();
    let mut params = rcgen::CertificateParams::new(vec![DOMAIN.to_owned()]).unwrap();
    params.serial_number = Some(1_u64.into());
    let certificate = params.self_signed(&key).unwrap().der().clone();
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone()).unwrap();
    let mut provider = hearth_base::tls::provider();
    provider.kx_groups = vec![kx_group::X25519];
    let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
    let mut config = ServerConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certificate], key)
        .unwrap();
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    (config, roots)
});

pub(super) fn server() -> ServerConfig {
    SERVER.0.clone()
}

/// An odd `retry` causes a HelloRetryRequest in TLS 1.3, and an odd `fragment` limits the size of
/// the client's records.
pub(super) fn client([suite, retry, fragment]: [u8; 3]) -> ClientConnection {
    let suites = [
        cipher_suite::TLS13_AES_128_GCM_SHA256,
        cipher_suite::TLS13_AES_256_GCM_SHA384,
        cipher_suite::TLS13_CHACHA20_POLY1305_SHA256,
        cipher_suite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
        cipher_suite::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
        cipher_suite::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
    ];
    let suite = suites[usize::from(suite) % suites.len()];
    let mut provider = hearth_base::tls::provider();
    provider.cipher_suites = vec![suite];
    if retry % 2 == 1 {
        provider.kx_groups = vec![kx_group::SECP256R1, kx_group::X25519];
    }
    let mut config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_protocol_versions(&[suite.version()])
        .unwrap()
        .with_root_certificates(SERVER.1.clone())
        .with_no_client_auth();
    config.max_fragment_size = (fragment % 2 == 1).then_some(usize::from(fragment).max(32));
    let mut client = ClientConnection::new(Arc::new(config), DOMAIN.try_into().unwrap()).unwrap();
    client.set_buffer_limit(None);
    client
}
