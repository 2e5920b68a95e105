//! PBKDF2 (RFC 8018) with the hash functions that Hearth uses.
//!
//! Generic code is compiled with the settings of its caller. This crate is that caller, so that a debug
//! build can optimise password hashing without optimising a large crate.

use pbkdf2::pbkdf2_hmac_array;
use sha1::Sha1;
use sha2::{Digest, Sha256, Sha512};

/// The input of one call of the compression function, in SHA-1 and SHA-256 alike.
type Block = [u8; 64];

/// The initial hash values, from FIPS 180-4, section 5.3.
const SHA1_INITIAL: [u32; 5] = [0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0];
const SHA256_INITIAL: [u32; 8] = [
    0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
];

pub fn pbkdf2_sha1(password: &[u8], salt: &[u8], iterations: u32) -> [u8; 20] {
    let first = pbkdf2_hmac_array::<Sha1, 20>(password, salt, 1);
    let key = hmac_key::<Sha1>(password);
    iterate(
        first,
        &key,
        iterations,
        SHA1_INITIAL,
        sha1::block_api::compress,
    )
}

pub fn pbkdf2_sha256(password: &[u8], salt: &[u8], iterations: u32) -> [u8; 32] {
    let first = pbkdf2_hmac_array::<Sha256, 32>(password, salt, 1);
    let key = hmac_key::<Sha256>(password);
    iterate(
        first,
        &key,
        iterations,
        SHA256_INITIAL,
        sha2::block_api::compress256,
    )
}

/// Derives a key of 256 bits.
pub fn pbkdf2_sha512(password: &[u8], salt: &[u8], iterations: u32) -> [u8; 32] {
    pbkdf2_hmac_array::<Sha512, 32>(password, salt, iterations)
}

/// The password as one block (RFC 2104, section 2).
fn hmac_key<Hash: Digest>(password: &[u8]) -> Block {
    let digest = Hash::digest(password);
    let bytes = match password.len() > size_of::<Block>() {
        true => &digest[..],
        false => password,
    };

    let mut key = [0; size_of::<Block>()];
    key[..bytes.len()].copy_from_slice(bytes);
    key
}

/// Runs the iterations after the first, for a key that is as long as a digest.
///
/// Each hashes one digest twice, so the padded block is prepared once. The generic HMAC would buffer and pad it
/// every time, which takes a quarter of the time of a login or of creating a user.
fn iterate<const BYTES: usize, const WORDS: usize>(
    first: [u8; BYTES],
    key: &Block,
    iterations: u32,
    initial: [u32; WORDS],
    compress: impl Fn(&mut [u32; WORDS], &[Block]),
) -> [u8; BYTES] {
    let inner_and_outer = [0x36, 0x5c].map(|pad| {
        let mut state = initial;
        compress(&mut state, &[key.map(|byte| byte ^ pad)]);
        state
    });

    // The length in the padding counts the block of the key too.
    let bits = 8 * (size_of::<Block>() + BYTES) as u64;
    let mut block = [0; size_of::<Block>()];
    block[..BYTES].copy_from_slice(&first);
    block[BYTES] = 0x80;
    block[56..].copy_from_slice(&bits.to_be_bytes());

    let mut derived = first;
    for _ in 1..iterations {
        for mut state in inner_and_outer {
            compress(&mut state, std::slice::from_ref(&block));
            for (bytes, word) in block.as_chunks_mut().0.iter_mut().zip(state) {
                *bytes = word.to_be_bytes();
            }
        }

        for (sum, byte) in derived.iter_mut().zip(&block) {
            *sum ^= byte;
        }
    }
    derived
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_equal_those_of_the_generic_implementation() {
        let bytes = Vec::from_iter(0..=u8::MAX);

        // A password that is longer than a block is hashed first.
        for length in [0, 1, 20, 63, 64, 65, 256] {
            for iterations in [0, 1, 2, 3, 4096] {
                let password = &bytes[..length];
                let salt = &bytes[length / 2..length];

                let sha1 = pbkdf2_hmac_array::<Sha1, 20>(password, salt, iterations);
                assert_eq!(pbkdf2_sha1(password, salt, iterations), sha1);

                let sha256 = pbkdf2_hmac_array::<Sha256, 32>(password, salt, iterations);
                assert_eq!(pbkdf2_sha256(password, salt, iterations), sha256);
            }
        }
    }
}
