//! Chooses the proxy of a request from `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY`.
//!
//! `ureq`'s own reader of these variables would take any of them for any scheme, and ignore address ranges.

use std::net::IpAddr;

use ipnet::IpNet;
use ureq::http::Uri;
use ureq::{Proxy, ProxyProtocol};

/// The error names an invalid variable. It fails only the requests that would use it.
type Setting = Option<Result<Proxy, String>>;

/// By default, there are none.
#[derive(Clone, Debug, Default)]
pub(super) struct Proxies {
    https: Setting,
    http: Setting,
    /// The entries of `NO_PROXY`, in lower case.
    exceptions: Vec<String>,
}

impl Proxies {
    pub(super) fn new(variable: &dyn Fn(&str) -> Option<String>) -> Self {
        let get = |name: &str| {
            let mut values = [name, &name.to_lowercase()]
                .map(variable)
                .into_iter()
                .flatten();
            values.find(|value| !value.is_empty())
        };
        let setting = |name: &str| get(name).map(|url| parse(name, &url));

        let exceptions = get("NO_PROXY").unwrap_or_default().to_lowercase();
        let exceptions = exceptions
            .split([',', ' '])
            .filter(|entry| !entry.is_empty());
        Self {
            https: setting("HTTPS_PROXY").or_else(|| setting("ALL_PROXY")),
            http: setting("HTTP_PROXY").or_else(|| setting("ALL_PROXY")),
            exceptions: exceptions.map(str::to_owned).collect(),
        }
    }

    pub(super) fn for_url(&self, url: &Uri) -> Result<Option<Proxy>, String> {
        let host = url.host().unwrap_or_default().to_lowercase();
        if self.exceptions.iter().any(|entry| covers(entry, &host)) {
            return Ok(None);
        }

        match url.scheme_str() {
            Some("https") => self.https.clone().transpose(),
            _ => self.http.clone().transpose(),
        }
    }
}

/// `ureq` is built without SOCKS, and would panic. The error omits the URL, which can have a password.
fn parse(name: &str, url: &str) -> Result<Proxy, String> {
    let is_http =
        |proxy: &Proxy| matches!(proxy.protocol(), ProxyProtocol::Http | ProxyProtocol::Https);
    let proxy = match url.contains("://") {
        true => Proxy::new(url),
        false => Proxy::new(&format!("http://{url}")),
    };

    proxy.ok().filter(is_http).ok_or_else(|| {
        format!("{name} is not the URL of an HTTP proxy; correct it, or add the server to NO_PROXY")
    })
}

/// Whether an entry of `NO_PROXY` covers a host. A name is not resolved to compare it with an address.
fn covers(entry: &str, host: &str) -> bool {
    let address = |text: &str| text.trim_matches(['[', ']']).parse::<IpAddr>().ok();
    if let Some(prefix) = entry.strip_suffix('*') {
        return host.starts_with(prefix);
    }

    if let Some(host) = address(host) {
        let range = entry.parse::<IpNet>();
        return address(entry) == Some(host) || range.is_ok_and(|range| range.contains(&host));
    }

    let domain = entry.trim_start_matches(['*', '.']);
    host.strip_suffix(domain)
        .is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}
