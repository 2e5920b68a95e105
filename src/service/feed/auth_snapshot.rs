//! A snapshot of the state that a caller's authorization depends on. When it changes, a read is
//! authorised again, and a stream is closed so that its client has to reconnect.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_state::State;
use hearth_state::keys::Key;
use hearth_state::users::User;

use super::Feed;
use crate::Caller;
use crate::properties::{API_ENABLED, API_SECRET};

/// Stays equal until the API key, the account or the API access settings change. Up to a thousand
/// readers compare it after each change, so it is built without hashing.
#[derive(Clone, Debug, PartialEq)]
pub struct AuthSnapshot {
    key: Option<Key>,
    user: Option<Arc<User>>,
    is_admin: bool,
    is_locked: bool,
    api_secret: Option<String>,
    is_api_enabled: bool,
}

impl Feed {
    pub fn auth_snapshot(&self, caller: &Caller, state: &State) -> AuthSnapshot {
        let key = caller.api_key.as_ref();
        let user = Localpart::parse(&caller.name).ok();
        let user = user.filter(|_| key.is_none());
        AuthSnapshot {
            key: key.and_then(|(name, _)| Some(state.keys.get(name)?.without_last_used())),
            is_admin: user
                .as_ref()
                .is_some_and(|name| state.properties.is_admin(name, self.backend.domain())),
            is_locked: state.lockouts.contains(&caller.name),
            user: user.and_then(|name| state.users.get(&name).cloned()),
            api_secret: API_SECRET.get(state).map(str::to_owned),
            is_api_enabled: API_ENABLED.get(state),
        }
    }

    /// Whether neither the caller's permissions nor their JWT have expired.
    pub fn has_unexpired_permissions(&self, caller: &Caller) -> bool {
        let now = Timestamp::now();
        let permissions = caller.permissions();
        permissions.is_none_or(|permissions| !permissions.is_expired(now))
            && caller.token_expires.is_none_or(|expires| now < expires)
    }
}
