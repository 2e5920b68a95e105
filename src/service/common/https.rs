//! The HTTPS client for requests to other servers: webhook receivers and identity providers.

use std::path::Path;
use std::time::Duration;

use hearth_http::trust;
use ureq::config::ConfigBuilder;
use ureq::typestate::AgentScope;
use ureq::unversioned::resolver::{DefaultResolver, Resolver};
use ureq::unversioned::transport::{
    ConnectProxyConnector, Connector, RustlsConnector, TcpConnector,
};
use ureq::{Agent, Proxy};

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
    let settings = settings(timeout)
        .https_only(true)
        .tls_config(trust::certificates(ca)?);
    Ok(build(settings, resolver))
}

/// Like [`agent`], for a URL from the node's own configuration, which may be plain HTTP and have any address.
/// With a `proxy`, every request goes through a `CONNECT` tunnel, and the proxy resolves the host.
///
/// # Errors
/// No trusted certificates can be loaded, or the proxy's URL is invalid. The text repeats neither URL.
pub(crate) fn agent_for(
    url: &str,
    proxy: Option<&str>,
    ca: Option<&Path>,
    timeout: Duration,
) -> Result<Agent, String> {
    let is_plain = |url: &str| {
        url.get(..5)
            .is_some_and(|scheme| scheme.eq_ignore_ascii_case("http:"))
    };
    let mut settings = settings(timeout);
    if !(is_plain(url) && proxy.is_none_or(is_plain)) {
        settings = settings.tls_config(trust::certificates(ca)?);
    }
    let proxy = proxy.map(tunnelling_proxy).transpose();
    let proxy = proxy.map_err(|_| "the URL of the proxy is invalid")?;
    Ok(build(settings.proxy(proxy), DefaultResolver::default()))
}

/// Uses `CONNECT` also for plain HTTP, so that the proxy's refusal cannot pass for the receiver's response.
fn tunnelling_proxy(url: &str) -> Result<Proxy, ureq::Error> {
    let parsed = Proxy::new(url)?;

    let mut proxy = Proxy::builder(parsed.protocol())
        .host(parsed.host())
        .port(parsed.port());
    if let Some(username) = parsed.username() {
        proxy = proxy.username(username);
    }
    if let Some(password) = parsed.password() {
        proxy = proxy.password(password);
    }

    proxy.force_tunnel(true).build()
}

fn settings(timeout: Duration) -> ConfigBuilder<AgentScope> {
    Agent::config_builder()
        .http_status_as_error(false)
        .max_redirects(0)
        .max_redirects_will_error(false)
        .proxy(None)
        .max_idle_connections(0) // a pooled connection would skip the resolver's address check
        .timeout_global(Some(timeout))
        .user_agent(hearth_base::version::user_agent())
}

fn build(settings: ConfigBuilder<AgentScope>, resolver: impl Resolver) -> Agent {
    let connector =
        ().chain(ConnectProxyConnector::default())
            .chain(TcpConnector::default())
            .chain(RustlsConnector::default());
    Agent::with_parts(settings.build(), connector, resolver)
}
