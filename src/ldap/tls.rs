//! The TLS client configuration for LDAP servers.

use std::io;
use std::path::Path;
use std::sync::Arc;

use hearth_base::system::CA_BUNDLE_PATHS;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore, version};

/// Trusts the CA certificates in this file, or else the system's.
///
/// # Errors
/// There are none, or they cannot be read. The message names the file.
pub fn tls_config(file: Option<&Path>) -> io::Result<Arc<ClientConfig>> {
    let mut system = CA_BUNDLE_PATHS.iter().map(Path::new);
    let file = file.or_else(|| system.find(|file| file.exists()));
    let file = file.ok_or_else(|| {
        let reason = "this system has no certificates to trust; name a file with directory.ca in the configuration";
        io::Error::other(reason)
    })?;
    let with_path = |reason: String| io::Error::other(format!("{}: {reason}", file.display()));
    let mut roots = RootCertStore::empty();
    let certificates =
        CertificateDer::pem_file_iter(file).map_err(|reason| with_path(reason.to_string()))?;
    // System bundles contain some certificates that rustls cannot parse; those are skipped.
    let (added, _) = roots.add_parsable_certificates(certificates.filter_map(Result::ok));
    if added == 0 {
        return Err(with_path("no certificate in PEM".into()));
    }
    let provider = Arc::new(hearth_base::tls::provider());
    let builder = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&version::TLS13, &version::TLS12])
        .map_err(io::Error::other)?;
    let config = builder.with_root_certificates(roots).with_no_client_auth();
    Ok(Arc::new(config))
}
