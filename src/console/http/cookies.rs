//! The console's cookies: login sessions, single sign-on, flash message and theme.

use std::fmt::Write;

use actix_web::HttpRequest;
use actix_web::http::header;
use data_encoding::BASE64URL_NOPAD;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cookie {
    Login,
    /// The login to the app password page.
    SelfService,
    /// The single sign-ons that are under way at the provider.
    Flow,
    /// The single sign-on that waits for the account's password.
    Confirmation,
    /// A flash message for the next page.
    Flash,
    Theme,
}

impl Cookie {
    /// Browsers accept a `__Host-` cookie only over TLS and only from this host.
    fn name(self, is_secure: bool) -> &'static str {
        match (self, is_secure) {
            (Self::Login, true) => "__Host-hearth",
            (Self::Login, false) => "hearth",
            (Self::SelfService, true) => "__Host-hearth-self",
            (Self::SelfService, false) => "hearth-self",
            (Self::Flow, true) => "__Host-hearth-oidc",
            (Self::Flow, false) => "hearth-oidc",
            (Self::Confirmation, true) => "__Host-hearth-confirm",
            (Self::Confirmation, false) => "hearth-confirm",
            (Self::Flash, true) => "__Host-hearth-said",
            (Self::Flash, false) => "hearth-said",
            (Self::Theme, true) => "__Host-hearth-theme",
            (Self::Theme, false) => "hearth-theme",
        }
    }

    pub(crate) fn of(self, request: &HttpRequest, is_secure: bool) -> Option<String> {
        let headers = request.headers().get_all(header::COOKIE);
        let pairs = headers.filter_map(|value| value.to_str().ok());
        let mut pairs = pairs.flat_map(|value| value.split(';'));
        let name = self.name(is_secure);
        pairs.find_map(|pair| {
            let (key, value) = pair.trim().split_once('=')?;
            (key == name && !value.is_empty()).then(|| value.to_owned())
        })
    }

    /// The `Set-Cookie` value; an empty `value` removes the cookie. `seconds` is its lifetime;
    /// without it, it is a session cookie.
    pub(crate) fn set(self, value: &str, is_secure: bool, seconds: Option<u32>) -> String {
        let name = self.name(is_secure);
        // The provider's redirect is a cross-site navigation, which carries no strict cookies.
        let same_site = if self == Self::Flow { "Lax" } else { "Strict" };
        let mut cookie = format!("{name}={value}; Path=/; HttpOnly; SameSite={same_site}");
        if is_secure {
            cookie.push_str("; Secure");
        }
        let seconds = if value.is_empty() { Some(0) } else { seconds };
        if let Some(seconds) = seconds {
            let _ = write!(cookie, "; Max-Age={seconds}"); // writing to a String cannot fail
        }
        cookie
    }
}

/// Signs `text` with the login token as the key, for example to make the CSRF token.
pub(crate) fn sign(login: &str, purpose: &str, text: &str) -> String {
    let mut hash = Sha256::new();
    for part in [login, purpose, text] {
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part);
    }
    BASE64URL_NOPAD.encode(&hash.finalize())
}

/// Verifies `signature` in constant time.
pub(crate) fn is_signed(login: &str, purpose: &str, text: &str, signature: &str) -> bool {
    let expected = sign(login, purpose, text);
    expected.as_bytes().ct_eq(signature.as_bytes()).into()
}
