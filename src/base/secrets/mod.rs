//! Passwords and secrets: stored as hashes if possible, never printed, compared in constant time.

mod credential;
mod hash;
pub mod redaction;
mod secret;
#[cfg(test)]
mod tests;
mod verifier;

pub use credential::Credential;
pub use hash::ScramHash;
pub use secret::Secret;
pub use verifier::{DEFAULT_ITERATIONS, ITERATIONS, Verifier};
