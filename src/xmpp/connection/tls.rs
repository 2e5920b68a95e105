//! TLS for XMPP clients. The certificate is either self-signed at first start, or loaded from
//! configured files and reloaded when they change.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use arc_swap::ArcSwap;
use hearth_base::clock::Timestamp;
use hearth_base::config::Config;
use hearth_base::jid::Domain;
use hearth_base::telemetry::metrics::xmpp as metrics;
use rcgen::{CertificateParams, DnType, KeyPair};
use rustls::crypto::ring as provider;
use rustls::server::NoServerSessionStorage;
use rustls::sign::SingleCertAndKey;
use rustls::{ServerConfig, version};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::certificate::{Certificate, CertificateError, CertificateProblem};
use super::channel_binding::{self, ChannelBinding};

/// The ALPN protocol of direct TLS (XEP-0368).
const ALPN: &[u8] = b"xmpp-client";
const HTTP_ALPN: &[u8] = b"http/1.1";
/// The file of the self-signed certificate, in the data directory.
const CERT_FILE: &str = "xmpp-cert.pem";
const KEY_FILE: &str = "xmpp-key.pem";
/// How often a certificate problem is logged.
const WARNING_INTERVAL: Duration = Duration::from_secs(24 * 3600);

pub(crate) struct Tls {
    active: ArcSwap<ActiveCertificate>,
    domain: Domain,
    reload_state: Mutex<ReloadState>,
    cert: PathBuf,
    key: PathBuf,
}

/// The certificate in use, and its acceptors.
struct ActiveCertificate {
    certificate: Certificate,
    starttls: Acceptor,
    direct: Acceptor,
    https: Acceptor,
}

/// Accepts TLS with one certificate.
#[derive(Clone)]
pub(crate) struct Acceptor {
    tls: TlsAcceptor,
    /// The `tls-server-end-point` channel binding of the certificate.
    end_point: Option<Arc<[u8]>>,
}

impl Acceptor {
    fn new(certificate: &Certificate, alpn: &[&[u8]]) -> Result<Self, CertificateError> {
        let provider = Arc::new(provider::default_provider());
        let key = SingleCertAndKey::from(Arc::clone(&certificate.key));
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&version::TLS13, &version::TLS12])?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(key));
        config.alpn_protocols = alpn.iter().map(|name| name.to_vec()).collect();
        // Clients stay connected for hours, so storing TLS sessions for resumption would cost more
        // than it saves.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        let der = certificate.key.cert.first();
        let end_point = der.and_then(|der| channel_binding::end_point(der));
        Ok(Self {
            tls: TlsAcceptor::from(Arc::new(config)),
            end_point: end_point.map(Into::into),
        })
    }

    /// Performs the TLS handshake. Also returns the connection's channel bindings.
    ///
    /// # Errors
    /// The handshake fails, or the client disconnects.
    pub(crate) async fn accept(
        &self,
        socket: TcpStream,
    ) -> io::Result<(TlsStream<TcpStream>, Vec<ChannelBinding>)> {
        let socket = self.tls.accept(socket).await?;
        let connection = socket.get_ref().1;
        let bindings = channel_binding::of_connection(connection, self.end_point.as_deref());
        Ok((socket, bindings))
    }
}

impl ActiveCertificate {
    fn read(cert: &Path, key: &Path) -> Result<Self, CertificateError> {
        let certificate = Certificate::read(cert, key)?;
        Ok(Self {
            starttls: Acceptor::new(&certificate, &[])?,
            direct: Acceptor::new(&certificate, &[ALPN])?,
            https: Acceptor::new(&certificate, &[HTTP_ALPN])?,
            certificate,
        })
    }
}

#[derive(Debug)]
struct ReloadState {
    /// The modification times and sizes of the files when they were last loaded.
    file_versions: Option<[(SystemTime, u64); 2]>,
    warned: Option<Instant>,
}

/// Checks the configured certificate before anything is started.
///
/// # Errors
/// The certificate or the key cannot be loaded.
pub fn check(config: &Config) -> Result<Option<CertificateProblem>, CertificateError> {
    let (true, Some(cert), Some(key)) = (config.xmpp.enabled, &config.xmpp.cert, &config.xmpp.key)
    else {
        return Ok(None);
    };
    let certificate = Certificate::read(cert, key)?;
    Ok(certificate.problem(config.domain.as_ref(), Timestamp::now()))
}

impl Tls {
    /// Loads the certificate, or generates a self-signed one.
    ///
    /// # Errors
    /// The files cannot be read or written, or do not contain a certificate with a matching key.
    pub(crate) fn new(config: &Config, domain: &Domain) -> Result<Self, CertificateError> {
        let (cert, key) = match (&config.xmpp.cert, &config.xmpp.key) {
            (Some(cert), Some(key)) => (cert.clone(), key.clone()),
            _ => self_signed_files(&config.data_dir, domain)?,
        };
        let reload_state = ReloadState {
            file_versions: file_versions(&cert, &key),
            warned: None,
        };
        let tls = Self {
            active: ArcSwap::from_pointee(ActiveCertificate::read(&cert, &key)?),
            domain: domain.clone(),
            reload_state: Mutex::new(reload_state),
            cert,
            key,
        };
        tls.check_validity();
        Ok(tls)
    }

    pub(crate) fn for_starttls(&self) -> Acceptor {
        self.active.load().starttls.clone()
    }

    pub(crate) fn for_direct(&self) -> Acceptor {
        self.active.load().direct.clone()
    }

    /// The acceptor for the file upload port.
    pub(crate) fn for_https(&self) -> TlsAcceptor {
        self.active.load().https.tls.clone()
    }

    /// Reads the certificate again if its files have changed since they were last read.
    ///
    /// # Errors
    /// The files cannot be used. Clients keep getting the previous certificate.
    pub(crate) fn reload(&self) -> Result<(), CertificateError> {
        let now = file_versions(&self.cert, &self.key);
        let mut reload_state = self
            .reload_state
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if now.is_none() || now != reload_state.file_versions {
            reload_state.file_versions = None; // so that a failed load is retried
            self.active
                .store(Arc::new(ActiveCertificate::read(&self.cert, &self.key)?));
            (reload_state.file_versions, reload_state.warned) = (now, None);
            tracing::info!(file = %self.cert.display(), "reloaded the certificate for XMPP clients");
        }
        Ok(())
    }

    /// Why clients reject the certificate in use, or soon will. Logs the problem once a day.
    pub(crate) fn check_validity(&self) -> Option<CertificateProblem> {
        let active = self.active.load();
        let certificate = &active.certificate;
        metrics::CERTIFICATE_EXPIRY.set(certificate.not_after());
        let problem = certificate.problem(Some(&self.domain), Timestamp::now())?;
        let mut reload_state = self
            .reload_state
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if reload_state
            .warned
            .is_none_or(|warned| warned.elapsed() >= WARNING_INTERVAL)
        {
            reload_state.warned = Some(Instant::now());
            tracing::warn!("{problem}");
        }
        Some(problem)
    }
}

/// The modification time and size of both files. Two writes in quick succession can have the same time.
fn file_versions(cert: &Path, key: &Path) -> Option<[(SystemTime, u64); 2]> {
    let version = |file: &Path| {
        let metadata = fs::metadata(file).ok()?;
        Some((metadata.modified().ok()?, metadata.len()))
    };
    Some([version(cert)?, version(key)?])
}

/// The files of this node's self-signed certificate, which is generated if it is missing.
fn self_signed_files(
    data_dir: &Path,
    domain: &Domain,
) -> Result<(PathBuf, PathBuf), CertificateError> {
    let (cert, key) = (data_dir.join(CERT_FILE), data_dir.join(KEY_FILE));
    if !cert.exists() {
        let made = generate(domain)?;
        for (file, text) in [(&key, &made.1), (&cert, &made.0)] {
            write_private_file(file, text).map_err(|error| CertificateError::WriteFailed {
                file: file.clone(),
                error,
            })?;
        }
        tracing::info!(file = %cert.display(), "generated a self-signed certificate for XMPP clients; they must be configured to trust it");
    }
    Ok((cert, key))
}

/// Generates a certificate and its key, in PEM.
fn generate(domain: &Domain) -> Result<(String, String), rcgen::Error> {
    let mut params = CertificateParams::new(vec![domain.to_string()])?;
    params
        .distinguished_name
        .push(DnType::CommonName, domain.as_str());
    params.not_before = rcgen::date_time_ymd(2020, 1, 1);
    params.not_after = rcgen::date_time_ymd(2200, 1, 1);
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    Ok((params.self_signed(&key)?.pem(), key.serialize_pem()))
}

/// Writes the file atomically, readable only by its owner.
fn write_private_file(file: &Path, text: &str) -> io::Result<()> {
    let new = file.with_extension("new");
    let _ = fs::remove_file(&new); // left over from an interrupted start
    let mut out = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&new)?;
    out.write_all(text.as_bytes())?;
    out.sync_all()?;
    fs::rename(&new, file)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_generated_once_and_reloaded_when_it_changes() {
        let dir = tempfile::tempdir().unwrap();
        let domain = Domain::parse("example.org").unwrap();
        let config = Config {
            data_dir: dir.path().to_owned(),
            ..Config::default()
        };
        let active = |tls: &Tls| tls.active.load().certificate.key.cert[0].clone();
        let tls = Tls::new(&config, &domain).unwrap();
        let first = active(&tls);
        assert_eq!(active(&Tls::new(&config, &domain).unwrap()), first);
        let (cert, key) = generate(&domain).unwrap();
        write_private_file(&dir.path().join(KEY_FILE), &key).unwrap();
        write_private_file(&dir.path().join(CERT_FILE), &cert).unwrap();
        tls.reload().unwrap();
        assert_ne!(active(&tls), first);
        let second = active(&tls);
        write_private_file(&dir.path().join(CERT_FILE), "no certificate").unwrap();
        assert!(tls.reload().is_err() && tls.reload().is_err());
        assert_eq!(active(&tls), second);
    }
}
