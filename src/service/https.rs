//! The HTTPS client for requests to other servers: webhook receivers and identity providers.

use std::path::Path;
use std::time::Duration;

use hearth_http::trust;
use ureq::Agent;
use ureq::unversioned::resolver::Resolver;
use ureq::unversioned::transport::{Connector, RustlsConnector, TcpConnector};

/// A blocking client that follows no redirects, uses no proxies and keeps no connections. It trusts
/// the certificates in the file `ca`, or else the system's.
///
/// # Errors
/// No trusted certificates can be loaded.
pub(crate) fn agent(
    ca: Option<&Path>,
    timeout: Duration,
    resolver: impl Resolver,
) -> Result<Agent, String> {
    let settings = Agent::config_builder()
        .https_only(true)
        .http_status_as_error(false)
        .max_redirects(0)
        .max_redirects_will_error(false)
        .proxy(None)
        .max_idle_connections(0) // a pooled connection would skip the resolver's address check
        .timeout_global(Some(timeout))
        .user_agent(hearth_base::version::user_agent())
        .tls_config(trust::certificates(ca)?)
        .build();
    let connector = ().chain(TcpConnector::default()).chain(RustlsConnector::default());
    Ok(Agent::with_parts(settings, connector, resolver))
}
