//! The cluster certificate, and the certificate that this node presents on each new connection.
//!
//! ```text
//! details   validates a certificate, and describes it without its key
//! served    describes the certificates that this node presents
//! upkeep    reloads certificate files, and reports expiry as a health finding
//! ```

mod details;
mod served;
mod upkeep;

use std::sync::Arc;

pub use details::{CertificateDetails, FORCE_HINT};
use hearth_base::clock::Timestamp;
use hearth_base::sync::Mutex;
use hearth_http::CertificateSource;
use hearth_http::tls::{Certificate, NodeCertificates, Purpose};
use hearth_state::certificates::{Command as Change, Installed, Pem};
use hearth_state::{Command, Refusal, State};
pub use served::{ServedCertificate, ServedCertificates, Source};
pub(crate) use upkeep::start_upkeep;

use crate::common::backend::Request;
use crate::{AuditText, Backend, Caller, ServiceError};

/// A cluster certificate, and the result of parsing it.
type Parsed = (Arc<Installed>, Option<Arc<Certificate>>);

/// The cluster certificate from before a restart. After a crash, a node applies the end of its log
/// again only once it has a quorum, so its state can be older than this.
struct Remembered {
    index: u64,
    certificate: Arc<Certificate>,
    /// What the state had when the node started.
    at_start: Option<Arc<Installed>>,
}

/// Installs the cluster certificate, and selects the certificate for connections.
pub struct CertificateManager {
    backend: Arc<Backend>,
    files: NodeCertificates,
    parsed: Mutex<Option<Parsed>>,
    remembered: Option<Remembered>,
}

impl CertificateManager {
    pub(crate) fn new(backend: &Arc<Backend>, files: NodeCertificates) -> Arc<Self> {
        let remembered = files.cluster_copy().map(|(index, certificate)| Remembered {
            index,
            certificate: Arc::new(certificate),
            at_start: backend.local().certificates.installed().cloned(),
        });
        Arc::new(Self {
            remembered,
            backend: Arc::clone(backend),
            files,
            parsed: Mutex::default(),
        })
    }

    /// The certificate for a new connection. It reads the local state, so a change takes effect when
    /// this node applies it, and no quorum is needed.
    pub fn current(&self, purpose: Purpose) -> Option<Arc<Certificate>> {
        self.files.select(purpose, self.cluster_certificate())
    }

    /// [`Self::current`], for an HTTPS listener.
    pub fn source(self: &Arc<Self>, purpose: Purpose) -> CertificateSource {
        let manager = Arc::clone(self);
        Arc::new(move || manager.current(purpose))
    }

    /// Describes the cluster certificate of this state, if it has one.
    ///
    /// # Errors
    /// The caller is not an administrator.
    pub fn describe(
        &self,
        caller: &Caller,
        state: &State,
    ) -> Result<Option<CertificateDetails>, ServiceError> {
        check_administrator(caller)?;
        let Some(installed) = state.certificates.installed() else {
            return Ok(None);
        };
        let certificate = details::parse(&installed.pem).map_err(ServiceError::internal)?;
        let details = CertificateDetails::of(&certificate, self.backend.domain(), installed.at);
        Ok(Some(details))
    }

    /// Installs a certificate for all nodes. With `force`, it need not cover the XMPP domain, and may
    /// have defects. If it is installed already, nothing is written.
    ///
    /// # Errors
    /// The caller is not an administrator, the certificate is unusable, or the cluster is unavailable.
    pub async fn set(&self, caller: &Caller, pem: Pem, force: bool) -> Result<(), ServiceError> {
        check_administrator(caller)?;
        let state = self.backend.read_for(caller).await?;
        let is_installed = state.certificates.is_installed(&pem);
        let (domain, now) = (self.backend.domain(), Timestamp::now());
        let certificate = details::validate(&pem, domain, force || is_installed, now)?;
        // The log answers a conditional request, whose retry must not fail because of its own change.
        if is_installed && caller.condition.is_none() {
            return Ok(());
        }
        let details = CertificateDetails::of(&certificate, domain, now).audit_details();
        let text = AuditText::with_details("set the cluster certificate", details);
        let set = Command::Certificates(Change::Set(pem));
        self.backend
            .execute(Request::audited(caller, text, set))
            .await
    }

    /// Removes the cluster certificate. Returns false if there is none.
    ///
    /// # Errors
    /// The caller is not an administrator, or the cluster is unavailable.
    pub async fn delete(&self, caller: &Caller) -> Result<bool, ServiceError> {
        check_administrator(caller)?;
        let state = self.backend.read_for(caller).await?;
        if state.certificates.installed().is_none() {
            return Ok(false);
        }
        let text = AuditText::new("deleted the cluster certificate");
        let delete = Command::Certificates(Change::Delete);
        self.backend
            .execute(Request::audited(caller, text, delete))
            .await?;
        Ok(true)
    }

    /// The certificate from before the restart, until `state` reaches it or changes its own.
    fn newer_than(&self, state: &State) -> Option<&Arc<Certificate>> {
        let remembered = self.remembered.as_ref()?;
        let is_newer = state.index < remembered.index
            && state.certificates.installed() == remembered.at_start.as_ref();
        is_newer.then_some(&remembered.certificate)
    }

    /// `None` if there is none, or if this release cannot use it. The upkeep reports the latter.
    fn cluster_certificate(&self) -> Option<Arc<Certificate>> {
        let mut parsed = self.parsed.lock();
        let state = self.backend.local();
        if let Some(certificate) = self.newer_than(&state) {
            return Some(Arc::clone(certificate));
        }
        let Some(installed) = state.certificates.installed().cloned() else {
            *parsed = None;
            return None;
        };
        parsed.take_if(|(old, _)| !Arc::ptr_eq(old, &installed));
        let (_, certificate) = parsed.get_or_insert_with(|| {
            let certificate = details::parse(&installed.pem).ok().map(Arc::new);
            (installed, certificate)
        });
        certificate.clone()
    }
}

/// Whoever chooses the certificate can impersonate the server, so no scope allows it.
fn check_administrator(caller: &Caller) -> Result<(), Refusal> {
    match caller.has_administrator_role() {
        true => Ok(()),
        false => Err(Refusal::AdministratorsOnly),
    }
}
