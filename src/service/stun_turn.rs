//! STUN and TURN servers for calls between clients (XEP-0215): STUN discovers their addresses, and
//! TURN relays their media.
//!
//! These servers know no user passwords. Temporary credentials are derived from a secret that they
//! share with this server, as coturn expects with `use-auth-secret`.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use data_encoding::HEXLOWER;
use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::secrets::ScramHash;
use hearth_state::State;
use sha1::{Digest, Sha1};

use super::properties::{RELAY_SECRET, RELAY_SERVERS};

/// The minimum lifetime of TURN credentials. A call ends when they expire.
const CREDENTIAL_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// Credentials expire on the hour, so a client that asks again soon gets the same ones.
const HOUR: i64 = 3600 * 1000;
/// The longest username that is used unhashed, in bytes. STUN allows 508 with the timestamp (RFC 8489).
const USER_ID_MAX: usize = 256;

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

/// Temporary TURN credentials.
#[derive(Clone, PartialEq, Eq)]
pub struct TurnCredentials {
    pub username: String,
    pub password: String,
    pub expires: Timestamp,
}

/// The servers to advertise to clients. Without a secret, those that need credentials are omitted.
pub fn relays(state: &State) -> Vec<IceServer> {
    let servers = RELAY_SERVERS.get(state);
    let has_secret = RELAY_SECRET.get(state).is_some();
    let relays = servers.iter().filter_map(parse);
    relays
        .filter(|relay| has_secret || !relay.needs_credentials)
        .collect()
}

/// A user's credentials for all TURN servers.
pub fn login(state: &State, user: &Localpart, now: Timestamp) -> Option<TurnCredentials> {
    let secret = RELAY_SECRET.get(state)?;
    let expires = now.later(CREDENTIAL_LIFETIME).millis();
    let expires = Timestamp(expires - expires.rem_euclid(HOUR) + HOUR);
    let username = format!("{}:{}", expires.seconds(), turn_user_id(user));
    let password = ScramHash::Sha1.hmac(secret.as_bytes(), username.as_bytes());
    Some(TurnCredentials {
        username,
        password: STANDARD.encode(password),
        expires,
    })
}

/// The username itself, or its hash if a TURN server might reject it. coturn refuses backslashes, which
/// escaped JIDs contain (XEP-0106), and names that look like SQL.
fn turn_user_id(user: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || matches!(c, '.' | '-' | '_');
    if user.len() <= USER_ID_MAX && user.chars().all(is_plain) && !user.contains("select") {
        return user.to_owned();
    }
    // No username contains a slash, so this cannot collide with one.
    format!("sha1/{}", HEXLOWER.encode(&Sha1::digest(user)))
}

/// The first invalid URI in a comma-separated list.
pub fn first_invalid(servers: &str) -> Option<&str> {
    let mut servers = servers.split(',').map(str::trim);
    servers.find(|server| !server.is_empty() && parse(server).is_none())
}

/// Parses a URI such as `turn:relay.example.org:3478?transport=tcp`.
fn parse(uri: &str) -> Option<IceServer> {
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
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_state::properties::StoredProperty;
    use hearth_state::{Collection, encoding};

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

    #[test]
    fn credentials_match_those_of_coturn() {
        let mut state = State::default();
        let ann = Localpart::parse("ann").unwrap();
        let mut set = |key: &str, value: &str| {
            let record = encoding::record(&(key, StoredProperty::new(value.into(), false)));
            state.properties.restore(&record).unwrap();
            state.clone()
        };
        let open = set(RELAY_SERVERS.key, "stun:a.org,turn:a.org");
        assert_eq!(relays(&open).len(), 1, "TURN is unusable without a secret");
        assert!(login(&open, &ann, Timestamp(0)).is_none());
        let state = set(RELAY_SECRET.key, "north");
        assert_eq!(relays(&state).len(), 2);
        let login = login(&state, &ann, Timestamp(1_433_895_918_506)).unwrap();
        assert_eq!(login.username, "1433984400:ann");
        // printf 1433984400:ann | openssl dgst -sha1 -hmac north -binary | base64
        assert_eq!(login.password, "lpoqFqVUnSEr0vvRmFrGt6GvBCU=");
    }
}
