//! Loads the TLS certificate for XMPP clients and detects problems with it.
//!
//! Clients only report that they cannot connect, so the node warns the operator in advance.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Domain;
use hearth_base::telemetry::health::{Severity, expires_soon};
use hearth_http::local;
use rustls::crypto::CryptoProvider;
use rustls::crypto::ring as provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::sign::CertifiedKey;
use webpki::{EndEntityCert, KeyUsage};

/// Why a certificate cannot be used. Each message names the file, the cause and the remedy.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    #[error("cannot read the {what} for XMPP clients, {}: {error}{}", file.display(), advice(error))]
    Unreadable {
        what: &'static str,
        file: PathBuf,
        error: io::Error,
    },
    #[error("no certificate found in {}: expected a PEM certificate chain", .0.display())]
    NoCertificate(PathBuf),
    #[error("no key found in {}: expected an unencrypted PEM private key", .0.display())]
    NoKey(PathBuf),
    #[error("the key in {} does not match the first certificate in {}: {error}; use the key that the certificate was issued for, and put the server's certificate before its chain", key.display(), cert.display())]
    KeyMismatch {
        cert: PathBuf,
        key: PathBuf,
        error: rustls::Error,
    },
    #[error("cannot generate a certificate for XMPP clients: {0}")]
    GenerationFailed(#[from] rcgen::Error),
    #[error("cannot store the certificate for XMPP clients in {}: {error}", file.display())]
    WriteFailed { file: PathBuf, error: io::Error },
    #[error("cannot offer TLS to XMPP clients: {0}")]
    Tls(#[from] rustls::Error),
}

fn advice(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::PermissionDenied => {
            format!("; {} must be able to read it", local::owner())
        }
        io::ErrorKind::NotFound => "; see xmpp.cert and xmpp.key in the configuration".to_owned(),
        _ => String::new(),
    }
}

/// A certificate chain and its private key, as loaded from disk.
#[derive(Debug)]
pub(crate) struct Certificate {
    pub key: Arc<CertifiedKey>,
    file: PathBuf,
}

/// Why clients reject a certificate, or soon will.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CertificateProblem {
    #[error("the XMPP certificate expired on {}, so clients reject it; replace {}", day(*.0), .1.display())]
    Expired(Timestamp, PathBuf),
    #[error("the XMPP certificate expires on {}; replace {} before then", day(*.0), .1.display())]
    ExpiresSoon(Timestamp, PathBuf),
    #[error("the XMPP certificate in {} is not valid yet, so clients reject it; check the system clock", .0.display())]
    NotYetValid(PathBuf),
    #[error("the XMPP certificate in {} does not match the domain {}, so clients reject it", .1.display(), .0)]
    DomainMismatch(Domain, PathBuf),
}

impl CertificateProblem {
    pub(crate) fn severity(&self) -> Severity {
        match self {
            Self::Expired(..) | Self::NotYetValid(_) => Severity::Critical,
            // Clients may have pinned the certificate, or reach the node through a TLS proxy.
            Self::ExpiresSoon(..) | Self::DomainMismatch(..) => Severity::Warning,
        }
    }
}

fn day(at: Timestamp) -> String {
    at.to_stamp().chars().take("2026-12-21".len()).collect()
}

impl Certificate {
    /// Loads the certificate chain and the private key from PEM files.
    ///
    /// # Errors
    /// A file is unreadable or malformed, or the key does not match the certificate.
    pub(crate) fn read(cert: &Path, key: &Path) -> Result<Self, CertificateError> {
        let text = |what, file: &Path| {
            fs::read(file).map_err(|error| CertificateError::Unreadable {
                what,
                file: file.to_owned(),
                error,
            })
        };
        let (chain, private) = (text("certificate", cert)?, text("key", key)?);
        let chain = CertificateDer::pem_slice_iter(&chain).collect::<Result<Vec<_>, _>>();
        let chain = chain.ok().filter(|chain| !chain.is_empty());
        let chain = chain.ok_or_else(|| CertificateError::NoCertificate(cert.to_owned()))?;
        let private = PrivateKeyDer::from_pem_slice(&private)
            .map_err(|_| CertificateError::NoKey(key.to_owned()))?;
        let provider: CryptoProvider = provider::default_provider();
        let certified = CertifiedKey::from_der(chain, private, &provider);
        certified
            .map(|certified| Self {
                key: Arc::new(certified),
                file: cert.to_owned(),
            })
            .map_err(|error| CertificateError::KeyMismatch {
                cert: cert.to_owned(),
                key: key.to_owned(),
                error,
            })
    }

    /// The start of the validity period.
    fn not_before(&self) -> Option<Timestamp> {
        match self.verify_at(Duration::ZERO)? {
            webpki::Error::CertNotValidYet { not_before, .. } => {
                Some(Timestamp(0).later(Duration::from_secs(not_before.as_secs())))
            }
            _ => None,
        }
    }

    /// The end of the validity period.
    pub(crate) fn not_after(&self) -> Option<Timestamp> {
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
    pub(crate) fn problem(
        &self,
        domain: Option<&Domain>,
        now: Timestamp,
    ) -> Option<CertificateProblem> {
        let file = || self.file.clone();
        let not_after = self.not_after();
        let since_epoch = now.since_epoch();
        if let Some(not_after) = not_after.filter(|not_after| *not_after <= now) {
            return Some(CertificateProblem::Expired(not_after, file()));
        }
        if let Some(webpki::Error::CertNotValidYet { .. }) = self.verify_at(since_epoch) {
            return Some(CertificateProblem::NotYetValid(file()));
        }
        if let Some(domain) = domain.filter(|domain| !self.matches_domain(domain)) {
            return Some(CertificateProblem::DomainMismatch(domain.clone(), file()));
        }
        let not_after =
            not_after.filter(|not_after| expires_soon(self.not_before(), *not_after, now))?;
        Some(CertificateProblem::ExpiresSoon(not_after, file()))
    }

    /// The verification error that `webpki` reports at the given time. It checks the validity
    /// period first. With no trust anchors, verification always fails.
    fn verify_at(&self, since_epoch: Duration) -> Option<webpki::Error> {
        let certificate = EndEntityCert::try_from(self.key.cert.first()?).ok()?;
        let time = UnixTime::since_unix_epoch(since_epoch);
        let usage = KeyUsage::server_auth();
        let result = certificate.verify_for_usage(&[], &[], &[], time, usage, None, None);
        result.err()
    }

    /// Whether the certificate is valid for the domain. True if either cannot be parsed.
    fn matches_domain(&self, domain: &Domain) -> bool {
        let certificate = self.key.cert.first().map(EndEntityCert::try_from);
        let name = idna::domain_to_ascii(domain.as_str()).ok();
        let name = name.and_then(|name| ServerName::try_from(name).ok());
        let (Some(Ok(certificate)), Some(name)) = (certificate, name) else {
            return true;
        };
        certificate.verify_is_valid_for_subject_name(&name).is_ok()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::os::unix::fs::symlink;

    use hearth_base::clock::DAY;
    use rcgen::{CertificateParams, KeyPair};

    use super::*;

    /// A certificate for `example.org` that is valid in 2024 and 2025.
    fn files(dir: &Path) -> [PathBuf; 2] {
        let mut params = CertificateParams::new(vec!["example.org".to_owned()]).unwrap();
        params.not_before = rcgen::date_time_ymd(2024, 1, 1);
        params.not_after = rcgen::date_time_ymd(2026, 1, 1);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let (cert_file, key_file) = (dir.join("cert.pem"), dir.join("key.pem"));
        fs::write(&cert_file, params.self_signed(&key).unwrap().pem()).unwrap();
        fs::write(&key_file, key.serialize_pem()).unwrap();
        [cert_file, key_file]
    }

    #[test]
    fn problems_are_reported_before_clients_reject_the_certificate() {
        let dir = tempfile::tempdir().unwrap();
        let [cert, key] = files(dir.path());
        let certificate = Certificate::read(&cert, &key).unwrap();
        let end = Timestamp(1_767_225_600_000); // 2026-01-01
        assert_eq!(certificate.not_after(), Some(end));
        assert_eq!(certificate.not_before(), Some(end.earlier(DAY * 731)));
        let [right, wrong] =
            ["example.org", "example.com"].map(|name| Domain::parse(name).unwrap());
        let trouble =
            |domain, days: u32| certificate.problem(Some(domain), end.earlier(DAY * days));
        assert_eq!(
            trouble(&right, 0),
            Some(CertificateProblem::Expired(end, cert.clone()))
        );
        assert_eq!(
            trouble(&right, 29),
            Some(CertificateProblem::ExpiresSoon(end, cert.clone()))
        );
        assert_eq!(trouble(&right, 31), None);
        assert_eq!(
            trouble(&right, 800),
            Some(CertificateProblem::NotYetValid(cert.clone()))
        );
        let other = CertificateProblem::DomainMismatch(wrong.clone(), cert.clone());
        assert_eq!(trouble(&wrong, 31), Some(other));
        let message = CertificateProblem::Expired(end, cert).to_string();
        assert!(
            message.contains("expired on 2026-01-01") && message.contains("cert.pem"),
            "{message}"
        );
    }

    #[test]
    fn an_error_names_the_file_and_the_cause() {
        let dir = tempfile::tempdir().unwrap();
        let [cert, key] = files(dir.path());
        let other = tempfile::tempdir().unwrap();
        let [_, other_key] = files(other.path());
        let absent = dir.path().join("absent.pem");
        let looped = dir.path().join("loop.pem");
        symlink(&looped, &looped).unwrap();
        for (cert_file, key_file, words) in [
            (
                &absent,
                &key,
                ["certificate for XMPP clients", "absent.pem: No such file"],
            ),
            (
                &cert,
                &absent,
                ["the key for XMPP clients", "absent.pem: No such file"],
            ),
            (&cert, &looped, ["the key", "loop.pem: "]),
            (&key, &key, ["no certificate", "key.pem"]),
            (&cert, &cert, ["no key", "cert.pem"]),
            (&cert, &other_key, ["does not match", "cert.pem"]),
        ] {
            let message = Certificate::read(cert_file, key_file)
                .unwrap_err()
                .to_string();
            assert!(
                words.iter().all(|words| message.contains(words)),
                "{message}"
            );
            assert!(!message.contains('\n'), "{message}");
        }
    }
}
