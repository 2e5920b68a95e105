//! The secrets of a login that is under way at the provider.
//!
//! The browser keeps them in a cookie, encrypted and authenticated with the cluster key. Any node can
//! therefore take the callback, and an unauthenticated visitor stores nothing in the cluster.
//! The cookie is a list, newest first, because each of several tabs can have a login under way.

use std::time::Duration;

use data_encoding::BASE64URL_NOPAD;
use hearth_base::clock::Timestamp;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::sealing::SealingKey;
use crate::ServiceError;
use crate::accounts::auth::console_logins::new_token;
use crate::common::oidc_settings::Settings;

/// How long a user can take at the provider.
pub const FLOW_LIFETIME: Duration = Duration::from_secs(10 * 60);
/// A longer return path is dropped, so that the cookie stays within the limit of browsers.
const MAX_RETURN_PATH_BYTES: usize = 1024;
/// The oldest flows are dropped from a longer cookie. Browsers accept 4,096 bytes.
const MAX_COOKIE_BYTES: usize = 3072;
const SEPARATOR: &str = ".";
const COOKIE_KIND: &str = "flow";

/// The sealed flows in a cookie.
pub(super) fn sealed_flows(cookie: &str) -> impl Iterator<Item = &str> {
    let cookie = if cookie.len() <= MAX_COOKIE_BYTES {
        cookie
    } else {
        ""
    };
    cookie.split(SEPARATOR).filter(|flow| !flow.is_empty())
}

/// The cookie for as many of the first sealed flows as fit.
pub(super) fn cookie_of<'f>(flows: impl Iterator<Item = &'f str>) -> String {
    let mut length = 0;
    let fitting = flows.take_while(|flow| {
        length += flow.len() + SEPARATOR.len();
        length <= MAX_COOKIE_BYTES
    });
    fitting.collect::<Vec<_>>().join(SEPARATOR)
}

#[derive(Serialize, Deserialize)]
pub(super) struct Flow {
    pub state: String,
    pub nonce: String,
    /// The PKCE code verifier (RFC 7636).
    pub verifier: String,
    /// The console page to show after the login.
    pub return_to: String,
    expires: Timestamp,
}

impl Flow {
    pub(super) fn new(return_to: &str) -> Result<Self, ServiceError> {
        // JSON would escape the other characters, and so lengthen the cookie.
        let is_plain = |one: char| !one.is_control() && !matches!(one, '"' | '\\');
        let fits = return_to.len() <= MAX_RETURN_PATH_BYTES && return_to.chars().all(is_plain);
        Ok(Self {
            state: new_token()?,
            nonce: new_token()?,
            verifier: new_token()?,
            return_to: if fits { return_to } else { "" }.to_owned(),
            expires: Timestamp::now().later(FLOW_LIFETIME),
        })
    }

    /// The authentication request (OpenID Connect Core §3.1.2.1).
    pub(super) fn authorization_url(&self, endpoint: &str, settings: &Settings) -> String {
        let challenge = BASE64URL_NOPAD.encode(&Sha256::digest(&self.verifier));
        let query = form_urlencoded::Serializer::new(String::new())
            .append_pair("response_type", "code")
            .append_pair("client_id", &settings.client_id)
            .append_pair("redirect_uri", &settings.redirect_uri())
            .append_pair("scope", &settings.scopes)
            .append_pair("state", &self.state)
            .append_pair("nonce", &self.nonce)
            .append_pair("code_challenge", &challenge)
            .append_pair("code_challenge_method", "S256")
            .finish();
        let separator = if endpoint.contains('?') { '&' } else { '?' };
        format!("{endpoint}{separator}{query}")
    }

    pub(super) fn seal(
        &self,
        cluster_key: &str,
        settings: &Settings,
    ) -> Result<String, ServiceError> {
        SealingKey::new(COOKIE_KIND, cluster_key, settings).seal(self)
    }

    /// `None` if the text was not sealed by this cluster for this provider, or has expired.
    pub(super) fn open(
        sealed: &str,
        cluster_key: &str,
        settings: &Settings,
        now: Timestamp,
    ) -> Option<Self> {
        let flow: Self = SealingKey::new(COOKIE_KIND, cluster_key, settings).open(sealed)?;
        (now < flow.expires).then_some(flow)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::common::oidc_settings::tests::settings;

    #[test]
    fn a_cookie_opens_only_unchanged_in_time_and_for_its_cluster_and_issuer() {
        let (own, other) = (
            settings(&[]),
            settings(&[("oidc.issuer", "https://other.example")]),
        );
        let flow = Flow::new("users").unwrap();
        let (sealed, now) = (flow.seal("key", &own).unwrap(), Timestamp::now());
        let opened = Flow::open(&sealed, "key", &own, now).unwrap();
        assert_eq!(
            (&opened.verifier, opened.return_to.as_str()),
            (&flow.verifier, "users")
        );
        assert!(Flow::open(&sealed, "key", &own, flow.expires).is_none());
        assert!(Flow::open(&sealed, "other key", &own, now).is_none());
        assert!(Flow::open(&sealed, "key", &other, now).is_none());
        for text in ["", "AAAA", &sealed[4..], &format!("AAAA{sealed}")] {
            assert!(Flow::open(text, "key", &own, now).is_none());
        }
    }

    #[test]
    fn a_full_cookie_drops_its_oldest_flows() {
        let mut cookie = String::new();
        for return_to in ["", "a", "\"", "\u{1}"].repeat(5) {
            let flow = Flow::new(&return_to.repeat(MAX_RETURN_PATH_BYTES)).unwrap();
            let sealed = flow.seal("key", &settings(&[])).unwrap();
            cookie = cookie_of([sealed.as_str()].into_iter().chain(sealed_flows(&cookie)));
            assert!(cookie.len() <= MAX_COOKIE_BYTES);
            assert_eq!(sealed_flows(&cookie).next(), Some(sealed.as_str()));
        }
        assert!(sealed_flows(&cookie).count() > 1);
    }

    /// The example of RFC 7636 Appendix B.
    #[test]
    fn the_request_has_the_challenge_but_not_the_verifier() {
        let flow = Flow {
            verifier: "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk".into(),
            ..Flow::new("").unwrap()
        };
        let url = flow.authorization_url("https://id.example.org/auth?p=1", &settings(&[]));
        assert!(url.starts_with("https://id.example.org/auth?p=1&response_type=code&"));
        assert!(url.contains("&code_challenge=E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM&"));
        assert!(!url.contains(&flow.verifier));
    }
}
