//! Authenticates API callers who send a JWT in place of the secret of an API key.

use std::sync::Arc;

use hearth_base::addresses::ClientAddress;
use hearth_base::clock::Timestamp;
use hearth_base::telemetry::LogRateLimit;
use hearth_state::State;

use super::jwt::{Token, TokenError, quoted};
use super::{OidcManager, VerifyError};
use crate::{NamedKey, ServiceError};

/// The API key that a JWT stands for.
pub struct JwtKey {
    pub key: NamedKey,
    /// When the JWT is no longer accepted.
    pub valid_until: Timestamp,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum BearerError {
    #[error(transparent)]
    Token(#[from] TokenError),
    /// The string describes the token's claims.
    #[error("no API key is bound to {0}")]
    NoKey(String),
    #[error("the API key {0} has expired or is paused")]
    KeyUnusable(String),
    #[error("{0}")]
    Provider(String),
}

impl OidcManager {
    /// The API key that this bearer token stands for, if it is a valid JWT and the key can be used
    /// now and from this address.
    ///
    /// # Errors
    /// [`ServiceError::Temporary`] if the issuer's signing keys cannot be fetched.
    pub async fn verify_bearer(
        &self,
        state: &State,
        token: &str,
        from: ClientAddress,
    ) -> Result<Option<JwtKey>, ServiceError> {
        static LIMIT: LogRateLimit = LogRateLimit::new();
        let reason = match self.key_of(state, token).await {
            Ok(found) if self.backend.allows_use(&found.key.1.permissions, from) => {
                return Ok(Some(found));
            }
            Ok(found) => format!("the API key {} does not allow this address", found.key.0),
            Err(BearerError::Token(TokenError::Malformed)) => return Ok(None),
            Err(BearerError::Provider(_)) => {
                let reason = "The signing keys of the token's issuer cannot be fetched";
                return Err(ServiceError::Temporary(reason.into()));
            }
            Err(error) => error.to_string(),
        };

        if let Some(left_out) = LIMIT.due() {
            tracing::warn!(address = %from, reason, left_out, "refused a JWT");
        }
        Ok(None)
    }

    /// Finds the key by the token's claims, and only then verifies the token with the key's issuer.
    pub(super) async fn key_of(&self, state: &State, token: &str) -> Result<JwtKey, BearerError> {
        let token = Token::parse(token)?;
        let claims = token.unverified();
        let issuer = claims.text("iss").unwrap_or_default();
        let subject = claims.subject()?;
        let audiences = claims.audiences();

        let bound = state.keys.with_jwt().filter(|(.., jwt)| {
            jwt.subject == subject
                && jwt.issuer == issuer
                && audiences.contains(&jwt.audience.as_str())
        });

        // A token with several audiences can match several keys. The first usable one counts.
        let now = Timestamp::now();
        let keys = bound.map(|(name, key, jwt)| {
            let is_unusable = key.is_paused || key.permissions.is_expired(now);
            (is_unusable, name, key, jwt)
        });
        let Some((is_unusable, name, key, jwt)) = keys.min_by_key(|(is_unusable, ..)| *is_unusable)
        else {
            let [issuer, subject, audience] = [issuer, subject, &audiences.join(", ")].map(quoted);
            return Err(BearerError::NoKey(format!(
                "the issuer {issuer}, the subject {subject} and the audience {audience}"
            )));
        };
        if is_unusable {
            return Err(BearerError::KeyUnusable(name.clone()));
        }

        match self.verify(state, &token, &jwt.issuer, &jwt.audience).await {
            Ok(claims) => Ok(JwtKey {
                key: (name.clone(), Arc::clone(key)),
                valid_until: claims.valid_until()?,
            }),
            Err(VerifyError::Token(error)) => Err(error.into()),
            Err(VerifyError::Provider(error)) => Err(BearerError::Provider(error)),
        }
    }
}
