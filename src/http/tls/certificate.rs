//! A certificate chain with its private key: parsing, validity and names.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Domain;
use hearth_base::telemetry::health::expires_soon;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::NoServerSessionStorage;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ServerConfig, SignatureAlgorithm, version};
use tokio_rustls::TlsAcceptor;
use webpki::EndEntityCert;

use super::problem::{CertificateProblem, Defect, Origin, PemError};
use super::{chain, pem};

const HTTP_ALPN: &[u8] = b"http/1.1";

/// A certificate that a server can present. It has no `Debug`, because it holds the private key.
pub struct Certificate {
    leaf: CertificateDer<'static>,
    /// Starts with `leaf`.
    chain: Vec<CertificateDer<'static>>,
    /// Whether the PEM text has certificates that could not be read.
    is_incomplete: bool,
    is_ed25519: bool,
    key: Arc<CertifiedKey>,
    config: ServerConfig,
    origin: Origin,
}

impl Certificate {
    /// Parses a chain, which starts with the server's certificate, and its private key.
    ///
    /// # Errors
    /// Either is malformed, or the key is unsupported or does not match the certificate.
    pub fn from_pem(chain: &[u8], key: &[u8], origin: Origin) -> Result<Self, PemError> {
        let clean_chain = pem::normalize(chain);
        let clean_key = pem::normalize(key);

        // Earlier releases skipped what normalizing uncovers. If that is damaged, the files must
        // still start a node.
        Self::parse(&clean_chain, &clean_key, origin.clone())
            .or_else(|error| Self::parse(chain, key, origin).map_err(|_| error))
    }

    fn parse(text: &[u8], key: &[u8], origin: Origin) -> Result<Self, PemError> {
        let chain = pem::certificates(text)?;
        let leaf = chain.first().cloned().ok_or(PemError::NoCertificate)?;
        let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| PemError::NoKey)?;
        let provider = hearth_base::tls::provider();
        let key = provider.key_provider.load_private_key(key);
        let key = key.map_err(|_| PemError::UnsupportedKey)?;
        let is_ed25519 = key.algorithm() == SignatureAlgorithm::ED25519;
        let certified = Arc::new(CertifiedKey::new(chain.clone(), key));
        certified.keys_match().map_err(PemError::KeyMismatch)?;
        let mut config = ServerConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(&[&version::TLS13, &version::TLS12])
            .map_err(PemError::Tls)?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(&certified))));
        // Clients keep their connections for long, so storing TLS sessions for resumption would cost
        // more than it saves.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(Self {
            leaf,
            is_incomplete: pem::count_certificates(text) > chain.len(),
            chain,
            is_ed25519,
            key: certified,
            config,
            origin,
        })
    }

    /// The server's own certificate, in DER.
    pub fn leaf(&self) -> &[u8] {
        &self.leaf
    }

    pub fn chain(&self) -> &[CertificateDer<'static>] {
        &self.chain
    }

    /// The number of certificates that clients receive, including the server's own.
    pub fn chain_length(&self) -> usize {
        self.chain.len()
    }

    /// The name of the authority that issued the server's certificate.
    pub fn issuer(&self) -> Option<String> {
        chain::issuer_name(&self.leaf)
    }

    /// The configuration of a server with this certificate and these ALPN protocols.
    pub fn server_config(&self, alpn: &[&[u8]]) -> ServerConfig {
        let mut config = self.config.clone();
        config.alpn_protocols = alpn.iter().map(|name| name.to_vec()).collect();
        config
    }

    /// Presents this certificate, on either side of a connection.
    pub fn resolver(&self) -> Arc<SingleCertAndKey> {
        Arc::new(Arc::clone(&self.key).into())
    }

    pub fn https_acceptor(&self) -> TlsAcceptor {
        TlsAcceptor::from(Arc::new(self.server_config(&[HTTP_ALPN])))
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

    /// What is wrong with the chain, the key or the usage, in addition to [`Self::problem`].
    pub fn defects(&self, now: Timestamp) -> Vec<Defect> {
        let mut defects = Vec::new();
        defects.extend(self.is_incomplete.then_some(Defect::Unreadable));
        defects.extend(chain::defects(&self.chain, now));
        defects.extend(self.is_ed25519.then_some(Defect::Ed25519));
        defects.dedup();
        defects
    }

    /// One of the [`Self::defects`], in the form that names this certificate.
    pub fn defect_problem(&self, defect: Defect) -> CertificateProblem {
        CertificateProblem::Defect(defect, self.origin.clone())
    }

    /// The most severe problem with the validity period or the names, if any.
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

    /// What other servers miss in a certificate for the domain. A self-signed one proves nothing to them anyway.
    pub fn federation_problem(&self, domain: &Domain) -> Option<CertificateProblem> {
        let rooms = Domain::parse(&format!("conference.{domain}")).ok()?;
        let is_missing =
            !self.is_self_signed() && self.matches_domain(domain) && !self.matches_domain(&rooms);
        is_missing.then(|| CertificateProblem::RoomsNotCovered(rooms, self.origin.clone()))
    }

    /// Whether its issuer is its subject.
    pub fn is_self_signed(&self) -> bool {
        EndEntityCert::try_from(&self.leaf).is_ok_and(|leaf| leaf.issuer() == leaf.subject())
    }

    fn verify_at(&self, since_epoch: Duration) -> Option<webpki::Error> {
        chain::verify_at(&self.leaf, since_epoch)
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
