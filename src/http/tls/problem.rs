//! Why a certificate cannot be loaded, and why clients reject one that can.
//!
//! Clients only report that they cannot connect, so the node warns the operator in advance.

use std::io;
use std::path::PathBuf;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Domain;
use hearth_base::telemetry::health::Severity;

use crate::local;

/// The listeners that share a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// XMPP and file transfer.
    Xmpp,
    /// `rest.tls_listen`
    Https,
}

impl Purpose {
    fn clients(self) -> &'static str {
        match self {
            Self::Xmpp => "XMPP clients",
            Self::Https => "HTTPS clients",
        }
    }

    fn section(self) -> &'static str {
        match self {
            Self::Xmpp => "xmpp",
            Self::Https => "rest",
        }
    }
}

/// Where a certificate comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    File(Purpose, PathBuf),
    /// The replicated state.
    Cluster,
}

impl Origin {
    fn name(&self) -> &'static str {
        match self {
            Self::File(Purpose::Xmpp, _) => "the XMPP certificate",
            Self::File(Purpose::Https, _) => "the HTTPS certificate",
            Self::Cluster => "the cluster certificate",
        }
    }

    fn full_name(&self) -> String {
        match self {
            Self::File(_, file) => format!("{} in {}", self.name(), file.display()),
            Self::Cluster => self.name().to_owned(),
        }
    }

    fn remedy(&self) -> String {
        match self {
            Self::File(_, file) => format!("replace {}", file.display()),
            Self::Cluster => "replace it with `hearth certificate set`".to_owned(),
        }
    }
}

/// Why a chain and a key in PEM cannot be used. No message quotes them.
#[derive(Debug, thiserror::Error)]
pub enum PemError {
    #[error("no certificate found: expected a PEM certificate chain")]
    NoCertificate,
    #[error(
        "the certificate chain is truncated or damaged: a PEM block is incomplete or not base64"
    )]
    DamagedChain,
    #[error("no key found: expected an unencrypted PEM private key")]
    NoKey,
    #[error(
        "the key is not supported: use RSA with 2048 to 4096 bits, ECDSA with P-256 or P-384, or Ed25519"
    )]
    UnsupportedKey,
    #[error(
        "the key does not match the first certificate: {0}; use the key that the certificate was issued for, and put the server's certificate before its chain"
    )]
    KeyMismatch(rustls::Error),
    #[error("cannot offer TLS: {0}")]
    Tls(rustls::Error),
}

/// Why certificate files cannot be used. Each message names the file, the cause and the remedy.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    #[error("cannot read the {what} for {}, {}: {error}{}", purpose.clients(), file.display(), advice(*purpose, error))]
    Unreadable {
        what: &'static str,
        purpose: Purpose,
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
    #[error("cannot use {}: {error}", file.display())]
    Unusable { file: PathBuf, error: PemError },
    #[error("cannot generate a self-signed certificate: {0}")]
    GenerationFailed(String),
    #[error("cannot store the certificate in {}: {error}", file.display())]
    WriteFailed { file: PathBuf, error: io::Error },
}

fn advice(purpose: Purpose, error: &io::Error) -> String {
    let section = purpose.section();
    match error.kind() {
        io::ErrorKind::PermissionDenied => {
            format!("; {} must be able to read it", local::owner())
        }
        io::ErrorKind::NotFound => {
            format!("; see {section}.cert and {section}.key in the configuration")
        }
        _ => String::new(),
    }
}

/// A fault that does not keep a node from presenting a certificate. Positions in the chain start at 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Defect {
    #[error("a certificate of the chain is damaged or not plain PEM, so clients cannot use it")]
    Unreadable,
    #[error("its extended key usage lacks serverAuth, so clients reject it")]
    NotForServers,
    #[error("certificate {0} of the chain has expired, so clients that need it reject the chain")]
    IssuerExpired(usize),
    #[error(
        "certificate {0} of the chain is not valid yet, so clients that need it reject the chain"
    )]
    IssuerNotYetValid(usize),
    #[error("certificate {0} of the chain is not the issuer of any other; remove it")]
    Unrelated(usize),
    #[error(
        "the chain lacks the issuer's certificate, so only clients that trust the issuer directly accept it; use the full chain, such as certbot's fullchain.pem"
    )]
    IssuerMissing,
    #[error(
        "browsers do not support its Ed25519 key, so they cannot open the console or connect over WebSocket with it; use ECDSA or RSA"
    )]
    Ed25519,
}

impl Defect {
    /// Whether it is a mistake in any deployment. The others can be intended, as with a private CA.
    pub fn is_serious(self) -> bool {
        !matches!(
            self,
            Self::Unrelated(_) | Self::IssuerMissing | Self::Ed25519
        )
    }
}

/// Why clients reject a certificate, or soon will.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CertificateProblem {
    #[error("{} expired on {}, so clients reject it; {}", .1.name(), day(*.0), .1.remedy())]
    Expired(Timestamp, Origin),
    #[error("{} expires on {}; {} before then", .1.name(), day(*.0), .1.remedy())]
    ExpiresSoon(Timestamp, Origin),
    #[error("{} is not valid yet, so clients reject it; check the system clock", .0.full_name())]
    NotYetValid(Origin),
    #[error("{} does not match the domain {}, so clients reject it", .1.full_name(), .0)]
    DomainMismatch(Domain, Origin),
    #[error("{} does not cover {}, so other servers cannot verify its rooms by certificate", .1.full_name(), .0)]
    RoomsNotCovered(Domain, Origin),
    #[error("{}: {}", .1.full_name(), .0)]
    Defect(Defect, Origin),
}

impl CertificateProblem {
    pub fn severity(&self) -> Severity {
        match self {
            Self::Expired(..) | Self::NotYetValid(_) => Severity::Critical,
            // Clients may have pinned the certificate, or reach the node through a TLS proxy.
            Self::ExpiresSoon(..)
            | Self::DomainMismatch(..)
            | Self::RoomsNotCovered(..)
            | Self::Defect(..) => Severity::Warning,
        }
    }
}

fn day(at: Timestamp) -> String {
    at.to_stamp().chars().take("2026-12-21".len()).collect()
}
