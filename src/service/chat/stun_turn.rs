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

pub use crate::common::properties::ice_server::IceServer;
use crate::common::properties::ice_server::parse;
use crate::common::properties::{RELAY_SECRET, RELAY_SERVERS};

/// The minimum lifetime of TURN credentials. A call ends when they expire.
const CREDENTIAL_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// Credentials expire on the hour, so a client that asks again soon gets the same ones.
const HOUR: i64 = 3600 * 1000;
/// The longest username that is used unhashed, in bytes. STUN allows 508 with the timestamp (RFC 8489).
const USER_ID_MAX: usize = 256;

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

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_state::properties::StoredProperty;
    use hearth_state::{Collection, encoding};

    use super::*;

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
