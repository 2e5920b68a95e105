//! API authentication: administrators and delegated administrators by password.
//!
//! Verifying a password costs a slow hash, so a verified password is cached for a while, as an HMAC
//! under a key that only this process has. A cache entry is valid only while the account has the
//! same password, still has its permissions, and is not locked. A directory can change a password without
//! Hearth's knowledge, so those are cached only for seconds, and not beyond a refusal.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::addresses::ClientAddress;
use hearth_base::clock::{self, Timestamp};
use hearth_base::config::Hashing;
use hearth_base::ids::{self, NoRandomness};
use hearth_base::jid::Localpart;
use hearth_base::secrets::{Secret, Verifier};
use hearth_base::sync::Mutex;
use hearth_state::State;
use hearth_state::users::User;
use ring::hmac;

use super::AuthManager;
use crate::accounts::ldap::Verdict;
use crate::common::caller::AuthSnapshot;
use crate::common::login_gate::Attempt;
use crate::common::oidc_settings;
use crate::common::properties::API_ENABLED;
use crate::{Caller, Operator, ServiceError};

type Digest = [u8; 32];

/// The longest time for which the password of a directory user is cached.
const DIRECTORY_LIFETIME: Duration = Duration::from_secs(5);

/// A verified password.
#[derive(Debug)]
struct Verified {
    /// On the monotonic clock.
    at: i64,
    verifier: Verifier,
    /// When the directory last accepted a password. A refusal on any node changes it.
    accepted: Option<Timestamp>,
}

fn last_accepted(user: &User) -> Option<Timestamp> {
    user.entry.as_ref()?.verified
}

/// A cache of recently verified passwords.
#[derive(Debug)]
pub(crate) struct CredentialCache {
    key: hmac::Key,
    capacity: usize,
    lifetime: Duration,
    verified: Mutex<HashMap<Digest, Verified>>,
}

impl CredentialCache {
    /// # Errors
    /// The operating system's random number generator failed.
    pub(crate) fn new(config: &Hashing) -> Result<Self, NoRandomness> {
        Ok(Self {
            key: hmac::Key::new(hmac::HMAC_SHA256, &ids::random_bytes::<32>()?),
            capacity: config.remembered,
            lifetime: config.cache_ttl(),
            verified: Mutex::default(),
        })
    }

    fn digest(&self, name: &str, password: &str) -> Option<Digest> {
        let mut mac = hmac::Context::with_key(&self.key);
        mac.update(&(name.len() as u64).to_be_bytes());
        mac.update(name.as_bytes());
        mac.update(password.as_bytes());
        mac.sign().as_ref().try_into().ok()
    }

    fn is_cached(&self, digest: &Digest, user: &User) -> bool {
        let lifetime = match user.entry {
            Some(_) => self.lifetime.min(DIRECTORY_LIFETIME),
            None => self.lifetime,
        };

        self.verified.lock().get(digest).is_some_and(|cached| {
            let age = Duration::from_millis(clock::monotonic().abs_diff(cached.at));
            age < lifetime
                && cached.verifier == user.verifier
                && cached.accepted == last_accepted(user)
        })
    }

    /// Forgets a password that was refused.
    pub(super) fn remove(&self, name: &str, password: &str) {
        if let Some(digest) = self.digest(name, password) {
            self.verified.lock().remove(&digest);
        }
    }

    /// Caches a password. A full cache is cleared first.
    fn insert(&self, digest: Digest, user: &User) {
        let mut verified = self.verified.lock();
        if verified.len() >= self.capacity {
            verified.clear();
        }
        if self.capacity > 0 {
            let entry = Verified {
                at: clock::monotonic(),
                verifier: user.verifier.clone(),
                accepted: last_accepted(user),
            };
            verified.insert(digest, entry);
        }
    }
}

impl AuthManager {
    /// The operator with this name, if the account is not locked and has administrative access from
    /// this address.
    pub fn operator(
        &self,
        state: &State,
        name: &Localpart,
        from: ClientAddress,
    ) -> Option<Operator> {
        let operator = Operator::named(name, state, self.backend.domain())?;
        let permissions = operator.permissions.as_deref();
        let is_valid = permissions.is_none_or(|own| self.backend.allows_use(own, from));
        is_valid.then_some(operator)
    }

    /// The account that a login claims, if its password gives administrative access.
    fn claimed_operator<'s>(
        &self,
        state: &'s State,
        attempt: &Attempt<'_>,
    ) -> Option<(Operator, &'s User)> {
        let name = attempt.username()?;
        let user = state.users.get(name)?;
        let operator = self.operator(state, name, attempt.address())?;

        let needs_sso = oidc_settings::Settings::is_required_for(state, name);
        (!needs_sso).then_some((operator, &**user))
    }

    /// Authenticates an operator against the cache of recently verified passwords.
    pub fn cached_operator(
        &self,
        state: &State,
        attempt: &mut Attempt<'_>,
        password: &str,
    ) -> Option<Operator> {
        let (operator, user) = self.claimed_operator(state, attempt)?;
        let digest = self.credentials.digest(&operator.name, password)?;
        let is_cached = attempt.compare(state, || self.credentials.is_cached(&digest, user));
        is_cached.then_some(operator)
    }

    /// Authenticates an operator by password.
    ///
    /// An unknown name takes just as long, so that timing does not reveal which accounts exist.
    ///
    /// # Errors
    /// [`ServiceError::Overloaded`]
    pub async fn verify_operator(
        &self,
        state: &State,
        attempt: &mut Attempt<'_>,
        password: &str,
    ) -> Result<Option<Operator>, ServiceError> {
        let claimed = self.claimed_operator(state, attempt);
        let verdict = self
            .verify_password(state, attempt, Secret::new(password))
            .await?;
        let Some((operator, user)) = claimed.filter(|_| verdict == Verdict::Accepted) else {
            return Ok(None);
        };

        attempt.accept(state);
        if let Some(digest) = self.credentials.digest(&operator.name, password) {
            self.credentials.insert(digest, user);
        }
        Ok(Some(operator))
    }

    /// Whether this address is on the API's allowlist.
    pub fn allows_address(&self, state: &State, address: ClientAddress) -> bool {
        self.backend.allows_address(state, address)
    }

    /// Whether the API is enabled. Any value other than `true` disables it.
    pub fn api_enabled(&self, state: &State) -> bool {
        API_ENABLED.get(state)
    }

    /// The caller, with the parts of `state` that made its credentials valid.
    pub fn authenticated(&self, caller: Caller, state: &State) -> Caller {
        let snapshot = AuthSnapshot::new(&caller, state, self.backend.domain());
        Caller {
            authenticated: Some(Arc::new(snapshot)),
            ..caller
        }
    }

    /// Whether nothing that the caller's access depends on has changed or expired. Call it after
    /// reading: this node's state is at least as new as any that was read.
    pub fn may_read_now(&self, caller: &Caller) -> bool {
        let now = Timestamp::now();
        let is_unchanged = |then: &AuthSnapshot| {
            *then == AuthSnapshot::new(caller, &self.backend.local(), self.backend.domain())
        };
        caller
            .permissions()
            .is_none_or(|permissions| !permissions.is_expired(now))
            && caller.token_expires.is_none_or(|expires| now < expires)
            && caller.authenticated.as_deref().is_none_or(is_unchanged)
    }
}
