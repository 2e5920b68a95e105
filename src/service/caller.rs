//! The caller of an action: identity, permissions and per-request options.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use hearth_base::scopes::Scope;
use hearth_state::permissions::Rights;
use hearth_state::{Authority, Precondition, State};
use uuid::Uuid;

use super::writes::{Keeper, Trial};
use super::{NamedKey, Operator};

#[derive(Clone, Debug)]
pub struct Caller {
    /// The name recorded in the audit log: the username of an administrator or delegated
    /// administrator, or the protocol for a shared secret.
    pub name: String,
    pub address: IpAddr,
    /// The protocol, as the audit log names it (`REST API`).
    pub via: &'static str,
    /// The request's idempotency key.
    pub key: Option<Key>,
    /// A precondition that must hold when the request is executed.
    pub condition: Option<Arc<Condition>>,
    /// The API key that the caller uses.
    pub api_key: Option<NamedKey>,
    /// The permissions of a delegated administrator. These and an API key's are checked again when
    /// the log entry is applied.
    pub assistant: Option<Arc<Rights>>,
    pub authority: Authority,
    /// For a dry run, the scratch state that commands are applied to.
    pub trial: Option<Arc<Trial>>,
    /// For a job, the recorder that collects the caller's commands instead of proposing them.
    pub keeper: Option<Keeper>,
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
    pub(super) fn propose(&self) -> Box<Precondition> {
        self.is_proposed.store(true, Ordering::Relaxed);
        Box::new(self.precondition.clone())
    }

    /// Whether the precondition went into a proposal, or holds in this state. The latter covers
    /// requests that have nothing to change.
    pub fn is_met(&self, state: &State) -> bool {
        self.is_proposed.load(Ordering::Relaxed) || self.precondition.holds_in(state)
    }
}

/// An id that a client chose for its request (`Idempotency-Key`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Key {
    /// Derived from the key and the caller's name.
    pub id: Uuid,
    /// A digest of the request.
    pub fingerprint: [u8; 16],
}

impl Key {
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
    pub fn new(name: &str, address: IpAddr, via: &'static str) -> Self {
        Self {
            name: name.to_owned(),
            address,
            via,
            key: None,
            condition: None,
            api_key: None,
            assistant: None,
            authority: Authority::Full,
            trial: None,
            keeper: None,
        }
    }

    pub fn operator(operator: &Operator, address: IpAddr, via: &'static str) -> Self {
        let Operator { name, rights } = operator;
        Self {
            authority: match rights {
                Some(_) => Authority::Assistant(name.clone()),
                None => Authority::Full,
            },
            assistant: rights.clone(),
            ..Self::new(name, address, via)
        }
    }

    /// A caller authenticated by an API key. Its name is not a valid username.
    pub fn with_key(key: NamedKey, address: IpAddr, via: &'static str) -> Self {
        Self {
            authority: Authority::Key(key.0.clone()),
            api_key: Some(key.clone()),
            ..Self::new(&format!("API key {}", key.0), address, via)
        }
    }

    /// Whether the caller has this scope. Only delegated administrators and API keys are
    /// restricted.
    pub fn has(&self, scope: Scope) -> bool {
        let key = self.api_key.as_ref().map(|(_, key)| &key.rights);
        let rights = key.or(self.assistant.as_deref());
        rights.is_none_or(|rights| rights.allow(scope))
    }

    /// The caller for the `n`th action of a multi-action request.
    #[must_use]
    pub fn nth(&self, n: usize) -> Self {
        Self {
            key: self.key.map(|key| key.nth(n)),
            ..self.clone()
        }
    }
}
