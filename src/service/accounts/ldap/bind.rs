//! Verifies a user's password with a simple bind, and interprets the directory's reason for a refusal.

use hearth_base::secrets::Secret;
use hearth_ldap::{Connection, LdapError, Outcome};

/// The result of a password check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Accepted,
    Rejected,
    /// The password is correct, but must be changed in the directory first.
    PasswordExpired,
    /// The password is correct, but the directory does not let the account log in.
    AccountDisabled,
}

impl From<bool> for Verdict {
    fn from(is_correct: bool) -> Self {
        if is_correct {
            Self::Accepted
        } else {
            Self::Rejected
        }
    }
}

/// The codes that Active Directory puts into its diagnostic message, as in `data 532`. It reports a
/// lockout for wrong passwords too, so clients are not told about that.
const ACTIVE_DIRECTORY_CODES: [(&str, Verdict, &str); 8] = [
    ("52e", Verdict::Rejected, "the password is wrong"),
    (
        "530",
        Verdict::AccountDisabled,
        "the account may not log in at this time",
    ),
    (
        "531",
        Verdict::AccountDisabled,
        "the account may not log in from this workstation",
    ),
    ("532", Verdict::PasswordExpired, "the password has expired"),
    ("533", Verdict::AccountDisabled, "the account is disabled"),
    ("701", Verdict::AccountDisabled, "the account has expired"),
    (
        "773",
        Verdict::PasswordExpired,
        "the password must be changed",
    ),
    ("775", Verdict::Rejected, "the account is locked out"),
];

/// A bind that the directory refused.
#[derive(Debug)]
pub(crate) struct Denial {
    pub verdict: Verdict,
    /// The explanation shown to operators.
    pub reason: String,
}

impl From<Outcome> for Denial {
    fn from(outcome: Outcome) -> Self {
        let words = outcome.text.split([' ', ',', '\0']);
        let code = words.skip_while(|word| *word != "data").nth(1);
        let known = ACTIVE_DIRECTORY_CODES
            .iter()
            .find(|(known, ..)| Some(*known) == code);
        let (verdict, reason) = match known {
            Some((_, verdict, meaning)) => (*verdict, format!("{meaning}; {outcome}")),
            None => (Verdict::Rejected, outcome.to_string()),
        };
        Self { verdict, reason }
    }
}

/// Binds as a user. `None` means success.
pub(crate) async fn bind(
    connection: &mut Connection,
    dn: &str,
    password: &Secret,
) -> Result<Option<Denial>, LdapError> {
    // An empty password makes an unauthenticated bind, which succeeds (RFC 4513 §5.1.2).
    if password.is_empty() {
        return Ok(Some(Denial {
            verdict: Verdict::Rejected,
            reason: "the password is empty".into(),
        }));
    }

    match connection.bind(dn, password.expose()).await {
        Ok(()) => Ok(None),
        Err(LdapError::Refused(outcome)) if !outcome.is_server_failure() => {
            Ok(Some(outcome.into()))
        }
        Err(error) => Err(error),
    }
}
