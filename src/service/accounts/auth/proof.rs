//! What an XMPP client has proved during its login, and whether that is still valid.
//!
//! A client can pause before its SCRAM proof, and before it binds or resumes a session. A revocation in
//! the meantime finds no session or token to end, so each later step of the login checks the proof again.

use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_state::users::User;
use hearth_state::{Refusal, State};
use uuid::Uuid;

use crate::common::caller::keeps_password_hash;

/// The credentials that a client has authenticated with.
#[derive(Clone, Debug, Default)]
pub struct LoginProof {
    /// The account, in the state that supplied the credentials. A guest has none.
    pub account: Option<Arc<User>>,
    pub secret: ProvedSecret,
}

#[derive(Clone, Copy, Debug, Default)]
pub enum ProvedSecret {
    #[default]
    Password,
    /// The id of a login token or an app password.
    LoginToken(u64),
    FastToken {
        device: Uuid,
        /// `None` if the login itself invalidates the token, so that only the device has to remain.
        number: Option<u64>,
    },
}

impl ProvedSecret {
    /// What a client has sent as its password: this login token, or else the account's own.
    pub fn password_or(login_token: Option<u64>) -> Self {
        login_token.map_or(Self::Password, Self::LoginToken)
    }

    fn is_revoked(self, state: &State, name: &Localpart) -> bool {
        match self {
            Self::Password => false,
            Self::LoginToken(id) => {
                let tokens = crate::accounts::login_tokens::usable(state, name);
                !tokens.iter().any(|token| token.id == id)
            }
            Self::FastToken { device, number } => {
                let Some(device) = state.devices.get(name, device) else {
                    return true;
                };
                number.is_some_and(|number| !device.tokens().any(|token| token.number == number))
            }
        }
    }
}

impl LoginProof {
    /// The login token that the client has used instead of the account's password.
    pub fn login_token(&self) -> Option<u64> {
        match self.secret {
            ProvedSecret::LoginToken(id) => Some(id),
            _ => None,
        }
    }

    /// Checks that the credentials are still those of the account `name`.
    ///
    /// # Errors
    /// [`Refusal::TokenEnded`] if the token has been revoked. [`Refusal::UserNotFound`] if the password
    /// has changed, or the name no longer belongs to the account.
    pub fn check(&self, state: &State, name: &Localpart) -> Result<(), Refusal> {
        if self.secret.is_revoked(state, name) {
            return Err(Refusal::TokenEnded);
        }

        match (&self.account, state.users.get(name)) {
            (None, None) => Ok(()),
            (Some(before), Some(after)) if has_same_password(before, after) => Ok(()),
            _ => Err(Refusal::UserNotFound(name.to_string())),
        }
    }
}

/// Whether these are the same account with the same password.
fn has_same_password(before: &User, after: &User) -> bool {
    match (&before.entry, &after.entry) {
        (None, None) => keeps_password_hash(before, after),
        // The verifier of a directory user is only a cache, which changes with logins.
        (Some(old), Some(new)) => before.created == after.created && old.has_same_password(new),
        _ => false,
    }
}
