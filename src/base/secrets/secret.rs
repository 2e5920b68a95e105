//! A secret in plain text, such as a password that a client has sent.

use std::fmt;

use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq;

/// Secrets are compared in zero-padded blocks of this size.
const BLOCK_BYTES: usize = 64;

/// A secret string without `Display`. `Debug` prints a mask.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Secret(String);

impl Secret {
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// Compares in constant time, which depends only on the number of 64-byte blocks in the secret.
    /// Nothing matches an empty secret.
    pub fn matches(&self, offered: &str) -> bool {
        let mut same = self.0.len().ct_eq(&offered.len());
        let mut offered = offered.as_bytes().chunks(BLOCK_BYTES);
        for block in self.0.as_bytes().chunks(BLOCK_BYTES) {
            let other = offered.next().unwrap_or_default();
            same &= padded(block).as_slice().ct_eq(padded(other).as_slice());
        }
        bool::from(same) && !self.0.is_empty()
    }

    /// Whether there is no secret.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether there is nothing but white space.
    pub fn is_blank(&self) -> bool {
        self.0.trim().is_empty()
    }

    /// The text, for code that stores or sends it.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

/// A block of at most [`BLOCK_BYTES`], filled up with zeros, as words.
fn padded(block: &[u8]) -> [u64; BLOCK_BYTES / 8] {
    let mut words = [[0_u8; 8]; BLOCK_BYTES / 8];
    words.as_flattened_mut()[..block.len()].copy_from_slice(block);
    words.map(u64::from_ne_bytes)
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(***)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_secret_matches() {
        let secret = Secret::new("hunter2");
        assert!(secret.matches("hunter2"));
        for other in ["", "hunter", "hunter22", "Hunter2", "hunter2\0"] {
            assert!(!secret.matches(other), "{other}");
        }
    }

    #[test]
    fn every_byte_of_every_block_counts() {
        for length in [1, 63, 64, 65, 128, 200] {
            let text = "a".repeat(length);
            let secret = Secret::new(text.as_str());
            assert!(secret.matches(&text), "{length}");
            assert!(!secret.matches(&text.repeat(2)), "{length}");
            for at in 0..length {
                let mut other = text.clone();
                other.replace_range(at..=at, "b");
                assert!(!secret.matches(&other), "{length} {at}");
                assert!(!secret.matches(&text[..at]), "{length} {at}");
            }
        }
    }

    #[test]
    fn nothing_matches_an_empty_secret() {
        assert!(!Secret::default().matches(""));
        assert!(!Secret::default().matches("x"));
    }

    #[test]
    fn debug_shows_nothing() {
        assert_eq!(format!("{:?}", Secret::new("hunter2")), "Secret(***)");
    }
}
