//! The caller of an action: identity, permissions and per-request options.

mod intercept;
mod observer;
mod snapshot;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use hearth_base::addresses::ClientAddress;
use hearth_base::clock::Timestamp;
use hearth_base::jid::{Domain, Localpart};
use hearth_base::scopes::Scope;
use hearth_base::secrets::ScramHash;
use hearth_state::keys::Key;
use hearth_state::permissions::Permissions;
use hearth_state::{Authority, Precondition, Refusal, State, Tags};
use uuid::Uuid;

pub use self::intercept::CommandRecorder;
pub(crate) use self::intercept::{Destination, DryRun};
pub use self::observer::Observer;
pub(crate) use self::snapshot::{AuthSnapshot, keeps_password_hash};

#[derive(Clone, Debug)]
pub struct Caller {
    /// The name recorded in the audit log: the username of an administrator or delegated
    /// administrator, or the protocol for a shared secret.
    pub name: String,
    pub address: ClientAddress,
    /// The protocol, as the audit log names it (`REST API`).
    pub via: &'static str,
    /// The request's idempotency key.
    pub idempotency_key: Option<IdempotencyKey>,
    /// A precondition that must hold when the request is executed.
    pub condition: Option<Arc<Condition>>,
    /// The API key that the caller uses.
    pub api_key: Option<NamedKey>,
    /// When the JWT that authenticated the caller expires. It ends the caller's event streams.
    pub token_expires: Option<Timestamp>,
    /// The permissions of a delegated or limited administrator. These and an API key's are checked again
    /// when the log entry is applied.
    pub delegated_permissions: Option<Arc<Permissions>>,
    pub authority: Authority,
    /// What made the caller's credentials valid. `None` if they do not depend on the state.
    pub authenticated: Option<Arc<AuthSnapshot>>,
    pub destination: Destination,
    /// Whether a write is refused if it would lock the caller or all administrators out. A confirmation turns this off.
    pub refuses_lockout: bool,
}

/// A precondition of a request.
#[derive(Debug)]
pub struct Condition {
    precondition: Precondition,
    is_proposed: AtomicBool,
}

impl Condition {
    pub fn new(precondition: Precondition) -> Self {
        Self {
            precondition,
            is_proposed: AtomicBool::new(false),
        }
    }

    /// Returns the precondition for a proposal, to be evaluated when the entry is applied.
    pub(crate) fn propose(&self) -> Box<Precondition> {
        self.is_proposed.store(true, Ordering::Relaxed);
        Box::new(self.precondition.clone())
    }

    /// Whether it is `If-None-Match: *`.
    pub(crate) fn requires_absence(&self) -> bool {
        self.precondition.if_none_match == Some(Tags::Any)
    }

    /// Whether the precondition went into a proposal, or holds in this state. The latter covers
    /// requests that have nothing to change.
    pub fn is_met(&self, state: &State) -> bool {
        self.is_proposed.load(Ordering::Relaxed) || self.precondition.holds_in(state)
    }
}

/// An id that a client chose for its request (`Idempotency-Key`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IdempotencyKey {
    /// Derived from the key and the caller's name.
    pub id: Uuid,
    /// A digest of the request.
    pub fingerprint: [u8; 16],
}

impl IdempotencyKey {
    /// Bytes that are the same for every retry, and unpredictable without `key`.
    pub(crate) fn derive(&self, key: &str, what: &[u8]) -> Vec<u8> {
        let text = [&self.id.as_bytes()[..], &self.fingerprint, what].concat();
        ScramHash::Sha256.hmac(key.as_bytes(), &text)
    }

    /// The key for the `n`th action of a multi-action request.
    #[must_use]
    pub fn nth(self, n: usize) -> Self {
        Self {
            id: Uuid::new_v5(&self.id, &(n as u64).to_be_bytes()),
            ..self
        }
    }
}

impl Caller {
    pub fn new(name: &str, address: ClientAddress, via: &'static str) -> Self {
        Self {
            name: name.to_owned(),
            address,
            via,
            idempotency_key: None,
            condition: None,
            api_key: None,
            token_expires: None,
            delegated_permissions: None,
            authority: Authority::Full,
            authenticated: None,
            destination: Destination::Log(None),
            refuses_lockout: true,
        }
    }

    pub fn operator(operator: &Operator, address: ClientAddress, via: &'static str) -> Self {
        let Operator { name, permissions } = operator;
        Self {
            authority: match permissions {
                Some(_) => Authority::DelegatedAdmin(name.clone()),
                None => Authority::Administrator(name.clone()),
            },
            delegated_permissions: permissions.clone(),
            ..Self::new(name, address, via)
        }
    }

    /// A caller authenticated by an API key. Its name is not a valid username.
    pub fn with_api_key(api_key: NamedKey, address: ClientAddress, via: &'static str) -> Self {
        Self {
            authority: Authority::Key(api_key.0.clone()),
            api_key: Some(api_key.clone()),
            ..Self::new(&format!("API key {}", api_key.0), address, via)
        }
    }

    /// The permissions of an API key, or of a delegated or limited administrator. Other callers are not
    /// restricted.
    pub fn permissions(&self) -> Option<&Permissions> {
        let of_key = self.api_key.as_ref().map(|(_, key)| &key.permissions);
        of_key.or(self.delegated_permissions.as_deref())
    }

    /// Whether the caller is an administrator, with or without limits.
    pub fn has_administrator_role(&self) -> bool {
        let permissions = self.delegated_permissions.as_deref();
        self.authority.is_administrator() || permissions.is_some_and(|own| own.administrator)
    }

    /// For actions that could give a limited administrator access beyond their limits.
    ///
    /// # Errors
    /// The caller is not an administrator, or has limits.
    pub(crate) fn check_unlimited(&self) -> Result<(), Refusal> {
        if self.authority.is_administrator() {
            Ok(())
        } else if self.has_administrator_role() {
            Err(Refusal::AdministratorLimited)
        } else {
            Err(Refusal::AdministratorsOnly)
        }
    }

    /// The account to which the caller's API key is limited.
    pub fn account(&self) -> Option<&Localpart> {
        self.permissions()?.account.as_ref()
    }

    pub fn has_scope(&self, scope: Scope) -> bool {
        self.permissions()
            .is_none_or(|permissions| permissions.allows(scope))
    }

    /// The caller for the `n`th action of a multi-action request.
    #[must_use]
    pub fn nth(&self, n: usize) -> Self {
        Self {
            idempotency_key: self
                .idempotency_key
                .map(|idempotency_key| idempotency_key.nth(n)),
            ..self.clone()
        }
    }
}

/// A key with its name.
pub type NamedKey = (String, Arc<Key>);

/// An administrator or delegated administrator of this server.
#[derive(Clone, Debug, PartialEq)]
pub struct Operator {
    pub name: Localpart,
    /// The permissions of a delegated or limited administrator; `None` for an administrator without
    /// limits, who can do everything.
    pub permissions: Option<Arc<Permissions>>,
}

impl Operator {
    /// The account with this name, unless it is locked or has no administrative permissions. Those of a
    /// delegated or limited administrator may have expired, or exclude the caller's address.
    pub(crate) fn named(name: &Localpart, state: &State, domain: &Domain) -> Option<Self> {
        let user = state
            .users
            .get(name)
            .filter(|_| !state.lockouts.contains(name))?;
        let permissions = match state.properties.is_admin(name, domain) {
            true => None,
            false => Some(user.permissions.clone()?),
        };
        Some(Self {
            name: name.clone(),
            permissions,
        })
    }

    /// Whether this is an administrator, with or without limits.
    pub fn has_administrator_role(&self) -> bool {
        self.permissions
            .as_ref()
            .is_none_or(|permissions| permissions.administrator)
    }

    pub fn has_scope(&self, scope: Scope) -> bool {
        self.permissions
            .as_ref()
            .is_none_or(|permissions| permissions.allows(scope))
    }
}
