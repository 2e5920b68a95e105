//! JSON bodies of `/hearth/v1/certificate`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::DateTime;

/// A TLS certificate and its private key.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CertificateRequest {
    /// The server's certificate followed by its intermediate certificates, in PEM.
    pub chain: String,
    /// The unencrypted private key, in PEM. No endpoint returns it.
    pub key: String,
}

/// The cluster certificate, and the nodes that use it.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct CertificateStatus {
    /// Null if no certificate is installed.
    pub certificate: Option<ClusterCertificate>,
    /// All nodes of the cluster.
    pub nodes: Vec<CertificateNode>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
pub struct ClusterCertificate {
    /// The DNS names that it is issued for.
    pub names: Vec<String>,
    /// Its SHA-256 fingerprint.
    pub fingerprint: String,
    /// The name of the authority that issued it.
    pub issuer: Option<String>,
    /// The number of certificates that clients receive, including this one.
    pub chain_length: usize,
    /// The start of its validity period.
    pub not_before: Option<DateTime>,
    /// The end of its validity period.
    pub not_after: Option<DateTime>,
    /// When it was installed.
    pub installed: DateTime,
    /// Why clients reject it, or soon will.
    pub problem: Option<String>,
    /// What else is wrong with its chain, its key or its usage.
    pub warnings: Vec<String>,
}

/// Whether a node uses the cluster certificate.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CertificateNode {
    /// The id of the node.
    pub id: u64,
    /// Its host name.
    pub name: String,
    /// Whether it responded. If not, its configuration is unknown.
    pub reachable: bool,
    /// The keys of its configuration that take precedence: `xmpp.cert` and `rest.cert`.
    pub overridden_by: Vec<String>,
}
