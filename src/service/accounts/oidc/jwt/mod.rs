//! Parses and verifies signed JSON Web Tokens (RFC 7519, RFC 8725).
//!
//! ```text
//! keys     a provider's signing keys
//! crypto   the signature algorithms, on `ring`
//! ```
//!
//! `jsonwebtoken` checks the signature. The claims are checked here, because times are compared with
//! the cluster's clock, not this node's.

mod crypto;
mod keys;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;

use std::time::Duration;

use data_encoding::BASE64URL_NOPAD;
use hearth_base::clock::Timestamp;
use jsonwebtoken::{Algorithm, Validation};
use serde::de::IgnoredAny;
use serde_json::{Map, Value};

pub(super) use self::keys::KeySet;

/// The accepted signature algorithms. Symmetric ones are left out, because a public key could be
/// used as their secret.
pub(super) const ALGORITHMS: [(&str, Algorithm); 4] = [
    ("RS256", Algorithm::RS256),
    ("PS256", Algorithm::PS256),
    ("ES256", Algorithm::ES256),
    ("EdDSA", Algorithm::EdDSA),
];
/// The tolerated difference between the provider's clock and the cluster's.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(30);
const MAX_TOKEN_BYTES: usize = 32 * 1024;
/// The limit of OpenID Connect Core §2.
pub(super) const MAX_SUBJECT_BYTES: usize = 255;
/// How many characters of a foreign value an error message repeats.
const MAX_QUOTED_CHARS: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum TokenError {
    #[error("it is not a signed JWT")]
    Malformed,
    #[error("its algorithm is {0}, and only RS256, PS256, ES256 and EdDSA are accepted")]
    Algorithm(String),
    #[error("none of the issuer's signing keys has signed it")]
    UnknownKey,
    #[error("its signature or its header is invalid")]
    Signature,
    #[error("its claim {0} is missing or invalid")]
    Claim(&'static str),
    #[error("its claim {claim} is {found} instead of {expected}")]
    Mismatch {
        claim: &'static str,
        found: String,
        expected: String,
    },
    #[error("it expired at {}", .0.to_stamp())]
    Expired(Timestamp),
    #[error("it is not valid before {}", .0.to_stamp())]
    NotYetValid(Timestamp),
}

/// Text from a token or a provider, shortened and escaped for an error message.
pub(super) fn quoted(text: &str) -> String {
    format!(
        "{:?}",
        text.chars().take(MAX_QUOTED_CHARS).collect::<String>()
    )
}

fn algorithm(name: &str) -> Option<Algorithm> {
    let found = ALGORITHMS.iter().find(|(known, _)| *known == name);
    found.map(|(_, algorithm)| *algorithm)
}

/// A token whose signature has not been verified.
pub(super) struct Token<'t> {
    text: &'t str,
    algorithm: Algorithm,
    key_id: Option<String>,
    claims: Claims,
}

impl<'t> Token<'t> {
    /// # Errors
    /// It is no JWT, or its algorithm is not accepted.
    pub(super) fn parse(text: &'t str) -> Result<Self, TokenError> {
        let mut parts = text.split('.');
        let (Some(header), Some(claims), Some(_), None) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err(TokenError::Malformed);
        };
        if text.len() > MAX_TOKEN_BYTES {
            return Err(TokenError::Malformed);
        }

        let object = |part: &str| {
            let json = BASE64URL_NOPAD.decode(part.as_bytes()).ok();
            json.and_then(|json| Claims::parse(&json))
                .ok_or(TokenError::Malformed)
        };
        let header = object(header)?;
        let name = header.text("alg").ok_or(TokenError::Malformed)?;
        Ok(Self {
            text,
            algorithm: algorithm(name).ok_or_else(|| TokenError::Algorithm(quoted(name)))?,
            key_id: header.text("kid").map(str::to_owned),
            claims: object(claims)?,
        })
    }

    /// What the token claims, which anybody could have written.
    pub(super) fn unverified(&self) -> &Claims {
        &self.claims
    }

    /// Returns the claims if one of these keys has signed the token. Keys and URLs in the token's
    /// header are never used.
    ///
    /// # Errors
    /// [`TokenError::UnknownKey`] if newer keys might help, otherwise [`TokenError::Signature`].
    pub(super) fn verify(&self, keys: &KeySet) -> Result<Claims, TokenError> {
        crypto::install();
        let mut signature_only = Validation::new(self.algorithm);
        signature_only.required_spec_claims.clear();
        signature_only.validate_exp = false;
        signature_only.validate_aud = false;

        // Without a key id, a wrong signature may be that of a key that is not known yet.
        let mut error = TokenError::UnknownKey;
        for key in keys.candidates(self.algorithm, self.key_id.as_deref()) {
            if jsonwebtoken::decode::<IgnoredAny>(self.text, key, &signature_only).is_ok() {
                return Ok(self.claims.clone());
            }
            if self.key_id.is_some() {
                error = TokenError::Signature;
            }
        }
        Err(error)
    }
}

/// The claims of a token, or of a UserInfo response.
#[derive(Clone, Debug)]
pub(super) struct Claims(Map<String, Value>);

impl Claims {
    pub(super) fn parse(json: &[u8]) -> Option<Self> {
        serde_json::from_slice(json).ok().map(Self)
    }

    pub(super) fn text(&self, claim: &str) -> Option<&str> {
        self.0.get(claim)?.as_str()
    }

    /// Adds the claims of a UserInfo response that this token does not have.
    pub(super) fn complete_with(&mut self, mut userinfo: Self) {
        // Its verdict is about its own address.
        if self.0.contains_key("email") && self.text("email") != userinfo.text("email") {
            userinfo.0.remove("email_verified");
        }

        for (name, value) in userinfo.0 {
            self.0.entry(name).or_insert(value);
        }
    }

    /// Whether a claim is this value, or a list with it.
    fn has(&self, claim: &str, value: &str) -> bool {
        let is_value = |one: &Value| match one {
            Value::String(text) => text == value,
            Value::Bool(_) | Value::Number(_) => {
                value.parse().is_ok_and(|parsed: Value| parsed == *one)
            }
            _ => false,
        };
        match self.0.get(claim) {
            Some(Value::Array(all)) => all.iter().any(is_value),
            one => one.is_some_and(is_value),
        }
    }

    /// The first of these names and values that the token lacks. An empty value matches no token.
    pub(super) fn first_missing<'r>(
        &self,
        required: &'r [(String, String)],
    ) -> Option<&'r (String, String)> {
        required
            .iter()
            .find(|(name, value)| value.is_empty() || !self.has(name, value))
    }

    /// Amazon Cognito sends booleans as strings.
    pub(super) fn is_true(&self, claim: &str) -> bool {
        self.0.get(claim) == Some(&Value::Bool(true)) || self.text(claim) == Some("true")
    }

    pub(super) fn subject(&self) -> Result<&str, TokenError> {
        let is_valid = |subject: &&str| (1..=MAX_SUBJECT_BYTES).contains(&subject.len());
        self.text("sub")
            .filter(is_valid)
            .ok_or(TokenError::Claim("sub"))
    }

    /// The claim `aud`, which is a string or an array.
    pub(super) fn audiences(&self) -> Vec<&str> {
        match self.0.get("aud") {
            Some(Value::Array(all)) => all.iter().filter_map(Value::as_str).collect(),
            _ => self.text("aud").into_iter().collect(),
        }
    }

    fn time(&self, claim: &'static str) -> Result<Timestamp, TokenError> {
        let seconds = self.0.get(claim).and_then(Value::as_f64);
        Ok(Timestamp(
            (seconds.ok_or(TokenError::Claim(claim))? * 1000.0) as i64,
        ))
    }

    /// The time from which the token is refused.
    pub(super) fn valid_until(&self) -> Result<Timestamp, TokenError> {
        Ok(self.time("exp")?.later(MAX_CLOCK_SKEW))
    }

    fn require(&self, claim: &'static str, expected: &str) -> Result<(), TokenError> {
        match self.text(claim).ok_or(TokenError::Claim(claim))? {
            found if found == expected => Ok(()),
            found => Err(TokenError::Mismatch {
                claim,
                found: quoted(found),
                expected: quoted(expected),
            }),
        }
    }

    /// Checks the claims that every token needs.
    pub(super) fn check(
        &self,
        issuer: &str,
        audience: &str,
        now: Timestamp,
    ) -> Result<(), TokenError> {
        self.require("iss", issuer)?;
        self.subject()?;

        let audiences = self.audiences();
        if !audiences.contains(&audience) {
            return Err(TokenError::Mismatch {
                claim: "aud",
                found: quoted(&audiences.join(", ")),
                expected: quoted(audience),
            });
        }

        if now >= self.valid_until()? {
            return Err(TokenError::Expired(self.time("exp")?));
        }
        if self.0.contains_key("nbf") && now.later(MAX_CLOCK_SKEW) < self.time("nbf")? {
            return Err(TokenError::NotYetValid(self.time("nbf")?));
        }
        Ok(())
    }

    /// The further checks of an ID token (OpenID Connect Core §3.1.3.7).
    pub(super) fn check_id_token(&self, client_id: &str, nonce: &str) -> Result<(), TokenError> {
        if self.0.contains_key("azp") || self.audiences().len() > 1 {
            self.require("azp", client_id)?;
        }
        match self.text("nonce") == Some(nonce) {
            true => Ok(()),
            false => Err(TokenError::Claim("nonce")),
        }
    }
}
