//! The certificates that a node presents. Other nodes learn them from its diagnostics.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_http::tls::{NodeCertificates, Purpose};
use serde::{Deserialize, Serialize};

use super::{CertificateManager, details};

/// Where a node has a certificate from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Source {
    Cluster,
    /// A file that its configuration names.
    File,
    Generated,
}

/// The public facts about a certificate that a listener presents.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ServedCertificate {
    pub source: Source,
    pub is_self_signed: bool,
    pub names: Vec<String>,
    pub issuer: Option<String>,
    pub fingerprint: String,
    pub not_after: Option<Timestamp>,
}

/// Each is `None` if the node has no such listener.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ServedCertificates {
    pub xmpp: Option<ServedCertificate>,
    pub https: Option<ServedCertificate>,
}

impl CertificateManager {
    /// What this node presents on new connections.
    pub fn served(&self) -> ServedCertificates {
        let (config, cluster) = (self.backend.config(), self.cluster_certificate());
        let describe = |purpose, is_configured| {
            let certificate = self.files.select(purpose, cluster.clone())?;
            let source = match &cluster {
                Some(cluster) if Arc::ptr_eq(cluster, &certificate) => Source::Cluster,
                _ if is_configured => Source::File,
                _ => Source::Generated,
            };
            Some(ServedCertificate {
                source,
                is_self_signed: certificate.is_self_signed(),
                names: certificate.names(),
                issuer: certificate.issuer(),
                fingerprint: details::fingerprint(&certificate),
                not_after: certificate.not_after(),
            })
        };
        let has_any_file = !NodeCertificates::overrides(config).is_empty();
        ServedCertificates {
            xmpp: describe(Purpose::Xmpp, config.xmpp.cert.is_some())
                .filter(|_| config.xmpp.enabled),
            https: describe(Purpose::Https, has_any_file)
                .filter(|_| config.rest.tls_listen.is_some()),
        }
    }
}
