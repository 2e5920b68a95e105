//! Decrypts AES-128 in the two modes that Openfire uses: CBC and GCM.
//!
//! Openfire's GCM has initialization vectors (IVs) of 16 bytes, and `ring` supports only 12.

use aes_gcm::AesGcm;
use aes_gcm::aead::consts::U16;
use aes_gcm::aead::{Aead, KeyInit};
use aes_gcm::aes::Aes128;
use cbc::Decryptor;
use cbc::cipher::{BlockModeDecrypt, KeyIvInit};

pub(crate) const BLOCK_SIZE: usize = 16;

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

/// Decrypts a ciphertext that is followed by its tag. `None` if the tag is wrong.
pub(crate) fn decrypt_gcm(key: &Block, iv: &Block, sealed: &[u8]) -> Option<Vec<u8>> {
    let cipher = AesGcm::<Aes128, U16>::new(key.into());
    cipher.decrypt(iv.into(), sealed).ok()
}
