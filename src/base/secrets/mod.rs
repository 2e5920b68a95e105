//! Passwords and secrets: stored as hashes if possible, never printed, compared in constant time.

mod credential;
mod hash;
pub mod redaction;
mod secret;
mod secret_hash;
#[cfg(test)]
mod tests;
mod verifier;

pub use credential::Credential;
pub use hash::ScramHash;
pub use secret::Secret;
pub use secret_hash::SecretHash;
pub use verifier::{DEFAULT_ITERATIONS, ITERATIONS, Verifier};
