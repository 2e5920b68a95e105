//! The CA certificates for connections to other servers.

use std::path::Path;
use std::sync::Arc;

use hearth_base::system::CA_BUNDLE_PATHS;
use ureq::tls::{Certificate, PemItem, RootCerts, TlsConfig, parse_pem};

/// Trusts the certificates in the file `ca`, or else the system's, for HTTPS requests.
///
/// # Errors
/// There are none, or the file cannot be read.
pub fn certificates(ca: Option<&Path>) -> Result<TlsConfig, String> {
    Ok(with_roots(RootCerts::new_with_certs(&load(ca)?)))
}

/// Trusts only these certificates.
pub fn with_roots(roots: RootCerts) -> TlsConfig {
    TlsConfig::builder()
        .root_certs(roots)
        .unversioned_rustls_crypto_provider(Arc::new(hearth_base::tls::provider()))
        .build()
}

/// The same certificates, for other protocols.
///
/// # Errors
/// As [`certificates`].
pub fn roots(ca: Option<&Path>) -> Result<rustls::RootCertStore, String> {
    let mut roots = rustls::RootCertStore::empty();
    roots.add_parsable_certificates(load(ca)?.iter().map(|one| one.der().into()));
    Ok(roots)
}

fn load(ca: Option<&Path>) -> Result<Vec<Certificate<'static>>, String> {
    let system = || CA_BUNDLE_PATHS.map(Path::new).into_iter();
    let file = ca
        .or_else(|| system().find(|file| file.exists()))
        .ok_or("this system has no certificates to trust")?;
    let pem = std::fs::read(file).map_err(|error| format!("{}: {error}", file.display()))?;
    let certs: Vec<_> = parse_pem(&pem)
        .filter_map(|item| match item {
            Ok(PemItem::Certificate(cert)) => Some(cert),
            _ => None,
        })
        .collect();
    if certs.is_empty() {
        return Err(format!("{} has no certificate in PEM", file.display()));
    }
    Ok(certs)
}
