//! The cryptography of all TLS connections.

use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::kx_group::{SECP256R1, SECP384R1, X25519};

/// rustls deprecates `ring` because it has no post-quantum key exchange. Hearth keeps it: the alternative,
/// AWS-LC, is a large C library to build, and certificates, tokens and hashes use `ring` too.
#[allow(deprecated)]
pub fn provider() -> CryptoProvider {
    CryptoProvider {
        // rustls prefers P-384, which is by far the slowest of the three in `ring`.
        kx_groups: vec![X25519, SECP256R1, SECP384R1],
        ..rustls::crypto::ring::default_provider()
    }
}

#[cfg(test)]
mod tests {
    use rustls::NamedGroup;

    #[test]
    fn a_connection_offers_the_fastest_key_exchange_first() {
        assert_eq!(super::provider().kx_groups[0].name(), NamedGroup::X25519);
    }
}
