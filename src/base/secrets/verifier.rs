//! An account's password verifier: one stored credential for each SCRAM mechanism.

use std::fmt;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::credential::Credential;
use super::hash::ScramHash;

/// The default iteration count, the minimum in RFC 7677. `sasl.scram-sha-1.iteration-count`
/// overrides it.
pub const DEFAULT_ITERATIONS: u32 = 4096;

/// The accepted iteration counts for new passwords. Credentials from other servers may have fewer.
pub const ITERATIONS: RangeInclusive<u32> = DEFAULT_ITERATIONS..=1_000_000;

/// Checks a password without storing it. There is at least one credential.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verifier {
    /// The one with the strongest hash. Only this one checks passwords, since a weaker hash may be
    /// broken.
    strongest: Credential,
    other: Option<Credential>,
}

impl Verifier {
    /// Of two credentials with the same hash the first one is kept.
    pub fn new(one: Credential, other: Option<Credential>) -> Self {
        match other {
            Some(other) if other.hash() > one.hash() => Self {
                strongest: other,
                other: Some(one),
            },
            Some(other) if other.hash() < one.hash() => Self {
                strongest: one,
                other: Some(other),
            },
            _ => Self {
                strongest: one,
                other: None,
            },
        }
    }

    /// Hashes a password for both mechanisms. This takes milliseconds, so call it on the hashing
    /// thread pool.
    ///
    /// The iteration count is clamped to [`ITERATIONS`].
    pub fn derive(password: &str, salts: [[u8; 16]; 2], iterations: u32) -> Self {
        let iterations = clamp_iterations(iterations);
        let other = Credential::derive(ScramHash::Sha1, password, salts[0], iterations);
        // Let short tasks that are waiting for a CPU run.
        std::thread::yield_now();
        let strongest = Credential::derive(ScramHash::Sha256, password, salts[1], iterations);
        Self {
            strongest,
            other: Some(other),
        }
    }

    /// Hash upgrade: adds a SCRAM-SHA-256 credential to a weaker one, if `password` matches.
    ///
    /// The new credential is derived from the same form of the password as the old one, so a client
    /// that skips SASLprep can log in with either.
    pub fn upgraded(&self, password: &str, salt: [u8; 16], iterations: u32) -> Option<Self> {
        let text = self.strongest.matching_form(password)?;
        let better = Credential::derive_verbatim(
            ScramHash::Sha256,
            &text,
            salt,
            clamp_iterations(iterations),
        );
        Some(Self::new(better, Some(self.strongest.clone())))
    }

    /// A decoy for an unknown user, with the same shape as this real verifier. See
    /// [`Credential::decoy`].
    pub fn decoy_like(&self, name: &str, secret: &[u8]) -> Self {
        let decoy_like = |one: &Credential| one.decoy_like(name, secret);
        Self {
            strongest: decoy_like(&self.strongest),
            other: self.other.as_ref().map(decoy_like),
        }
    }

    /// A verifier for unknown users. No password matches, and the check takes as long as for an
    /// account with this iteration count.
    pub fn dummy(iterations: u32) -> Self {
        let strongest = Credential::decoy(ScramHash::Sha256, "", &[], iterations);
        Self {
            strongest,
            other: None,
        }
    }

    /// The credential that verifies passwords.
    pub const fn strongest(&self) -> &Credential {
        &self.strongest
    }

    /// The credential for a mechanism, if the account has one.
    pub fn credential(&self, hash: ScramHash) -> Option<&Credential> {
        [Some(&self.strongest), self.other.as_ref()]
            .into_iter()
            .flatten()
            .find(|one| one.hash() == hash)
    }

    /// Whether the account can log in with the mechanism of this hash.
    pub fn has(&self, hash: ScramHash) -> bool {
        self.credential(hash).is_some()
    }

    /// Compares in constant time. It takes half as long as [`derive`](Self::derive).
    pub fn verify(&self, password: &str) -> bool {
        self.strongest.verify(password)
    }
}

/// Clamps an iteration count to the range for new passwords.
fn clamp_iterations(iterations: u32) -> u32 {
    iterations.clamp(*ITERATIONS.start(), *ITERATIONS.end())
}

impl fmt::Debug for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let credentials = [Some(&self.strongest), self.other.as_ref()]
            .into_iter()
            .flatten();
        f.write_str("Verifier")?;
        f.debug_list().entries(credentials).finish()
    }
}
