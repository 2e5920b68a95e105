//! Decides which certificate each listener of a node presents.
//!
//! The first of these that exists is used: the files of `[rest]` (for HTTPS only), the files of
//! `[xmpp]`, the cluster certificate, and a self-signed one. Files come first, so that an operator can
//! replace a certificate on a node that has no quorum.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::config::Config;
use hearth_base::jid::Domain;

use super::certificate::Certificate;
use super::files::{PemFiles, Watched, generate};
use super::problem::{CertificateError, CertificateProblem, Origin, Purpose};

/// Starts the first line of the copy's chain, which PEM parsers skip.
const INDEX_PREFIX: &str = "Log index: ";

/// The certificates that a node has in files.
pub struct NodeCertificates {
    /// From `[xmpp]`, or self-signed. `None` if no listener can use it.
    shared: Option<Watched>,
    is_self_signed: bool,
    /// From `[rest]`.
    https: Option<Watched>,
    data_dir: PathBuf,
}

impl NodeCertificates {
    /// Loads the configured certificates, and generates a self-signed one if a listener has none.
    ///
    /// # Errors
    /// The files cannot be read or written, or do not contain a certificate with a matching key.
    pub fn load(config: &Config, domain: &Domain) -> Result<Self, CertificateError> {
        let https = configured(config, Purpose::Https);
        let mut shared = configured(config, Purpose::Xmpp);
        let is_self_signed = shared.is_none() && uses_shared(config);
        if is_self_signed {
            let files = PemFiles::self_signed(&config.data_dir);
            if !files.cert.exists() {
                let (chain, key) = generate(domain.as_str())?;
                files.write(&chain, &key)?;
                tracing::info!(file = %files.cert.display(), "generated a self-signed certificate; clients must be configured to trust it");
            }
            shared = Some(files);
        }
        Ok(Self {
            shared: shared.map(Watched::open).transpose()?,
            is_self_signed,
            https: https.map(Watched::open).transpose()?,
            data_dir: config.data_dir.clone(),
        })
    }

    /// The configuration keys that take precedence over the cluster certificate on this node.
    pub fn overrides(config: &Config) -> Vec<String> {
        let keys = [(Purpose::Xmpp, "xmpp.cert"), (Purpose::Https, "rest.cert")].into_iter();
        let set = keys.filter(|(purpose, _)| configured(config, *purpose).is_some());
        set.map(|(_, key)| key.to_owned()).collect()
    }

    /// The certificate for a new connection. `None` if the configuration has no such listener.
    pub fn select(
        &self,
        purpose: Purpose,
        cluster: Option<Arc<Certificate>>,
    ) -> Option<Arc<Certificate>> {
        if let (Purpose::Https, Some(own)) = (purpose, &self.https) {
            return Some(own.certificate());
        }
        let cluster = cluster.filter(|_| self.is_self_signed);
        cluster.or_else(|| self.shared.as_ref().map(Watched::certificate))
    }

    /// Reads the files again that have changed.
    ///
    /// # Errors
    /// A pair of files cannot be used. Its previous certificate stays in use.
    pub fn reload(&self) -> Result<(), CertificateError> {
        let reload = |files: Option<&Watched>| files.map_or(Ok(()), Watched::reload);
        let shared = reload(self.shared.as_ref());
        let https = reload(self.https.as_ref());
        shared.and(https)
    }

    /// Stores the chain and the key that the cluster has at log `index`, or removes the copy. The node
    /// needs it while it starts, and after a crash until it has applied that index again.
    ///
    /// # Errors
    /// The data directory cannot be written.
    pub fn save_cluster_copy(
        &self,
        index: u64,
        pem: Option<(&str, &str)>,
    ) -> Result<(), CertificateError> {
        let files = PemFiles::cluster_copy(&self.data_dir);
        match pem.filter(|_| self.is_self_signed) {
            Some((chain, key)) => files.write(&format!("{INDEX_PREFIX}{index}\n{chain}"), key),
            None => files.remove(),
        }
    }

    /// The copy of the cluster certificate with its log index, if there is an intact one.
    pub fn cluster_copy(&self) -> Option<(u64, Certificate)> {
        let files = PemFiles::cluster_copy(&self.data_dir);
        let text = fs::read_to_string(files.cert).ok()?;
        let key = fs::read(files.key).ok()?;

        let (index, chain) = text.strip_prefix(INDEX_PREFIX)?.split_once('\n')?;
        let certificate = Certificate::from_pem(chain.as_bytes(), &key, Origin::Cluster).ok()?;
        Some((index.parse().ok()?, certificate))
    }
}

/// The certificate for HTTPS until the node has loaded its state. It writes no file, and at the first
/// start it may be a temporary one.
///
/// # Errors
/// A configured certificate cannot be loaded.
pub fn startup_certificate(config: &Config) -> Result<Certificate, CertificateError> {
    let own = configured(config, Purpose::Https);
    if let Some(files) = own.or_else(|| configured(config, Purpose::Xmpp)) {
        return files.read();
    }
    let copy = PemFiles::cluster_copy(&config.data_dir).read();
    if let Ok(stored) = copy.or_else(|_| PemFiles::self_signed(&config.data_dir).read()) {
        return Ok(stored);
    }
    let (chain, key) = generate(config.domain.as_ref().map_or("localhost", Domain::as_str))?;
    let origin = Origin::File(Purpose::Https, config.data_dir.clone());
    Certificate::from_pem(chain.as_bytes(), key.as_bytes(), origin)
        .map_err(|error| CertificateError::GenerationFailed(error.to_string()))
}

/// Checks the configured certificates before anything is started, and returns their problems.
///
/// # Errors
/// A certificate or a key cannot be loaded.
pub fn check(config: &Config) -> Result<Vec<CertificateProblem>, CertificateError> {
    let mut problems = Vec::new();
    for purpose in [Purpose::Xmpp, Purpose::Https] {
        if let Some(files) = configured(config, purpose) {
            let serves_xmpp = purpose == Purpose::Xmpp && config.xmpp.enabled;
            let domain = config.domain.as_ref().filter(|_| serves_xmpp);
            let certificate = files.read()?;
            let now = Timestamp::now();

            problems.extend(certificate.problem(domain, now));
            let federated = domain.filter(|_| config.federation.listen.is_some());
            problems.extend(federated.and_then(|domain| certificate.federation_problem(domain)));
            let defects = certificate.defects(now).into_iter();
            problems.extend(defects.map(|defect| certificate.defect_problem(defect)));
        }
    }
    Ok(problems)
}

/// The files that a section of the configuration names, if a listener uses them.
fn configured(config: &Config, purpose: Purpose) -> Option<PemFiles> {
    let Config { rest, xmpp, .. } = config;
    let (is_used, cert, key) = match purpose {
        Purpose::Xmpp => (uses_shared(config), &xmpp.cert, &xmpp.key),
        Purpose::Https => (rest.tls_listen.is_some(), &rest.cert, &rest.key),
    };
    let cert = cert.clone()?;
    let key = key.clone()?;
    is_used.then_some(PemFiles { purpose, cert, key })
}

fn uses_shared(config: &Config) -> bool {
    config.xmpp.enabled || (config.rest.tls_listen.is_some() && config.rest.cert.is_none())
}
