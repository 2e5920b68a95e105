//! The ownership rule for API keys, webhooks, jobs and login tokens.
//!
//! Each of them records its [`Issuer`]. An issuer is an account or an API key, not a name: it follows a
//! rename, and a later account or key with the same name inherits nothing.
//!
//! Webhooks and jobs act with their issuer's current permissions. Keys and login tokens are secrets that
//! were handed to somebody, so they outlive their issuer, and their [`Provenance`] lets them be revoked
//! with a leaked key. A webhook that changes hands keeps its [`Reach`](crate::reach::Reach).

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Authority, Effect};

/// Ends the name of a deleted issuer. No account or key can have such a name.
pub(crate) const DELETED: &str = " (deleted)";

/// Who created an API key, a webhook, a job or a login token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issuer {
    /// The name as it appears in the audit log.
    pub name: String,
    pub authority: Authority,
}

impl Issuer {
    /// Whether the caller is this account or this API key.
    pub fn is(&self, caller: &Authority) -> bool {
        match self.authority.account() {
            Some(account) => caller.account() == Some(account),
            None => self.authority == *caller,
        }
    }

    /// Whether the caller can see and change what this issuer has created.
    pub fn is_managed_by(&self, caller: &Authority) -> bool {
        caller.is_administrator() || self.is(caller)
    }

    /// The issuer after a rename or a deletion. `None` if `effect` does not concern it.
    pub(crate) fn after(&self, effect: &Effect) -> Option<Self> {
        let account = self.authority.account();
        match effect {
            Effect::UserRenamed { from, to } if account == Some(from) => Some(Self {
                name: to.to_string(),
                authority: match self.authority {
                    Authority::Administrator(_) => Authority::Administrator(to.clone()),
                    _ => Authority::DelegatedAdmin(to.clone()),
                },
            }),
            Effect::UserDeleted(user) if account == Some(user) => Some(self.deleted()),
            Effect::KeyDeleted(key) if self.is_key(key) => Some(self.deleted()),
            _ => None,
        }
    }

    pub(crate) fn is_key(&self, name: &str) -> bool {
        matches!(&self.authority, Authority::Key(own) if own == name)
    }

    pub(crate) fn deleted(&self) -> Self {
        Self {
            name: [self.name.trim_end_matches(DELETED), DELETED].concat(),
            authority: Authority::Deleted,
        }
    }
}

/// Tells an API key from earlier and later keys of the same name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KeyId {
    pub name: Arc<str>,
    pub created: Timestamp,
}

/// Where the secret of an API key or a login token comes from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provenance {
    pub issuer: Issuer,
    /// The API keys whose holders can know the secret: those that issued it, those that issued them,
    /// and so on.
    pub keys: Arc<[KeyId]>,
}
