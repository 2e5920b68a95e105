//! The password policy, which applies however a password is set.

use hearth_base::secrets::{Credential, ScramHash, Secret, Verifier};
use hearth_state::State;

use super::Backend;
use crate::Invalid;
use crate::common::properties::{PASSWORD_MIN_LENGTH, SCRAM_ITERATIONS};

impl Backend {
    /// The minimum length of a new password, in characters.
    pub(crate) fn min_password_length(&self) -> usize {
        PASSWORD_MIN_LENGTH.get(&self.local()).into()
    }

    /// The SCRAM iteration count for new passwords.
    pub(crate) fn scram_iterations(&self) -> u32 {
        SCRAM_ITERATIONS.get(&self.local())
    }

    /// The credential whose salt a SCRAM login with this name and hash is sent.
    pub(crate) fn credential_or_decoy(
        &self,
        state: &State,
        verifier: &Verifier,
        name: &str,
        hash: ScramHash,
    ) -> Credential {
        let secret = state.properties.cluster_key().as_bytes();
        let decoy = || Credential::decoy(hash, name, secret, self.scram_iterations());
        verifier.credential(hash).cloned().unwrap_or_else(decoy)
    }
}

/// Validates a new password for the account `of`. A blank password counts as missing.
pub(crate) fn validate_password(
    raw: Option<Secret>,
    min_length: usize,
    of: &str,
) -> Result<Secret, Invalid> {
    let password = raw.filter(|password| !password.is_blank());
    let password = password.ok_or_else(|| Invalid::Password(of.to_owned()))?;
    match password.expose().chars().count() < min_length {
        true => Err(Invalid::ShortPassword {
            min: min_length,
            of: of.to_owned(),
        }),
        false => Ok(password),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blank_passwords_are_rejected_and_length_is_in_characters() {
        let is_good = |text: &str, min_length| {
            validate_password(Some(Secret::new(text)), min_length, "mira").is_ok()
        };
        assert!(is_good("x", 1) && is_good(" x ", 3) && is_good("müßig", 5));
        for (text, min_length) in [("", 1), (" \t\n", 1), ("müßig", 6)] {
            assert!(!is_good(text, min_length), "{text:?} {min_length}");
        }
    }
}
