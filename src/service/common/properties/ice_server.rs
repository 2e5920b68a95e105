//! The URIs of STUN and TURN servers (RFC 7064, RFC 7065), as a property lists them.

/// The server types, their default ports and transports, and whether they need credentials.
const KINDS: [(&str, u16, &str, bool); 4] = [
    ("stun", 3478, "udp", false),
    ("stuns", 5349, "tcp", false),
    ("turn", 3478, "udp", true),
    ("turns", 5349, "tcp", true),
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IceServer {
    pub kind: &'static str,
    pub host: String,
    pub port: u16,
    pub transport: &'static str,
    pub needs_credentials: bool,
}

/// The first invalid URI in a comma-separated list.
pub(crate) fn first_invalid(servers: &str) -> Option<&str> {
    let mut servers = servers.split(',').map(str::trim);
    servers.find(|server| !server.is_empty() && parse(server).is_none())
}

/// Parses a URI such as `turn:relay.example.org:3478?transport=tcp`.
pub(crate) fn parse(uri: &str) -> Option<IceServer> {
    let (kind, rest) = uri.trim().split_once(':')?;
    let (kind, port, transport, needs_credentials) =
        KINDS.into_iter().find(|(name, ..)| *name == kind)?;
    let (address, transport) = match rest.split_once('?') {
        None => (rest, transport),
        Some((address, "transport=udp")) => (address, "udp"),
        Some((address, "transport=tcp")) => (address, "tcp"),
        Some(_) => return None,
    };
    // The colons of an IPv6 address are in brackets.
    let after_ipv6 = address.rfind(']').map_or(0, |end| end + 1);
    let (host, port) = match address[after_ipv6..].rsplit_once(':') {
        Some((before, port)) => (&address[..after_ipv6 + before.len()], port.parse().ok()?),
        None => (address, port),
    };
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let is_host = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | ':');
    (!host.is_empty() && host.chars().all(is_host) && port > 0).then(|| IceServer {
        kind,
        host: host.to_owned(),
        port,
        transport,
        needs_credentials,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stun_and_turn_uris_are_parsed() {
        for (uri, expected) in [
            (
                "stun:example.org",
                Some(("stun", "example.org", 3478, "udp")),
            ),
            (
                "turns:example.org",
                Some(("turns", "example.org", 5349, "tcp")),
            ),
            (
                " turn:[2001:db8::5]:80?transport=tcp",
                Some(("turn", "2001:db8::5", 80, "tcp")),
            ),
            (
                "turn:[2001:db8::5]",
                Some(("turn", "2001:db8::5", 3478, "udp")),
            ),
            ("turn:example.org:0", None),
            ("turn:example.org:x", None),
            ("turn:example.org?transport=sctp", None),
            ("turn:", None),
            ("https://example.org", None),
            ("example.org", None),
        ] {
            let parsed = parse(uri);
            let parsed = parsed
                .as_ref()
                .map(|relay| (relay.kind, &*relay.host, relay.port, relay.transport));
            assert_eq!(parsed, expected, "{uri}");
        }
        assert_eq!(first_invalid("stun:a, turn:b,"), None);
        assert_eq!(first_invalid("stun:a, b"), Some("b"));
    }
}
