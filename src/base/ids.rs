//! Random ids, salts and secrets.
//!
//! The replicated state must stay deterministic, so it never calls these functions: it receives
//! random values inside commands.

use std::sync::LazyLock;

use uuid::{Builder, Uuid};

/// The operating system's random number generator failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot get random bytes from the operating system: {0}")]
pub struct NoRandomness(getrandom::Error);

/// The length of a generated secret, in characters.
pub(crate) const SECRET_LENGTH: usize = 16;

const SECRET_ALPHABET: &[u8; 62] =
    b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

/// Random bytes for salts and nonces.
///
/// # Errors
/// The random number generator failed.
pub fn random_bytes<const N: usize>() -> Result<[u8; N], NoRandomness> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(NoRandomness)?;
    Ok(bytes)
}

/// A random (version 4) UUID.
///
/// # Errors
/// The random number generator failed.
pub fn random_uuid() -> Result<Uuid, NoRandomness> {
    Ok(Builder::from_random_bytes(random_bytes()?).into_uuid())
}

/// The id of this process. It changes every time a node starts.
pub fn process() -> Uuid {
    static PROCESS: LazyLock<Uuid> = LazyLock::new(Uuid::new_v4);
    *PROCESS
}

/// Random salts for a password verifier.
///
/// # Errors
/// The random number generator failed.
pub fn random_salts() -> Result<[[u8; 16]; 2], NoRandomness> {
    Ok([random_bytes()?, random_bytes()?])
}

/// A random string of [`SECRET_LENGTH`] letters and digits, about 95 bits.
///
/// # Errors
/// The random number generator failed.
pub fn random_secret() -> Result<String, NoRandomness> {
    let mut secret = String::with_capacity(SECRET_LENGTH);
    while secret.len() < SECRET_LENGTH {
        let drawn = random_bytes::<32>()?.into_iter().filter_map(letter);
        secret.extend(drawn.take(SECRET_LENGTH - secret.len()));
    }
    Ok(secret)
}

/// The character for six random bits. Two of the 64 values have none and are drawn again, so that
/// all characters are equally likely.
fn letter(byte: u8) -> Option<char> {
    SECRET_ALPHABET
        .get(usize::from(byte & 63))
        .map(|&letter| char::from(letter))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn secrets_have_the_promised_shape_and_differ() {
        let secrets: std::collections::BTreeSet<_> =
            (0..200).map(|_| random_secret().unwrap()).collect();
        assert_eq!(secrets.len(), 200);
        assert!(
            secrets
                .iter()
                .all(|s| s.len() == 16 && s.bytes().all(|b| b.is_ascii_alphanumeric()))
        );
    }

    #[test]
    fn every_character_is_equally_likely() {
        let chars: Vec<char> = (0..=255).filter_map(letter).collect();
        assert_eq!(chars.len(), 4 * 62);
        assert!(
            SECRET_ALPHABET
                .iter()
                .all(|&l| chars.iter().filter(|&&c| c == char::from(l)).count() == 4)
        );
    }

    #[test]
    fn uuids_are_of_version_4() {
        let uuid = random_uuid().unwrap();
        assert_eq!(uuid.get_version_num(), 4);
        assert_ne!(uuid, random_uuid().unwrap());
    }
}
