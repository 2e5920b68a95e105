//! The usernames of guests, who log in without an account (SASL ANONYMOUS, XEP-0175).
//!
//! A guest's name is a version 8 UUID with a fixed first group. No account can have such a name, so
//! nobody can take over a guest's address, even after the guest has left.

use uuid::Builder;

use crate::ids::{self, NoRandomness};
use crate::jid::Localpart;

const PREFIX: &str = "00000175-";
const PREFIX_BYTES: [u8; 4] = [0, 0, 0x01, 0x75];

/// A name with 90 random bits.
///
/// # Errors
/// The operating system's random number generator has failed.
pub fn new_name() -> Result<Localpart, NoRandomness> {
    let mut bytes: [u8; 16] = ids::random_bytes()?;
    bytes[..4].copy_from_slice(&PREFIX_BYTES);
    let id = Builder::from_custom_bytes(bytes).into_uuid();
    Ok(Localpart::trusted(&id.to_string()))
}

pub fn is_guest(username: &str) -> bool {
    username.starts_with(PREFIX)
        && uuid::Uuid::try_parse(username).is_ok_and(|id| id.get_version_num() == 8)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn only_generated_names_are_those_of_guests() {
        assert!(is_guest(&new_name().unwrap()));
        assert_ne!(new_name().unwrap(), new_name().unwrap());
        for name in ["ann", PREFIX, "00000175-2447-4fc6-957b-c90f129b08ec"] {
            assert!(!is_guest(name), "{name}");
        }
    }
}
