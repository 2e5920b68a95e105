//! Where an HTTP request comes from, taking trusted proxies into account.

use std::net::IpAddr;

use actix_web::HttpRequest;
use actix_web::http::header::{self, AsHeaderName};
use hearth_base::addresses::{ClientAddress, Forwarding};
use hearth_base::telemetry::metrics::xmpp::ClientTransport;

use super::accept::IncomingConnection;
use crate::foundations::connection::transport::ClientSocket;

pub(super) struct Origin {
    address: ClientAddress,
    is_secure: bool,
    /// See [`IncomingConnection::allows_plain`].
    allows_plain: bool,
}

impl Origin {
    pub(super) fn of(forwarding: &Forwarding, request: &HttpRequest, allows_plain: bool) -> Self {
        Self {
            address: hearth_http::client_address(forwarding, request),
            is_secure: hearth_http::is_secure(forwarding, request),
            allows_plain,
        }
    }

    /// The address by which limits are counted.
    pub(super) fn address(&self) -> IpAddr {
        self.address.ip()
    }

    /// Whether the request has used HTTPS, or has not left the machine.
    pub(super) fn is_private(&self) -> bool {
        self.is_secure || self.address.ip().is_loopback()
    }

    pub(super) fn is_secure(&self) -> bool {
        self.is_secure
    }

    pub(super) fn connection(
        &self,
        wire: ClientSocket,
        transport_kind: ClientTransport,
    ) -> IncomingConnection {
        IncomingConnection {
            wire,
            address: self.address,
            is_proxy: false, // `X-Forwarded-For` has already been resolved
            transport_kind,
            is_secure: self.is_secure,
            allows_plain: self.allows_plain,
        }
    }
}

fn values(request: &HttpRequest, name: impl AsHeaderName) -> Vec<&str> {
    let values = request.headers().get_all(name);
    values.filter_map(|value| value.to_str().ok()).collect()
}

/// Whether the client used HTTPS, and the host that it requested. Forwarding headers count only
/// from a trusted proxy.
pub(super) fn requested_origin(forwarding: &Forwarding, request: &HttpRequest) -> (bool, String) {
    let forwarded = hearth_http::forwarded_header(forwarding, request, "x-forwarded-host");
    let uri = request.uri().host();
    let host = forwarded.or(values(request, header::HOST).first().copied());
    let host = host.or(uri).unwrap_or_default();
    (hearth_http::is_secure(forwarding, request), host.to_owned())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use actix_web::test::TestRequest;

    use super::*;

    #[test]
    fn only_a_trusted_proxy_can_override_the_host() {
        let request = TestRequest::get()
            .peer_addr("192.0.2.1:4711".parse().unwrap())
            .insert_header((header::HOST, "chat.example"))
            .insert_header(("Forwarded", "host=evil.example;proto=https"))
            .insert_header(("X-Forwarded-Host", "other.example"))
            .insert_header(("X-Forwarded-Proto", "https"))
            .to_http_request();
        let untrusted = Forwarding::default();
        assert_eq!(
            requested_origin(&untrusted, &request),
            (false, "chat.example".into())
        );
        let proxy = Forwarding {
            trust_anyone: true,
            ..Forwarding::default()
        };
        assert_eq!(
            requested_origin(&proxy, &request),
            (true, "other.example".into())
        );
    }
}
