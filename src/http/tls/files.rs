//! Certificates in files: reading, reloading on change, and writing those of the data directory.

use std::fs::{self, OpenOptions};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::sync::{Mutex, MutexGuard};
use rcgen::{CertificateParams, DnType, KeyPair};

use super::certificate::Certificate;
use super::problem::{CertificateError, Origin, PemError, Purpose};

/// A hash of each file's content. The time and the size can stay the same when a file is replaced.
type Versions = [u64; 2];

/// The PEM files of a certificate chain and of its key.
pub(super) struct PemFiles {
    pub purpose: Purpose,
    pub cert: PathBuf,
    pub key: PathBuf,
}

impl PemFiles {
    /// The node's self-signed certificate.
    pub(super) fn self_signed(data_dir: &Path) -> Self {
        Self {
            purpose: Purpose::Xmpp,
            cert: data_dir.join("xmpp-cert.pem"),
            key: data_dir.join("xmpp-key.pem"),
        }
    }

    /// The node's copy of the cluster certificate.
    pub(super) fn cluster_copy(data_dir: &Path) -> Self {
        Self {
            purpose: Purpose::Https,
            cert: data_dir.join("cluster-cert.pem"),
            key: data_dir.join("cluster-key.pem"),
        }
    }

    pub(super) fn read(&self) -> Result<Certificate, CertificateError> {
        let text = |what, file: &Path| {
            fs::read(file).map_err(|error| CertificateError::Unreadable {
                what,
                purpose: self.purpose,
                file: file.to_owned(),
                error,
            })
        };
        let chain = text("certificate", &self.cert)?;
        let private = text("key", &self.key)?;

        let cert = self.cert.clone();
        let key = self.key.clone();
        let origin = Origin::File(self.purpose, cert.clone());
        Certificate::from_pem(&chain, &private, origin).map_err(|error| match error {
            PemError::NoCertificate => CertificateError::NoCertificate(cert),
            PemError::DamagedChain => CertificateError::Unusable { file: cert, error },
            PemError::NoKey => CertificateError::NoKey(key),
            PemError::KeyMismatch(error) => CertificateError::KeyMismatch { cert, key, error },
            error => CertificateError::Unusable { file: key, error },
        })
    }

    /// Gives the files this content, unless they already have it.
    pub(super) fn write(&self, chain: &str, key: &str) -> Result<(), CertificateError> {
        for (file, text) in [(&self.key, key), (&self.cert, chain)] {
            if !fs::read(file).is_ok_and(|old| old == text.as_bytes()) {
                write_private_file(file, text).map_err(|error| write_failed(file, error))?;
            }
        }
        Ok(())
    }

    pub(super) fn remove(&self) -> Result<(), CertificateError> {
        for file in [&self.cert, &self.key] {
            if file.exists() {
                fs::remove_file(file)
                    .and_then(|()| sync_parent(file))
                    .map_err(|error| write_failed(file, error))?;
            }
        }
        Ok(())
    }

    fn versions(&self) -> Option<Versions> {
        let version = |file: &Path| {
            Some(BuildHasherDefault::<DefaultHasher>::default().hash_one(fs::read(file).ok()?))
        };
        Some([version(&self.cert)?, version(&self.key)?])
    }
}

/// The last usable certificate that a pair of files has held.
pub(super) struct Watched {
    files: PemFiles,
    loaded: Mutex<Loaded>,
}

struct Loaded {
    certificate: Arc<Certificate>,
    versions: Option<Versions>,
}

impl Loaded {
    fn read(files: &PemFiles) -> Result<Self, CertificateError> {
        // Taken first, so that a write during the read causes another reload.
        let versions = files.versions();
        let certificate = files.read()?;
        // The health check reports the serious ones.
        for defect in certificate.defects(Timestamp::now()) {
            if !defect.is_serious() {
                tracing::warn!("{}", certificate.defect_problem(defect));
            }
        }
        Ok(Self {
            certificate: Arc::new(certificate),
            versions,
        })
    }
}

impl Watched {
    pub(super) fn open(files: PemFiles) -> Result<Self, CertificateError> {
        let loaded = Mutex::new(Loaded::read(&files)?);
        Ok(Self { files, loaded })
    }

    pub(super) fn certificate(&self) -> Arc<Certificate> {
        Arc::clone(&self.lock().certificate)
    }

    /// Reads the files again if they have changed. If that fails, the previous certificate stays.
    pub(super) fn reload(&self) -> Result<(), CertificateError> {
        let now = self.files.versions();
        let before = self.lock().versions;
        if now.is_none() || now != before {
            self.lock().versions = None; // so that a failed load is retried
            let loaded = Loaded::read(&self.files)?;
            *self.lock() = loaded;
            tracing::info!(file = %self.files.cert.display(), "reloaded the certificate");
        }
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, Loaded> {
        self.loaded.lock()
    }
}

/// Generates a self-signed certificate and its key, in PEM.
pub(super) fn generate(name: &str) -> Result<(String, String), CertificateError> {
    let generate = || -> Result<(String, String), rcgen::Error> {
        let mut params = CertificateParams::new(vec![name.to_owned()])?;
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_before = rcgen::date_time_ymd(2020, 1, 1);
        params.not_after = rcgen::date_time_ymd(2200, 1, 1);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        Ok((params.self_signed(&key)?.pem(), key.serialize_pem()))
    };
    generate().map_err(|error| CertificateError::GenerationFailed(error.to_string()))
}

fn write_failed(file: &Path, error: io::Error) -> CertificateError {
    let file = file.to_owned();
    CertificateError::WriteFailed { file, error }
}

/// Writes the file atomically, readable only by its owner.
fn write_private_file(file: &Path, text: &str) -> io::Result<()> {
    let new = file.with_extension("new");
    let _ = fs::remove_file(&new); // left over from an interrupted write
    let mut out = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&new)?;
    out.write_all(text.as_bytes())?;
    out.sync_all()?;

    fs::rename(&new, file)?;
    sync_parent(file)
}

/// A certificate without its key would fail the next start, so the changes of both files must reach the disk in order.
fn sync_parent(file: &Path) -> io::Result<()> {
    fs::File::open(file.with_file_name("."))?.sync_all()
}
