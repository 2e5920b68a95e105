//! The stored credential for one SCRAM mechanism (RFC 5802 §3).
//!
//! The salt and iteration count may come from another server, so that migrated accounts keep their
//! passwords.

use std::borrow::Cow;
use std::fmt;
use std::ops::RangeInclusive;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq;

use super::hash::ScramHash;

/// The accepted salt lengths.
const SALT_LENGTHS: RangeInclusive<usize> = 1..=64;

/// The accepted iteration counts. The maximum bounds the duration of a login.
const ITERATIONS: RangeInclusive<u32> = 1..=1_000_000;

/// Salt, iteration count, `StoredKey` and `ServerKey`. They verify a password without revealing it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "Unchecked")]
pub struct Credential {
    iterations: u32,
    salt_size: u8,
    /// The salt, `StoredKey` and `ServerKey` in one allocation.
    bytes: Box<[u8]>,
}

/// Why the parts do not form a valid credential.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadCredential {
    /// The salt is empty or longer than 64 bytes.
    #[error("the salt must be 1 to 64 bytes long")]
    Salt,
    /// The iteration count is zero or more than a million.
    #[error("the iteration count must be from 1 to 1000000")]
    Iterations,
    /// The key length matches no supported hash.
    #[error("each key must have 20 bytes (SHA-1) or 32 bytes (SHA-256)")]
    Keys,
}

impl Credential {
    /// Builds a credential from the parts that another server stored. The key length determines the
    /// hash.
    ///
    /// # Errors
    /// A part is not valid.
    pub fn new(
        salt: &[u8],
        iterations: u32,
        stored_key: &[u8],
        server_key: &[u8],
    ) -> Result<Self, BadCredential> {
        if stored_key.len() != server_key.len() {
            return Err(BadCredential::Keys);
        }
        let salt_size = u8::try_from(salt.len()).map_err(|_| BadCredential::Salt)?;
        let bytes = [salt, stored_key, server_key].concat().into();
        Unchecked {
            iterations,
            salt_size,
            bytes,
        }
        .try_into()
    }

    /// Hashes a password. This takes milliseconds.
    pub(super) fn derive(hash: ScramHash, password: &str, salt: [u8; 16], iterations: u32) -> Self {
        Self::derive_verbatim(hash, &prepare(password), salt, iterations)
    }

    /// Hashes a string verbatim, without SASLprep.
    pub(super) fn derive_verbatim(
        hash: ScramHash,
        matching_form: &str,
        salt: [u8; 16],
        iterations: u32,
    ) -> Self {
        let salted = hash.salted(matching_form.as_bytes(), &salt, iterations);
        Self::from_salted_password(hash, &salted, salt, iterations)
    }

    /// Hashes another password with this credential's hash, salt and iteration count. This takes
    /// milliseconds.
    #[must_use]
    pub fn with_password(&self, password: &str) -> Self {
        let password = prepare(password);
        let (stored_key, server_key) = keys(self.hash(), &password, self.salt(), self.iterations);
        Self {
            bytes: [self.salt(), &stored_key, &server_key].concat().into(),
            ..*self
        }
    }

    /// A credential with the same salt and iteration count that no password matches.
    #[must_use]
    pub fn without_keys(mut self) -> Self {
        let salt = usize::from(self.salt_size);
        self.bytes.iter_mut().skip(salt).for_each(|byte| *byte = 0);
        self
    }

    /// Builds a credential from `SaltedPassword` (RFC 5802 §3), which can only be computed from the
    /// password.
    pub fn from_salted_password(
        hash: ScramHash,
        salted: &[u8],
        salt: [u8; 16],
        iterations: u32,
    ) -> Self {
        let (stored_key, server_key) = keys_from_salted(hash, salted);
        let bytes = [&salt[..], &stored_key, &server_key].concat().into();
        Self {
            iterations,
            salt_size: 16,
            bytes,
        }
    }

    /// A decoy credential for an unknown user, to prevent user enumeration. It is stable for a
    /// name, and no password matches it. `secret` is private to the cluster, so outsiders cannot
    /// distinguish a decoy from a real credential.
    pub fn decoy(hash: ScramHash, name: &str, secret: &[u8], iterations: u32) -> Self {
        Self::build_decoy(hash, name, secret, iterations, 16)
    }

    /// A decoy with the same hash, iteration count and salt length as this credential. Credentials
    /// migrated from other servers have longer salts than Hearth's.
    pub(super) fn decoy_like(&self, name: &str, secret: &[u8]) -> Self {
        let (iterations, salt_size) = (self.iterations, self.salt_size);
        Self::build_decoy(self.hash(), name, secret, iterations, salt_size)
    }

    fn build_decoy(
        hash: ScramHash,
        name: &str,
        secret: &[u8],
        iterations: u32,
        salt_size: u8,
    ) -> Self {
        let salt = usize::from(salt_size);
        let input = format!("{} {name}", decoy_label(hash));
        let mut bytes = ScramHash::Sha256.hmac(secret, input.as_bytes());
        while bytes.len() < salt {
            bytes.extend(ScramHash::Sha256.hmac(secret, &bytes));
        }
        bytes.truncate(salt);
        bytes.resize(salt + 2 * hash.size(), 0);
        Self {
            iterations,
            salt_size,
            bytes: bytes.into(),
        }
    }

    pub fn hash(&self) -> ScramHash {
        let is_sha1 = self.stored_key().len() == ScramHash::Sha1.size();
        if is_sha1 {
            ScramHash::Sha1
        } else {
            ScramHash::Sha256
        }
    }

    /// The PBKDF2 iteration count.
    pub fn iterations(&self) -> u32 {
        self.iterations
    }

    pub fn salt(&self) -> &[u8] {
        self.bytes.split_at(self.salt_size.into()).0
    }

    /// `StoredKey`, which verifies the client's proof.
    pub fn stored_key(&self) -> &[u8] {
        self.keys().0
    }

    /// `ServerKey`, which proves to the client that the server has its credential.
    pub fn server_key(&self) -> &[u8] {
        self.keys().1
    }

    fn keys(&self) -> (&[u8], &[u8]) {
        let keys = self.bytes.split_at(self.salt_size.into()).1;
        keys.split_at(keys.len() / 2)
    }

    /// Compares in constant time. It takes as long as creating the credential, or twice as long if
    /// SASLprep changes the password.
    pub fn verify(&self, password: &str) -> bool {
        self.matching_form(password).is_some()
    }

    /// The form of `password` that matches this credential, if any: prepared or verbatim. Other
    /// servers, such as Openfire, hash it without SASLprep.
    pub(super) fn matching_form<'p>(&self, password: &'p str) -> Option<Cow<'p, str>> {
        let prepared = prepare(password);
        let verbatim = (prepared != password).then_some(Cow::Borrowed(password));
        let mut texts = [Some(prepared), verbatim].into_iter().flatten();
        texts.find(|matching_form| self.matches(matching_form))
    }

    fn matches(&self, matching_form: &str) -> bool {
        let (stored_key, _) = keys(self.hash(), matching_form, self.salt(), self.iterations);
        stored_key.ct_eq(self.stored_key()).into()
    }
}

impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}(***, {} iterations)", self.hash(), self.iterations)
    }
}

/// Part of the HMAC input of a decoy's salt. Changing a label changes the salts of unknown users
/// only, which reveals who has an account.
fn decoy_label(hash: ScramHash) -> &'static str {
    match hash {
        ScramHash::Sha1 => "Sha1",
        ScramHash::Sha256 => "Sha256",
    }
}

/// Computes `StoredKey` and `ServerKey`.
fn keys(hash: ScramHash, text: &str, salt: &[u8], iterations: u32) -> (Vec<u8>, Vec<u8>) {
    keys_from_salted(hash, &hash.salted(text.as_bytes(), salt, iterations))
}

fn keys_from_salted(hash: ScramHash, salted: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let client_key = hash.hmac(salted, b"Client Key");
    (hash.digest(&client_key), hash.hmac(salted, b"Server Key"))
}

/// Prepares a password with SASLprep (RFC 4013). A password that SASLprep prohibits is used as it
/// is, so that its owner can still log in.
fn prepare(password: &str) -> Cow<'_, str> {
    stringprep::saslprep(password).unwrap_or(Cow::Borrowed(password))
}

/// A credential before its parts are checked.
#[derive(Deserialize, JsonSchema)]
struct Unchecked {
    iterations: u32,
    salt_size: u8,
    bytes: Box<[u8]>,
}

impl TryFrom<Unchecked> for Credential {
    type Error = BadCredential;

    fn try_from(unchecked: Unchecked) -> Result<Self, BadCredential> {
        let Unchecked {
            iterations,
            salt_size,
            bytes,
        } = unchecked;
        let salt = usize::from(salt_size);
        if !SALT_LENGTHS.contains(&salt) {
            return Err(BadCredential::Salt);
        }
        if !ITERATIONS.contains(&iterations) {
            return Err(BadCredential::Iterations);
        }
        let sizes = [ScramHash::Sha1, ScramHash::Sha256].map(|hash| salt + 2 * hash.size());
        if !sizes.contains(&bytes.len()) {
            return Err(BadCredential::Keys);
        }
        Ok(Self {
            iterations,
            salt_size,
            bytes,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_labels_in_decoy_salts_are_stable() {
        assert_eq!(decoy_label(ScramHash::Sha1), "Sha1");
        assert_eq!(decoy_label(ScramHash::Sha256), "Sha256");
    }
}
