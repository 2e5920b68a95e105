//! The cryptography of all TLS connections.

use rustls::crypto::CryptoProvider;

/// rustls deprecates `ring` because it has no post-quantum key exchange. Hearth keeps it: the alternative,
/// AWS-LC, is a large C library to build, and certificates, tokens and hashes use `ring` too.
#[allow(deprecated)]
pub fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}
