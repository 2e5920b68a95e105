//! What a trusted reverse proxy says about the client, and about the URL that it has requested.

use actix_web::HttpRequest;
use actix_web::http::header::{self, HeaderName, HeaderValue};
use hearth_base::addresses::{ClientAddress, Forwarding};
use hearth_base::telemetry::LogRateLimit;

/// The maximum length of a path prefix, in bytes.
const MAX_PREFIX_BYTES: usize = 256;

/// The headers that show that a proxy has forwarded a request. Hearth reads the client only from `X-Forwarded-For`.
static PROXY_HEADERS: [HeaderName; 6] = [
    header::X_FORWARDED_FOR,
    header::X_FORWARDED_HOST,
    header::X_FORWARDED_PROTO,
    header::FORWARDED,
    header::VIA,
    HeaderName::from_static("x-real-ip"),
];

/// Where a request comes from.
pub fn client_address(forwarding: &Forwarding, request: &HttpRequest) -> ClientAddress {
    let Some(peer) = request.peer_addr() else {
        return ClientAddress::Absent;
    };

    let headers = request.headers();
    if !PROXY_HEADERS.iter().any(|name| headers.contains_key(name)) {
        return ClientAddress::Known(peer.ip().to_canonical());
    }

    let hops = headers.get_all(header::X_FORWARDED_FOR);
    forwarding.client(peer.ip(), hops.map(HeaderValue::as_bytes))
}

/// The last value of a header, if the request comes from a trusted proxy.
pub fn forwarded_header<'r>(
    forwarding: &Forwarding,
    request: &'r HttpRequest,
    name: &str,
) -> Option<&'r str> {
    let value = request.headers().get_all(name).next_back()?;
    let peer = request.peer_addr()?.ip().to_canonical();
    value.to_str().ok().filter(|_| forwarding.trusts(peer))
}

/// The path that a trusted proxy has stripped from the request (`X-Forwarded-Prefix`), without a
/// trailing slash. Empty if there is none.
pub fn path_prefix<'r>(forwarding: &Forwarding, request: &'r HttpRequest) -> &'r str {
    static LIMIT: LogRateLimit = LogRateLimit::new();
    let prefix = forwarded_header(forwarding, request, "x-forwarded-prefix");
    let prefix = prefix.unwrap_or_default().trim_end_matches('/');
    if prefix.is_empty() || is_plain_path(prefix) {
        return prefix;
    }
    if let Some(left_out) = LIMIT.due() {
        tracing::warn!(
            left_out,
            "ignoring X-Forwarded-Prefix: it must be a path such as /chat"
        );
    }
    ""
}

/// Whether a link that begins with `path` stays on the same host, and needs no escaping.
fn is_plain_path(path: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"/-._~%:".contains(&byte);
    path.len() <= MAX_PREFIX_BYTES
        && path.starts_with('/')
        && !path.contains("//")
        && path.bytes().all(is_allowed)
}
