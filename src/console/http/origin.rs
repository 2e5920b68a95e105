//! Host and origin checks against DNS rebinding and cross-site request forgery.

use std::net::IpAddr;

use actix_web::HttpRequest;
use actix_web::http::header::{self, HeaderName};
use hearth_base::addresses::ClientAddress;
use hearth_service::Service;

const FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// The client of a request.
pub(crate) struct Client {
    pub address: ClientAddress,
    /// Whether the client uses TLS, to this node or to a trusted proxy.
    pub is_secure: bool,
}

/// The request's client, using forwarding headers only from trusted proxies.
pub(crate) fn client(service: &Service, request: &HttpRequest) -> Client {
    Client {
        address: hearth_http::client_address(&service.forwarding, request),
        is_secure: hearth_http::is_secure(&service.forwarding, request),
    }
}

/// Whether the `Host` header is an IP address or a known name of this server.
///
/// Otherwise another site could point its own name here and count as the same origin (DNS
/// rebinding).
pub(crate) fn is_allowed_host(service: &Service, request: &HttpRequest) -> bool {
    let host = text(request, &header::HOST).unwrap_or_default();
    let name = host_name(host).to_ascii_lowercase();
    let bare = name.trim_start_matches('[').trim_end_matches(']');
    bare.parse::<IpAddr>().is_ok()
        || name == "localhost"
        || name == service.host().to_ascii_lowercase()
        || name == service.domain().as_str()
        || is_configured(service, host)
}

fn is_configured(service: &Service, host: &str) -> bool {
    let hosts = &service.config().console.hosts;
    let is_match = |known: &String| {
        known.eq_ignore_ascii_case(host) || known.eq_ignore_ascii_case(host_name(host))
    };
    hosts.iter().any(is_match)
}

/// The host without its port.
fn host_name(host: &str) -> &str {
    match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    }
}

/// Whether a form was submitted from this origin, according to `Sec-Fetch-Site` or `Origin`.
pub(crate) fn is_same_origin(service: &Service, request: &HttpRequest) -> bool {
    if let Some(site) = text(request, &FETCH_SITE) {
        return site == "same-origin";
    }
    let origin = text(request, &header::ORIGIN);
    let Some((scheme, origin)) = origin.and_then(|origin| origin.split_once("://")) else {
        return false;
    };
    // A page that was loaded over plain HTTP may have been altered on its way.
    let needs_https =
        hearth_http::is_encrypted(request) && hearth_http::is_secure(&service.forwarding, request);
    (scheme == "https" || !needs_https) && is_own_host(service, request, origin)
}

fn is_own_host(service: &Service, request: &HttpRequest, host: &str) -> bool {
    text(request, &header::HOST) == Some(host)
        || is_configured(service, host)
        || has_forwarded_port(service, request, host)
}

/// Whether `host` is the `Host` header plus the port that a trusted proxy names. nginx's `$host`
/// drops the port, and a page on any other port is another origin.
fn has_forwarded_port(service: &Service, request: &HttpRequest, host: &str) -> bool {
    let port = hearth_http::forwarded_header(&service.forwarding, request, "x-forwarded-port");
    let own = text(request, &header::HOST).zip(port);
    own.is_some() && own == host.rsplit_once(':')
}

/// Explains why a login has failed [`is_same_origin`].
pub(crate) fn refusal(request: &HttpRequest) -> &'static str {
    let origin = text(request, &header::ORIGIN).and_then(|origin| origin.split_once("://"));
    let name = origin.and_then(|(_, host)| Some(host.rsplit_once(':')?.0));
    if name.is_some() && name == text(request, &header::HOST) {
        "This form comes from another site, or a proxy has dropped the port from the Host header. \
         In nginx, use \"proxy_set_header Host $http_host\", or add the console's host and port to \
         [console] hosts in Hearth's configuration."
    } else {
        "This form comes from another site."
    }
}

/// Whether this is a cross-site navigation, for which the browser withholds the login cookie.
pub(crate) fn is_cross_site(service: &Service, request: &HttpRequest) -> bool {
    if let Some(site) = text(request, &FETCH_SITE) {
        return site == "cross-site";
    }
    // Over plain HTTP, browsers send only `Referer`.
    let page = text(request, &header::REFERER).and_then(|page| page.split_once("://"));
    let host = page.and_then(|(_, rest)| rest.split('/').next());
    host.is_some_and(|host| !is_own_host(service, request, host))
}

fn text<'r>(request: &'r HttpRequest, name: &HeaderName) -> Option<&'r str> {
    request.headers().get(name)?.to_str().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_name_strips_the_port() {
        let names = ["a.org", "a.org:80", "[::1]:9090", "[::1]", "10.0.0.1:1"].map(host_name);
        assert_eq!(names, ["a.org", "a.org", "[::1]", "[::1]", "10.0.0.1"]);
    }
}
