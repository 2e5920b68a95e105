//! The stored form of the API's shared secret: `$pbkdf2-sha256$ITERATIONS$SALT$HASH`.
//!
//! The state machine computes it too, so every constant here is part of store format 8.

use data_encoding::HEXLOWER;
use subtle::ConstantTimeEq;

use super::hash::ScramHash;

/// Four times the default for passwords. A node hashes the right secret only once, but an unauthenticated client can
/// make it hash a guess.
const ITERATIONS: u32 = 16_384;
const PREFIX: &str = "$pbkdf2-sha256$16384$";
const SALT_BYTES: usize = 16;
const HASH_BYTES: usize = 32;

/// A salted, slow hash of a secret.
#[derive(Clone, Debug)]
pub struct SecretHash {
    salt: Vec<u8>,
    hash: Vec<u8>,
}

impl SecretHash {
    /// Takes milliseconds. The salt is the same throughout a cluster, so that storing a secret again changes nothing.
    pub fn derive(secret: &str, cluster_key: &str) -> Self {
        let mut salt = ScramHash::Sha256.hmac(cluster_key.as_bytes(), b"salt of the API secret");
        salt.truncate(SALT_BYTES);

        let hash = ScramHash::Sha256.salted(secret.as_bytes(), &salt, ITERATIONS);
        Self { salt, hash }
    }

    /// Reads what [`Self::encode`] has written.
    pub fn parse(text: &str) -> Option<Self> {
        let (salt, hash) = text.strip_prefix(PREFIX)?.split_once('$')?;
        let salt = HEXLOWER.decode(salt.as_bytes()).ok()?;
        let hash = HEXLOWER.decode(hash.as_bytes()).ok()?;
        (salt.len() == SALT_BYTES && hash.len() == HASH_BYTES).then_some(Self { salt, hash })
    }

    pub fn encode(&self) -> String {
        let salt = HEXLOWER.encode(&self.salt);
        let hash = HEXLOWER.encode(&self.hash);
        format!("{PREFIX}{salt}${hash}")
    }

    /// Whether it was derived from this secret. Takes milliseconds, and compares in constant time.
    pub fn verify(&self, offered: &str) -> bool {
        let hash = ScramHash::Sha256.salted(offered.as_bytes(), &self.salt, ITERATIONS);
        hash.ct_eq(&self.hash).into()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    /// Computed with Python's `hashlib`.
    const STORED: &str = "$pbkdf2-sha256$16384$72c3fda4716f517cdb074e7c3cccbbfa$501ee53b6473478b81bd3955720a403d3a9f687d89919cf45dd70766b6feb551";

    #[test]
    fn the_stored_form_never_changes_and_depends_on_the_cluster() {
        assert_eq!(SecretHash::derive("hunter2", "key").encode(), STORED);
        assert_ne!(SecretHash::derive("hunter2", "other").encode(), STORED);
    }

    #[test]
    fn only_the_secret_matches() {
        let hash = SecretHash::parse(STORED).unwrap();
        assert!(hash.verify("hunter2"));
        for other in ["", "Hunter2", "hunter2 ", STORED] {
            assert!(!hash.verify(other), "{other}");
        }
    }

    #[test]
    fn other_text_is_no_hash() {
        for text in ["", PREFIX, &STORED[1..], &STORED[..STORED.len() - 2]] {
            assert!(SecretHash::parse(text).is_none(), "{text}");
        }
    }
}
