//! Decrypts AES-128 in the two modes that Openfire uses: CBC and GCM.
//!
//! Openfire's GCM has initialization vectors (IVs) of 16 bytes, and `ring` supports only 12. This code is not
//! constant-time, and is meant only for reading a dump.

use aes::Aes128;
use cbc::Decryptor;
use cbc::cipher::{BlockCipherEncrypt, BlockModeDecrypt, KeyInit, KeyIvInit};

pub(crate) const BLOCK_SIZE: usize = 16;
/// The reduction polynomial of GHASH (NIST SP 800-38D, section 6.3).
const POLYNOMIAL: u128 = 0xe1 << 120;

/// A block, a key or an IV.
pub(crate) type Block = [u8; BLOCK_SIZE];

/// `None` if the result has no valid PKCS #7 padding.
pub(crate) fn decrypt_cbc(key: &Block, iv: &Block, ciphertext: &[u8]) -> Option<Vec<u8>> {
    let mut clear = ciphertext.to_vec();
    let (blocks, rest) = clear.as_chunks_mut::<BLOCK_SIZE>();
    if !rest.is_empty() {
        return None;
    }

    let mut cipher = Decryptor::<Aes128>::new_from_slices(key, iv).ok()?;
    for block in blocks {
        cipher.decrypt_block(block.into());
    }
    strip_padding(&clear, BLOCK_SIZE).map(<[u8]>::to_vec)
}

/// The data without its PKCS #7 padding, if that is valid.
pub(crate) fn strip_padding(padded: &[u8], block_size: usize) -> Option<&[u8]> {
    let last = *padded.last()?;
    let (data, padding) = padded.split_at_checked(padded.len().checked_sub(last.into())?)?;
    let is_valid =
        (1..=block_size).contains(&padding.len()) && padding.iter().all(|byte| *byte == last);
    is_valid.then_some(data)
}

/// Decrypts a ciphertext that is followed by its tag (NIST SP 800-38D, section 7.2). `None` if the tag is wrong.
pub(crate) fn decrypt_gcm(key: &Block, iv: &Block, sealed: &[u8]) -> Option<Vec<u8>> {
    let (ciphertext, tag) = sealed.split_last_chunk::<BLOCK_SIZE>()?;
    let cipher = Aes128::new_from_slice(key).ok()?;
    let encrypt = |number: u128| {
        let mut block = number.to_be_bytes();
        cipher.encrypt_block((&mut block).into());
        u128::from_be_bytes(block)
    };

    let hash_key = encrypt(0);
    let mut counter = ghash(hash_key, iv);
    if ghash(hash_key, ciphertext) ^ encrypt(counter) != u128::from_be_bytes(*tag) {
        return None;
    }

    let mut clear = Vec::with_capacity(ciphertext.len());
    for chunk in ciphertext.chunks(BLOCK_SIZE) {
        // Only the lowest 32 bits count, and they wrap around.
        let low = u128::from(u32::MAX);
        counter = (counter & !low) | (counter.wrapping_add(1) & low);
        let stream = encrypt(counter).to_be_bytes();
        clear.extend(chunk.iter().zip(stream).map(|(byte, mask)| byte ^ mask));
    }
    Some(clear)
}

/// The GHASH of the data, padded with zeros and followed by its length in bits.
fn ghash(hash_key: u128, data: &[u8]) -> u128 {
    let blocks = data.chunks(BLOCK_SIZE).map(|chunk| {
        let mut block = [0; BLOCK_SIZE];
        block[..chunk.len()].copy_from_slice(chunk);
        u128::from_be_bytes(block)
    });
    let blocks = blocks.chain([data.len() as u128 * 8]);
    blocks.fold(0, |hash, block| multiply(hash ^ block, hash_key))
}

/// Multiplies in GF(2^128), with the bit order of GCM.
fn multiply(left: u128, mut right: u128) -> u128 {
    let mut product = 0;
    for bit in (0..u128::BITS).rev() {
        if (left >> bit) & 1 == 1 {
            product ^= right;
        }
        right = (right >> 1) ^ ((right & 1) * POLYNOMIAL);
    }
    product
}
