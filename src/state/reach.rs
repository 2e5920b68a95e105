//! The part of an issuer's permissions that decides which data they can get at: scopes and account.
//!
//! What an issuer has created can outlive them and change hands. It then keeps their reach, so that
//! a more powerful owner does not widen it.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_base::scopes::Scope;
use serde::{Deserialize, Serialize};

use crate::permissions::Permissions;
use crate::{Authority, Context, Effect};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reach {
    /// That of an administrator.
    #[default]
    Unlimited,
    Limited {
        scopes: BTreeSet<Scope>,
        /// See [`Permissions::account`].
        account: Option<Localpart>,
    },
}

impl Reach {
    pub const NOTHING: Self = Self::Limited {
        scopes: BTreeSet::new(),
        account: None,
    };

    /// The reach of a caller with these permissions. An administrator without limits has `None`.
    pub fn of(permissions: Option<&Permissions>) -> Self {
        let scoped = permissions.filter(|permissions| !permissions.administrator);
        scoped.map_or(Self::Unlimited, |permissions| Self::Limited {
            scopes: permissions.scopes.clone(),
            account: permissions.account.clone(),
        })
    }

    /// The inverse of [`Self::of`].
    pub fn to_permissions(&self) -> Option<Permissions> {
        match self.clone() {
            Self::Unlimited => None,
            Self::Limited { scopes, account } => Some(Permissions {
                scopes,
                account,
                ..Permissions::default()
            }),
        }
    }

    pub fn account(&self) -> Option<&Localpart> {
        match self {
            Self::Unlimited => None,
            Self::Limited { account, .. } => account.as_ref(),
        }
    }

    pub fn allows(&self, scope: Scope) -> bool {
        self.to_permissions().is_none_or(|own| own.allows(scope))
    }

    #[must_use]
    pub fn intersection(&self, other: &Self) -> Self {
        let (own, theirs) = match (self.to_permissions(), other.to_permissions()) {
            (None, _) => return other.clone(),
            (_, None) => return self.clone(),
            (Some(own), Some(theirs)) => (own, theirs),
        };
        if own.account.is_some() && theirs.account.is_some() && own.account != theirs.account {
            return Self::NOTHING;
        }
        let all = own.scopes.union(&theirs.scopes).copied();
        Self::Limited {
            scopes: all
                .filter(|scope| own.allows(*scope) && theirs.allows(*scope))
                .collect(),
            account: own.account.or(theirs.account),
        }
    }

    /// The reach after its account was renamed or deleted. `None` if `effect` does not concern it.
    pub(crate) fn after(&self, effect: &Effect) -> Option<Self> {
        let Self::Limited {
            scopes,
            account: Some(account),
        } = self
        else {
            return None;
        };
        match effect {
            Effect::UserRenamed { from, to } if from == account => Some(Self::Limited {
                scopes: scopes.clone(),
                account: Some(to.clone()),
            }),
            Effect::UserDeleted(user) if user == account => Some(Self::NOTHING),
            _ => None,
        }
    }
}

impl fmt::Display for Reach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unlimited => f.write_str("unlimited"),
            Self::Limited { scopes, .. } if scopes.is_empty() => f.write_str("nothing"),
            Self::Limited { scopes, account } => {
                f.write_str(&Vec::from_iter(scopes.iter().map(Scope::to_string)).join(", "))?;
                account
                    .iter()
                    .try_for_each(|name| write!(f, " for the account {name}"))
            }
        }
    }
}

/// Announces that a key or a delegated administrator loses these permissions. It must precede the
/// effect of a deletion, after which nothing names the issuer.
pub(crate) fn ending(
    cx: &Context,
    issuer: Authority,
    permissions: Option<&Permissions>,
) -> Option<Effect> {
    (permissions.is_some() && cx.rules().keeps_webhook_reach())
        .then(|| Effect::PermissionsEnding(issuer, Arc::new(Reach::of(permissions))))
}
