//! PBKDF2 (RFC 8018) with the hash functions that Hearth uses.
//!
//! Generic code is compiled with the settings of its caller. This crate is that caller, so that a debug
//! build can optimise password hashing without optimising a large crate.

use pbkdf2::pbkdf2_hmac_array;
use sha1::Sha1;
use sha2::{Sha256, Sha512};

pub fn pbkdf2_sha1(password: &[u8], salt: &[u8], iterations: u32) -> [u8; 20] {
    pbkdf2_hmac_array::<Sha1, 20>(password, salt, iterations)
}

pub fn pbkdf2_sha256(password: &[u8], salt: &[u8], iterations: u32) -> [u8; 32] {
    pbkdf2_hmac_array::<Sha256, 32>(password, salt, iterations)
}

/// Derives a key of 256 bits.
pub fn pbkdf2_sha512(password: &[u8], salt: &[u8], iterations: u32) -> [u8; 32] {
    pbkdf2_hmac_array::<Sha512, 32>(password, salt, iterations)
}
