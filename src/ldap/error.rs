//! LDAP errors, worded for operators.

use std::io;

use rustls::CertificateError;

use super::Outcome;
use super::ber::Malformed;
use super::filter::BadFilter;

/// Why an LDAP operation failed.
///
/// The REST API returns these texts in `message`, so they must not change.
#[derive(Debug, thiserror::Error)]
pub enum LdapError {
    #[error("no connection: {0}")]
    Connection(io::Error),
    #[error("no answer in time")]
    Timeout,
    /// The server's certificate failed verification.
    #[error("its certificate {0}")]
    Certificate(CertificateProblem),
    #[error("no TLS: {0}")]
    Tls(String),
    #[error("the response is not valid LDAP")]
    Malformed,
    #[error("a response is too large")]
    TooLarge,
    #[error("not a search filter: {0}")]
    Filter(String),
    /// The server responded with an error result.
    #[error("{0}")]
    Refused(Outcome),
}

impl From<Malformed> for LdapError {
    fn from(Malformed: Malformed) -> Self {
        Self::Malformed
    }
}

impl LdapError {
    /// Whether the failure is specific to this server, so that another one may succeed.
    pub fn is_server_failure(&self) -> bool {
        match self {
            Self::Refused(outcome) => outcome.is_server_failure(),
            Self::Filter(_) => false,
            _ => true,
        }
    }

    /// Whether the server has given no answer that could be trusted, or says that it is out of service.
    pub fn is_unreachable(&self) -> bool {
        match self {
            Self::Connection(_)
            | Self::Timeout
            | Self::Certificate(_)
            | Self::Tls(_)
            | Self::Malformed => true,
            Self::Refused(outcome) => outcome.is_outage(),
            Self::TooLarge | Self::Filter(_) => false,
        }
    }

    pub(super) fn filter(text: &str) -> impl FnOnce(BadFilter) -> Self {
        move |BadFilter| Self::Filter(text.to_owned())
    }

    /// Classifies a TLS handshake error.
    pub(super) fn from_handshake(error: io::Error) -> Self {
        let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
        let Some(rustls::Error::InvalidCertificate(cause)) = inner else {
            return match inner {
                Some(cause) => Self::Tls(cause.to_string()),
                None => Self::Connection(error),
            };
        };
        Self::Certificate(CertificateProblem::of(cause))
    }
}

/// Why a certificate failed verification. The message completes "its certificate ...".
#[derive(Debug, thiserror::Error)]
pub enum CertificateProblem {
    #[error("has expired")]
    Expired,
    #[error("is not valid yet")]
    NotYetValid,
    #[error("does not match the host name")]
    NameMismatch,
    #[error("is not signed by a trusted CA")]
    UnknownIssuer,
    #[error("is a CA certificate (basicConstraints CA:TRUE), not a server certificate")]
    CaCertificate,
    #[error("is not valid: {0}")]
    Other(String),
}

impl CertificateProblem {
    fn of(cause: &CertificateError) -> Self {
        match cause {
            CertificateError::Expired | CertificateError::ExpiredContext { .. } => Self::Expired,
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
                Self::NotYetValid
            }
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
                Self::NameMismatch
            }
            CertificateError::UnknownIssuer => Self::UnknownIssuer,
            cause if cause.to_string().contains("CaUsedAsEndEntity") => Self::CaCertificate,
            cause => Self::Other(cause.to_string()),
        }
    }
}
