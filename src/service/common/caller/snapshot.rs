//! What an authenticated caller's access depends on.
//!
//! Credentials are checked against this node's state, which may lag, and a read or a stream uses a later
//! one. So a caller carries what its access depended on, and each read compares that with the state that
//! it has read. Writes are checked when their log entry is applied.

use std::sync::Arc;

use hearth_base::jid::Domain;
use hearth_state::keys::Key;
use hearth_state::users::User;
use hearth_state::{Authority, Credential, State};

use super::Caller;
use crate::common::oidc_settings;
use crate::common::properties::{API_ALLOWED_IPS, API_AUTH, API_ENABLED, API_SECRET, AuthKinds};

/// Stays equal until the API key, the account or the API access settings change. Up to a thousand
/// readers compare it after each change, so it is built without hashing.
#[derive(Debug, PartialEq)]
pub struct AuthSnapshot {
    key: Option<Key>,
    user: Option<Arc<User>>,
    is_admin: bool,
    is_locked: bool,
    needs_single_sign_on: bool,
    shared_secret: Option<String>,
    is_enabled: bool,
    accepted_kinds: AuthKinds,
    allowed_addresses: Vec<String>,
}

impl AuthSnapshot {
    pub(crate) fn new(caller: &Caller, state: &State, domain: &Domain) -> Self {
        let key = caller.api_key.as_ref();
        let account = caller.authority.account();

        Self {
            key: key.and_then(|(name, _)| Some(state.keys.get(name)?.without_last_used())),
            user: account.and_then(|name| state.users.get(name).cloned()),
            is_admin: account.is_some_and(|name| state.properties.is_admin(name, domain)),
            is_locked: account.is_some_and(|name| state.lockouts.contains(name)),
            needs_single_sign_on: account
                .is_some_and(|name| oidc_settings::Settings::is_required_for(state, name)),
            shared_secret: API_SECRET.get(state).map(str::to_owned),
            is_enabled: API_ENABLED.get(state),
            accepted_kinds: API_AUTH.get(state),
            allowed_addresses: API_ALLOWED_IPS
                .get(state)
                .iter()
                .map(ToString::to_string)
                .collect(),
        }
    }

    /// What a write by this caller is checked against when it is applied.
    pub(crate) fn credential(&self, authority: &Authority, current: &State) -> Option<Credential> {
        match authority {
            Authority::Full => Some(Credential::of_shared_secret(self.shared_secret.as_deref())),
            Authority::Key(_) => self.key.as_ref().map(Credential::of_key),
            _ => {
                let checked = self.user.as_ref()?;

                // Checking a password can upgrade its hash, which must not count as a new password.
                let user = authority.account().and_then(|name| current.users.get(name));
                let unchanged = user.filter(|user| keeps_password_hash(checked, user));
                Some(Credential::of_account(unchanged.unwrap_or(checked)))
            }
        }
    }
}

/// Whether the account has the same password hash as before, or an upgrade of it.
///
/// An upgrade keeps the old credential beside the stronger one, whereas a new password replaces both.
pub(crate) fn keeps_password_hash(before: &User, after: &User) -> bool {
    let old = before.verifier.strongest();
    before.created == after.created && after.verifier.credential(old.hash()) == Some(old)
}
