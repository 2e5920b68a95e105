//! A certificate chain with its private key: parsing, validity and names.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Domain;
use hearth_base::telemetry::health::expires_soon;
use rustls::crypto::ring as provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ServerConfig, version};
use tokio_rustls::TlsAcceptor;
use webpki::{EndEntityCert, KeyUsage};

use super::problem::{CertificateProblem, Origin, PemError};

const HTTP_ALPN: &[u8] = b"http/1.1";

/// A certificate that a server can present. It has no `Debug`, because it holds the private key.
pub struct Certificate {
    leaf: CertificateDer<'static>,
    config: ServerConfig,
    origin: Origin,
}

impl Certificate {
    /// Parses a chain, which starts with the server's certificate, and its private key.
    ///
    /// # Errors
    /// Either is malformed, or the key is unsupported or does not match the certificate.
    pub fn from_pem(chain: &[u8], key: &[u8], origin: Origin) -> Result<Self, PemError> {
        let chain = CertificateDer::pem_slice_iter(chain).collect::<Result<Vec<_>, _>>();
        let chain = chain.map_err(|_| PemError::NoCertificate)?;
        let leaf = chain.first().cloned().ok_or(PemError::NoCertificate)?;
        let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| PemError::NoKey)?;
        let provider = provider::default_provider();
        let key = provider.key_provider.load_private_key(key);
        let certified = CertifiedKey::new(chain, key.map_err(|_| PemError::UnsupportedKey)?);
        certified.keys_match().map_err(PemError::KeyMismatch)?;
        let mut config = ServerConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(&[&version::TLS13, &version::TLS12])
            .map_err(PemError::Tls)?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::new(certified))));
        // Clients keep their connections for long, so storing TLS sessions for resumption would cost
        // more than it saves.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(Self {
            leaf,
            config,
            origin,
        })
    }

    /// The server's own certificate, in DER.
    pub fn leaf(&self) -> &[u8] {
        &self.leaf
    }

    /// Accepts TLS with this certificate and these ALPN protocols.
    pub fn acceptor(&self, alpn: &[&[u8]]) -> TlsAcceptor {
        let mut config = self.config.clone();
        config.alpn_protocols = alpn.iter().map(|name| name.to_vec()).collect();
        TlsAcceptor::from(Arc::new(config))
    }

    pub fn https_acceptor(&self) -> TlsAcceptor {
        self.acceptor(&[HTTP_ALPN])
    }

    /// The DNS names that the certificate is issued for.
    pub fn names(&self) -> Vec<String> {
        let Ok(certificate) = EndEntityCert::try_from(&self.leaf) else {
            return Vec::new();
        };
        certificate.valid_dns_names().map(str::to_owned).collect()
    }

    /// The start of the validity period.
    pub fn not_before(&self) -> Option<Timestamp> {
        match self.verify_at(Duration::ZERO)? {
            webpki::Error::CertNotValidYet { not_before, .. } => {
                Some(Timestamp(0).later(Duration::from_secs(not_before.as_secs())))
            }
            _ => None,
        }
    }

    /// The end of the validity period.
    pub fn not_after(&self) -> Option<Timestamp> {
        let never = Duration::from_secs(u32::MAX.into()) * 100;
        match self.verify_at(never)? {
            webpki::Error::CertExpired { not_after, .. } => {
                let seconds = i64::try_from(not_after.as_secs()).ok()?;
                Some(Timestamp(seconds.saturating_mul(1000)))
            }
            _ => None,
        }
    }

    /// The most severe problem to report to the operator, if any.
    pub fn problem(&self, domain: Option<&Domain>, now: Timestamp) -> Option<CertificateProblem> {
        let origin = || self.origin.clone();
        let not_after = self.not_after();
        if let Some(not_after) = not_after.filter(|not_after| *not_after <= now) {
            return Some(CertificateProblem::Expired(not_after, origin()));
        }
        if let Some(webpki::Error::CertNotValidYet { .. }) = self.verify_at(now.since_epoch()) {
            return Some(CertificateProblem::NotYetValid(origin()));
        }
        if let Some(domain) = domain.filter(|domain| !self.matches_domain(domain)) {
            return Some(CertificateProblem::DomainMismatch(domain.clone(), origin()));
        }
        let not_after =
            not_after.filter(|not_after| expires_soon(self.not_before(), *not_after, now))?;
        Some(CertificateProblem::ExpiresSoon(not_after, origin()))
    }

    /// The verification error that `webpki` reports at the given time. It checks the validity
    /// period first. With no trust anchors, verification always fails.
    fn verify_at(&self, since_epoch: Duration) -> Option<webpki::Error> {
        let certificate = EndEntityCert::try_from(&self.leaf).ok()?;
        let time = UnixTime::since_unix_epoch(since_epoch);
        let usage = KeyUsage::server_auth();
        let result = certificate.verify_for_usage(&[], &[], &[], time, usage, None, None);
        result.err()
    }

    /// Whether the certificate is valid for the domain. True if either cannot be parsed.
    fn matches_domain(&self, domain: &Domain) -> bool {
        let certificate = EndEntityCert::try_from(&self.leaf);
        let name = idna::domain_to_ascii(domain.as_str()).ok();
        let name = name.and_then(|name| ServerName::try_from(name).ok());
        let (Ok(certificate), Some(name)) = (certificate, name) else {
            return true;
        };
        certificate.verify_is_valid_for_subject_name(&name).is_ok()
    }
}
