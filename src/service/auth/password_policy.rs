//! The password policy, which applies however a password is set.

use hearth_base::secrets::Secret;

use crate::properties::PASSWORD_MIN_LENGTH;
use crate::{Invalid, Service};

impl Service {
    /// The minimum length of a new password, in characters.
    pub fn least_password(&self) -> usize {
        PASSWORD_MIN_LENGTH.get(&self.local()).into()
    }
}

/// Validates a new password for the account `of`. A blank password counts as missing.
pub(crate) fn checked(given: Option<Secret>, least: usize, of: &str) -> Result<Secret, Invalid> {
    let password = given.filter(|password| !password.is_blank());
    let password = password.ok_or_else(|| Invalid::Password(of.to_owned()))?;
    match password.expose().chars().count() < least {
        true => Err(Invalid::ShortPassword {
            least,
            of: of.to_owned(),
        }),
        false => Ok(password),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blanks_are_no_password_and_characters_are_counted() {
        let is_good = |text: &str, least| checked(Some(Secret::new(text)), least, "mira").is_ok();
        assert!(is_good("x", 1) && is_good(" x ", 3) && is_good("müßig", 5));
        for (text, least) in [("", 1), (" \t\n", 1), ("müßig", 6)] {
            assert!(!is_good(text, least), "{text:?} {least}");
        }
    }
}
