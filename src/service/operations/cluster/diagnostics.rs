//! Diagnostics for bug reports: each node's configuration, metrics, warnings and system facts, and
//! the system properties.
//!
//! Reports are meant to be shared, so everything passes through a [`Redactor`], whatever
//! `rest.mask_secrets` says.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::{env, fs};

use hearth_base::config::Config;
use hearth_base::secrets::redaction::{MASK, Redactor};
use hearth_base::telemetry::{recent, system_facts, trace};
pub use hearth_cluster::{DiagnosticsError, NodeDiagnostics};
use hearth_state::State;
use hearth_state::properties::is_secret;

use super::{ClusterManager, NodeId};
use crate::common::properties::property::Kind;
use crate::common::properties::registry::REGISTRY;
use crate::common::properties::{self, MOTD_MESSAGE, MOTD_SUBJECT, WELCOME_MESSAGE};
use crate::operations::certificates::ServedCertificates;
use crate::{Backend, ServiceError};

/// The system fact that holds a node's [`ServedCertificates`], as JSON.
const CERTIFICATES_FACT: &str = "certificates";

/// The diagnostics of the cluster, without secrets.
pub struct Diagnostics {
    pub nodes: BTreeMap<NodeId, Result<NodeDiagnostics, DiagnosticsError>>,
    /// The effective system properties in this node's local state.
    pub properties: BTreeMap<String, String>,
}

impl ClusterManager {
    /// Starts responding to requests for this node's diagnostics. `metrics` renders the metrics
    /// page, and returns `None` once the node is shutting down.
    pub fn serve_diagnostics(&self, metrics: impl Fn() -> Option<String> + Send + Sync + 'static) {
        // The backend owns the cluster handle, which owns the closure.
        let backend = Arc::downgrade(&self.backend);
        let certificates = Arc::downgrade(&self.certificates);
        self.backend.cluster.serve_diagnostics(move || {
            let running = backend.upgrade().zip(metrics());
            let (backend, metrics) = running.ok_or_else(|| "it is shutting down".to_owned())?;
            let mut own = own_diagnostics(&backend, &metrics)?;
            // Every client is sent the certificates, so they need no masking.
            if let Some(certificates) = certificates.upgrade() {
                let served = serde_json::to_string(&certificates.served())
                    .map_err(|error| error.to_string())?;
                own.system.insert(CERTIFICATES_FACT.to_owned(), served);
            }
            Ok(own)
        });
    }

    /// The certificates that each member presents. It needs no quorum.
    pub async fn served_certificates(
        &self,
    ) -> BTreeMap<NodeId, Result<ServedCertificates, DiagnosticsError>> {
        let read = |node: NodeDiagnostics| {
            let fact = node.system.get(CERTIFICATES_FACT);
            fact.and_then(|json| serde_json::from_str::<ServedCertificates>(json).ok())
                .ok_or_else(|| DiagnosticsError::Unavailable("it reports no certificates".into()))
        };
        let nodes = self.backend.cluster.diagnostics().await.into_iter();
        nodes.map(|(id, node)| (id, node.and_then(read))).collect()
    }

    /// Collects the diagnostics of all members. It needs no quorum, and waits only a few seconds
    /// for a node.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if this node is shutting down.
    pub async fn diagnostics(&self) -> Result<Diagnostics, ServiceError> {
        let nodes = self.backend.cluster.diagnostics().await;
        let backend = Arc::clone(&self.backend);
        let properties = trace::spawn_blocking(move || {
            let state = backend.local();
            reported_properties(&state, &redactor(backend.config(), &state))
        });
        let properties = properties.await.map_err(ServiceError::internal)?;
        Ok(Diagnostics { nodes, properties })
    }
}

fn own_diagnostics(backend: &Backend, metrics: &str) -> Result<NodeDiagnostics, String> {
    let config = backend.config();
    let mut redactor = redactor(config, &backend.local());
    // First, because it adds the secrets of the configuration.
    let configuration = redactor
        .configuration(config)
        .map_err(|error| format!("cannot write its configuration as TOML: {error}"))?;
    let warnings = recent::warnings();
    let facts = system_facts::collect(&config.data_dir).into_iter();
    Ok(NodeDiagnostics {
        configuration,
        metrics: redactor.text(metrics),
        warnings: warnings.iter().map(|line| redactor.text(line)).collect(),
        system: facts
            .map(|(name, value)| (name, redactor.text(&value)))
            .collect(),
    })
}

/// A redactor for the credentials that this node holds as text. It may read a file.
fn redactor(config: &Config, state: &State) -> Redactor {
    let mut redactor = Redactor::default();
    redactor.add_secret(state.properties.cluster_key());
    for (key, stored) in state.properties.iter() {
        if is_secret(key) {
            redactor.add_secret(&stored.value);
        }
    }
    for (_, webhook) in state.webhooks.iter() {
        redactor.add_secret(&webhook.settings.url);
        if let Some(authorization) = &webhook.settings.authorization {
            redactor.add_secret(&authorization.0);
        }
    }
    for (name, value) in env::vars_os() {
        if is_secret(&name.to_string_lossy()) {
            redactor.add_secret(&value.to_string_lossy());
        }
    }
    // Reading a pipe for a second time could block.
    let files = config
        .cluster
        .secret_file
        .iter()
        .chain(&config.cluster.accepted_secret_file);
    for secret in files
        .filter(|file| file.is_file())
        .flat_map(fs::read_to_string)
    {
        redactor.add_secret(&secret);
    }
    redactor
}

fn reported_properties(state: &State, redactor: &Redactor) -> BTreeMap<String, String> {
    let keys = properties::keys(state).into_iter();
    keys.filter_map(|key| {
        let value = properties::displayed_value(state, &key, true)?;
        let value = redactor.text(reported_value(&key, &value, true));
        Some((redactor.text(&key), value))
    })
    .collect()
}

/// The value of a property if a report may show it, and otherwise a mask.
///
/// Only known properties are shown, because one that was imported for an Openfire plugin may hold a
/// token under any name. `is_premasked` says that the values which Openfire would encrypt are masked
/// already; otherwise any text could be one of them.
pub fn reported_value<'v>(key: &str, value: &'v str, is_premasked: bool) -> &'v str {
    let is_message = [WELCOME_MESSAGE.key, MOTD_SUBJECT.key, MOTD_MESSAGE.key].contains(&key);
    let is_public = match REGISTRY.get(key).map(|registered| registered.kind) {
        Some(Kind::Bool | Kind::Number) => true,
        Some(Kind::List | Kind::Text) => is_premasked && !is_secret(key) && !is_message,
        None => matches!(value, "true" | "false"),
    };
    if is_public || value.is_empty() {
        value
    } else {
        MASK
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_properties_that_are_known_to_be_harmless_are_shown() {
        for (key, value, is_premasked, expected) in [
            ("ldap.host", "dc.example.org", true, "dc.example.org"),
            ("ldap.host", "dc.example.org", false, MASK),
            ("ldap.adminPassword", "sesame", true, MASK),
            ("ldap.adminPassword", "", true, ""),
            ("register.password", "true", false, "true"),
            ("xmpp.client.idle", "360000", false, "360000"),
            ("plugin.motd.subject", "Door code 1234", true, MASK),
            ("plugin.motd.message", "The door code is 1234", true, MASK),
            ("plugin.other.token", "abc", true, MASK),
            ("plugin.other.pin", "1234", true, MASK),
            ("plugin.other.enabled", "true", true, "true"),
        ] {
            assert_eq!(reported_value(key, value, is_premasked), expected, "{key}");
        }
    }
}
