//! Whether an authenticated caller may still read.
//!
//! Credentials are checked against this node's state, which may lag, and a read or a stream uses a later
//! one. So a caller carries what its access depended on, and each read compares that with the state that
//! it has read. Writes are checked when their log entry is applied.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_state::keys::Key;
use hearth_state::users::User;
use hearth_state::{Authority, Credential, State};

use super::AuthManager;
use crate::properties::{API_ALLOWED_IPS, API_AUTH, API_ENABLED, API_SECRET, AuthKinds};
use crate::{Caller, oidc};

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
    /// What a write by this caller is checked against when it is applied.
    pub(crate) fn credential(&self, authority: &Authority) -> Option<Credential> {
        match authority {
            Authority::Full => Some(Credential::of_shared_secret(self.shared_secret.as_deref())),
            Authority::Key(_) => self.key.as_ref().map(Credential::of_key),
            _ => self.user.as_deref().map(Credential::of_account),
        }
    }
}

impl AuthManager {
    /// The caller, with the parts of `state` that made its credentials valid.
    pub fn authenticated(&self, caller: Caller, state: &State) -> Caller {
        let authenticated = Some(Arc::new(self.snapshot(&caller, state)));
        Caller {
            authenticated,
            ..caller
        }
    }

    /// Whether nothing that the caller's access depends on has changed or expired. Call it after
    /// reading: this node's state is at least as new as any that was read.
    pub fn may_read_now(&self, caller: &Caller) -> bool {
        let now = Timestamp::now();
        let is_unchanged =
            |then: &AuthSnapshot| *then == self.snapshot(caller, &self.backend.local());
        caller
            .permissions()
            .is_none_or(|permissions| !permissions.is_expired(now))
            && caller.token_expires.is_none_or(|expires| now < expires)
            && caller.authenticated.as_deref().is_none_or(is_unchanged)
    }

    fn snapshot(&self, caller: &Caller, state: &State) -> AuthSnapshot {
        let (key, account) = (caller.api_key.as_ref(), caller.authority.account());

        AuthSnapshot {
            key: key.and_then(|(name, _)| Some(state.keys.get(name)?.without_last_used())),
            user: account.and_then(|name| state.users.get(name).cloned()),
            is_admin: account
                .is_some_and(|name| state.properties.is_admin(name, self.backend.domain())),
            is_locked: account.is_some_and(|name| state.lockouts.contains(name)),
            needs_single_sign_on: account
                .is_some_and(|name| oidc::Settings::is_required_for(state, name)),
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
}
