//! The TLS client configuration for LDAP servers.

use std::io;
use std::path::Path;
use std::sync::Arc;

use hearth_base::system::TRUSTED_CERTIFICATES;
use rustls::crypto::ring as provider;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore, version};

/// Trusts the CA certificates in this file, or else the system's.
///
/// # Errors
/// There are none, or they cannot be read. The message names the file.
pub fn trusting(file: Option<&Path>) -> io::Result<Arc<ClientConfig>> {
    let mut system = TRUSTED_CERTIFICATES.iter().map(Path::new);
    let file = file.or_else(|| system.find(|file| file.exists()));
    let file = file.ok_or_else(|| {
        let why = "no system CA bundle was found; set directory.ca in the configuration";
        io::Error::other(why)
    })?;
    let named = |why: String| io::Error::other(format!("{}: {why}", file.display()));
    let mut roots = RootCertStore::empty();
    let certificates = CertificateDer::pem_file_iter(file).map_err(|why| named(why.to_string()))?;
    // System bundles contain some certificates that rustls cannot parse; those are skipped.
    let (known, _) = roots.add_parsable_certificates(certificates.filter_map(Result::ok));
    if known == 0 {
        return Err(named("no certificate in PEM".into()));
    }
    let provider = Arc::new(provider::default_provider());
    let builder = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&version::TLS13, &version::TLS12])
        .map_err(io::Error::other)?;
    let config = builder.with_root_certificates(roots).with_no_client_auth();
    Ok(Arc::new(config))
}
