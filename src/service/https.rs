//! The HTTPS client for requests to other servers: webhook receivers and identity providers.

use std::path::Path;
use std::time::Duration;

use hearth_http::trust;
use ureq::Agent;
use ureq::tls::TlsConfig;
use ureq::unversioned::resolver::{DefaultResolver, Resolver};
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
    Ok(build(Some(trust::certificates(ca)?), timeout, resolver))
}

/// Like [`agent`], for a URL from the node's own configuration, which may be plain HTTP and have any address.
///
/// # Errors
/// No trusted certificates can be loaded.
pub(crate) fn agent_for(url: &str, ca: Option<&Path>, timeout: Duration) -> Result<Agent, String> {
    let is_plain = url
        .get(..5)
        .is_some_and(|scheme| scheme.eq_ignore_ascii_case("http:"));
    let tls = (!is_plain).then(|| trust::certificates(ca)).transpose()?;
    Ok(build(tls, timeout, DefaultResolver::default()))
}

fn build(tls: Option<TlsConfig>, timeout: Duration, resolver: impl Resolver) -> Agent {
    let settings = Agent::config_builder()
        .https_only(tls.is_some())
        .http_status_as_error(false)
        .max_redirects(0)
        .max_redirects_will_error(false)
        .proxy(None)
        .max_idle_connections(0) // a pooled connection would skip the resolver's address check
        .timeout_global(Some(timeout))
        .user_agent(hearth_base::version::user_agent())
        .tls_config(tls.unwrap_or_default())
        .build();
    let connector = ().chain(TcpConnector::default()).chain(RustlsConnector::default());
    Agent::with_parts(settings, connector, resolver)
}
