//! Validates a cluster certificate, and describes it without its key.

use hearth_base::clock::Timestamp;
use hearth_base::jid::Domain;
use hearth_http::tls::{Certificate, CertificateProblem, Origin, PemError};
use hearth_state::certificates::Pem;
use sha2::{Digest, Sha256};

use crate::Invalid;

/// The maximum size of the chain, and of the key. Many TLS clients reject a larger handshake.
const MAX_PEM_BYTES: usize = 64 * 1024;

/// Ends the errors that `force` overrides.
pub const FORCE_HINT: &str = "use --force (force=true in the API) to install it anyway";

/// The public facts about the cluster certificate.
#[derive(Clone, Debug)]
pub struct CertificateDetails {
    pub names: Vec<String>,
    /// SHA-256 of the server's certificate, as `openssl x509 -fingerprint` prints it.
    pub fingerprint: String,
    pub issuer: Option<String>,
    /// The number of certificates, including the server's own.
    pub chain_length: usize,
    pub not_before: Option<Timestamp>,
    pub not_after: Option<Timestamp>,
    pub installed: Timestamp,
    /// Why clients reject it, or soon will.
    pub problem: Option<String>,
    /// What else is wrong with the chain, the key or the usage.
    pub warnings: Vec<String>,
}

impl CertificateDetails {
    pub(super) fn of(certificate: &Certificate, domain: &Domain, installed: Timestamp) -> Self {
        let now = Timestamp::now();
        let problem = certificate.problem(Some(domain), now);
        let defects = certificate.defects(now).into_iter();
        let warnings = defects.map(|defect| certificate.defect_problem(defect).to_string());
        Self {
            names: certificate.names(),
            fingerprint: fingerprint(certificate),
            issuer: certificate.issuer(),
            chain_length: certificate.chain_length(),
            warnings: warnings.collect(),
            not_before: certificate.not_before(),
            not_after: certificate.not_after(),
            installed,
            problem: problem.map(|problem| problem.to_string()),
        }
    }

    pub(super) fn audit_details(&self) -> String {
        let expires = self.not_after.map(Timestamp::to_stamp).unwrap_or_default();
        let (fingerprint, names) = (&self.fingerprint, self.names.join(", "));
        format!("fingerprint = {fingerprint}, expires = {expires}, names = {names}")
    }
}

pub(super) fn fingerprint(certificate: &Certificate) -> String {
    let digest = Sha256::digest(certificate.leaf());
    let bytes: Vec<String> = digest.iter().map(|byte| format!("{byte:02X}")).collect();
    bytes.join(":")
}

pub(super) fn parse(pem: &Pem) -> Result<Certificate, PemError> {
    Certificate::from_pem(pem.chain.as_bytes(), pem.key.as_bytes(), Origin::Cluster)
}

/// Parses a new certificate, and checks that it is valid now. Unless `force` is set, it must also
/// cover `domain` and have no serious defect.
pub(super) fn validate(
    pem: &Pem,
    domain: &Domain,
    force: bool,
    now: Timestamp,
) -> Result<Certificate, Invalid> {
    if pem.chain.len().max(pem.key.len()) > MAX_PEM_BYTES {
        let reason = format!("the chain and the key can each have at most {MAX_PEM_BYTES} bytes");
        return Err(Invalid::Certificate(reason));
    }
    let certificate = parse(pem).map_err(|error| Invalid::Certificate(error.to_string()))?;
    let reason = match certificate.problem((!force).then_some(domain), now) {
        Some(CertificateProblem::Expired(at, _)) => {
            format!("the certificate expired at {}", at.to_stamp())
        }
        Some(CertificateProblem::NotYetValid(_)) => {
            "the certificate is not valid yet; check the system clock".to_owned()
        }
        Some(CertificateProblem::DomainMismatch(domain, _)) => {
            let names = match certificate.names().join(", ") {
                names if names.is_empty() => {
                    "it has no subject alternative name for DNS, and the common name does not count"
                        .to_owned()
                }
                names => format!("its subject alternative names are {names}"),
            };
            format!(
                "the certificate does not cover the domain {domain}, so XMPP clients would reject it: {names}; {FORCE_HINT}"
            )
        }
        _ if certificate.not_after().is_none() => {
            "the certificate has no usable validity period".to_owned()
        }
        Some(
            CertificateProblem::ExpiresSoon(..)
            | CertificateProblem::RoomsNotCovered(..)
            | CertificateProblem::Defect(..),
        )
        | None => {
            let mut defects = certificate.defects(now).into_iter();
            match defects.find(|defect| defect.is_serious() && !force) {
                Some(defect) => format!("the certificate is defective: {defect}; {FORCE_HINT}"),
                None => return Ok(certificate),
            }
        }
    };
    Err(Invalid::Certificate(reason))
}
