//! Verifies the API's shared secret, of which the state has only a slow hash.
//!
//! Once a node has seen the right secret, it compares all requests with that. Until then it hashes one offer at a time,
//! and each only once, so guesses cost at most one thread and do not delay the logins of users.

use std::collections::HashSet;
use std::sync::Arc;

use hearth_base::secrets::{Secret, SecretHash};
use hearth_base::sync::Mutex;
use hearth_base::telemetry::trace;
use hearth_state::State;
use sha2::{Digest, Sha256};

use super::AuthManager;
use crate::ServiceError;
use crate::common::login_gate::Attempt;
use crate::common::properties::API_SECRET;

/// A full set of wrong offers is cleared.
const MAX_WRONG_OFFERS: usize = 1024;

/// What this node has learnt about one stored hash.
#[derive(Default)]
struct Learnt {
    hash: String,
    secret: Option<Secret>,
    /// The digests of wrong offers, such as the Basic credentials that an administrator's script sends with every request.
    wrong: HashSet<[u8; 32]>,
}

#[derive(Default)]
pub(super) struct SecretVerifier {
    learnt: Mutex<Learnt>,
    hashing: Arc<tokio::sync::Mutex<()>>,
}

impl SecretVerifier {
    /// Whether the offer matches the hash, if that is known without hashing.
    fn recall(&self, hash: &str, offered: &str) -> Option<bool> {
        let learnt = self.learnt.lock();
        if learnt.hash != hash {
            return None;
        }

        match &learnt.secret {
            Some(secret) => Some(secret.matches(offered)),
            None => learnt.wrong.contains(&digest(offered)).then_some(false),
        }
    }

    fn remember(&self, hash: &str, offered: &str, is_match: bool) {
        let mut learnt = self.learnt.lock();
        if learnt.hash != hash || learnt.wrong.len() >= MAX_WRONG_OFFERS {
            *learnt = Learnt {
                hash: hash.to_owned(),
                ..Learnt::default()
            };
        }

        if is_match {
            learnt.secret = Some(Secret::new(offered));
        } else {
            learnt.wrong.insert(digest(offered));
        }
    }

    async fn verify(&self, hash: &str, offered: &str) -> Result<bool, ServiceError> {
        // HMAC pads a key with zeros, so these would match, and then be remembered in place of the secret.
        let parsed = SecretHash::parse(hash).filter(|_| !offered.contains('\0'));
        let Some(parsed) = parsed else {
            return Ok(false);
        };

        // The request before this one has probably brought the same secret.
        let turn = Arc::clone(&self.hashing).lock_owned().await;
        if let Some(is_match) = self.recall(hash, offered) {
            return Ok(is_match);
        }

        // The thread holds the turn, so that a client cannot start more of them by disconnecting.
        let secret = Secret::new(offered);
        let hashing = trace::spawn_blocking(move || (parsed.verify(secret.expose()), turn));
        let (is_match, _turn) = hashing.await.map_err(ServiceError::internal)?;
        self.remember(hash, offered, is_match);
        Ok(is_match)
    }
}

fn digest(offered: &str) -> [u8; 32] {
    Sha256::digest(offered).into()
}

impl AuthManager {
    /// Whether this is the shared secret. An empty string never matches.
    ///
    /// # Errors
    /// The node is stopping.
    pub async fn verify_secret(
        &self,
        state: &State,
        attempt: &mut Attempt<'_>,
        offered: &str,
    ) -> Result<bool, ServiceError> {
        let stored = API_SECRET.get(state).unwrap_or_default();
        let known = match state.properties.has_hashed_secret() {
            true => self.secret.recall(stored, offered),
            false => Some(Secret::new(stored).matches(offered)),
        };

        let is_match = match known {
            Some(is_match) => is_match,
            None => {
                // Boxed, because few requests need it.
                let verification = self.secret.verify(stored, offered);
                Box::pin(attempt.compare_slowly(verification, |is_match| !is_match)).await?
            }
        };
        Ok(attempt.compare_shared_secret(state, || is_match))
    }

    /// The shared secret, if it is not hashed yet or a client has sent it to this node.
    pub fn known_secret(&self, state: &State) -> Option<Secret> {
        let stored = API_SECRET.get(state)?;
        if !state.properties.has_hashed_secret() {
            return Some(Secret::new(stored));
        }

        let learnt = self.secret.learnt.lock();
        learnt.secret.clone().filter(|_| learnt.hash == stored)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_offer_is_hashed_once_and_none_after_the_right_one() {
        let verifier = SecretVerifier::default();
        let hash = SecretHash::derive("right", "key").encode();

        assert!(!verifier.verify(&hash, "wrong").await.unwrap());
        assert!(!verifier.verify(&hash, "right\0").await.unwrap());
        assert_eq!(verifier.recall(&hash, "wrong"), Some(false));
        assert_eq!(verifier.recall(&hash, "new guess"), None);

        assert!(verifier.verify(&hash, "right").await.unwrap());
        assert_eq!(verifier.recall(&hash, "right"), Some(true));
        assert_eq!(verifier.recall(&hash, "new guess"), Some(false));

        let replaced = SecretHash::derive("next", "key").encode();
        assert_eq!(verifier.recall(&replaced, "right"), None);
        assert!(!verifier.verify(&replaced, "right").await.unwrap());
    }
}
