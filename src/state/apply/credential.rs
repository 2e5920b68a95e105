//! Ties a write to the credentials that authenticated it.
//!
//! A node authenticates a request against its own state, which may lag. By the time the entry is applied, the
//! secret may have been replaced, or another account or key may have the caller's name.

use hearth_base::clock::Timestamp;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

use crate::keys::{Digest, Key};
use crate::properties::SHARED_SECRET;
use crate::users::User;
use crate::{Authority, Refusal, State};

/// Identifies what a caller has authenticated with. The [`Authority`] says whose it is.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Credential([u8; 16]);

impl std::fmt::Debug for Credential {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Credential(***)")
    }
}

impl Credential {
    /// When the account or the key was created, and the start of its secret's hash. Every write computes this twice.
    fn of(created: Timestamp, hash: &[u8]) -> Self {
        let parts = [
            created.0.to_be_bytes(),
            hash.first_chunk().copied().unwrap_or_default(),
        ];
        Self(parts.as_flattened().try_into().unwrap_or_default())
    }

    pub fn of_key(key: &Key) -> Self {
        Self::of_key_secret(key, &key.secret)
    }

    fn of_key_secret(key: &Key, secret: &Digest) -> Self {
        Self::of(key.created, &secret.0)
    }

    /// The directory checks the password of its accounts, and their stored verifier changes with logins.
    pub fn of_account(user: &User) -> Self {
        let hash = user
            .entry
            .is_none()
            .then(|| user.verifier.strongest().stored_key());
        Self::of(user.created, hash.unwrap_or_default())
    }

    pub fn of_shared_secret(secret: Option<&str>) -> Self {
        let hash = digest(&SHA256, secret.unwrap_or_default().as_bytes());
        Self::of(Timestamp(0), hash.as_ref())
    }

    pub(crate) fn check(
        self,
        authority: &Authority,
        state: &State,
        at: Timestamp,
    ) -> Result<(), Refusal> {
        let is_valid = match authority {
            // A request that was under way during the upgrade names the plain secret, which the state no longer has.
            Authority::Full if state.properties.secret_migrated_at().is_some() => true,
            Authority::Full => {
                self == Self::of_shared_secret(state.properties.value(SHARED_SECRET))
            }
            Authority::Key(name) => state.keys.get(name).is_some_and(|key| {
                let previous = key.previous.iter().filter(|(_, until)| at < *until);
                let mut secrets =
                    std::iter::once(&key.secret).chain(previous.map(|(secret, _)| secret));
                secrets.any(|secret| self == Self::of_key_secret(key, secret))
            }),
            Authority::Administrator(name) | Authority::DelegatedAdmin(name) => state
                .users
                .get(name)
                .is_some_and(|user| self == Self::of_account(user)),
            Authority::Anonymous | Authority::Deleted => false,
        };
        is_valid.then_some(()).ok_or(Refusal::CredentialsRevoked)
    }
}
