//! TLS certificates for the nodes, derived from the cluster's secret.
//!
//! Operators set one secret instead of managing certificates. PBKDF2 stretches the secret into the
//! key of a certificate authority that exists only in memory. Each node issues its own
//! certificate. Nobody can connect without the secret.
//!
//! A node that knows the secret can claim any name. Names only protect against reused addresses and
//! other clusters.
//!
//! A node gets the time from its peers, so no clock may decide whether it can connect to them. Dates would protect
//! nothing either: a certificate's key never leaves the memory that also holds the authority's.

use std::io;
use std::num::NonZeroU32;
use std::sync::Arc;

use arc_swap::ArcSwap;
use hearth_base::ids::random_bytes;
use hearth_base::secrets::Secret;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SerialNumber,
};
use rustls::client::{ResolvesClientCert, Resumption, WebPkiServerVerifier};
use rustls::crypto::CryptoProvider;
use rustls::crypto::ring as provider;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use rustls::server::{ClientHello, ResolvesServerCert, WebPkiClientVerifier};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, RootCertStore, ServerConfig, SignatureScheme};

use super::any_date::AnyDate;
use super::names::{NodeName, PeerName};

/// In characters.
const SECRET_LEN_MIN: usize = 16;

/// Makes each guess of the secret take about a third of a second.
const PBKDF2_ROUNDS: NonZeroU32 = match NonZeroU32::new(600_000) {
    Some(rounds) => rounds,
    None => NonZeroU32::MIN,
};
/// Separates this key from other uses of the secret.
const PBKDF2_SALT: &[u8] = b"hearth cluster authority 1";
/// The PKCS#8 header that precedes the 32 bytes of an Ed25519 key (RFC 8410).
const PKCS8_PREFIX: [u8; 16] = [
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

#[derive(Debug, thiserror::Error)]
pub enum CredentialsError {
    #[error("the cluster secret must have at least {SECRET_LEN_MIN} characters")]
    SecretTooShort,
    #[error("cannot issue a certificate: {0}")]
    Certificate(String),
}

fn certificate_error(error: impl std::fmt::Display) -> CredentialsError {
    CredentialsError::Certificate(error.to_string())
}

/// The cluster's certificate authority and this node's current certificate.
pub struct Credentials {
    authority: Issuer<'static, KeyPair>,
    roots: Arc<RootCertStore>,
    provider: Arc<CryptoProvider>,
    current: ArcSwap<CertifiedKey>,
    external_keys: Vec<[u8; 32]>,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Credentials").finish_non_exhaustive()
    }
}

impl Credentials {
    /// Derives the authority and issues a first certificate, which names no node. Takes a third of
    /// a second.
    ///
    /// # Errors
    /// See [`CredentialsError`].
    pub fn derive(secret: &Secret) -> Result<Arc<Self>, CredentialsError> {
        Self::derive_accepting(secret, None)
    }

    /// Like [`Credentials::derive`], and also trusts the nodes that use the `other` secret.
    ///
    /// # Errors
    /// See [`CredentialsError`].
    pub fn derive_accepting(
        secret: &Secret,
        other: Option<&Secret>,
    ) -> Result<Arc<Self>, CredentialsError> {
        let seed = authority_seed(secret)?;
        let other_seed = other.map(authority_seed).transpose()?;
        let seeds = std::iter::once(&seed).chain(&other_seed);
        let external_keys = seeds.map(external_key).collect();

        let key = authority_key(&seed)?;
        let other = other_seed.as_ref().map(authority_key).transpose()?;

        let params = authority_params();
        let mut roots = RootCertStore::empty();
        for key in std::iter::once(&key).chain(&other) {
            let certificate = params.self_signed(key).map_err(certificate_error)?;
            roots
                .add(certificate.der().clone())
                .map_err(certificate_error)?;
        }

        let authority = Issuer::new(params, key);
        let current = ArcSwap::from_pointee(issue(&authority, None)?);
        let provider = Arc::new(hearth_base::tls::provider());
        Ok(Arc::new(Self {
            authority,
            roots: Arc::new(roots),
            provider,
            current,
            external_keys,
        }))
    }

    /// A key for other purposes than TLS from each secret that this node trusts, beginning with its own.
    pub fn external_keys(&self) -> &[[u8; 32]] {
        &self.external_keys
    }

    /// Issues a certificate with this name and presents it in all later handshakes.
    ///
    /// # Errors
    /// The certificate cannot be issued.
    pub fn become_node(&self, name: NodeName) -> Result<(), CredentialsError> {
        let certificate = issue(&self.authority, Some(name))?;
        self.current.store(Arc::new(certificate));
        Ok(())
    }

    fn current_certificate(&self) -> Arc<CertifiedKey> {
        self.current.load_full()
    }

    /// The TLS configuration for outgoing connections.
    ///
    /// # Errors
    /// rustls rejects the configuration.
    pub fn client(self: &Arc<Self>) -> io::Result<Arc<ClientConfig>> {
        let verifier = WebPkiServerVerifier::builder_with_provider(
            Arc::clone(&self.roots),
            Arc::clone(&self.provider),
        );
        let verifier = AnyDate(verifier.build().map_err(io::Error::other)?);

        let builder = ClientConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_protocol_versions(&[&rustls::version::TLS13]);
        let builder = builder
            .map_err(io::Error::other)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config =
            builder.with_client_cert_resolver(Arc::new(CertResolver(Arc::clone(self))));
        config.alpn_protocols = vec![b"h2".to_vec()];
        // A resumed TLS session would carry the certificate of the original one, but a node gets a
        // new name when it joins.
        config.resumption = Resumption::disabled();
        Ok(Arc::new(config))
    }

    /// The TLS configuration for incoming connections.
    ///
    /// # Errors
    /// rustls rejects the configuration.
    pub fn server(self: &Arc<Self>) -> io::Result<Arc<ServerConfig>> {
        let verifier = WebPkiClientVerifier::builder_with_provider(
            Arc::clone(&self.roots),
            Arc::clone(&self.provider),
        );
        let verifier = AnyDate(verifier.build().map_err(io::Error::other)?);

        let builder = ServerConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_protocol_versions(&[&rustls::version::TLS13]);
        let builder = builder
            .map_err(io::Error::other)?
            .with_client_cert_verifier(Arc::new(verifier));
        let mut config = builder.with_cert_resolver(Arc::new(CertResolver(Arc::clone(self))));
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Arc::new(config))
    }
}

/// Presents the current certificate in every handshake.
#[derive(Debug)]
struct CertResolver(Arc<Credentials>);

impl ResolvesClientCert for CertResolver {
    fn resolve(&self, _hints: &[&[u8]], _schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.0.current_certificate())
    }

    fn has_certs(&self) -> bool {
        true
    }
}

impl ResolvesServerCert for CertResolver {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.0.current_certificate())
    }
}

/// The node that a verified certificate names.
pub(super) fn node_of(certificate: &CertificateDer<'_>) -> Option<NodeName> {
    let certificate = webpki::EndEntityCert::try_from(certificate).ok()?;
    certificate.valid_dns_names().find_map(NodeName::parse)
}

fn stretch(secret: &Secret) -> [u8; 32] {
    let mut key = [0; 32];
    ring::pbkdf2::derive(
        ring::pbkdf2::PBKDF2_HMAC_SHA256,
        PBKDF2_ROUNDS,
        PBKDF2_SALT,
        secret.expose().as_bytes(),
        &mut key,
    );
    key
}

fn authority_seed(secret: &Secret) -> Result<[u8; 32], CredentialsError> {
    if secret.expose().chars().count() < SECRET_LEN_MIN {
        return Err(CredentialsError::SecretTooShort);
    }
    #[cfg(feature = "testing")]
    let key = crate::key_cache::get_or_derive(secret, stretch);
    #[cfg(not(feature = "testing"))]
    let key = stretch(secret);
    Ok(key)
}

fn external_key(seed: &[u8; 32]) -> [u8; 32] {
    let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, seed);
    let tag = ring::hmac::sign(&key, b"external key");
    std::array::from_fn(|at| tag.as_ref()[at])
}

fn authority_key(seed: &[u8; 32]) -> Result<KeyPair, CredentialsError> {
    let der = [&PKCS8_PREFIX[..], seed].concat();
    KeyPair::from_pkcs8_der_and_sign_algo(&PrivatePkcs8KeyDer::from(der), &rcgen::PKCS_ED25519)
        .map_err(certificate_error)
}

/// Every node must derive the same authority.
fn authority_params() -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params
        .distinguished_name
        .push(DnType::CommonName, "Hearth cluster");
    params.serial_number = Some(SerialNumber::from(1));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params.not_before = rcgen::date_time_ymd(2020, 1, 1);
    params.not_after = rcgen::date_time_ymd(2200, 1, 1);
    params
}

fn issue(
    authority: &Issuer<'static, KeyPair>,
    name: Option<NodeName>,
) -> Result<CertifiedKey, CredentialsError> {
    let names = [Some(PeerName::Member), name.map(PeerName::Node)]
        .into_iter()
        .flatten()
        .map(|name| name.to_string());
    let mut params =
        CertificateParams::new(names.collect::<Vec<_>>()).map_err(certificate_error)?;

    // Releases before 0.7 check these dates.
    params.not_before = rcgen::date_time_ymd(1970, 1, 1);
    params.not_after = rcgen::date_time_ymd(9999, 12, 31);
    params.serial_number = Some(SerialNumber::from(
        random_bytes::<16>().map_err(certificate_error)?.to_vec(),
    ));
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ClientAuth,
        ExtendedKeyUsagePurpose::ServerAuth,
    ];

    let key = KeyPair::generate_for(&rcgen::PKCS_ED25519).map_err(certificate_error)?;
    let certificate = params
        .signed_by(&key, authority)
        .map_err(certificate_error)?;
    let signer = provider::sign::any_eddsa_type(&PrivatePkcs8KeyDer::from(key.serialize_der()))
        .map_err(certificate_error)?;
    Ok(CertifiedKey::new(vec![certificate.der().clone()], signer))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use uuid::Uuid;

    use super::*;

    #[test]
    fn a_short_secret_is_refused() {
        assert!(matches!(
            Credentials::derive(&Secret::new("fifteen letters".to_owned())),
            Err(CredentialsError::SecretTooShort)
        ));
    }

    #[test]
    fn a_certificate_names_its_node_after_it_has_joined() {
        let credentials =
            Credentials::derive(&Secret::new("a secret of a cluster".to_owned())).unwrap();
        assert_eq!(node_of(&credentials.current_certificate().cert[0]), None);
        let name = NodeName {
            cluster: Uuid::from_u128(5),
            node: 3,
        };
        credentials.become_node(name).unwrap();
        assert_eq!(
            node_of(&credentials.current_certificate().cert[0]),
            Some(name)
        );
    }

    #[test]
    fn a_certificate_is_judged_by_its_issuer_and_not_by_its_dates() {
        use rustls::pki_types::UnixTime;
        use rustls::server::danger::ClientCertVerifier;

        let derive = |secret: &str| Credentials::derive(&Secret::new(secret.to_owned())).unwrap();
        let own = derive("a secret of a cluster");
        let other = derive("a secret of another cluster");
        let verifier = WebPkiClientVerifier::builder_with_provider(
            Arc::clone(&own.roots),
            Arc::clone(&own.provider),
        );
        let verifier = AnyDate(verifier.build().unwrap());

        // Releases before 0.7 issue certificates for a few months.
        let mut params = CertificateParams::default();
        params.not_before = rcgen::date_time_ymd(2027, 1, 1);
        params.not_after = rcgen::date_time_ymd(2027, 5, 1);
        let key = KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap();

        for (issuer, is_accepted) in [(&own, true), (&other, false)] {
            let certificate = params.signed_by(&key, &issuer.authority).unwrap();
            for seconds in [0, 1_800_000_000, 9_000_000_000] {
                let now = UnixTime::since_unix_epoch(std::time::Duration::from_secs(seconds));
                let verified = verifier.verify_client_cert(certificate.der(), &[], now);
                assert_eq!(verified.is_ok(), is_accepted, "{seconds}");
            }
        }
    }
}
